import { existsSync, rmSync } from "node:fs";
import { pollUntil, type Clock } from "../../clock.ts";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import type { ClusterNode, NodeId } from "../../topology/model.ts";
import type { TemporaryOverrides } from "../for-now.ts";
import type { FileContents, NodeDisk, NodeFiles } from "../node-files.ts";
import { readText, replaceSharedFile } from "../state/files.ts";
import type { DockerEngine } from "./engine.ts";
import type { ComposeProject } from "./project.ts";
import { signalContainer } from "./signals.ts";

/** So long is one waited for that an earlier version has made, and that does not know what it was told: ms. */
const SUSPEND_TIMEOUT_MS = 1_000;

/**
 * Sentinels whose server has ended while its container stays, to start again at once: the other half of `rest` in assets/node-start.sh.
 * Their configuration is handed over beside the engine, which needs a tenth of a second for each look into a volume.
 */
export class SuspendedSentinels {
  constructor(
    private readonly engine: DockerEngine,
    private readonly project: Pick<ComposeProject, "getSharedPath">,
    private readonly files: NodeFiles,
    private readonly clock: Clock,
  ) {}

  has(id: NodeId): boolean {
    return existsSync(this.project.getSharedPath(id, "rest"));
  }

  /** The container's process as it is to whoever asks for the Sentinel in it. Its address stays its own. */
  adjustProcessStatus(process: NodeProcess): NodeProcess {
    if (process.pid === null || !this.has(process.node)) return process;
    return { ...process, state: "stopped", pid: null, startedAt: null };
  }

  /** False where the container cannot do that. */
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

  /** Has one that rests start again, as the topology says by now; false for any other node. */
  async resume(node: ClusterNode, readOverrides: () => Promise<TemporaryOverrides>): Promise<boolean> {
    if (!this.has(node.id)) return false;
    const disk = this.createSharedFileDisk(node.id);
    const copy = await this.files.readWorkingCopy(disk, node);
    await this.files.updateWorkingCopy({ disk, node, copy }, null, await readOverrides());
    this.clearSuspension(node.id);
    return true;
  }

  clearSuspension(id: NodeId): void {
    rmSync(this.project.getSharedPath(id, "rest"), { force: true });
  }

  private createSharedFileDisk(id: NodeId): Pick<NodeDisk, "readFiles" | "write"> {
    const getSuffix = (name: string) => (name.endsWith(".rendered") ? ".rendered" : "");
    return {
      readFiles: async (_, names) => {
        const texts = names.map((name) => [
          name,
          readText(this.project.getSharedPath(id, `rest${getSuffix(name)}`)),
        ]);
        return new Map(texts.filter((each): each is [string, string] => each[1] !== null));
      },
      write: async (_, files: FileContents) => {
        for (const [name, text] of files)
          replaceSharedFile(this.project.getSharedPath(id, `rest.next${getSuffix(name)}`), text);
      },
    };
  }
}
