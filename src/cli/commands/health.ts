import { findings } from "../../cluster/findings.ts";
import { isHealthy } from "../../cluster/finding.ts";
import { healthChecks } from "../../cluster/health.ts";
import { until } from "../../clock.ts";
import type { Context } from "../../operations/context.ts";
import { look } from "../../operations/look.ts";
import { askWrites, servingChecks } from "../../operations/inspect/writes.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { openAtEachLook } from "../open.ts";
import { waitMsOf } from "../options.ts";
import { printHealth } from "../print/health.ts";

const EVERY_MS = 500;

export async function run({ io, options }: Invocation): Promise<number> {
  const waitMs = waitMsOf(options) ?? 0;
  const again = openAtEachLook(io, options);
  const check = async () => healthOf(await again(), options.serving === true);
  let found = await check();
  const well = async () => found.healthy || (found = await check()).healthy;
  if (waitMs > 0) await until(well, { deadlineMs: waitMs, everyMs: EVERY_MS });
  if (options.json) json(io, { schema: 1, ...found });
  else io.out(printHealth(found.checks, io.colours));
  return found.healthy ? 0 : 1;
}

/** @param serving only what counts for clients */
async function healthOf(ctx: Context, serving: boolean) {
  const { topology } = ctx;
  const snapshot = await look(ctx);
  if (serving) {
    const checks = servingChecks(snapshot, await askWrites(ctx, snapshot));
    return { cluster: topology.name, healthy: checks.every(({ ok }) => ok), checks };
  }
  const found = findings(topology, snapshot);
  const checks = healthChecks(topology, snapshot, found);
  return { cluster: topology.name, healthy: isHealthy(found), checks };
}
