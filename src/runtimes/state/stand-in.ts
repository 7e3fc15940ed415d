import { closeSync, openSync } from "node:fs";
import type { Topology } from "../../topology/model.ts";
import type { NewWay, StandIn } from "../runtime.ts";
import { spawnDetached } from "./detached-process.ts";
import { stewardEnvironment } from "./environment.ts";
import { makeDir } from "./files.ts";
import { packageFile } from "./package-root.ts";
import type { StatePaths } from "./paths.ts";

/** A line dismisses it. A pipe ends without one however its writer does, which no handler of signals would see of SIGKILL. */
const UNLESS_DISMISSED = 'read -r _ || exec "$@"';

/** As `NewWay.standIn`: a shell that does nothing but wait, and becomes `vedette up`. What that says is in `stand-in.log`. */
export function startStandIn(
  topology: Topology,
  paths: StatePaths,
  { steward, finish = false }: Parameters<NewWay["standIn"]>[0],
): StandIn {
  makeDir(paths.logs);
  const log = openSync(`${paths.logs}/stand-in.log`, "a", 0o600);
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
  const end = (line: string) => void (child.stdin?.writable && child.stdin.end(line));
  return { dismiss: () => end("done\n"), call: () => end("") };
}
