import { describeTakeover, type Takeover } from "../../cluster/recovery/takeover-status.ts";
import { getBackupStoreLocation, type NodeId } from "../../config/topology.ts";
import { appendHistory, withLease } from "../../engine/context.ts";
import { SETTLE_TIMEOUT_MS } from "../../engine/common-steps.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import type { Operation } from "../../engine/operation.ts";
import { assertHostsAvailable } from "../../engine/preconditions.ts";
import { runSteps } from "../../engine/step-runner.ts";
import type { Step } from "../../engine/steps.ts";
import { createReplacedRefusal } from "../../data/archive/takeover/check-takeovers.ts";
import { announceClaim, claimDataSet } from "../../data/archive/takeover/take-over.ts";

/** The result of `vedette promote --force` for a cluster that was replaced. */
export interface ReclaimResult {
  /** The full name of the cluster that had replaced this one. */
  source: string;
  /** Null if the cluster is stopped. */
  master: NodeId | null;
  /** Why that cluster cannot learn that it was replaced in turn. Null if the store has the takeover record. */
  fenceProblem: string | null;
}

/** Makes a replaced cluster the writable one again, with the data that it has. Its successor then counts as replaced. */
export const reclaimOperation: Operation<
  { takeover: Takeover; force: boolean },
  { replacedBy: Takeover },
  ReclaimResult
> = {
  propose: async (ctx, { takeover, force }) => {
    const { name } = ctx.topology;
    if (!force) throw createReplacedRefusal(`promoting ${name}`, takeover);
    await assertHostsAvailable(ctx, `promoting ${name}`);
    const text = `${describeTakeover(takeover)}. ${name} lacks the writes that it has taken since. Let ${name} accept writes again?`;
    return { plan: { replacedBy: takeover }, question: { text, answer: "name" } };
  },
  run: (ctx, { takeover: { successor: source } }) =>
    withLease(ctx, "promote", "change", async (lease) => {
      const snapshot = await observeCluster(ctx);
      const location = getBackupStoreLocation(ctx.topology);
      const claim = await claimDataSet(ctx, snapshot, { source, location, continuedFrom: null });
      const cause = `accepts writes again, although ${source} had replaced it`;
      await appendHistory(ctx, { kind: "config", cause, by: "vedette promote --force" });
      const fenceProblem = await announceClaim(ctx, claim);
      const master = snapshot.master?.node ?? null;
      const except = snapshot.nodes.filter(({ state }) => state !== "up").map(({ node }) => node);
      // The supervisor lifts the master's fence.
      const steps: Step[] = [
        { do: "start-supervisor" },
        { do: "await", condition: "settled", stallTimeoutMs: SETTLE_TIMEOUT_MS, except },
      ];
      if (master !== null) await runSteps(ctx, "promote", lease, steps);
      return { source, master, fenceProblem };
    }),
};
