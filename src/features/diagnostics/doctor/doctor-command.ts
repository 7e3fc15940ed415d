import {
  toProductionChecklistJson,
  isProductionReady,
  evaluateProductionChecklist,
} from "./production-checklist.ts";
import { UsageError } from "../../../base/errors.ts";
import { isHealthy } from "../../../cluster/finding.ts";
import type { Context } from "../../../engine/context.ts";
import { toDoctorJson, createDoctorReport, doctorFixOperation } from "./doctor.ts";
import { collectDiagnostics } from "./collect/collect-diagnostics.ts";
import { findLastSuccessfulDrills } from "./last-verified.ts";
import { runOperationInCli } from "../../../terminal/run-operation.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { printJson, type Io } from "../../../terminal/io.ts";
import { openContext, openReadOnlyContext } from "../../../terminal/open-context.ts";
import { renderProductionChecklist, renderDiagnoses, renderDoctorFixes } from "./render-doctor.ts";

/**
 * Implements `vedette doctor`. Returns 1 if a finding above `info` severity remains or, with `--production`,
 * if a checklist item fails.
 */
export async function runDoctorCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  if (options.production === true && options.fix === true)
    throw new UsageError("diagnosing the cluster: --fix cannot be combined with --production", {
      next: "run `vedette doctor --fix` first",
    });
  const warn = (line: string) => io.log(line);
  const ctx =
    options.fix === true ? openContext(io, options, warn) : await openReadOnlyContext(io, options, warn);
  if (options.production === true) return runProductionChecklist(ctx, io, options.json === true);
  if (options.fix === true)
    return runOperationInCli(invocation, ctx, doctorFixOperation, null, {
      plan: ({ remedies, ...report }, colors) =>
        remedies.length === 0 ? "" : renderDiagnoses(report, colors) + renderDoctorFixes(remedies, colors),
      result: renderDiagnoses,
      hasFailed: ({ diagnoses }) => !isHealthy(diagnoses),
    });
  const report = await createDoctorReport(ctx);
  if (options.json === true) printJson(io, toDoctorJson(report));
  else io.out(renderDiagnoses(report, io.colors));
  return isHealthy(report.diagnoses) ? 0 : 1;
}

async function runProductionChecklist(ctx: Context, io: Io, asJson: boolean): Promise<number> {
  const { snapshot, diagnostics } = await collectDiagnostics(ctx);
  const { topology } = ctx;
  const lastTested = await findLastSuccessfulDrills(ctx.runtime.store);
  const items = evaluateProductionChecklist({ topology, snapshot, diagnostics, lastTests: lastTested });
  if (asJson) printJson(io, toProductionChecklistJson(topology.name, items));
  else io.out(renderProductionChecklist(topology.name, items, io.colors));
  return isProductionReady(items) ? 0 : 1;
}
