import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Context } from "../../engine/context.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { ignoreUnreachableBlob, type StoredBlob } from "../../state/cluster-store.ts";
import { getSavedReplicationStreamBlob } from "../../state/failover-log.ts";
import { AofScanner } from "../../redis/aof-format.ts";
import { LOSSLESS_SWITCHOVER } from "./failover-evidence.ts";
import { locateDivergenceInAof, type AofLayout, type AofPosition } from "./locate-divergence.ts";
import { listPreservedSets, readAofLayout } from "./preserved-files.ts";
import {
  findProcessEnd,
  listFingerprints,
  mayContinueIn,
  type PreservedSet,
} from "./preserved-set-evidence.ts";
import {
  END_OF_WRITES,
  OUTDATED_AOF_REASON,
  saveUnreplicatedWrites,
  type Verdict,
} from "./save-lost-writes.ts";
import { filterCompleteCommands } from "./stored-commands.ts";
import type { FailoverEntry } from "../../state/failover-entries.ts";

const createUnknownVerdict = (reason: string): Verdict => ({ answer: "unknown", reason, state: "open" });

/**
 * Decides whether a failover lost writes, and stores the writes if it did. Answers `unknown` unless there is proof.
 *
 * @param sets the preserved files that belong to the entry
 * @throws {BlobUnreachableError} if only an unreachable host can have the writes; a later call retries
 */
export async function checkFailover(
  ctx: Context,
  snapshot: Snapshot,
  log: readonly FailoverEntry[],
  entry: FailoverEntry,
  sets: readonly PreservedSet[],
): Promise<Verdict & Partial<FailoverEntry>> {
  const { store } = ctx.runtime;
  const { epoch, from, to, divergence } = entry;
  if (epoch === null)
    return createUnknownVerdict(
      sets.some(({ prefix }) => prefix.startsWith("power-cut."))
        ? "its host lost power or crashed while it was master, possibly before its last writes were on disk"
        : "its files were preserved because it may have acted as master, but they match no recorded failover",
    );
  const switchover = (await store.readHistory()).findLast((event) => event.lossless && event.epoch === epoch);
  if (switchover !== undefined && (to === null || to === switchover.to))
    return { ...LOSSLESS_SWITCHOVER, from: switchover.from ?? from, to: switchover.to ?? to };
  // No further evidence could complete an outdated AOF, so that is the more useful reason.
  const explainUnknown = (reason: string) =>
    createUnknownVerdict(findProcessEnd(sets) === "outdated" ? OUTDATED_AOF_REASON : reason);
  if (from === null || to === null || divergence === null)
    return explainUnknown(
      "no supervisor recorded where the new master's history diverged from the old master's",
    );
  const oldMaster = ctx.topology.redis.nodes.find(({ id }) => id === from);
  if (oldMaster === undefined) return createUnknownVerdict("the old master is no longer part of the cluster");
  // `record_final_offset` in assets/lib/shutdown-switchover.sh creates these markers.
  for (const { name } of await ctx.runtime.data.list(from, "held/switchover")) {
    const [, replId, offset] = /^(\w+)\.(\d+)$/.exec(name) ?? [];
    if (replId === divergence.replId && Number(offset) <= divergence.offset) return LOSSLESS_SWITCHOVER;
  }
  const isContinued = log.every(
    (each) => (each.epoch ?? 0) <= epoch || each.divergence !== null || each.answer === "none",
  );
  const failover = { ...entry, epoch, from, to, divergence, isContinued };
  const ownSets = sets.filter(({ node }) => node === from);
  const stream = getSavedReplicationStreamBlob(store, entry);
  // The replication backlog of a node with an AOF is rarely saved, so do not wait for an unreachable host that may store it.
  // The saved backlog is kept for as long as it is unknown whether writes were lost.
  if (await (oldMaster.appendOnly ? stream.exists().catch(ignoreUnreachableBlob) : stream.exists())) {
    const tail = readStreamTail(stream, divergence.db);
    return { ...(await saveUnreplicatedWrites(ctx, snapshot, failover, tail, undefined)), coveredFiles: [] };
  }
  if (ownSets.length === 0)
    return createUnknownVerdict("no copy of the old master's last writes was preserved");
  if (divergence.aof === null)
    return explainUnknown(
      "the position of the last replicated write in the old master's AOF was not recorded",
    );
  const unnumbered = (await listPreservedSets(ctx, from)).filter((set) => set.epoch === null);
  for (const set of ownSets) {
    // After a partial resync, a running node appends the new master's writes to the same files.
    // If the node began a rewrite before its write pause, its last writes are in another set.
    const isFinal =
      divergence.didFullResync && ![...ownSets, ...unnumbered].some((other) => mayContinueIn(set, other));
    if (!isFinal && findProcessEnd([set]) === undefined) continue;
    const layout = await readAofLayout(ctx, set);
    const position = layout && (await locateDivergenceInAof(divergence.aof, layout));
    if (!layout || !position) continue;
    const tail = readAofTail(layout, position);
    const verdict = await saveUnreplicatedWrites(ctx, snapshot, failover, tail, findProcessEnd(ownSets));
    return { ...verdict, coveredFiles: listFingerprints(layout) };
  }
  return explainUnknown("the preserved files do not prove where the old master's replicated writes end");
}

async function* readStreamTail(stream: StoredBlob, db: number | null): AsyncGenerator<Buffer> {
  if (db !== null) yield encodeRespCommand(["SELECT", String(db)]);
  yield* stream.read();
}

/** Yields the commands after a position. Drops a truncated last command, which Redis never acknowledged. */
async function* readAofTail(
  { increments }: AofLayout,
  { fileIndex, byteOffset, db }: AofPosition,
): AsyncGenerator<Buffer> {
  yield encodeRespCommand(["SELECT", String(db)]);
  for (const [index, increment] of increments.slice(fileIndex).entries()) {
    const scan = new AofScanner();
    yield* filterCompleteCommands(await increment.read(index === 0 ? byteOffset : 0), scan);
    if (scan.parseError !== null) return;
  }
  yield encodeRespCommand([...END_OF_WRITES]);
}
