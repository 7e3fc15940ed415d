import { VedetteError } from "../../errors.ts";
import { DockerEngineError, type DockerEngine } from "./engine.ts";
import { getContainerName } from "../../topology/docker.ts";
import type { ClusterNode, Topology, NodeId } from "../../topology/model.ts";
import { createUnsavedDataError, type ProcessFault, type StopMode, type StopResult } from "../node-host.ts";
import { disconnectContainer, reconnectContainer } from "./network.ts";
import { pollUntil, type Clock } from "../../clock.ts";
import { readProcessProgress } from "../process-progress.ts";
import type { DockerContainer } from "./containers.ts";

/**
 * Sends a signal to a container's process; to one that has ended already it is no error. The engine does not start
 * again what ended by this.
 */
export async function signalContainer(
  engine: DockerEngine,
  container: string,
  signal: "SIGKILL" | "SIGTERM" | "SIGHUP" | "SIGUSR1" | "SIGUSR2",
): Promise<void> {
  await ignoreIfNotRunning(
    engine.json("POST", `/containers/${container}/kill`, {
      action: `sending ${signal} to ${container}`,
      query: { signal },
    }),
  );
}

/** Lets a frozen container go on; one that is not frozen does so anyway. */
async function unpauseContainer(engine: DockerEngine, container: string): Promise<void> {
  const action = `letting ${container} go on`;
  await ignoreIfNotRunning(engine.json("POST", `/containers/${container}/unpause`, { action }));
}

export async function startContainer(engine: DockerEngine, container: string): Promise<void> {
  try {
    await engine.json("POST", `/containers/${container}/start`, { action: `starting ${container}` });
  } catch (error) {
    if (!(error instanceof DockerEngineError)) throw error;
    const next = START_ERROR_HINTS.find(([pattern]) => pattern.test(error.message))?.[1];
    throw next === undefined ? error : new VedetteError(error.message, { next });
  }
}

/** 409: it does not run; 404: there is none; 500: it has ended in between. */
async function ignoreIfNotRunning(request: Promise<unknown>): Promise<void> {
  try {
    await request;
  } catch (error) {
    if (!(error instanceof DockerEngineError)) throw error;
    const isNotRunning =
      error.status === 409 || error.status === 404 || /not (running|paused)/i.test(error.message);
    if (!isNotRunning) throw error;
  }
}

const START_ERROR_HINTS: [RegExp, string][] = [
  [
    /port is already allocated|address already in use/i,
    "stop what has the port, or give the node another in vedette.yaml",
  ],
  [/cannot assign requested address/i, "bind an address that this machine has"],
  [/mounts denied|invalid mount|no such file or directory/i, "type `vedette up`, which makes its files anew"],
  [/no space left on device/i, "make room where Docker keeps its data: `docker system df`"],
];

/** Causes a fault to a node's container, or ends it. */
export async function injectContainerFault(
  engine: DockerEngine,
  topology: Topology,
  node: ClusterNode,
  fault: ProcessFault,
): Promise<void> {
  const name = getContainerName(topology.name, node.id);
  if (fault === "disconnect") return disconnectContainer(engine, topology, name);
  if (fault === "reconnect") return reconnectContainer(engine, topology, node, name);
  if (fault === "continue") return unpauseContainer(engine, name);
  if (fault !== "hang") return signalContainer(engine, name, fault === "kill" ? "SIGKILL" : "SIGTERM");
  // All of its processes stop where they are: the freezer of its control group.
  await engine.json("POST", `/containers/${name}/pause`, { action: `freezing ${name}` });
}

export interface ContainerStopTarget {
  node: NodeId;
  name: string;
  /** Of its process; null when that has ended. */
  getPid: () => Promise<number | null>;
  /** Whether killing it loses what it has not saved. */
  killLosesData: boolean;
}

/** Ends a node's process. `deadlineMs` begins anew for as long as it comes further with saving. */
export async function stopContainer(
  engine: DockerEngine,
  { node, name, getPid, killLosesData }: ContainerStopTarget,
  mode: StopMode,
  { timeoutMs, clock }: { timeoutMs: number; clock: Clock },
): Promise<StopResult["outcome"]> {
  const progress = async () => {
    const currentPid = await getPid();
    return currentPid === null ? null : readProcessProgress(currentPid)?.done;
  };
  const waitForExit = () =>
    pollUntil(async () => (await getPid()) === null, { timeoutMs, intervalMs: 20, clock, progress });
  if (mode !== "kill") {
    await signalContainer(engine, name, "SIGTERM");
    await unpauseContainer(engine, name); // one that is frozen sees the signal only once it goes on
    if (await waitForExit()) return "graceful";
    if (killLosesData) throw createUnsavedDataError(node, timeoutMs);
  }
  await signalContainer(engine, name, "SIGKILL");
  if (await waitForExit()) return "killed";
  throw new VedetteError(`stopping ${node}: its container survived SIGKILL for ${timeoutMs} ms`, {
    next: "a process that cannot be killed waits for a disk or a network file system: look at `dmesg`",
  });
}

/** Has the engine no longer start a container again that keeps ending; it hears of it between two attempts as well. */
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
  throw new VedetteError(`stopping ${name}: the engine goes on starting this container again`, {
    next: `docker rm --force ${name}, then vedette up`,
  });
}
