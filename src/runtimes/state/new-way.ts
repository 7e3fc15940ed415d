import type { NodeId, Topology } from "../../topology/model.ts";
import type { NewWay, StandIn, ToTake } from "../runtime.ts";
import { stewardEnvironment } from "./environment.ts";
import { packageFile } from "./package-root.ts";
import type { StatePaths } from "./paths.ts";
import { spawnLogged } from "./detached-process.ts";

// The parts of a `NewWay` that all runtimes have in common.

/** Rendering what four nodes are to take is a tenth of a second, and reading it out of containers more: none in which Sentinels are to rest. */
export function foreseeing(toTake: NewWay["toTake"]): Pick<NewWay, "foresee" | "toTake"> {
  let foreseen = new Map<NodeId, ToTake>();
  return {
    foresee: async (ids) => {
      const each = ids.map(async (id) => [id, await toTake(id)] as const);
      foreseen = new Map(await Promise.all(each));
    },
    toTake: async (id) => foreseen.get(id) ?? toTake(id),
  };
}

/** A line dismisses it. A pipe ends without one however its writer does, which no handler of signals would see of SIGKILL. */
const UNLESS_DISMISSED = 'read -r _ || exec "$@"';

/** As `NewWay.standIn`: a shell that does nothing but wait, and becomes `vedette up`. What that says is in `stand-in.log`. */
export function startStandIn(
  topology: Topology,
  paths: StatePaths,
  { steward, finish = false }: Parameters<NewWay["standIn"]>[0],
): StandIn {
  const log = paths.log("stand-in");
  const where = [...(topology.file === null ? [] : ["-f", topology.file]), "--runtime", topology.runtime];
  const up = [
    "up",
    "--stand-in",
    "--yes",
    ...(steward ? [] : ["--no-steward"]),
    ...(finish ? ["--finish"] : []),
  ];
  const command = [process.execPath, packageFile("dist/vedette.js"), ...up, ...where];
  const child = spawnLogged("sh", ["-c", UNLESS_DISMISSED, "stand-in", ...command], {
    cwd: topology.baseDir,
    log,
    stdin: "pipe",
    env: stewardEnvironment(topology),
  });
  // Without it the change goes on all the same, and one that is cut short with the next `up`.
  child.on("error", () => {});
  child.stdin?.on("error", () => {});
  const end = (line: string) => {
    const waits = child.pid !== undefined && child.stdin?.writable === true;
    if (waits) child.stdin?.end(line);
    return waits;
  };
  return { dismiss: () => void end("done\n"), call: () => (end("") ? log : null) };
}
