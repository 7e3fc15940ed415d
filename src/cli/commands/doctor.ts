import { checklistJson, isReady, productionChecklist } from "../../cluster/doctor/production.ts";
import { UsageError } from "../../errors.ts";
import { isHealthy } from "../../cluster/finding.ts";
import type { Context } from "../../operations/context.ts";
import { diagnosesJson, examined, mendVerb } from "../../operations/doctor.ts";
import { examine } from "../../operations/examine/examine.ts";
import { lastTried } from "../../operations/history/last-tried.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { json, type Io } from "../io.ts";
import { open, openToLook } from "../open.ts";
import { printChecklist, printDiagnoses, printRemedies } from "../print/doctor.ts";

/** Fails while something above `info` is left; with --production while an item of the checklist fails. */
export async function run(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  if (options.production === true && options.fix === true)
    throw new UsageError("examining the cluster: --fix and --production do not go together", {
      next: "vedette doctor --fix first",
    });
  const note = (line: string) => io.note(line);
  const ctx = options.fix === true ? open(io, options, note) : await openToLook(io, options, note);
  if (options.production === true) return production(ctx, io, options.json === true);
  if (options.fix === true)
    return carryOut(invocation, ctx, mendVerb, null, {
      plan: ({ remedies, ...found }, colours) =>
        remedies.length === 0 ? "" : printDiagnoses(found, colours) + printRemedies(remedies, colours),
      result: printDiagnoses,
      failed: ({ diagnoses }) => !isHealthy(diagnoses),
    });
  const found = await examined(ctx);
  if (options.json === true) json(io, diagnosesJson(found));
  else io.out(printDiagnoses(found, io.colours));
  return isHealthy(found.diagnoses) ? 0 : 1;
}

async function production(ctx: Context, io: Io, asJson: boolean): Promise<number> {
  const { snapshot, examination } = await examine(ctx);
  const { topology } = ctx;
  const tried = await lastTried(ctx.runtime.store);
  const items = productionChecklist({ topology, snapshot, examination, tried });
  if (asJson) json(io, checklistJson(topology.name, items));
  else io.out(printChecklist(topology.name, items, io.colours));
  return isReady(items) ? 0 : 1;
}
