import { VedetteError } from "../../base/errors.ts";
import { describeFailover } from "../../cluster/checks/lost-writes-checks.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Topology } from "../../config/topology.ts";
import { withTaskLock, appendHistory, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { hasRejoined } from "../../engine/unknown-losses.ts";
import { ignoreUnreachableBlob } from "../../state/cluster-store.ts";
import {
  getSavedReplicationStreamBlob,
  readFailoverLog,
  updateFailoverEntry,
  updateFailoverLog,
} from "../../state/failover-log.ts";
import { deleteLostWritesEntry, readLostWrites } from "../../state/lost-writes-store.ts";
import { getSentinelMajorityMaster } from "../failover/stale-master-decision.ts";
import { SWITCHOVER_RECORD } from "../failover/switchover/switchover-record.ts";
import { checkFailover } from "./check-failover.ts";
import {
  addResyncEvidence,
  EVIDENCE_WAIT_MS,
  finalizeCoveredFiles,
  findOwningEntry,
  isCoveredByAnswer,
} from "./failover-evidence.ts";
import { listPreservedSets, releasePreservedSet } from "./preserved-files.ts";
import { findProcessEnd, type PreservedSet } from "./preserved-set-evidence.ts";
import { appendEpochs, createFailoverEntry, type FailoverEntry } from "../../state/failover-entries.ts";

/**
 * Gives every failover an entry, checks those whose old master has rejoined, and deletes expired writes and files.
 *
 * @param by the actor to record in the history
 * @throws {VedetteError} if the Sentinels report no master, so that failovers may be missing from the log
 */
export async function collectLostWrites(ctx: Context, by: string): Promise<void> {
  const snapshot = await observeCluster(ctx);
  const work = await findDueWork(ctx, snapshot);
  if (work === null)
    throw new VedetteError("no majority of the Sentinels reports a node of this cluster as master");
  if (work.due.length + work.expired.length === 0) return;
  await withTaskLock(ctx, "lost-writes", async () => {
    const { due, expired } = (await findDueWork(ctx, snapshot)) ?? work;
    // An entry that waits for an unreachable host must not block the others.
    const errors: unknown[] = [];
    const addError = (error: unknown) => void errors.push(error);
    for (const { entry, sets } of due) await processEntry(ctx, snapshot, entry, sets, by).catch(addError);
    for (const id of expired) await discardEntryData(ctx, id).catch(addError);
    // Sets that the new answers do not cover get entries of their own.
    for (const { entry, sets } of (await findDueWork(ctx, snapshot))?.due ?? [])
      if (entry.epoch === null) await processEntry(ctx, snapshot, entry, sets, by).catch(addError);
    if (errors.length > 0) throw errors[0];
  });
}

interface DueWork {
  /** The entries to check, or whose files can be released. */
  due: { entry: FailoverEntry; sets: PreservedSet[] }[];
  /** The IDs of the entries whose data is older than `lostWrites.keep`. */
  expired: string[];
}

/**
 * Adds missing entries to the failover log, and returns the work for `collectLostWrites`. Returns null if the
 * Sentinels report no master.
 */
export async function findDueWork(ctx: Context, snapshot: Snapshot): Promise<DueWork | null> {
  const { topology, runtime } = ctx;
  const now = ctx.clock.now();
  const decision = getSentinelMajorityMaster(topology, snapshot.sentinels);
  if (decision === null) return null;
  // A running switchover has yet to record that it lost nothing.
  if (snapshot.operation !== null && (await runtime.store.read(SWITCHOVER_RECORD))?.state === "running")
    return { due: [], expired: [] };
  const nodes = snapshot.nodes.map(({ node }) => node).filter((node) => hasRejoined(snapshot, node));
  const allSets = (await Promise.all(nodes.map((node) => listPreservedSets(ctx, node)))).flat();
  const log = await updateFailoverLog(runtime.store, (before) => {
    const entries = addResyncEvidence(appendEpochs(before, decision, now), snapshot, Infinity);
    // The length alone would repeat an ID once the log drops old entries.
    const nextNumber = Math.max(
      entries.length,
      ...entries.map(({ id }) => Number(/incident-(\d+)$/.exec(id)?.[1] ?? -1) + 1),
    );
    const ownEntries = allSets
      .filter((set) => findOwningEntry(entries, set) === null)
      .map(({ node, prefix }, index) =>
        createFailoverEntry(`incident-${nextNumber + index}`, now, {
          from: node,
          files: [{ node, prefix, count: 0 }],
        }),
      );
    return [...finalizeCoveredFiles(entries, nodes, allSets, now), ...ownEntries];
  });
  const due = log
    .map((entry) => ({ entry, sets: allSets.filter((set) => findOwningEntry(log, set) === entry) }))
    .filter(({ entry, sets }) => isDue(topology, snapshot, entry, sets, now));
  const isExpired = (time: number) => time < now - topology.lostWrites.keepMs;
  const expired = [
    ...log.filter(({ state, updatedAt }) => state === "open" && isExpired(updatedAt)),
    ...(await readLostWrites(runtime.store)).filter(({ at }) => isExpired(at)),
  ].filter(({ id }) => !due.some(({ entry }) => entry.id === id));
  return { due, expired: [...new Set(expired.map(({ id }) => id))] };
}

function isDue(
  topology: Topology,
  snapshot: Snapshot,
  entry: FailoverEntry,
  sets: PreservedSet[],
  now: number,
): boolean {
  // A set that was still being linked at the last check may hold the missing proof now.
  const hasGrown = ({ node, prefix, files }: PreservedSet) =>
    entry.answer === "unknown" &&
    entry.files.some((each) => each.node === node && each.prefix === prefix && each.count < files.length);
  if (entry.state !== "pending") return sets.some((set) => !isSetOfEntry(entry, set) || hasGrown(set));
  if (entry.epoch === null) return sets.length > 0;
  const oldMaster = topology.redis.nodes.find(({ id }) => id === entry.from);
  if (oldMaster !== undefined && !hasRejoined(snapshot, oldMaster.id)) return false;
  const { divergence } = entry;
  const hasFinalFiles =
    findProcessEnd(sets) !== undefined || (divergence?.didFullResync === true && sets.length > 0);
  const hasAllEvidence =
    divergence !== null && (!oldMaster?.appendOnly || (divergence.aof !== null && hasFinalFiles));
  return (
    hasAllEvidence || !snapshot.supervisor.running || Math.abs(now - entry.updatedAt) >= EVIDENCE_WAIT_MS
  );
}

function isSetOfEntry({ files }: Pick<FailoverEntry, "files">, { node, prefix }: PreservedSet): boolean {
  return files.some((each) => each.node === node && each.prefix === prefix);
}

/** Checks an entry that has no proven answer, and then releases the files that it does not need. */
async function processEntry(
  ctx: Context,
  snapshot: Snapshot,
  before: FailoverEntry,
  sets: PreservedSet[],
  by: string,
): Promise<void> {
  const { store } = ctx.runtime;
  let entry = before;
  if (before.answer === "unknown") {
    const verdict = await checkFailover(ctx, snapshot, await readFailoverLog(store), before, sets);
    const checked = sets.map(({ node, prefix, files }) => ({ node, prefix, count: files.length }));
    const others = before.files.filter((each) => !sets.some((set) => isSetOfEntry({ files: [each] }, set)));
    const files = verdict.state === "open" ? [...others, ...checked] : [];
    const fields = { ...verdict, files, updatedAt: ctx.clock.now() };
    entry = { ...before, ...fields };
    await updateFailoverEntry(store, entry.id, fields);
    const { answer, from, epoch, reason } = entry;
    if (answer === "lost" || (answer === "unknown" && before.state === "pending")) {
      const kind = answer === "lost" ? "lost-writes" : "lost-writes-unknown";
      const cause = `${describeFailover(entry)}: ${reason}`;
      await appendHistory(ctx, { kind, ...(from !== null && { node: from }), epoch, cause, by });
    }
    if (entry.state === "closed")
      await getSavedReplicationStreamBlob(store, entry).delete().catch(ignoreUnreachableBlob);
  }
  for (const set of sets)
    if (isCoveredByAnswer(entry, set) && !isSetOfEntry(entry, set)) await releasePreservedSet(ctx, set);
}

/**
 * Deletes the saved writes and the preserved files of an entry, and closes it.
 *
 * @throws if a node or host with that data is unreachable; the entry then stays open
 */
export async function discardEntryData(ctx: Context, id: string): Promise<void> {
  const { store } = ctx.runtime;
  const entry = (await readFailoverLog(store)).find((each) => each.id === id);
  if (entry?.answer !== "unknown") await deleteLostWritesEntry(store, { id });
  if (entry?.state !== "open") return;
  for (const set of await listSetsOfEntry(ctx, entry)) await releasePreservedSet(ctx, set);
  await getSavedReplicationStreamBlob(store, entry).delete().catch(ignoreUnreachableBlob);
  await updateFailoverEntry(store, id, { state: "closed", files: [] });
}

/** Lists the sets that are preserved for an entry, on the nodes that are still part of the cluster. */
export async function listSetsOfEntry(ctx: Context, entry: FailoverEntry): Promise<PreservedSet[]> {
  const nodes = ctx.topology.redis.nodes.filter(({ id }) => entry.files.some(({ node }) => node === id));
  const sets = await Promise.all(nodes.map(({ id }) => listPreservedSets(ctx, id)));
  return sets.flat().filter((set) => isSetOfEntry(entry, set));
}
