import { VedetteError } from "../../base/errors.ts";
import { listScriptProblems } from "../../cluster/checks/node-script-checks.ts";
import { findEventOfCopy } from "../../cluster/recovery/safety-copy.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { withTaskLock, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { holdsFilesOf, listSafetyCopies, type StoredSafetyCopy } from "../../data/copies/stored-copies.ts";
import { readFailoverLog, updateFailoverEntry, updateFailoverLog } from "../../state/failover-log.ts";
import { deleteLostWritesEntry, readLostWrites } from "../../state/lost-writes-store.ts";
import { readFinalOffset } from "../failover/shutdown-markers.ts";
import { getSentinelMajorityMaster } from "../failover/stale-master-decision.ts";
import { checkFailover } from "./check-failover.ts";
import { EVIDENCE_WAIT_MS } from "./failover-evidence.ts";
import { completeFailoverLog, hasRejoined, recordLosses } from "./record-losses.ts";
import type { FailoverEntry } from "../../state/failover-entries.ts";

/**
 * Gives every failover an entry, checks those whose old master has rejoined, deletes expired writes, and records the verdicts.
 *
 * @param by the actor to record in the history
 * @throws {VedetteError} if the Sentinels report no master, so that failovers may be missing from the log
 */
export async function collectLostWrites(ctx: Context, by: string): Promise<void> {
  const snapshot = await observeCluster(ctx);
  if (getSentinelMajorityMaster(ctx.topology, snapshot.sentinels) === null)
    throw new VedetteError("no majority of the Sentinels reports a node of this cluster as master");
  // An entry that waits for an unreachable host must not block the others.
  const errors: unknown[] = [];
  const addError = (error: unknown) => void errors.push(error);
  if (hasWork(await findDueWork(ctx, snapshot)))
    await withTaskLock(ctx, "lost-writes", async () => {
      const { due, expired } = await findDueWork(ctx, snapshot);
      for (const { entry, copies } of due) await checkEntry(ctx, snapshot, entry, copies).catch(addError);
      for (const id of expired) await discardEntryData(ctx, id).catch(addError);
      errors.push(...(await recordLosses(ctx, snapshot, by)).errors);
    });
  else errors.push(...(await recordLosses(ctx, snapshot, by)).errors);
  if (errors.length > 0) throw errors[0];
}

/** Returns true if `collectLostWrites` has an entry to check, or saved writes to delete. */
export const hasWork = ({ due, expired }: DueWork) => due.length + expired.length > 0;

interface DueWork {
  /** The entries to check, each with its old master's files. */
  due: { entry: FailoverEntry; copies: StoredSafetyCopy[] }[];
  /** The IDs of the entries whose data is older than `lostWrites.keep`. */
  expired: string[];
}

/** Adds missing entries to the failover log, and returns the work for `collectLostWrites`. */
export async function findDueWork(ctx: Context, snapshot: Snapshot): Promise<DueWork> {
  const { topology, runtime } = ctx;
  const now = ctx.clock.now();
  const log = await completeFailoverLog(ctx, snapshot);
  if (log === null) return { due: [], expired: [] };
  const pending = log.filter(({ state }) => state === "pending");
  const due = (await Promise.all(pending.map((entry) => findDueCheck(ctx, snapshot, log, entry)))).flat();
  const isExpired = (time: number) => time < now - topology.lostWrites.keepMs;
  const expired = [
    ...log.filter(({ state, updatedAt }) => state === "open" && isExpired(updatedAt)),
    ...(await readLostWrites(runtime.store)).filter(({ at }) => isExpired(at)),
  ].filter(({ id }) => !due.some(({ entry }) => entry.id === id));
  return { due, expired: [...new Set(expired.map(({ id }) => id))] };
}

