import { until, type Clock } from "../../clock.ts";
import { VedetteError } from "../../errors.ts";
import type { NodeId } from "../../topology/model.ts";
import { processProgress } from "../process-progress.ts";
import { notSaved } from "../not-saved.ts";
import type { StopMode, StopResult } from "../node-host.ts";
import type { Container } from "./containers.ts";
import type { Engine } from "./engine.ts";
import { sendSignal, thaw } from "./signals.ts";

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
