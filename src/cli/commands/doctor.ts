import {
  toChecklistJson,
  isProductionReady,
  evaluateProductionChecklist,
} from "../../cluster/doctor/production.ts";
import { UsageError } from "../../errors.ts";
import { isHealthy } from "../../cluster/finding.ts";
import type { Context } from "../../operations/context.ts";
import { toDoctorJson, createDoctorReport, doctorFixOperation } from "../../operations/doctor.ts";
import { collectDiagnostics } from "../../operations/examine/examine.ts";
import { findLastSuccessfulDrills } from "../../operations/history/last-tried.ts";
import { runOperationInCli } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { printJson, type Io } from "../io.ts";
import { openContext, openReadOnlyContext } from "../open.ts";
import { renderProductionChecklist, renderDiagnoses, renderRemediations } from "../print/doctor.ts";

/**
 * Implements `vedette doctor`. Returns 1 if a finding above `info` severity remains or, with `--production`,
 * if a checklist item fails.
 */
export async function runDoctorCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  if (options.production === true && options.fix === true)
    throw new UsageError("examining the cluster: --fix and --production do not go together", {
      next: "vedette doctor --fix first",
    });
  const warn = (line: string) => io.log(line);
  const ctx =
    options.fix === true ? openContext(io, options, warn) : await openReadOnlyContext(io, options, warn);
  if (options.production === true) return runProductionChecklist(ctx, io, options.json === true);
  if (options.fix === true)
    return runOperationInCli(invocation, ctx, doctorFixOperation, null, {
      plan: ({ remedies, ...report }, colors) =>
        remedies.length === 0 ? "" : renderDiagnoses(report, colors) + renderRemediations(remedies, colors),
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
  if (asJson) printJson(io, toChecklistJson(topology.name, items));
  else io.out(renderProductionChecklist(topology.name, items, io.colors));
  return isProductionReady(items) ? 0 : 1;
}
