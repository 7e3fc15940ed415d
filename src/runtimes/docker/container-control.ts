import { text } from "node:stream/consumers";
import { VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, setting, shell, vedette, type Advice } from "../../base/remedy.ts";
import { DockerEngineError, type DockerEngine } from "./docker-engine.ts";
import { getContainerName } from "../../config/settings/docker-settings.ts";
import type { ClusterNode, Topology, NodeId } from "../../config/topology.ts";
import {
  createUnsavedDataError,
  type ProcessFault,
  type StopMode,
  type StopResult,
} from "../interface/node-host.ts";
import { disconnectContainer, reconnectContainer } from "./docker-network.ts";
import { pollUntil, type Clock } from "../../base/clock.ts";
import { findServerPid, readLoadOrSaveProgress } from "../shared/os/process-progress.ts";
import { CONTAINER_PID_FILE } from "../../render/node-start-env.ts";
import { createContainerShell } from "./container-shell.ts";
import type { DockerContainer } from "./container-status.ts";

/**
 * Sends a signal to a container's process. It is not an error if the process has already exited. The engine
 * does not restart a container that exits because of this signal.
 */
export async function signalContainer(
  engine: DockerEngine,
  container: string,
  signal: "SIGKILL" | "SIGTERM" | "SIGHUP" | "SIGCONT" | "SIGUSR1" | "SIGUSR2",
): Promise<void> {
  await ignoreIfNotRunning(
    engine.json("POST", `/containers/${container}/kill`, {
      action: `sending ${signal} to ${container}`,
      query: { signal },
    }),
  );
}

/** Unpauses a container. Does nothing if it is not paused. */
async function unpauseContainer(engine: DockerEngine, container: string): Promise<void> {
  const action = `unpausing ${container}`;
  await ignoreIfNotRunning(engine.json("POST", `/containers/${container}/unpause`, { action }));
}

/** Starts a container, and adds a remediation hint to known errors. */
export async function startContainer(engine: DockerEngine, container: string): Promise<void> {
  try {
    await engine.json("POST", `/containers/${container}/start`, { action: `starting ${container}` });
  } catch (error) {
    if (!(error instanceof DockerEngineError)) throw error;
    const next = START_ERROR_HINTS.find(([pattern]) => pattern.test(error.message))?.[1];
    throw next === undefined ? error : new VedetteError(error.message, { next });
  }
}

/**
 * Ignores the errors for a container that is not running (409), does not exist (404), or exited during the
 * request (500).
 */
async function ignoreIfNotRunning(request: Promise<unknown>): Promise<void> {
  try {
    await request;
  } catch (error) {
    if (!(error instanceof DockerEngineError)) throw error;
    const isNotRunning =
      // allow-text-match: a message of Docker
      error.status === 409 || error.status === 404 || /not (running|paused)/i.test(error.message);
    if (!isNotRunning) throw error;
  }
}

const START_ERROR_HINTS: [RegExp, Advice][] = [
  [
    /port is already allocated|address already in use/i,
    advise`stop the process that uses the port, or change the node's port in ${CONFIG_FILE}`,
  ],
  [/cannot assign requested address/i, advise`set ${setting("bind")} to an address of this host`],
  [
    /mounts denied|invalid mount|no such file or directory/i,
    advise`run ${vedette`up`} to regenerate the container's files`,
  ],
  [
    /no space left on device/i,
    advise`free up space in Docker's data directory (see ${shell`docker system df`})`,
  ],
];

/** Injects a fault into a node's container, or removes it. */
export async function injectContainerFault(
  engine: DockerEngine,
  topology: Topology,
  node: ClusterNode,
  fault: ProcessFault,
): Promise<void> {
  const name = getContainerName(topology.name, node.id);
  if (fault === "disconnect") return disconnectContainer(engine, topology, name);
  if (fault === "reconnect") return reconnectContainer(engine, topology, node, name);
  if (fault === "hang") return signalServer(engine, name, "STOP");
  if (fault === "continue") return ignoreIfNotRunning(signalServer(engine, name, "CONT"));
  await signalContainer(engine, name, fault === "kill" ? "SIGKILL" : "SIGTERM");
}

/**
 * Freezes or resumes the server process from inside its container.
 *
 * `docker kill` would freeze only the init process. `docker pause` can freeze a health check while the engine
 * is still starting it, after which every request for that container hangs, including `docker unpause`
 * (seen with Docker 20.10 and cgroup v1).
 */
async function signalServer(engine: DockerEngine, container: string, signal: "STOP" | "CONT"): Promise<void> {
  const runScript = createContainerShell(engine, container);
  const script = 'read -r pid rest <"$1" && kill -s "$2" "$pid"';
  await text(await runScript(`sending SIG${signal} to the server`, script, [CONTAINER_PID_FILE, signal]));
}

export interface ContainerStopTarget {
  node: NodeId;
  name: string;
  /** Returns the PID of the container's init process, or null once it has exited. */
  getPid: () => Promise<number | null>;
  /** True if killing the node would lose unsaved data. */
  killLosesData: boolean;
}

/**
 * Stops a node's container and returns whether it exited gracefully or was killed. The timeout restarts
 * whenever the node makes progress saving its data.
 */
export async function stopContainer(
  engine: DockerEngine,
  { node, name, getPid, killLosesData }: ContainerStopTarget,
  mode: StopMode,
  { timeoutMs, clock }: { timeoutMs: number; clock: Clock },
): Promise<StopResult["outcome"]> {
  const progress = async () => {
    const initPid = await getPid();
    const serverPid = initPid === null ? null : findServerPid(initPid);
    return serverPid === null ? null : readLoadOrSaveProgress(serverPid)?.done;
  };
  const waitForExit = () =>
    pollUntil(async () => (await getPid()) === null, { timeoutMs, intervalMs: 20, clock, progress });
  if (mode !== "kill") {
    await signalContainer(engine, name, "SIGTERM");
    // Redis cannot handle SIGTERM while a drill has frozen it or a user has paused its container. Resume Redis
    // only after sending SIGTERM, so that a stale master accepts writes for as short a time as possible.
    await signalContainer(engine, name, "SIGCONT");
    await unpauseContainer(engine, name);
    if (await waitForExit()) return "graceful";
    if (killLosesData) throw createUnsavedDataError(node, timeoutMs);
  }
  await signalContainer(engine, name, "SIGKILL");
  if (await waitForExit()) return "killed";
  throw new VedetteError(`stopping ${node}: the container is still running ${timeoutMs} ms after SIGKILL`, {
    next: "check `dmesg`; a process that cannot be killed is usually blocked on a disk or a network file system",
  });
}

/**
 * Stops the engine from restarting a crash-looping container. This also works between two restart attempts.
 */
export async function stopRestartLoop(
  engine: DockerEngine,
  name: string,
  getContainer: () => Promise<DockerContainer | null>,
  clock: Clock,
): Promise<void> {
  const isRestarting = async () => (await getContainer())?.state === "restarting";
  if (!(await isRestarting())) return;
  await signalContainer(engine, name, "SIGKILL");
  const stopped = await pollUntil(async () => !(await isRestarting()), {
    timeoutMs: 10_000,
    intervalMs: 20,
    clock,
  });
  if (stopped) return;
  throw new VedetteError(`stopping ${name}: Docker keeps restarting the container`, {
    next: advise`run ${shell`docker rm --force ${name}`}, then ${vedette`up`}`,
  });
}
