import { createHash } from "node:crypto";
import { listProgramWords, PROGRAM_VARIABLE } from "../../../base/program-name.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { stretchTimeout } from "../../../base/cpu-starvation.ts";
import { pollUntil, systemClock, type Clock } from "../../../base/clock.ts";
import { VedetteError, getErrorCode, tryOrNull } from "../../../base/errors.ts";
import type { Topology } from "../../../config/topology.ts";
import type { Secrets } from "../../interface/credentials.ts";
import {
  getLockHolder,
  getLockTouchTime,
  releaseLock,
  touchLock,
  type LockRecord,
} from "../../../state/file-locks.ts";
import { findOnPath, getEnvWithBinariesPath } from "../processes/binaries.ts";
import {
  getRestartSensitiveEnv,
  getS3AndHttpProxyEnv,
  getSupervisorEnv,
} from "../../shared/os/child-environment.ts";
import { readText } from "../../../state/state-files.ts";
import { isProcessOfOriginalCluster } from "../other-clusters.ts";
import { resolvePackageFile } from "../package-files.ts";
import type { StatePaths } from "../../../state/state-paths.ts";
import { spawnLogged, describeProcessExit } from "../processes/detached-process.ts";
import { decodeJsonLogLine } from "../../shared/logs/log-lines.ts";

/** An exit ends the wait at once, so this limit applies only to a process that is slow or hung. */
const START_TIMEOUT_MS = 30_000;
const STOP_TIMEOUT_MS = 10_000;

const HEARTBEAT_INTERVAL_MS = 1_000;
/** The heartbeat age at which a supervisor counts as hung, in ms. A busy host stalls it for a few seconds at most. */
const HUNG_AFTER_MS = 30_000;
/**
 * How long to wait for another heartbeat before a hung supervisor is killed, in ms. The last heartbeat also looks
 * old after a clock jump, or after the host was suspended.
 */
const HANG_CONFIRMATION_MS = 5_000;

/**
 * Limits the V8 heap and semi-space. The supervisor holds only a few kilobytes of data, and V8 would
 * otherwise retain unused memory.
 */
const NODE_FLAGS = ["--max-old-space-size=48", "--max-semi-space-size=1"];

const SUPERVISOR_BUNDLE = "dist/supervisor.js";

/**
 * Returns the name under which the supervisor holds its lock. It includes a hash of the topology, the
 * secrets, the binaries, and the S3 and Docker environment.
 *
 * `up` compares this name and replaces a supervisor that has an outdated topology, passwords, Vedette version
 * or S3 key, or whose Node.js binary was moved by an upgrade.
 */
export function getSupervisorLockName(topology: Topology, secrets: Secrets): string {
  const entryPoint = readText(resolvePackageFile(SUPERVISOR_BUNDLE)); // contains the hash of the bundle
  const binaries = [
    process.execPath,
    tryOrNull(() => findOnPath(`${topology.engine}-server`, getEnvWithBinariesPath(topology))),
    findOnPath("docker", process.env),
  ];
  const env = {
    ...getRestartSensitiveEnv(topology.runtime === "docker"),
    ...getS3AndHttpProxyEnv(topology),
  };
  // The supervisor, the CLI and the agent each build these objects in their own order.
  const listSorted = (values: object) => Object.entries(values).toSorted(([a], [b]) => (a < b ? -1 : 1));
  const fingerprint = JSON.stringify([topology, listSorted(secrets), entryPoint, binaries, listSorted(env)]);
  return `supervisor ${createHash("sha256").update(fingerprint).digest("hex").slice(0, 16)}`;
}

/**
 * Returns the lock record of this state directory's supervisor, or null. Ignores a lock that was copied along
 * with another cluster's directory.
 */
export function getSupervisorLock(paths: StatePaths): LockRecord | null {
  const lock = getLockHolder(paths.lockDir("supervisor"));
  return lock !== null && isProcessOfOriginalCluster(lock.pid, paths.root) ? null : lock;
}

/**
 * Touches the supervisor's lock every second to show that its event loop runs. The heartbeat does not depend on the
 * main loop, which may wait a long time for a node.
 * @returns a function that stops the heartbeat
 */
export function startSupervisorHeartbeat(paths: StatePaths, token: number): () => void {
  // The lock file is gone once the state directory is deleted, which the main loop detects.
  const beat = () => tryOrNull(() => touchLock(paths.lockDir("supervisor"), token, Date.now()));
  const timer = setInterval(beat, HEARTBEAT_INTERVAL_MS).unref();
  return () => clearInterval(timer);
}

/** Returns the time of the supervisor's last heartbeat (Unix ms) if it counts as hung, and null otherwise. */
export function getSupervisorHangTime(paths: StatePaths, { token }: LockRecord, now: number): number | null {
  const heartbeatAt = getLockTouchTime(paths.lockDir("supervisor"), token);
  // A heartbeat far in the future was written before the clock was set back, so it is old too.
  return heartbeatAt !== null && Math.abs(now - heartbeatAt) > HUNG_AFTER_MS ? heartbeatAt : null;
}

/**
 * Kills the supervisor if it is hung and stays so for 5 more seconds. Uses SIGKILL, because a hung process cannot
 * handle SIGTERM.
 * @returns the PID of the killed supervisor, or null
 */
