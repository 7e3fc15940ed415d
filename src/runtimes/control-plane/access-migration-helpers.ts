import type { NodeId, Topology } from "../../config/topology.ts";
import type { RuntimeAccessMigrator, RecoveryProcess, PendingAccessMigration } from "../runtime.ts";
import { getSupervisorEnv } from "./processes/child-environment.ts";
import { resolvePackageFile } from "./package-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { spawnLogged } from "./processes/detached-process.ts";

// The parts of `RuntimeAccessMigrator` that all runtimes share.

/**
 * Wraps `toTake` with a cache that can be filled before the Sentinels are stopped, to keep their downtime
 * short.
 *
 * Rendering the new settings for four nodes takes about 0.1 s, and reading from containers takes longer.
 */
export function withPendingMigrationCache(
  toTake: RuntimeAccessMigrator["getPendingMigration"],
): Pick<RuntimeAccessMigrator, "prefetch" | "getPendingMigration"> {
  let cache = new Map<NodeId, PendingAccessMigration>();
  return {
    prefetch: async (ids) => {
      const entries = ids.map(async (id) => [id, await toTake(id)] as const);
      cache = new Map(await Promise.all(entries));
    },
    getPendingMigration: async (id) => cache.get(id) ?? toTake(id),
  };
}

/**
 * Shell script that exits if it reads a line, and otherwise runs its arguments. The pipe closes however its
 * writer exits, including by SIGKILL, which no signal handler sees.
 */
const RUN_UNLESS_DISMISSED = 'read -r _ || exec "$@"';

/**
 * Starts the recovery process for `RuntimeAccessMigrator.startRecoveryProcess`: a shell that waits and, unless
 * dismissed, executes `vedette up`. Its output goes to `watchdog.log`.
 */
export function startRecoveryProcess(
  topology: Topology,
  paths: StatePaths,
  { supervisor, commit = false }: Parameters<RuntimeAccessMigrator["startRecoveryProcess"]>[0],
): RecoveryProcess {
  const log = paths.log("watchdog");
  const clusterArgs = [
    ...(topology.file === null ? [] : ["-f", topology.file]),
    "--runtime",
    topology.runtime,
  ];
  const upArgs = [
    "up",
    "--recover",
    "--yes",
    ...(supervisor ? [] : ["--no-supervisor"]),
    ...(commit ? ["--commit"] : []),
  ];
  const command = [process.execPath, resolvePackageFile("dist/vedette.js"), ...upArgs, ...clusterArgs];
  const child = spawnLogged("sh", ["-c", RUN_UNLESS_DISMISSED, "watchdog", ...command], {
    cwd: topology.baseDir,
    log,
    paths,
    stdin: "pipe",
    env: getSupervisorEnv(topology),
  });
  // The migration can proceed without a recovery process. If it is then interrupted, the next `up` resumes
  // it.
  child.on("error", () => {});
  child.stdin?.on("error", () => {});
  const closeStdin = (line: string) => {
    const isWaiting = child.pid !== undefined && child.stdin?.writable === true;
    if (isWaiting) child.stdin?.end(line);
    return isWaiting;
  };
  return { dismiss: () => void closeStdin("done\n"), trigger: () => (closeStdin("") ? log : null) };
}
