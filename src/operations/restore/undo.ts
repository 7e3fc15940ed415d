import { nothingKept } from "../../cluster/key-fall.ts";
import { UsageError, VedetteError } from "../../errors.ts";
import { RESTORE, type RestoreRecord } from "../../runtimes/restore-record.ts";
import type { Topology } from "../../topology/model.ts";
import { readBy } from "../plans/data-files.ts";
import type { Context } from "../context.ts";
import { look } from "../look.ts";
import { restoreEpoch, stepsBack } from "../plans/plan-restore.ts";
import { run } from "../run/runner.ts";
import type { Verb } from "../verb.ts";
import { nodeOf, remember, startWith, RESUME_OR_ROLL_BACK, underLeaseOf } from "./restore.ts";
import { KEYS } from "../../runtimes/notes.ts";

interface Ended {
  what: string;
  state: "committed" | "rolled-back";
}

/** Deletes the old data; from then on there is no way back. */
export const commitVerb: Verb<null, RestoreRecord, Ended> = {
  propose: async (ctx) => {
    const record = await requireRestore(ctx);
    const text = `Delete the data that ${ctx.topology.name} had before the restore of ${record.what}?`;
    return { plan: record, question: { text, answer: "yes" } };
  },
  run: async (ctx, _, record) => {
    if (record.phase !== "done")
      throw new VedetteError(`committing the restore of ${record.what}: it was cut short`, {
        next: RESUME_OR_ROLL_BACK,
      });
    await underLeaseOf(ctx, record, "restore --commit", () => deleteOldData(ctx));
    return { what: record.what, state: "committed" };
  },
};

export const rollBackVerb: Verb<null, RestoreRecord, Ended> = {
  propose: async (ctx) => {
    const record = await requireRestore(ctx);
    const text = `Bring back the data that ${ctx.topology.name} had before the restore of ${record.what}? What was written since is lost.`;
    return { plan: record, question: { text, answer: "yes" } };
  },
  run: async (ctx, _, record) => {
    await rollBack(ctx, record);
    return { what: record.what, state: "rolled-back" };
  },
};

/** The restore that can be committed or undone. */
export async function requireRestore({ runtime, topology }: Context): Promise<RestoreRecord> {
  const record = await runtime.store.read(RESTORE);
  if (record !== null) return record;
  throw new VedetteError(
    `looking for the restore of ${topology.name}: none is under way or waits to be committed`,
    { next: "vedette restore ID begins one" },
  );
}

/** Brings the old data back, in whatever phase the restore is, and starts the cluster with it. */
async function rollBack(ctx: Context, record: RestoreRecord): Promise<void> {
  const { runtime, topology } = ctx;
  const operation = `restore --rollback of ${record.what}`;
  assertRead(topology, record);
  const master = nodeOf(ctx, record.previous ?? record.master);
  await underLeaseOf(ctx, record, operation, async (lease) => {
    const begun = ctx.clock.monotonic();
    const [snapshot, records] = [await look(ctx), await runtime.records()];
    // Since the restore there may have been failovers.
    const epoch = Math.max(record.epoch + 1, restoreEpoch(snapshot, records));
    const steps = stepsBack(topology, snapshot, await runtime.droppedNodes(), record, { master, epoch });
    // While old data was still being moved aside, what lies in its place is the rest of it.
    if (record.phase !== "aside") await runtime.store.write(RESTORE, { ...record, phase: "back" });
    await run(ctx, operation, lease, steps);
    await startWith(ctx, lease, master, record);
    await runtime.store.write(KEYS, nothingKept(ctx.clock.now()));
    await deleteOldData(ctx);
    const ms = Math.round(ctx.clock.monotonic() - begun);
    await remember(ctx, { ...record, epoch, master: master.id }, `${record.what}: rolled back`, ms);
  });
}

/**
 * With `appendonly` switched since, a node would start with the old dump.rdb beside its old append-only file, or with
 * nothing, and all would look well.
 */
function assertRead({ redis }: Topology, { what, kept }: RestoreRecord): void {
  const lost = redis.nodes.flatMap(({ id, directives }) => {
    const [was, is] = [kept[id], readBy(directives)];
    return was === undefined || was === is ? [] : [`  ${id}: its data is in ${was}, and it would read ${is}`];
  });
  if (lost.length === 0) return;
  throw new UsageError(
    `rolling back the restore of ${what}: the old data would not be read; nothing was touched\n${lost.join("\n")}`,
    {
      next: "put appendonly (or the changed file name) back in vedette.yaml, then vedette restore --rollback; afterwards `vedette up` switches without a loss",
    },
  );
}

/** Deletes the data that was set aside, of every node. */
export async function deleteOldData({ runtime, topology }: Context): Promise<void> {
  for (const { id } of topology.redis.nodes) await runtime.data.deleteAside(id);
  await runtime.store.write(RESTORE, null);
}