export async function killHungSupervisorProcess(
  paths: StatePaths,
  clock: Clock = systemClock,
): Promise<number | null> {
  const lock = getSupervisorLock(paths);
  if (lock === null) return null;
  const isNoLongerHung = async () =>
    getSupervisorLock(paths)?.token !== lock.token ||
    getSupervisorHangTime(paths, lock, clock.now()) === null;
  if (await pollUntil(isNoLongerHung, { timeoutMs: HANG_CONFIRMATION_MS, stretches: true, clock }))
    return null;
  await killSupervisorProcess(paths);
  return lock.pid;
}

/**
 * Starts the supervisor unless an up-to-date one is running. Replaces a supervisor that is hung or has outdated
 * settings.
 * @param spawn starts the process, and returns an object whose `text` describes its exit once it has exited
 */
export async function startSupervisorProcess(
  topology: Topology,
  secrets: Secrets,
  paths: StatePaths,
  spawn: () => { text: string | null } = () => spawnSupervisor(topology, paths),
): Promise<{ pid: number; alreadyRunning: boolean }> {
  await killHungSupervisorProcess(paths);
  const lock = getSupervisorLock(paths);
  if (lock !== null && lock.name === getSupervisorLockName(topology, secrets))
    return { pid: lock.pid, alreadyRunning: true };
  if (lock !== null) await stopSupervisorProcess(paths, stretchTimeout(STOP_TIMEOUT_MS));
  // In a copied state directory, the lock of the original's supervisor would block the new one.
  const copied = getLockHolder(paths.lockDir("supervisor"));
  if (copied !== null && isProcessOfOriginalCluster(copied.pid, paths.root))
    releaseLock(paths.lockDir("supervisor"), copied);
  const exit = spawn();
  const pid = await pollUntil(async () => getSupervisorLock(paths)?.pid ?? (exit.text === null ? null : -1), {
    timeoutMs: START_TIMEOUT_MS,
    stretches: true,
    intervalMs: 20,
  });
  if (pid !== null && pid > 0) return { pid, alreadyRunning: false };
  const log = (readText(`${paths.logs}/supervisor.log`) ?? "")
    .trimEnd()
    .split("\n")
    .slice(-5)
    .map(decodeJsonLogLine)
    .join("\n  ");
  throw new VedetteError(
    `starting the supervisor: ${exit.text ?? "the process did not acquire its lock in time"}\n  ${log}`,
    {
      next: advise`check ${paths.logs}/supervisor.log; the nodes do not depend on the supervisor, and ${vedette`status`} shows which of them are running`,
    },
  );
}

/**
 * Stops the supervisor with SIGTERM, then with SIGKILL after the timeout. Throws if it is still running after
 * a second timeout.
 */
export async function stopSupervisorProcess(paths: StatePaths, timeoutMs: number): Promise<void> {
  const lock = getSupervisorLock(paths);
  if (lock === null) return;
  const hasExited = async () => getSupervisorLock(paths) === null;
  sendSignal(lock.pid, "SIGTERM");
  if (await pollUntil(hasExited, { timeoutMs, intervalMs: 20 })) return;
  sendSignal(lock.pid, "SIGKILL");
  if (await pollUntil(hasExited, { timeoutMs, intervalMs: 20 })) return;
  throw new VedetteError(
    `stopping the supervisor: pid ${lock.pid} is still running ${timeoutMs} ms after SIGKILL`,
  );
}

/** Kills the supervisor with SIGKILL, as in a crash, and waits until it has exited. */
export async function killSupervisorProcess(paths: StatePaths): Promise<void> {
  const lock = getSupervisorLock(paths);
  if (lock === null) return;
  sendSignal(lock.pid, "SIGKILL");
  const hasExited = async () => getSupervisorLock(paths) === null;
  if (await pollUntil(hasExited, { timeoutMs: STOP_TIMEOUT_MS, intervalMs: 5 })) return;
  throw new VedetteError(
    `killing the supervisor: pid ${lock.pid} is still running ${STOP_TIMEOUT_MS} ms after SIGKILL`,
  );
}

/** Returns the Node.js arguments that run a cluster's supervisor. */
export function buildSupervisorArgs({ file, runtime }: Topology): string[] {
  const fileArgs = file === null ? [] : ["-f", file];
  return [...NODE_FLAGS, resolvePackageFile(SUPERVISOR_BUNDLE), ...fileArgs, "--runtime", runtime];
}

function spawnSupervisor(topology: Topology, paths: StatePaths): { text: string | null } {
  const child = spawnLogged(process.execPath, buildSupervisorArgs(topology), {
    cwd: topology.baseDir,
    log: paths.log("supervisor"),
    paths,
    // The supervisor passes the program name on to the console when it restarts that.
    env: { ...getSupervisorEnv(topology), [PROGRAM_VARIABLE]: listProgramWords().join("\t") },
  });
  const exit: { text: string | null } = { text: null };
  child.once("error", (error) => (exit.text = error.message));
  child.once("exit", (code, signal) => (exit.text = describeProcessExit(code, signal)));
  return exit;
}

function sendSignal(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if (getErrorCode(error) !== "ESRCH") throw error;
  }
}
