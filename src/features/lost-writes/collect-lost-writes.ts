import { VedetteError } from "../../base/errors.ts";
import { listScriptProblems } from "../../cluster/checks/node-script-checks.ts";
import { isConnectedReplica } from "../../cluster/cluster-view.ts";
import { findFailoverOfCopy } from "../../cluster/safety-copy.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { withTaskLock, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { holdsFilesOf, listSafetyCopies, type StoredSafetyCopy } from "../../engine/safety-copies.ts";
import { getTaskHardLinkDir } from "../../runtimes/interface/node-data.ts";
import { recordIncident, withdrawIncident } from "../../state/incident-record.ts";
import { readFailoverLog, updateFailoverEntry, updateFailoverLog } from "../../state/failover-log.ts";
import { deleteLostWritesEntry, readLostWrites } from "../../state/lost-writes-store.ts";
import { getSentinelMajorityMaster } from "../failover/stale-master-decision.ts";
import { SWITCHOVER_RECORD } from "../failover/switchover/switchover-record.ts";
import { checkFailover } from "./check-failover.ts";
import { toFailoverIncident } from "./describe-losses.ts";
import { addResyncEvidence, EVIDENCE_WAIT_MS } from "./failover-evidence.ts";
import { appendEpochs, createFailoverEntry, type FailoverEntry } from "../../state/failover-entries.ts";
import { hasElapsed } from "../../base/time-window.ts";

/**
 * Gives every failover an entry, checks those whose old master has rejoined, and deletes expired writes.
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
    for (const { entry, copy } of due) await processEntry(ctx, snapshot, entry, copy, by).catch(addError);
    for (const id of expired) await discardEntryData(ctx, id).catch(addError);
    if (errors.length > 0) throw errors[0];
  });
}

interface DueWork {
  /** The entries to check, each with its old master's files. */
  due: { entry: FailoverEntry; copy: StoredSafetyCopy | undefined }[];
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
  await recordPowerCuts(ctx, snapshot);
  const log = await updateFailoverLog(runtime.store, (before) =>
    addResyncEvidence(appendEpochs(before, decision, now), snapshot),
  );
  const pending = log.filter(({ state }) => state === "pending");
  for (const entry of pending) await reportAbsentMaster(ctx, snapshot, entry);
  const due = (await Promise.all(pending.map((entry) => findDueCheck(ctx, snapshot, log, entry)))).flat();
  const isExpired = (time: number) => time < now - topology.lostWrites.keepMs;
  const expired = [
    ...log.filter(({ state, updatedAt }) => state === "open" && isExpired(updatedAt)),
    ...(await readLostWrites(runtime.store)).filter(({ at }) => isExpired(at)),
  ].filter(({ id }) => !due.some(({ entry }) => entry.id === id));
  return { due, expired: [...new Set(expired.map(({ id }) => id))] };
}

/** Reports an old master that was ahead and stays away, because its host may never return. The check adds the details. */
async function reportAbsentMaster(
  { runtime, clock }: Context,
  snapshot: Snapshot,
  entry: FailoverEntry,
): Promise<void> {
  const { at, epoch, from, aheadBytes = 0 } = entry;
  const isAway = snapshot.nodes.some(
    ({ node, state }) => node === from && (state === "down" || state === "unreachable"),
  );
  if (aheadBytes === 0 || !isAway || !hasElapsed(at, EVIDENCE_WAIT_MS, clock.now())) return;
  const incident = toFailoverIncident(
    { ...entry, reason: `${from} was still down when this was recorded` },
    undefined,
  );
  if (incident !== null)
    await recordIncident(runtime.store, incident, { kind: "lost-writes", epoch, by: "supervisor" });
}

/** Returns true if a node follows the current master or is that master. */
function hasRejoined({ nodes, master }: Snapshot, id: string): boolean {
  const status = nodes.find(({ node }) => node === id);
  return (
    status?.state === "up" &&
    (isConnectedReplica(status) || (status.role === "master" && id === master?.node))
  );
}

