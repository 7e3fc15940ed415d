import { ask } from "../../cluster/ask.ts";
import type { NodeId } from "../../topology/model.ts";
import { ASK_DEADLINE_MS, type Context } from "../context.ts";
import { slowOf } from "./replies.ts";
import { HOUR_MS } from "../../topology/units.ts";

/** How often a command was slow, by its name alone: arguments are users' data. */
export interface SlowSum {
  node: NodeId;
  command: string;
  count: number;
  /** Together, and the longest: ms. */
  totalMs: number;
  longestMs: number;
}

const LAST = 128;

/** What is in the slow logs of the last hour, what took longest in all first. */
export async function slowCommands(ctx: Context): Promise<SlowSum[]> {
  const { topology, clock } = ctx;
  const sums = new Map<string, SlowSum>();
  await Promise.all(
    topology.redis.nodes.map(async (node) => {
      const heard = await ask(node, [["SLOWLOG", "GET", LAST]], { ...ctx, deadlineMs: ASK_DEADLINE_MS });
      for (const { time, ms, command } of "error" in heard ? [] : slowOf(heard.replies[0])) {
        if (time < clock.now() - HOUR_MS) continue;
        const key = `${node.id} ${command}`;
        const sum = sums.get(key) ?? { node: node.id, command, count: 0, totalMs: 0, longestMs: 0 };
        sums.set(key, sum);
        sum.count += 1;
        sum.totalMs += ms;
        sum.longestMs = Math.max(sum.longestMs, ms);
      }
    }),
  );
  return [...sums.values()].toSorted((a, b) => b.totalMs - a.totalMs);
}
