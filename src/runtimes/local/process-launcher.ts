import { pollUntil } from "../../base/clock.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { NodeId } from "../../config/topology.ts";
import { readText } from "../../state/state-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { getServerEnv } from "../shared/os/child-environment.ts";
import { spawnLogged, describeProcessExit } from "../control-plane/processes/detached-process.ts";
import { removeCopiedPidFile, findLiveProcess } from "./pid-files.ts";
/** How long a process may take to write its PID file. A busy host needs tens of milliseconds. */
const PID_FILE_TIMEOUT_MS = 10_000;

const TAIL_LINES = 6;

/** Starts the processes of a host, either directly or through a service manager. */
export interface ProcessLauncher {
  /**
   * Runs a start script, and returns its PID once it has written the PID file. Returns null if it has already
   * exited by then.
   */
  launch(spec: StartScriptSpec): Promise<number | null>;
  /** Keeps the service manager from restarting a process, until the next `launch`. Call it before stopping one. */
  cancelRestarts(id: NodeId): Promise<void>;
}

/** Describes the start script to run for the process `id`. */
export interface StartScriptSpec {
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
    paths,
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
  const pid = await pollUntil(pollPid, { timeoutMs: PID_FILE_TIMEOUT_MS, stretches: true, intervalMs: 5 });
  if (pid !== null && pid !== -1) return pid;
  const recordedPid = Number(readText(paths.pid(id))?.split(" ")[0]);
  if (exited && recordedPid === child.pid) return null;
  throw new VedetteError(
    `starting ${id}: the process did not write its PID file${formatLogTail(id, paths)}`,
    {
      next: advise`run ${vedette`logs ${id}`} to see its log`,
      cause: spawnError ?? undefined,
    },
  );
}

/** Returns the last lines of a node's log, formatted for appending to an error message. */
export function formatLogTail(id: NodeId, paths: StatePaths): string {
  const tail = (readText(paths.log(id)) ?? "").trimEnd().split("\n").slice(-TAIL_LINES);
  return tail.join("").trim() === ""
    ? ""
    : `\n  last log lines:\n${tail.map((line) => `    ${line}`).join("\n")}`;
}
