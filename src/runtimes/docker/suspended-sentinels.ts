import { existsSync, rmSync } from "node:fs";
import { pollUntil, type Clock } from "../../base/clock.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import type { ClusterNode, NodeId } from "../../config/topology.ts";
import type { TemporaryConfigOverrides } from "../shared/node-config/temporary-overrides.ts";
import type {
  FileContents,
  NodeDiskAccess,
  ContainerNodeConfigFiles,
} from "../shared/node-config/node-files.ts";
import { readText, replaceWorldReadableFile } from "../../state/state-files.ts";
import type { DockerEngine } from "./docker-engine.ts";
import type { ComposeProject } from "./compose-project.ts";
import { signalContainer } from "./container-control.ts";

/**
 * How long to wait, in ms, for a container to confirm the suspension. A container created by an older version
 * does not understand the signal.
 */
const SUSPEND_TIMEOUT_MS = 1_000;

/**
 * Manages Sentinels whose server is stopped temporarily while the container keeps running, so that they can
 * restart immediately. The counterpart is `wait_while_suspended` in assets/lib/start-sentinel.sh. The configuration is exchanged
 * through shared files, because each volume access through the engine takes about 100 ms.
 */
export class SentinelSuspender {
  constructor(
    private readonly engine: DockerEngine,
    private readonly project: Pick<ComposeProject, "getSharedPath">,
    private readonly files: ContainerNodeConfigFiles,
    private readonly clock: Clock,
  ) {}

  has(id: NodeId): boolean {
    return existsSync(this.project.getSharedPath(id, "suspended"));
  }

  /** Reports a suspended Sentinel's process as stopped, although its container runs and keeps its address. */
  adjustProcessStatus(process: NodeProcess): NodeProcess {
    if (process.pid === null || !this.has(process.node)) return process;
    return { ...process, state: "stopped", pid: null, startedAt: null };
  }

  /**
   * Stops a Sentinel's server and keeps its container running. Returns false if the container does not
   * support this.
   */
  async suspend(id: NodeId, container: string): Promise<boolean> {
    if (this.has(id)) return true;
    await signalContainer(this.engine, container, "SIGHUP");
    const confirmation = pollUntil(async () => this.has(id), {
      timeoutMs: SUSPEND_TIMEOUT_MS,
      intervalMs: 5,
      clock: this.clock,
    });
    return (await confirmation) !== null;
  }

  /** Restarts a suspended Sentinel with the current topology. Returns false if the node is not suspended. */
  async resume(node: ClusterNode, readOverrides: () => Promise<TemporaryConfigOverrides>): Promise<boolean> {
    if (!this.has(node.id)) return false;
    const disk = this.createSharedFileDisk(node.id);
    const copy = await this.files.readWorkingCopy(disk, node);
    await this.files.updateWorkingCopy({ disk, node, copy }, null, await readOverrides());
    this.clearSuspension(node.id);
    return true;
  }

  clearSuspension(id: NodeId): void {
    rmSync(this.project.getSharedPath(id, "suspended"), { force: true });
  }

  private createSharedFileDisk(id: NodeId): Pick<NodeDiskAccess, "readFiles" | "write"> {
    const getSuffix = (name: string) => (name.endsWith(".rendered") ? ".rendered" : "");
    return {
      readFiles: async (_, names) => {
        const texts = names.map((name) => [
          name,
          readText(this.project.getSharedPath(id, `suspended${getSuffix(name)}`)),
        ]);
        return new Map(texts.filter((each): each is [string, string] => each[1] !== null));
      },
      write: async (_, files: FileContents) => {
        for (const [name, text] of files)
          replaceWorldReadableFile(this.project.getSharedPath(id, `suspended.next${getSuffix(name)}`), text);
      },
    };
  }
}
