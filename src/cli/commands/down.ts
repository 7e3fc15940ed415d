import { existsSync } from "node:fs";
import { downVerb, cleanVerb } from "../../operations/down.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { openAnyway } from "../open.ts";
import { printSteps } from "../print/steps.ts";

export async function down(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = openAnyway(io, options);
  const request = { force: options.force === true };
  return carryOut(invocation, ctx, downVerb, request, {
    plan: ({ steps }, colours) => printSteps("down", steps, colours),
    result: ({ seconds, kept }) =>
      `${ctx.topology.name} is down after ${seconds.toFixed(1)} s; ${kept}. Start it again: vedette up`,
  });
}

export async function clean(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = openAnyway(io, options);
  const { name, backupDir } = ctx.topology;
  const kept = existsSync(backupDir) ? `Backups in ${backupDir} are kept.\n` : "";
  const request = { wasStarted: ctx.runtime.wasStarted() };
  return carryOut(invocation, ctx, cleanVerb, request, {
    plan: ({ steps }, colours) => (steps.length === 0 ? "" : printSteps("clean", steps, colours) + kept),
    result: ({ deleted }) =>
      deleted.length === 0
        ? `${name} has no state and no data here: nothing to delete`
        : `${name} is gone. A new one: vedette up`,
  });
}
