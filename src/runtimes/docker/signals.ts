import { VedetteError } from "../../errors.ts";
import { EngineError, type Engine } from "./engine.ts";
import { containerName } from "../../topology/docker.ts";
import type { ClusterNode, Topology, NodeId } from "../../topology/model.ts";
import { notSaved, type ProcessFault, type StopMode, type StopResult } from "../node-host.ts";
import { disconnect, reconnect } from "./network.ts";
import { until, type Clock } from "../../clock.ts";
import { processProgress } from "../process-progress.ts";
import type { Container } from "./containers.ts";

/**
 * Sends a signal to a container's process; to one that has ended already it is no error. The engine does not start
 * again what ended by this.
 */
export async function sendSignal(
  engine: Engine,
  container: string,
  signal: "SIGKILL" | "SIGTERM" | "SIGHUP" | "SIGUSR1" | "SIGUSR2",
): Promise<void> {
  await unlessConflict(
    engine.json("POST", `/containers/${container}/kill`, {
      doing: `sending ${signal} to ${container}`,
      query: { signal },
    }),
  );
}

/** Lets a frozen container go on; one that is not frozen does so anyway. */
async function thaw(engine: Engine, container: string): Promise<void> {
  const doing = `letting ${container} go on`;
  await unlessConflict(engine.json("POST", `/containers/${container}/unpause`, { doing }));
}

export async function startContainer(engine: Engine, container: string): Promise<void> {
  try {
    await engine.json("POST", `/containers/${container}/start`, { doing: `starting ${container}` });
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    const next = REMEDIES.find(([pattern]) => pattern.test(error.message))?.[1];
    throw next === undefined ? error : new VedetteError(error.message, { next });
  }
}

/** 409: it does not run; 404: there is none; 500: it has ended in between. */
async function unlessConflict(sent: Promise<unknown>): Promise<void> {
  try {
    await sent;
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    const over = error.status === 409 || error.status === 404 || /not (running|paused)/i.test(error.message);
    if (!over) throw error;
  }
}

const REMEDIES: [RegExp, string][] = [
  [
    /port is already allocated|address already in use/i,
    "stop what has the port, or give the node another in vedette.yaml",
  ],
  [/cannot assign requested address/i, "bind an address that this machine has"],
  [/mounts denied|invalid mount|no such file or directory/i, "type `vedette up`, which makes its files anew"],
  [/no space left on device/i, "make room where Docker keeps its data: `docker system df`"],
];

/** Causes a fault to a node's container, or ends it. */
export async function causeFault(
  engine: Engine,
  topology: Topology,
  node: ClusterNode,
  fault: ProcessFault,
): Promise<void> {
  const name = containerName(topology.name, node.id);
  if (fault === "disconnect") return disconnect(engine, topology, name);
  if (fault === "reconnect") return reconnect(engine, topology, node, name);
  if (fault === "continue") return thaw(engine, name);
  if (fault !== "hang") return sendSignal(engine, name, fault === "kill" ? "SIGKILL" : "SIGTERM");
  // All of its processes stop where they are: the freezer of its control group.
  await engine.json("POST", `/containers/${name}/pause`, { doing: `freezing ${name}` });
}

export interface EndedContainer {
  node: NodeId;
  name: string;
  /** Of its process; null when that has ended. */
  pid: () => Promise<number | null>;
  /** Whether killing it loses what it has not saved. */
  unsaved: boolean;
}

/** Ends a node's process. `deadlineMs` begins anew for as long as it comes further with saving. */
export async function endContainer(
  engine: Engine,
  { node, name, pid, unsaved }: EndedContainer,
  mode: StopMode,
  { deadlineMs, clock }: { deadlineMs: number; clock: Clock },
): Promise<StopResult["how"]> {
  const progress = async () => {
    const living = await pid();
    return living === null ? null : processProgress(living)?.done;
  };
  const gone = () => until(async () => (await pid()) === null, { deadlineMs, everyMs: 20, clock, progress });
  if (mode !== "kill") {
    await sendSignal(engine, name, "SIGTERM");
    await thaw(engine, name); // one that is frozen sees the signal only once it goes on
    if (await gone()) return "graceful";
    if (unsaved) throw notSaved(node, deadlineMs);
  }
  await sendSignal(engine, name, "SIGKILL");
  if (await gone()) return "killed";
  throw new VedetteError(`stopping ${node}: its container survived SIGKILL for ${deadlineMs} ms`, {
    next: "a process that cannot be killed waits for a disk or a network file system: look at `dmesg`",
  });
}

/** Has the engine no longer start a container again that keeps ending; it hears of it between two attempts as well. */
export async function endRestarts(
  engine: Engine,
  name: string,
  container: () => Promise<Container | null>,
  clock: Clock,
): Promise<void> {
  const isRestarting = async () => (await container())?.state === "restarting";
  if (!(await isRestarting())) return;
  await sendSignal(engine, name, "SIGKILL");
  const ended = await until(async () => !(await isRestarting()), { deadlineMs: 10_000, everyMs: 20, clock });
  if (ended) return;
  throw new VedetteError(`stopping ${name}: the engine goes on starting this container again`, {
    next: `docker rm --force ${name}, then vedette up`,
  });
}
