import * as z from "zod";
import {
  describeLaterPosition,
  findLaterPositions,
  isSameHistory,
  type NodePositions,
} from "../../cluster/failover/reverted-master-decision.ts";
import type { RedisStatus } from "../../cluster/snapshot.ts";
import type { Context } from "../../engine/context.ts";
import { readNodePositions } from "../../engine/node-positions.ts";
import { getTaskHardLinkDir } from "../../runtimes/interface/node-data.ts";
import type { StateRecord } from "../../state/cluster-store.ts";
import { createFailoverEntry, type FailoverEntry } from "../../state/failover-entries.ts";
import { updateFailoverLog } from "../../state/failover-log.ts";

// `record_restart` in assets/lib/node-data.sh leaves a marker whenever a master starts again as master.

const MARKER_PATTERN = /^(clean|crash|unsaved|power-cut)\.([0-9a-f]{40}|-)(?:\.([\w-]+))?$/;

const VERDICTS = {
  crash: {
    answer: "none",
    state: "closed",
    reason: "the master had no clean stop, but its files had every write that it recorded",
  },
  unsaved: {
    state: "open",
    reason:
      "the master crashed without an AOF that is known to be complete, so its files may lack its last writes",
  },
  "power-cut": {
    state: "open",
    reason:
      "its host lost power or rebooted without stopping the master, possibly before its last writes were on disk",
  },
  clean: {
    state: "open",
    reason:
      "the master started from the same files as at an earlier start, so its disk may have been reverted",
  },
} as const satisfies Record<string, Partial<FailoverEntry>>;

/** The markers of the latest starts, and the replication history that a master was last seen with. */
const STARTS_RECORD: StateRecord<{ markers: string[]; replId: string | null }> = {
  name: "lost-writes/starts",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.object({ markers: z.array(z.string()), replId: z.string().nullable() }),
};

const MAX_STARTS = 200;

/**
 * Turns the markers of a node that has rejoined into entries of the failover log.
 * @param isEveryNodeUp if false, the markers stay, because an absent node may still prove that the master's files were old
 */
export async function collectRestartMarkers(
  ctx: Context,
  status: RedisStatus,
  isEveryNodeUp: boolean,
): Promise<void> {
  const { store, data } = ctx.runtime;
  const { node, role, replId: currentId } = status;
  // One unreadable node must not hide the losses of the others. The listing of its safety copies reports the error.
  const files = await data.list(node, getTaskHardLinkDir("restarts")).catch(() => null);
  if (files === null) return;
  const known = (await store.read(STARTS_RECORD)) ?? { markers: [], replId: null };
  const names = files
    .map(({ name }) => name)
    .filter((name) => MARKER_PATTERN.test(name) && (isEveryNodeUp || !known.markers.includes(name)));
  const nodes = names.some((name) => /^(clean|crash|power-cut)\.\w/.test(name))
    ? await readAllPositions(ctx)
    : [];
  for (const name of names) {
    const [, kind = "", history = "-", detail] = MARKER_PATTERN.exec(name) ?? [];
    // The master has run from these files before, so the history since then has ended without a clean stop.
    const isReverted =
      !known.markers.includes(name) && known.markers.some((each) => each.startsWith(`clean.${history}.`));
    const proof = kind === "unsaved" ? null : judgeByPositions(status, history, nodes);
    if (kind === "clean" && !isReverted && proof === null) continue;
    const replId = kind === "clean" ? known.replId : history === "-" ? null : history;
    const suffix = `${kind === "clean" ? "reverted" : kind}-${(detail ?? history).replaceAll("-", "").slice(0, 10)}`;
    const entry = createFailoverEntry(suffix, ctx.clock.now(), {
      ...VERDICTS[kind as keyof typeof VERDICTS],
      from: node,
      ...(kind === "power-cut" && { bootId: detail ?? "" }),
      ...(replId !== null && { replId }),
      ...proof,
      // A power cut has an incident of its own, which does not page.
      ...(kind === "power-cut" && { answer: "unknown", ...VERDICTS[kind] }),
    });
    const isSame = ({ id, from }: FailoverEntry) => from === node && id.endsWith(`-${suffix}`);
    await updateFailoverLog(store, (log) =>
      log.some(isSame)
        ? log.map((each) => (isSame(each) && each.answer === "none" ? { ...each, ...proof } : each))
        : [...log, entry],
    );
  }
  if (names.length > 0 || (role === "master" && currentId !== known.replId))
    await store.write(STARTS_RECORD, {
      markers: [...new Set([...known.markers, ...names])].slice(-MAX_STARTS),
      replId: role === "master" ? currentId : known.replId,
    });
  if (names.length > 0 && isEveryNodeUp) await data.unpinFiles(node, "restarts", names);
}

async function readAllPositions(ctx: Context): Promise<NodePositions[]> {
  const { redis } = await ctx.runtime.nodeRecords.read();
  return Promise.all(redis.map((record) => readNodePositions(ctx, record)));
}

/** Returns the verdict for a master that started from its files of `history`, if another node proves a later position. */
function judgeByPositions(
  { node, replId, replId2 }: RedisStatus,
  history: string,
  nodes: readonly NodePositions[],
): Partial<FailoverEntry> | null {
  const own = nodes.find((each) => each.node === node)?.positions ?? [];
  const index = own.findIndex((each) => isSameHistory(each.replId, history));
  const files = own[index];
  if (files === undefined) return null;
  const continuations = [replId, replId2, ...own.slice(0, index).map((each) => each.replId)];
  const [best] = findLaterPositions(
    files,
    nodes.filter((each) => each.node !== node),
    continuations.flatMap((id) => id ?? []),
  );
  if (best === undefined) return null;
  return {
    // A later history need not have a write.
    answer: best.bytes === null ? "unknown" : "lost",
    state: "open",
    hadOlderFiles: true,
    reason: `it started from older files than its replicas had, as after a revert of its disk: ${describeLaterPosition(best)}`,
    ...(best.position.replId.length === history.length && { replId: best.position.replId }),
  };
}
