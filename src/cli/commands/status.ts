import { isHealthy } from "../../cluster/finding.ts";
import { findings } from "../../cluster/findings.ts";
import { statusJson } from "../../cluster/status-json.ts";
import { UsageError } from "../../errors.ts";
import type { Context } from "../../operations/context.ts";
import { askWrites, writesJson } from "../../operations/inspect/writes.ts";
import { look } from "../../operations/look.ts";
import type { Invocation } from "../command.ts";
import { json, untilInterrupted, type Io } from "../io.ts";
import { openAtEachLook, openToLook } from "../open.ts";
import { CLEAR_SCREEN } from "../print/colours.ts";
import { printSentinels } from "../print/sentinels.ts";
import { printStatus } from "../print/status.ts";

export async function status({ io, options }: Invocation): Promise<number> {
  const again = openAtEachLook(io, options);
  if (options.watch === undefined || options.watch === false)
    return show(await again(), io, options.json === true, "");
  const everyMs = watchPeriod(options.watch);
  const signal = untilInterrupted();
  let code = 0;
  while (!signal.aborted) {
    const ctx = await again();
    code = await show(ctx, io, options.json === true, io.terminal ? CLEAR_SCREEN : "");
    await ctx.clock.sleep(everyMs, signal);
  }
  return code;
}

export async function sentinelStatus({ io, options }: Invocation): Promise<number> {
  const ctx = await openToLook(io, options);
  const snapshot = await look(ctx);
  const { master, epoch, quorum, sentinels } = snapshot;
  if (options.json) json(io, { schema: 1, cluster: ctx.topology.name, master, epoch, quorum, sentinels });
  else io.out(printSentinels(ctx.topology, snapshot, findings(ctx.topology, snapshot), io.colours));
  return quorum.ok && master !== null ? 0 : 1;
}

async function show(ctx: Context, io: Io, asJson: boolean, before: string): Promise<number> {
  const snapshot = await look(ctx);
  const found = findings(ctx.topology, snapshot);
  const writes = await askWrites(ctx, snapshot);
  if (asJson) json(io, { ...statusJson(ctx.topology, snapshot, found), writes: writesJson(writes) });
  else io.out(before + printStatus(ctx.topology, snapshot, found, writes, io.colours));
  return isHealthy(found) ? 0 : 1;
}

function watchPeriod(watch: string | true): number {
  const seconds = watch === true ? 1 : Number(watch);
  if (Number.isFinite(seconds) && seconds >= 0.1) return seconds * 1000;
  throw new UsageError(`reading --watch ${watch}: it takes seconds, at least 0.1`);
}
