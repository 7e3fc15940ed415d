import { closeSync, openSync } from "node:fs";
import type { NodeId, Topology } from "../../topology/model.ts";
import type { NewWay, StandIn, ToTake } from "../runtime.ts";
import { spawnDetached } from "./detached-process.ts";
import { stewardEnvironment } from "./environment.ts";
import { makeDir } from "./files.ts";
import { packageFile } from "./package-root.ts";
import type { StatePaths } from "./paths.ts";

// What all runtimes have in common of a `NewWay`.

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
  makeDir(paths.logs);
  const file = `${paths.logs}/stand-in.log`;
  const log = openSync(file, "a", 0o600);
  const where = [...(topology.file === null ? [] : ["-f", topology.file]), "--runtime", topology.runtime];
  const up = [
    "up",
    "--stand-in",
    "--yes",
    ...(steward ? [] : ["--no-steward"]),
    ...(finish ? ["--finish"] : []),
  ];
  const command = [process.execPath, packageFile("dist/vedette.js"), ...up, ...where];
  const child = spawnDetached("sh", ["-c", UNLESS_DISMISSED, "stand-in", ...command], {
    cwd: topology.baseDir,
    stdio: ["pipe", log, log],
    env: stewardEnvironment(topology),
  });
  closeSync(log);
  // Without it the change goes on all the same, and one that is cut short with the next `up`.
  child.on("error", () => {});
  child.stdin?.on("error", () => {});
  child.unref();
  const end = (line: string) => {
    const waits = child.pid !== undefined && child.stdin?.writable === true;
    if (waits) child.stdin?.end(line);
    return waits;
  };
  return { dismiss: () => void end("done\n"), call: () => (end("") ? file : null) };
}
