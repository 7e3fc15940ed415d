import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { summarizeStandby } from "../../cluster/standby/standby-summary.ts";
import { isInSupervisorPod } from "../../config/load-topology.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { withLease } from "../../engine/context.ts";
import { nullIfDamaged } from "../../engine/damaged-records.ts";
import { STANDBY_RECORD } from "../../state/standby-records.ts";
import type { Invocation } from "../../terminal/command.ts";
import { runUpWithCredentialsCommand } from "../credentials/up-credentials-command.ts";
import { runUpCommand, type UpVariant } from "../lifecycle/up-command.ts";
import { upOperation } from "../lifecycle/up.ts";
import { selectUpMode } from "./plan-standby-up.ts";
import { withIdentityChecks, withoutEndedPromotion } from "./up-identity.ts";

/** Implements `vedette up`, for a standby and for an ordinary cluster. */
export async function runUpOrStandbyCommand(invocation: Invocation): Promise<number> {
  if (invocation.options.replaceData === true && isInSupervisorPod())
    return (await import("./replace-data-command.ts")).runReplaceDataCommand(invocation);
  return runUpWithCredentialsCommand(invocation, (input, installSecrets) =>
    runUpCommand(input, installSecrets, async (ctx): Promise<UpVariant> => {
      const record = await ctx.runtime.store.read(STANDBY_RECORD).catch(nullIfDamaged);
      if (selectUpMode(ctx.topology, await withoutEndedPromotion(ctx, record)) !== "ordinary")
        return {
          operation: (await import("./standby-up.ts")).standbyUpOperation,
          render: renderStandbySummary,
        };
      return { operation: withIdentityChecks(record === null ? upOperation : upAfterPromotionOperation) };
    }),
  );
}

/**
 * Completes the promotion on the hosts that have missed it. Forgets the promotion once the file has no `standby`, so that adding
 * it again makes the cluster a standby again.
 */
const upAfterPromotionOperation: typeof upOperation = {
  ...upOperation,
  run: async (ctx, ...args) => {
    const { topology, runtime } = ctx;
    if (RUNTIME_TRAITS[topology.runtime].hasHostAgents)
      await (await import("./promote.ts")).promoteReturnedHosts(ctx);
    if (topology.standby === null && !(await runtime.nodes.inspect()).some(({ isExcluded }) => isExcluded))
      await withLease(ctx, "up", "change", () =>
        runtime.store.update(STANDBY_RECORD, (record) => (record?.phase === "promoted" ? null : record)),
      );
    if (topology.standby !== null)
      ctx.report(
        `warning: ${topology.name} was promoted, so it accepts writes and ignores standby.of. Remove that section and run ${formatAdvice(vedette`up`)}; adding it again then makes the cluster a standby`,
      );
    return upOperation.run(ctx, ...args);
  },
};

function renderStandbySummary({ cluster, standby, nodes, observedAt }: Snapshot): string {
  return [
    `${cluster} is up${standby === undefined ? "" : ` as a ${summarizeStandby(standby, observedAt)}`}`,
    ...nodes.map(({ node, host, port }) => `  ${node}  ${host}:${port} (read-only)`),
    formatAdvice(advise`If the source is lost, run ${vedette`promote`}`),
    "",
  ].join("\n");
}
