import type { NodeId, Topology } from "../../topology/model.ts";
import type { AccessMigrationHost, RecoveryProcess, PendingMigration } from "../runtime.ts";
import { getSupervisorEnv } from "./environment.ts";
import { resolvePackageFile } from "./package-root.ts";
import type { StatePaths } from "./paths.ts";
import { spawnLogged } from "./detached-process.ts";

// The parts of a `NewWay` that all runtimes have in common.

/** Rendering what four nodes are to take is a tenth of a second, and reading it out of containers more: none in which Sentinels are to rest. */
export function withPrecomputedSettings(
  toTake: AccessMigrationHost["getPendingMigration"],
): Pick<AccessMigrationHost, "prefetch" | "getPendingMigration"> {
  let cache = new Map<NodeId, PendingMigration>();
  return {
    prefetch: async (ids) => {
      const entries = ids.map(async (id) => [id, await toTake(id)] as const);
      cache = new Map(await Promise.all(entries));
    },
    getPendingMigration: async (id) => cache.get(id) ?? toTake(id),
  };
}

/** A line dismisses it. A pipe ends without one however its writer does, which no handler of signals would see of SIGKILL. */
const RUN_UNLESS_DISMISSED = 'read -r _ || exec "$@"';

/** As `NewWay.standIn`: a shell that does nothing but wait, and becomes `vedette up`. What that says is in `stand-in.log`. */
export function startRecoveryProcess(
  topology: Topology,
  paths: StatePaths,
  { steward: supervisor, finish = false }: Parameters<AccessMigrationHost["startRecoveryProcess"]>[0],
): RecoveryProcess {
  const log = paths.log("stand-in");
  const clusterArgs = [
    ...(topology.file === null ? [] : ["-f", topology.file]),
    "--runtime",
    topology.runtime,
  ];
  const upArgs = [
    "up",
    "--stand-in",
    "--yes",
    ...(supervisor ? [] : ["--no-steward"]),
    ...(finish ? ["--finish"] : []),
  ];
  const command = [process.execPath, resolvePackageFile("dist/vedette.js"), ...upArgs, ...clusterArgs];
  const child = spawnLogged("sh", ["-c", RUN_UNLESS_DISMISSED, "stand-in", ...command], {
    cwd: topology.baseDir,
    log,
    stdin: "pipe",
    env: getSupervisorEnv(topology),
  });
  // Without it the change goes on all the same, and one that is cut short with the next `up`.
  child.on("error", () => {});
  child.stdin?.on("error", () => {});
  const closeStdin = (line: string) => {
    const isWaiting = child.pid !== undefined && child.stdin?.writable === true;
    if (isWaiting) child.stdin?.end(line);
    return isWaiting;
  };
  return { dismiss: () => void closeStdin("done\n"), trigger: () => (closeStdin("") ? log : null) };
}