/** Returns the check of a pending entry, or an empty list while more evidence can be expected. */
async function findDueCheck(
  ctx: Context,
  snapshot: Snapshot,
  log: readonly FailoverEntry[],
  entry: FailoverEntry,
): Promise<DueWork["due"]> {
  const { topology, runtime, clock } = ctx;
  const { from, divergence, hasGap, updatedAt } = entry;
  const isOverdue = !snapshot.supervisor.running || Math.abs(clock.now() - updatedAt) >= EVIDENCE_WAIT_MS;
  const oldMaster = topology.redis.nodes.find(({ id }) => id === from);
  // Any absent node may be the unknown old master, and have the marker of a lossless switchover.
  const mayHideMarker =
    (from === null || (hasGap && divergence === null)) &&
    RUNTIME_TRAITS[topology.runtime].switchesOverAtShutdown;
  if (mayHideMarker && snapshot.nodes.some(({ state }) => state !== "up")) return [];
  if (oldMaster === undefined) return isOverdue ? [{ entry, copies: [] }] : [];
  const { id, appendOnly } = oldMaster;
  if (!hasRejoined(snapshot, id)) return [];
  // The last copy appears only once the node has rewritten its AOF after the resync. An earlier one may lack the last writes.
  const replId = snapshot.nodes.find(({ node }) => node === id)?.replId ?? null;
  if (appendOnly && !(await holdsFilesOf(runtime.data, id, replId)))
    return (await isCopyOverdue(ctx, snapshot, entry)) ? [{ entry, copies: [] }] : [];
  // A master that was demoted, and stopped before its resync, has labeled its files as those of a replica.
  const finalOffset = divergence && (await readFinalOffset(runtime.data, id, divergence.replId));
  const isFinal = ({ label }: StoredSafetyCopy) =>
    label?.replId === divergence?.replId && label?.offset === finalOffset;
  const copies = (await listSafetyCopies(runtime.data, id)).filter(
    (each) => (each.label?.role === "master" && findEventOfCopy(each, log) === entry) || isFinal(each),
  );
  const hasAllEvidence =
    divergence !== null && !hasGap && (!appendOnly || (divergence.aof !== null && copies.length > 0));
  return hasAllEvidence || isOverdue ? [{ entry, copies }] : [];
}

/** How long a node may take to make its safety copy after its resync and AOF rewrite, in ms. It normally takes seconds. */
const COPY_WAIT_MS = 5 * 60_000;

/** Returns true if an old master that has rejoined will make no safety copy. The first call starts the deadline. */
async function isCopyOverdue(
  { runtime, clock }: Context,
  snapshot: Snapshot,
  entry: FailoverEntry,
): Promise<boolean> {
  const { id, from, copyDueAt } = entry;
  if (listScriptProblems(snapshot).some(({ node, stopped }) => node === from && stopped.includes("observer")))
    return true;
  const { persistence } = snapshot.nodes.find(({ node }) => node === from) ?? {};
  if (persistence?.firstAofPending === true && persistence.lastAofRewriteOk) return false;
  if (copyDueAt !== undefined) return Math.abs(clock.now() - copyDueAt) >= COPY_WAIT_MS;
  const reason =
    "it has not been checked yet; the old master has rejoined, but has made no safety copy so far";
  await updateFailoverLog(runtime.store, (log) =>
    log.map((each) =>
      each.id === id && each.state === "pending" ? { ...each, copyDueAt: clock.now(), reason } : each,
    ),
  );
  return false;
}

/** Reads the old master's files for a pending entry, and records what they show. */
async function checkEntry(
  ctx: Context,
  snapshot: Snapshot,
  entry: FailoverEntry,
  copies: readonly StoredSafetyCopy[],
): Promise<void> {
  const { store } = ctx.runtime;
  const result = await checkFailover(ctx, snapshot, await readFailoverLog(store), entry, copies);
  await updateFailoverEntry(store, entry.id, {
    ...result,
    safetyCopy: copies.at(-1)?.id ?? null,
    updatedAt: ctx.clock.now(),
  });
}

/**
 * Deletes the saved writes of an entry, and closes it. The old master's safety copy stays until it expires.
 *
 * @throws if a host with those writes is unreachable; the entry then stays open
 */
async function discardEntryData(ctx: Context, id: string): Promise<void> {
  const { store } = ctx.runtime;
  const entry = (await readFailoverLog(store)).find((each) => each.id === id);
  await deleteLostWritesEntry(store, { id });
  if (entry?.state === "open") await updateFailoverEntry(store, id, { state: "closed" });
}
