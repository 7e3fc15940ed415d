import { copyFileSync, readFileSync, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import { until } from "../../clock.ts";
import { VedetteError } from "../../errors.ts";
import type { NodeId } from "../../topology/model.ts";
import { serverEnvironment } from "../state/environment.ts";
import { makeDir, readText } from "../state/files.ts";
import { packageFile } from "../state/package-root.ts";
import type { StatePaths } from "../state/paths.ts";
import { dropCopiedClaim, livingProcess } from "./process-table.ts";
import { spawnLogged, exitWords } from "../state/detached-process.ts";

/** How long a process may take to claim its pid file; a loaded machine needs tens of milliseconds. */
const CLAIM_DEADLINE_MS = 10_000;

const TAIL_LINES = 6;

/** A start script, run for the process `id`. */
interface Spawned {
  id: NodeId;
  /** Its path and its arguments. */
  script: readonly string[];
  /** Where it works. */
  dir: string;
  /** Beside what every process gets of our environment. */
  env?: Record<string, string>;
}

/**
 * Runs a start script so that it outlives us, and returns its pid once it has claimed the pid file of its `id`; null when
 * it has ended by then. Whether what it becomes works is for whoever observes the cluster.
 */
export async function spawnClaimed(
  { id, script, dir, env = {} }: Spawned,
  paths: StatePaths,
  onEnd: (end: string) => void,
): Promise<number | null> {
  dropCopiedClaim(id, paths);
  const child = spawnLogged("sh", script, {
    cwd: dir,
    log: paths.log(id),
    env: { ...serverEnvironment(), ...env },
  });
  let failed: Error | null = null;
  let ended = false;
  child.once("error", (error) => (failed = error));
  child.once("exit", (code, signal) => {
    ended = true;
    onEnd(exitWords(code, signal));
  });
  const claimed = async () => livingProcess(id, paths)?.pid ?? (ended || failed !== null ? -1 : null);
  const pid = await until(claimed, { deadlineMs: CLAIM_DEADLINE_MS, everyMs: 5 });
  if (pid !== null && pid !== -1) return pid;
  const claimant = Number(readText(paths.pid(id))?.split(" ")[0]);
  if (ended && claimant === child.pid) return null;
  throw new VedetteError(`starting ${id}: it did not claim its pid file${logTail(id, paths)}`, {
    next: `look at \`vedette logs ${id}\``,
    cause: failed ?? undefined,
  });
}

/** Puts the start script where it stays readable while it waits, even if the package is replaced meanwhile. */
export function installScript(paths: StatePaths): void {
  const source = packageFile("assets/node-start.sh");
  if (readText(paths.script) === readFileSync(source, "utf8")) return;
  makeDir(dirname(paths.script));
  const aside = join(dirname(paths.script), `.node-start.${process.pid}`);
  copyFileSync(source, aside);
  renameSync(aside, paths.script);
}

/** The last lines of a node's log, to be appended to an error. */
export function logTail(id: NodeId, paths: StatePaths): string {
  const tail = (readText(paths.log(id)) ?? "").trimEnd().split("\n").slice(-TAIL_LINES);
  return tail.join("").trim() === ""
    ? ""
    : `\n  its log ends:\n${tail.map((line) => `    ${line}`).join("\n")}`;
}
