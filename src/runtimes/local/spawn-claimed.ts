import { copyFileSync, readFileSync, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import { pollUntil } from "../../clock.ts";
import { VedetteError } from "../../errors.ts";
import type { NodeId } from "../../topology/model.ts";
import { getServerEnv } from "../state/environment.ts";
import { createPrivateDir, readText } from "../state/files.ts";
import { resolvePackageFile } from "../state/package-root.ts";
import type { StatePaths } from "../state/paths.ts";
import { removeCopiedPidFile, findLiveProcess } from "./process-table.ts";
import { spawnLogged, describeProcessExit } from "../state/detached-process.ts";

/** How long a process may take to claim its pid file; a loaded machine needs tens of milliseconds. */
const PID_FILE_TIMEOUT_MS = 10_000;

const TAIL_LINES = 6;

/** A start script, run for the process `id`. */
interface StartScriptSpec {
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
export async function spawnStartScript(
  { id, script, dir, env = {} }: StartScriptSpec,
  paths: StatePaths,
  onExit: (exitReason: string) => void,
): Promise<number | null> {
  removeCopiedPidFile(id, paths);
  const child = spawnLogged("sh", script, {
    cwd: dir,
    log: paths.log(id),
    env: { ...getServerEnv(), ...env },
  });
  let spawnError: Error | null = null;
  let exited = false;
  child.once("error", (error) => (spawnError = error));
  child.once("exit", (code, signal) => {
    exited = true;
    onExit(describeProcessExit(code, signal));
  });
  const pollPid = async () => findLiveProcess(id, paths)?.pid ?? (exited || spawnError !== null ? -1 : null);
  const pid = await pollUntil(pollPid, { timeoutMs: PID_FILE_TIMEOUT_MS, intervalMs: 5 });
  if (pid !== null && pid !== -1) return pid;
  const recordedPid = Number(readText(paths.pid(id))?.split(" ")[0]);
  if (exited && recordedPid === child.pid) return null;
  throw new VedetteError(`starting ${id}: it did not claim its pid file${formatLogTail(id, paths)}`, {
    next: `look at \`vedette logs ${id}\``,
    cause: spawnError ?? undefined,
  });
}

/** Puts the start script where it stays readable while it waits, even if the package is replaced meanwhile. */
export function installStartScript(paths: StatePaths): void {
  const source = resolvePackageFile("assets/node-start.sh");
  if (readText(paths.startScript) === readFileSync(source, "utf8")) return;
  createPrivateDir(dirname(paths.startScript));
  const tempFile = join(dirname(paths.startScript), `.node-start.${process.pid}`);
  copyFileSync(source, tempFile);
  renameSync(tempFile, paths.startScript);
}

/** The last lines of a node's log, to be appended to an error. */
export function formatLogTail(id: NodeId, paths: StatePaths): string {
  const tail = (readText(paths.log(id)) ?? "").trimEnd().split("\n").slice(-TAIL_LINES);
  return tail.join("").trim() === ""
    ? ""
    : `\n  its log ends:\n${tail.map((line) => `    ${line}`).join("\n")}`;
}
