import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Context } from "../../engine/context.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { AofScanner } from "../../data/commands/aof-scanner.ts";
import { hasLosslessMarker, readFinalOffset } from "../failover/shutdown-markers.ts";
import {
  locateDivergenceInAof,
  type AofLayout,
  type AofPosition,
} from "../../data/commands/locate-divergence.ts";
import { readAofLayout } from "./copy-layout.ts";
import type { StoredSafetyCopy } from "../../data/copies/stored-copies.ts";
import {
  END_OF_WRITES,
  OUTDATED_AOF_REASON,
  saveUnreplicatedWrites,
  type Verdict,
} from "./save-lost-writes.ts";
import { filterCompleteCommands } from "./stored-commands.ts";
import { getLastEpoch, LOSSLESS_SWITCHOVER, type FailoverEntry } from "../../state/failover-entries.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import type { Topology } from "../../config/topology.ts";

const createUnknownVerdict = (reason: string): Verdict => ({ answer: "unknown", reason, state: "open" });

/**
 * Decides whether a failover lost writes, and stores the writes if it did. Answers `unknown` unless there is proof.
 *
 * @param copies the old master's safety copies of the history that the failover ended, oldest first
 * @throws if the old master's files cannot be read; a later call retries
 */
export async function checkFailover(
  ctx: Context,
  snapshot: Snapshot,
  log: readonly FailoverEntry[],
  entry: FailoverEntry,
  copies: readonly StoredSafetyCopy[],
): Promise<Verdict & Partial<FailoverEntry>> {
  if (await isLosslessSwitchover(ctx, snapshot, log, entry)) return LOSSLESS_SWITCHOVER;
  const verdict = await checkOldMaster(ctx, snapshot, log, entry, copies);
  return verdict.answer === "none" && entry.hasGap
    ? createUnknownVerdict("the Sentinels skipped config epochs, in which another node may have been master")
    : verdict;
}

/** Returns true if masters that were shutting down have marked each config epoch of an entry as their lossless switchover. */
async function isLosslessSwitchover(
  { runtime }: Context,
  { nodes }: Snapshot,
  log: readonly FailoverEntry[],
  entry: FailoverEntry,
): Promise<boolean> {
  const last = entry.epoch ?? 0;
  // A master that directly continues the old master's history leaves no room for another switchover.
  const first =
    entry.hasGap && entry.divergence === null
      ? getLastEpoch(
          log.slice(
            0,
            log.findIndex(({ id }) => id === entry.id),
          ),
        ).epoch + 1
      : last;
  for (let epoch = last; epoch >= first; epoch--) {
    const markers = nodes
      .filter(({ state }) => state === "up")
      .map(({ node }) => hasLosslessMarker(runtime.data, node, epoch));
    if (!(await Promise.all(markers)).includes(true)) return false;
  }
  return true;
}

async function checkOldMaster(
  ctx: Context,
  snapshot: Snapshot,
  log: readonly FailoverEntry[],
  entry: FailoverEntry,
  copies: readonly StoredSafetyCopy[],
): Promise<Verdict> {
  const { epoch, from, to, divergence } = entry;
  const oldMaster = ctx.topology.redis.nodes.find(({ id }) => id === from);
  if (from !== null && oldMaster === undefined) return evaluateRemovedMaster(ctx.topology, entry);
  // No further evidence could complete an outdated AOF, so that is the more useful reason.
  const explainUnknown = (reason: string) =>
    createUnknownVerdict(copies.at(-1)?.label?.end === "outdated" ? OUTDATED_AOF_REASON : reason);
  if (oldMaster === undefined || epoch === null || to === null || divergence === null)
    return explainUnknown(
      "no supervisor recorded where the new master's history diverged from the old master's",
    );
  const finalOffset = await readFinalOffset(ctx.runtime.data, oldMaster.id, divergence.replId);
  if (finalOffset !== null && finalOffset <= divergence.offset)
    return { answer: "none", state: "closed", reason: "the old master stopped cleanly, and was not ahead" };
  const aofCopies = copies.filter(({ format }) => format === "aof");
  if (aofCopies.length === 0)
    return createUnknownVerdict(
      oldMaster.appendOnly
        ? "no safety copy is known to have the old master's last writes"
        : "the old master had no AOF to record its last writes",
    );
  if (divergence.aof === null)
    return explainUnknown(
      "the position of the last replicated write in the old master's AOF was not recorded",
    );
  const isContinued = log.every(
    (each) => (each.epoch ?? 0) <= epoch || each.divergence !== null || each.answer === "none",
  );
  const failover = { ...entry, epoch, from: oldMaster.id, to, divergence, isContinued };
  for (const [index, copy] of aofCopies.entries()) {
    const layout = await readAofLayout(ctx.runtime.data, aofCopies.slice(index));
    const position = layout && (await locateDivergenceInAof(divergence.aof, layout));
    if (layout && position && copy.label)
      return saveUnreplicatedWrites(
        ctx,
        snapshot,
        failover,
        () => readAofTail(layout, position),
        copy.label.end,
      );
  }
  return explainUnknown("no safety copy of the old master shows where its replicated writes end");
}

/** A scale-down takes the marker away with the pod, and replaces the supervisor. It needs a review only if there is a sign of a loss. */
function evaluateRemovedMaster({ runtime }: Topology, { aheadBytes = 0 }: FailoverEntry): Verdict {
  const verdict = createUnknownVerdict("the old master is no longer part of the cluster");
  if (!RUNTIME_TRAITS[runtime].removesRunningMaster || aheadBytes > 0) return verdict;
  return {
    ...verdict,
    reason: "a scale-down removed the old master, whose pod switches over first",
    state: "closed",
  };
}

/** Yields the commands after a position. A truncated last command makes them incomplete, because a damaged length looks the same. */
async function* readAofTail(
  { increments, isComplete }: AofLayout & { isComplete: boolean },
  { fileIndex, byteOffset, db, time }: AofPosition,
): AsyncGenerator<Buffer> {
  if (time !== null) yield Buffer.from(`#TS:${time}\r\n`);
  yield encodeRespCommand(["SELECT", String(db)]);
  for (const [index, increment] of increments.slice(fileIndex).entries()) {
    const scan = new AofScanner();
    const start = index === 0 ? byteOffset : 0;
    yield* filterCompleteCommands(await increment.read(start), scan);
    if (start + scan.completeBytes < increment.bytes) return;
  }
  if (isComplete) yield encodeRespCommand([...END_OF_WRITES]);
}
