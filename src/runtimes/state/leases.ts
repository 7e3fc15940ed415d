import { until, type Clock } from "../../clock.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../errors.ts";
import type { Topology } from "../../topology/model.ts";
import type { Exclusive, Lease, LeaseWait, SideWork } from "../cluster-store.ts";
import { claim, currentClaim, isClaim, type Claim, type ClaimRecord } from "./claims.ts";
import type { StatePaths } from "./paths.ts";
import { stewardClaim } from "./steward-process.ts";

/** How long a command waits for another one that is about to end: ms. */
const PATIENCE_MS = 3_000;
/**
 * How long it waits for the steward, whose repairs end by themselves. One after an `up` that was killed may start node
 * after node, and a container takes seconds where the machine is busy: ms.
 */
const PATIENCE_WITH_STEWARD_MS = 60_000;
/** People take a shorter silence for the command's own work: ms. */
const WORTH_TELLING_MS = 1_000;

interface Operation {
  name: string;
  kind: OperationKind;
}

/** The cluster's operation lease, or an error that names who has it. */
export async function takeLease(
  topology: Topology,
  paths: StatePaths,
  operation: Operation,
  clock: Clock,
  { onWait, signal }: LeaseWait = {},
): Promise<Lease> {
  const begun = clock.monotonic();
  let told = false;
  for (;;) {
    const held = (operation.kind === "repair" ? claimRepair : claimOperation)(paths, operation, clock.now());
    if (isClaim(held)) return leaseOf(topology, paths, operation.name, clock, held);
    const awaited = worthWaitingFor(held, operation, paths);
    const waited = clock.monotonic() - begun;
    if (waited >= (awaited === null ? PATIENCE_MS : PATIENCE_WITH_STEWARD_MS))
      throw busy(topology, operation.name, held);
    if (awaited !== null && waited >= WORTH_TELLING_MS && !told) {
      told = true;
      onWait?.(awaited);
    }
    await clock.sleep(50, signal);
    signal?.throwIfAborted();
  }
}

/** Nobody begins to act while the steward still repairs what it began beside an operation that only waited. */
function claimOperation(paths: StatePaths, operation: Operation, now: number): Claim | ClaimRecord {
  const held = claim(paths.claims("operation"), operation.name, now, operation.kind);
  const repair = currentClaim(paths.claims("repair"));
  if (!isClaim(held) || repair === null) return held;
  held.release();
  return repair;
}

/**
 * A repair has the lease like any operation, or a place beside one that only waits. Whoever waits says that it acts again
 * before it looks for repairs, and we look again once we have our place: of two that meet, at least one gives way.
 */
function claimRepair(paths: StatePaths, repair: Operation, now: number): Claim | ClaimRecord {
  const waiting = currentClaim(paths.claims("operation"));
  if (waiting?.waits !== true) return claimOperation(paths, repair, now);
  const held = claim(paths.claims("repair"), repair.name, now, repair.kind);
  if (!isClaim(held)) return held;
  const then = currentClaim(paths.claims("operation"));
  if (then?.token === waiting.token && then.waits === true) return held;
  held.release();
  return then ?? waiting;
}

function leaseOf(topology: Topology, paths: StatePaths, name: string, clock: Clock, held: Claim): Lease {
  return {
    token: held.token,
    name,
    release: async () => held.release(),
    waiting: async (work) => {
      held.note(true);
      const result = await work().finally(() => held.note(false));
      const repair = () => currentClaim(paths.claims("repair"));
      const done = async () => repair() === null;
      const left = (await until(done, { deadlineMs: PATIENCE_WITH_STEWARD_MS, clock })) ? null : repair();
      if (left !== null) throw busy(topology, name, left);
      return result;
    },
  };
}

function busy({ name }: Topology, operation: string, holder: ClaimRecord): VedetteError {
  return new VedetteError(
    `beginning ${operation}: \`${holder.name}\` (pid ${holder.pid}) is at work on cluster ${name}`,
    { next: "wait until it has ended, or end it; one operation at a time" },
  );
}

/** The holder in words, where no person may know of it and it ends by itself; else null. */
function worthWaitingFor(holder: ClaimRecord, { kind }: Operation, paths: StatePaths): string | null {
  // The steward itself looks again soon, and must not wait for its own other hand.
  if (holder.pid === process.pid) return null;
  if (holder.pid === stewardClaim(paths)?.pid) return `the steward, which is at work: ${holder.name}`;
  // It may be the stand-in of one that was killed.
  const isChanging = holder.kind === "new-way" && kind !== "repair";
  return isChanging ? `\`${holder.name}\` (pid ${holder.pid}), which changes how clients come in` : null;
}

/** The one place of a work beside operations, or an error that names who has it. */
export function takeExclusive(topology: Topology, paths: StatePaths, work: SideWork, now: number): Exclusive {
  const held = claim(paths.claims(work), work, now);
  if (isClaim(held)) return { token: held.token, name: work, release: async () => held.release() };
  throw new VedetteError(
    `beginning a ${work}: another one (pid ${held.pid}) is under way on cluster ${topology.name}`,
    { next: "wait until it has ended, or end it" },
  );
}
