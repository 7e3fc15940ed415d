import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { formatUtcTime } from "../../base/units.ts";
import { describeDroppedPersists } from "../../data/commands/dropped-persists.ts";
import { isKubernetesRuntime } from "../../runtimes/kubernetes/kubernetes-runtime.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openContext } from "../../terminal/open-context.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import { promoteOperation, type PromotionResult } from "./promote.ts";
import { excludeUnavailablePods } from "./unavailable-pods.ts";
import { describeOldSiteFence, findReplacement } from "../../data/archive/takeover/take-over.ts";
import { reclaimOperation, type ReclaimResult } from "./reclaim.ts";

/** Implements `vedette promote`. */
export async function runPromoteCommand(invocation: Invocation): Promise<number> {
  const opened = openContext(invocation.io, invocation.options);
  const { runtime } = opened;
  const request = { force: invocation.options.force === true };
  // A store that cannot be read is reported with --json too.
  const takeover = await findReplacement({ ...opened, report: (line) => invocation.io.log(line) });
  if (takeover !== null)
    return runOperationInCli(
      invocation,
      opened,
      reclaimOperation,
      { ...request, takeover },
      {
        result: (result) => renderReclaim(opened.topology.name, result),
      },
    );
  const ctx = isKubernetesRuntime(runtime) ? await excludeUnavailablePods(opened, runtime.pods) : opened;
  return runOperationInCli(invocation, ctx, promoteOperation, request, {
    result: (result) => renderPromotion(ctx.topology.name, result),
  });
}

function renderPromotion(
  name: string,
  { source, master, completeUntil, lastWriteAt, fenceProblem, damagedKeys }: PromotionResult,
): string {
  const format = (time: string): string => formatUtcTime(Date.parse(time));
  return [
    `${name} was promoted with ${master} as its master.`,
    completeUntil === null
      ? `It is unknown which writes of ${source} it has, because no node knew its position in the archive.`
      : `It has ${damagedKeys.length === 0 ? "every write" : "applied the writes"} that ${source} made before ${format(completeUntil)}.`,
    ...(damagedKeys.length === 0 ? [] : [`However, ${describeDroppedPersists(damagedKeys)}.`]),
    ...(lastWriteAt === null ? [] : [`The last of them was at ${format(lastWriteAt)}.`]),
    describeOldSiteFence(source, fenceProblem),
    formatAdvice(advise`Give the applications the addresses from ${vedette`connect-info`}`),
    formatAdvice(advise`Then run ${vedette`backup`}, which shows that the cluster can write its own archive`),
    "",
  ].join("\n");
}

function renderReclaim(name: string, { source, master, fenceProblem }: ReclaimResult): string {
  return [
    master === null
      ? `${name} can start again; run ${formatAdvice(vedette`up`)}`
      : `${name} accepts writes again, with ${master} as its master.`,
    describeOldSiteFence(source, fenceProblem),
    "",
  ].join("\n");
}