/** Gives an entry to each marker that `record_power_cut` in assets/lib/node-data.sh has left, and removes the marker. */
async function recordPowerCuts({ runtime, clock }: Context, snapshot: Snapshot): Promise<void> {
  for (const { node } of snapshot.nodes.filter((each) => hasRejoined(snapshot, each.node)))
    for (const { name: bootId } of await runtime.data.list(node, getTaskHardLinkDir("power-cuts"))) {
      await updateFailoverLog(runtime.store, (log) =>
        log.some((each) => each.bootId === bootId && each.from === node)
          ? log
          : [
              ...log,
              createFailoverEntry(`power-cut-${bootId.replaceAll(/\W/g, "").slice(0, 8)}`, clock.now(), {
                from: node,
                bootId,
              }),
            ],
      );
      await runtime.data.unpinFiles(node, "power-cuts", [bootId]);
    }
}

/** Returns the check of a pending entry, or an empty list while more evidence can be expected. */
async function findDueCheck(
  ctx: Context,
  snapshot: Snapshot,
  log: readonly FailoverEntry[],
  entry: FailoverEntry,
): Promise<DueWork["due"]> {
  const { topology, runtime, clock } = ctx;
  const { epoch, from, divergence, updatedAt } = entry;
  const isOverdue = !snapshot.supervisor.running || Math.abs(clock.now() - updatedAt) >= EVIDENCE_WAIT_MS;
  const oldMaster = topology.redis.nodes.find(({ id }) => id === from);
  if (epoch === null || oldMaster === undefined)
    return epoch === null || isOverdue ? [{ entry, copy: undefined }] : [];
  const { id, appendOnly } = oldMaster;
  if (!hasRejoined(snapshot, id)) return [];
  // The last copy appears only once the node has rewritten its AOF after the resync. An earlier one may lack the last writes.
  const replId = snapshot.nodes.find(({ node }) => node === id)?.replId ?? null;
  if (appendOnly && !(await holdsFilesOf(runtime.data, id, replId)))
    return (await isCopyOverdue(ctx, snapshot, entry)) ? [{ entry, copy: undefined }] : [];
  const copies = (await listSafetyCopies(runtime.data, id)).filter(
    (each) => findFailoverOfCopy(each, log) === entry,
  );
  const copy = copies.findLast(({ format }) => format === "aof") ?? copies.at(-1);
  const hasAllEvidence =
    divergence !== null && (!appendOnly || (divergence.aof !== null && copy !== undefined));
  return hasAllEvidence || isOverdue ? [{ entry, copy }] : [];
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

/** Checks a pending entry, and records the answer and any incident. */
async function processEntry(
  ctx: Context,
  snapshot: Snapshot,
  before: FailoverEntry,
  copy: StoredSafetyCopy | undefined,
  by: string,
): Promise<void> {
  const { store } = ctx.runtime;
  const verdict = await checkFailover(ctx, snapshot, await readFailoverLog(store), before, copy);
  const aheadBytes = Math.max(verdict.aheadBytes ?? before.aheadBytes ?? 0, copy?.label?.aheadBytes ?? 0);
  const fields = { ...verdict, aheadBytes, safetyCopy: copy?.id ?? null, updatedAt: ctx.clock.now() };
  const saved = (await readLostWrites(store)).find(({ id }) => id === before.id);
  const incident = toFailoverIncident({ ...before, ...fields }, saved, copy?.label?.isAhead);
  if (incident !== null) {
    const kind = incident.kind === "lost-writes" ? "lost-writes" : "lost-writes-unknown";
    const event = { kind, epoch: before.epoch, by } as const;
    // Unobserved failovers share an incident, but the monthly report counts each one.
    if (!(await recordIncident(store, incident, event)) && before.from === null)
      await store.appendEvent({
        ...event,
        time: fields.updatedAt,
        cause: fields.reason,
        incident: incident.id,
      });
  } else if (fields.answer === "none")
    await withdrawIncident(store, before.id, { by, at: fields.updatedAt, reason: fields.reason });
  await updateFailoverEntry(store, before.id, fields);
}

/**
 * Deletes the saved writes of an entry, and closes it. The old master's safety copy stays until it expires.
 *
 * @throws if a host with those writes is unreachable; the entry then stays open
 */
async function discardEntryData(ctx: Context, id: string): Promise<void> {
  const { store } = ctx.runtime;
  const entry = (await readFailoverLog(store)).find((each) => each.id === id);
  if (entry?.answer !== "unknown") await deleteLostWritesEntry(store, { id });
  if (entry?.state === "open") await updateFailoverEntry(store, id, { state: "closed" });
}
