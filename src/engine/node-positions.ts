import type { HistoryPosition, NodePositions } from "../cluster/failover/reverted-master-decision.ts";
import type { RedisOnDiskState } from "../runtimes/interface/node-records.ts";
import type { Context } from "./context.ts";

/** Returns a node's positions. It measures how much the AOF has grown since the last observation, if the files are still the same. */
export async function readNodePositions(
  { runtime }: Pick<Context, "runtime">,
  { node, lastFile, positions }: RedisOnDiskState,
): Promise<NodePositions> {
  const { current = null, ended = [] } = positions ?? {};
  if (current === null) return { node, positions: ended };
  const { aof } = current;
  let tailBytes: HistoryPosition["tailBytes"] = null;
  if (lastFile?.format === "aof" && aof?.parts.at(-1) === `${lastFile.sequence}.incr`) {
    const prefix = lastFile.path.slice(0, -`${lastFile.sequence}.incr.aof`.length);
    const files = await runtime.data.listFileSizes(node, null);
    const bytes = aof.parts.reduce(
      (sum, part) => sum + (files[`${prefix}${part}.rdb`] ?? files[`${prefix}${part}.aof`] ?? NaN),
      0,
    );
    if (!Number.isNaN(bytes)) tailBytes = bytes - aof.bytes;
  }
  return { node, positions: [{ ...current, tailBytes }, ...ended] };
}
