import { text } from "node:stream/consumers";
import { describeError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { formatUtcTime, pluralize } from "../../base/units.ts";
import { getDirectiveValue, type RedisNode } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { AofScanner, getCommandName } from "../../data/commands/aof-scanner.ts";
import { MAX_AOF_MANIFEST_BYTES, parseAofManifest } from "../../redis/aof-manifest.ts";
import { findReplacement } from "../../data/archive/takeover/take-over.ts";
import { findPreviousMaster } from "../restore/previous-data.ts";
import { describeDataReplacement } from "./plan-standby-up.ts";
import { isKeylessCommand } from "../../data/commands/command-kinds.ts";

/**
 * Describes what a conversion to a standby does to a cluster's data.
 *
 * @param isStandby see `describeDataReplacement`
 */
export async function describeConversionLoss(
  ctx: Context,
  source: string,
  isStandby: boolean,
): Promise<string> {
  const later = isStandby ? null : await describeLaterWrites(ctx);
  return [describeDataReplacement(ctx.topology, source, isStandby), later ?? []].flat().join(" ");
}

/** Describes the writes that a replaced cluster has taken since its successor's data ended. Returns null if it was not replaced. */
async function describeLaterWrites(ctx: Context): Promise<string | null> {
  const takeover = await findReplacement(ctx);
  if (takeover === null) return null;
  const { topology, runtime } = ctx;
  const search = `${formatAdvice(vedette`backup list`)} then shows`;
  const from = takeover.continuedFrom;
  if (from === null)
    return `It is unknown which of its writes ${takeover.successor} lacks. They stay in the safety copies, which ${search}.`;
  const period = `after ${formatUtcTime(from)}, which ${takeover.successor} lacks`;
  const id = findPreviousMaster(topology, await observeCluster(ctx), await runtime.nodeRecords.read());
  const master = topology.redis.nodes.find((node) => node.id === id);
  try {
    if (master === undefined) throw new Error("its last master is unknown");
    const { count, lastAt, isComplete } = await countWritesSince(ctx, master, from);
    if (count === 0 && isComplete) return `${takeover.successor} has all of its writes.`;
    if (count === 0) throw new Error(`${master.id} has rewritten its AOF since`);
    const writes = `${isComplete ? "up to" : "at least"} ${pluralize(count, "write")}`;
    return `It took ${writes} ${period}, the last one at ${formatUtcTime(lastAt)}. They stay in the safety copy of ${master.id}, which ${search}.`;
  } catch (error) {
    return `It may have taken writes ${period}, but ${describeError(error)}. They stay in the safety copies, which ${search}.`;
  }
}

/** Counts the commands in a node's incremental AOF files from the second of `from` (Unix ms). The base has no times. */
async function countWritesSince(
  { runtime: { data } }: Context,
  node: RedisNode,
  from: number,
): Promise<{ count: number; lastAt: number; isComplete: boolean }> {
  const dir = getDirectiveValue(node, "appenddirname") ?? "appendonlydir";
  const listing = await data.list(node.id, dir);
  const manifest = listing.find(({ name }) => name.endsWith(".manifest"))?.name;
  const files =
    manifest &&
    parseAofManifest(await text(await data.read(node.id, `${dir}/${manifest}`, 0, MAX_AOF_MANIFEST_BYTES)));
  if (!files) throw new Error(`${node.id} has no AOF`);
  const baseAt = listing.find(({ name }) => name === files.base)?.modifiedAtMs ?? 0;
  const result = { count: 0, lastAt: 0, isComplete: baseAt <= from };
  for (const name of files.increments) {
    const scanner = new AofScanner({
      maxArgBytes: 8,
      maxArgs: 1,
      onCommand: (command) => {
        const at = (command.time ?? 0) * 1000;
        if (at + 1000 <= from || isKeylessCommand(getCommandName(command), "select", "transaction")) return;
        result.count += 1;
        result.lastAt = at;
      },
    });
    for await (const chunk of await data.read(node.id, `${dir}/${name}`, 0)) scanner.push(chunk as Buffer);
  }
  return result;
}
