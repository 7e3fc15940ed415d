import { existsSync } from "node:fs";
import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { formatArchiveOutcome, hasArchiveFailed } from "./archive-before-stop.ts";
import { getStopConsent } from "./stop-risks.ts";
import { downOperation, cleanOperation } from "./down.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openPasswordOptionalContext } from "../../terminal/open-context.ts";
import { renderPlanSteps } from "../../terminal/render-steps.ts";

/** Implements `vedette down`: stops the cluster and keeps its data. */
export async function runDownCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = openPasswordOptionalContext(io, options);
  const consent = getStopConsent(options.accept, process.env);
  const request = { force: options.force === true, consent };
  const excluded = options.excludeHost ?? [];
  const exception = excluded.length === 0 ? "" : `, except on ${excluded.join(", ")}`;
  return runOperationInCli(invocation, ctx, downOperation, request, {
    plan: ({ steps }, colors) => renderPlanSteps("down", steps, colors),
    result: ({ seconds, retainedData, isArchiveComplete }) =>
      `${ctx.topology.name} stopped in ${seconds.toFixed(1)} s${exception}; ${retainedData}.${formatArchiveOutcome(isArchiveComplete)} To start it again, run ${formatAdvice(vedette`up`)}`,
    hasFailed: ({ isArchiveComplete }) => hasArchiveFailed(isArchiveComplete, consent),
  });
}

/** Implements `vedette clean`: stops the cluster and deletes its data and state. Backups are kept. */
export async function runCleanCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = openPasswordOptionalContext(io, options);
  const { name, backup } = ctx.topology;
  const backupNotice = existsSync(backup.dir) ? `Backups in ${backup.dir} are kept.\n` : "";
  const request = { wasStarted: ctx.runtime.stateDirectory.wasStarted() };
  return runOperationInCli(invocation, ctx, cleanOperation, request, {
    plan: ({ steps }, colors) =>
      steps.length === 0 ? "" : renderPlanSteps("clean", steps, colors) + backupNotice,
    result: ({ deleted }) =>
      deleted.length === 0
        ? `no state or data found for ${name}: nothing to delete`
        : `${name} was deleted. To create a new cluster, run ${formatAdvice(vedette`up`)}`,
  });
}
