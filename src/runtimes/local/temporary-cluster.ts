import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { once } from "node:events";
import { Socket } from "node:net";
import { listAllNodes, type Topology } from "../../config/topology.ts";
import { listAuxServices } from "../../config/aux-services.ts";
import { removeTree } from "../../state/state-files.ts";
import type { PortBlock } from "./port-reservation.ts";
import { VedetteError } from "../../base/errors.ts";
import { getServerEnv } from "../shared/os/child-environment.ts";
import { spawnDetached } from "../control-plane/processes/detached-process.ts";
import { resolvePackageFile } from "../control-plane/package-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import type { SupervisableRuntime } from "../runtime.ts";

const KILL_TIMEOUT_MS = 10_000;

/** A cluster with its own directory and ports that must not outlive this process. */
export class TemporaryCluster {
  private constructor(
    private readonly dir: string,
    private readonly ports: PortBlock,
    private readonly topology: Topology,
    private readonly runtime: SupervisableRuntime,
    private readonly dismissReaper: () => Promise<void>,
  ) {}

  /** Starts the reaper, which kills the cluster and deletes `dir` however this process exits. */
  static async createWithReaper(
    dir: string,
    ports: PortBlock,
    { topology, runtime }: { topology: Topology; runtime: SupervisableRuntime },
  ): Promise<TemporaryCluster> {
    return new TemporaryCluster(dir, ports, topology, runtime, await startReaper(dir, runtime.paths));
  }

  /** Kills every process of the cluster, deletes its directory and releases its ports. */
  async destroy(): Promise<void> {
    // Stop the supervisor first, or it would restart the nodes. The data is deleted, so the nodes need not
    // save it.
    await this.runtime.supervisor.stop(KILL_TIMEOUT_MS);
    const { topology } = this;
    const nodes = [...listAllNodes(topology), ...listAuxServices(topology)];
    await Promise.all(nodes.map((node) => this.runtime.control.stop(node.id, "kill", KILL_TIMEOUT_MS)));
    for (const mount of listMountsUnder(this.dir)) execFileSync("umount", [mount], { stdio: "ignore" });
    await removeTree(this.dir);
    this.ports.release();
    await this.dismissReaper();
  }
}

/**
 * Mounts a small tmpfs on `dir`, so that the directory can fill up without affecting the host.
 *
 * @returns false if mounting is not possible; it requires Linux and root
 */
export function mountSmallTmpfs(dir: string, megabytes: number): boolean {
  if (process.platform !== "linux" || process.getuid?.() !== 0) return false;
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  const options = ["-t", "tmpfs", "-o", `size=${megabytes}m,mode=700`, "vedette-sandbox", dir];
  try {
    execFileSync("mount", options, { stdio: "ignore" });
    return true;
  } catch {
    return false;
  }
}

function listMountsUnder(dir: string): string[] {
  if (process.platform !== "linux") return [];
  const lines = readFileSync("/proc/mounts", "utf8").split("\n");
  return lines.map((line) => line.split(" ")[1] ?? "").filter((mount) => mount.startsWith(`${dir}/`));
}

/**
 * Starts a reaper process that kills all nodes and deletes `dir` if this process exits before dismissing it.
 *
 * Nodes normally outlive the process that starts them, but a test cluster must not. An exit handler would
 * miss a crash or a test runner's SIGKILL, so the reaper watches a pipe, which closes on any exit.
 *
 * @returns a function that dismisses the reaper once the cluster is down, and resolves when the reaper has
 *   exited
 */
async function startReaper(dir: string, paths: StatePaths): Promise<() => Promise<void>> {
  const child = spawnDetached("/bin/sh", [resolvePackageFile("assets/reaper.sh"), dir, paths.run], {
    cwd: "/",
    stdio: ["pipe", "ignore", "ignore"],
    env: getServerEnv(),
  });
  const exited = once(child, "exit");
  try {
    await once(child, "spawn");
  } catch (cause) {
    throw new VedetteError(
      "starting the cleanup process that removes the temporary cluster if this process dies",
      { cause },
    );
  }
  const { stdin } = child;
  stdin?.on("error", () => {}); // the reaper was killed, so there is nothing to dismiss
  child.unref();
  if (stdin instanceof Socket) stdin.unref();
  return async () => {
    child.ref();
    stdin?.end("done\n");
    await exited;
  };
}
