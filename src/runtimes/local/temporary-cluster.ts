import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { once } from "node:events";
import { Socket } from "node:net";
import { listAllNodes } from "../../topology/model.ts";
import { listAuxServices } from "../../topology/companions.ts";
import { removeTree } from "../state/files.ts";
import type { PortBlock } from "./free-ports.ts";
import type { LocalRuntime } from "./local-runtime.ts";
import { VedetteError } from "../../errors.ts";
import { getServerEnv } from "../state/environment.ts";
import { spawnDetached } from "../state/detached-process.ts";
import { resolvePackageFile } from "../state/package-root.ts";
import type { StatePaths } from "../state/paths.ts";

const KILL_TIMEOUT_MS = 10_000;

/** A cluster with a directory and ports of its own, which must not outlive this process. */
export class TemporaryCluster {
  private constructor(
    private readonly dir: string,
    private readonly ports: PortBlock,
    private readonly runtime: LocalRuntime,
    private readonly dismissReaper: () => Promise<void>,
  ) {}

  /** From now on everything goes, however this process ends. */
  static async createWithReaper(
    dir: string,
    ports: PortBlock,
    runtime: LocalRuntime,
  ): Promise<TemporaryCluster> {
    return new TemporaryCluster(dir, ports, runtime, await startReaper(dir, runtime.paths));
  }

  /** Ends every process and deletes the directory. */
  async destroy(): Promise<void> {
    // The steward first: it would bring nodes back. The data goes with them, so nothing needs to be saved.
    await this.runtime.stopSupervisor(KILL_TIMEOUT_MS);
    const { topology } = this.runtime;
    const nodes = [...listAllNodes(topology), ...listAuxServices(topology)];
    await Promise.all(nodes.map((node) => this.runtime.stop(node.id, "kill", KILL_TIMEOUT_MS)));
    for (const mount of listMountsUnder(this.dir)) execFileSync("umount", [mount], { stdio: "ignore" });
    await removeTree(this.dir);
    this.ports.release();
    await this.dismissReaper();
  }
}

/**
 * Gives a directory a small file system of its own, so that it can be full without harm to anybody else. False where
 * that is not allowed; only Linux has it, and only root may.
 */
export function mountSmallDisk(dir: string, megabytes: number): boolean {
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
 * Nodes outlive whoever starts them, on purpose. A cluster for a test must not: should this process end in any way
 * (a crash, SIGKILL by a test runner) before the reaper is dismissed, all its nodes are killed and `dir` is deleted.
 *
 * An exit handler would be simpler and would miss just those ends; a pipe closes at every one of them.
 *
 * @returns what dismisses it once everything is down, and resolves when it has gone too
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
    throw new VedetteError("starting the reaper, which ends the cluster should this process die", { cause });
  }
  const { stdin } = child;
  stdin?.on("error", () => {}); // it was killed: nothing is left to tell it
  child.unref();
  if (stdin instanceof Socket) stdin.unref();
  return async () => {
    child.ref();
    stdin?.end("done\n");
    await exited;
  };
}
