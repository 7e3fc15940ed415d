import type { StandbyRecord } from "../../cluster/standby/standby-status.ts";
import type { Context } from "../../engine/context.ts";
import { WRITER_STAMP_RECORD } from "../../state/writer-record.ts";
import { assertNotReplaced, findReplacement } from "../../data/archive/takeover/take-over.ts";
import { renewIdOfCopy } from "../../data/catalog/store-writer.ts";
import type { upOperation } from "../lifecycle/up.ts";

/** Extends the `up` of an ordinary cluster: it refuses a replaced cluster, and gives a copy its own ID. */
export function withIdentityChecks(operation: typeof upOperation): typeof upOperation {
  return {
    ...operation,
    propose: async (ctx, ...args) => {
      const proposal = await operation.propose(ctx, ...args);
      await assertNotReplaced(ctx, `starting cluster ${ctx.topology.name}`);
      return proposal;
    },
    run: async (ctx, ...args) => {
      const { store, stateDirectory } = ctx.runtime;
      const isNew = (await stateDirectory.getOrigin()) === null;
      await renewIdOfCopy(ctx);
      const result = await operation.run(ctx, ...args);
      // A copy from before the first backup then knows that it has written no stamp.
      if (isNew) await store.update(WRITER_STAMP_RECORD, (stamp) => stamp ?? { at: 0, since: 0 });
      return result;
    },
  };
}

/** Returns the record for `selectUpMode`. A promotion protects a cluster from its old `standby.of` only until it is replaced. */
export async function withoutEndedPromotion(
  ctx: Context,
  record: StandbyRecord | null,
): Promise<StandbyRecord | null> {
  if (record?.phase !== "promoted" || ctx.topology.standby?.of !== record.of) return record;
  return (await findReplacement(ctx)) === null ? record : null;
}
