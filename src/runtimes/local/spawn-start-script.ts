import { renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pollUntil } from "../../base/clock.ts";
import { VedetteError } from "../../base/errors.ts";
import type { NodeId } from "../../config/topology.ts";
import { getServerEnv } from "../host/child-environment.ts";
import { createPrivateDir, readText } from "../../state/state-files.ts";
import { readStandaloneScript } from "../host/package-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { removeCopiedPidFile, findLiveProcess } from "./pid-files.ts";
import { spawnLogged, describeProcessExit } from "../host/detached-process.ts";

/** How long a process may take to write its PID file. A busy host needs tens of milliseconds. */
const PID_FILE_TIMEOUT_MS = 10_000;

const TAIL_LINES = 6;

/** Describes the start script to run for the process `id`. */
interface StartScriptSpec {
  id: NodeId;
  /** The script's path and arguments. */
  script: readonly string[];
  /** The working directory. */
  dir: string;
  /** Variables to add to the environment that every server inherits. */
  env?: Record<string, string>;
}

/**
 * Runs a start script as a detached process, and returns its PID once it has written the PID file for `id`.
 * Returns null if it has already exited by then. Does not check that the server works; observe the cluster
 * for that.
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
  throw new VedetteError(
    `starting ${id}: the process did not write its PID file${formatLogTail(id, paths)}`,
    {
      next: `run \`vedette logs ${id}\` to see its log`,
      cause: spawnError ?? undefined,
    },
  );
}

/**
 * Copies the start script to the state directory, so that a waiting script stays readable if the package is
 * upgraded.
 */
export function installStartScript(paths: StatePaths): void {
  const script = readStandaloneScript("node-start.sh");
  if (readText(paths.startScript) === script) return;
  createPrivateDir(dirname(paths.startScript));
  const tempFile = join(dirname(paths.startScript), `.node-start.${process.pid}`);
  writeFileSync(tempFile, script);
  renameSync(tempFile, paths.startScript);
}

/** Returns the last lines of a node's log, formatted for appending to an error message. */
export function formatLogTail(id: NodeId, paths: StatePaths): string {
  const tail = (readText(paths.log(id)) ?? "").trimEnd().split("\n").slice(-TAIL_LINES);
  return tail.join("").trim() === ""
    ? ""
    : `\n  last log lines:\n${tail.map((line) => `    ${line}`).join("\n")}`;
}
