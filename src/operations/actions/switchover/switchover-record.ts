import * as z from "zod";
import { VedetteError } from "../../../errors.ts";
import type { StateRecord } from "../../../runtimes/cluster-store.ts";
import { findNode, type ServerEndpoint, type NodeId, type Topology } from "../../../topology/model.ts";
import type { HistoryCandidate } from "../../../runtimes/history.ts";
import { withNode, type Context } from "../../context.ts";
import type { PromotionResult } from "../promotion/request-failover.ts";

/** A setting as it was before a switchover changed it. */
export interface ChangedSetting {
  node: NodeId;
  name: string;
  previous: string;
}

/**
 * A switchover under way, on disk before each change that it makes: whoever finds it `running` without an operation
 * at work undoes it, or brings it to its end.
 */
export interface SwitchoverRecord {
  from: NodeId;
  to: NodeId;
  /** The config epoch before. */
  epoch: number | null;
  reason: string | null;
  /** Wall clock ms. */
  startedAt: number;
  state: "running" | "done" | "undone";
  /** The Sentinel that was asked for the failover, from the moment before it was asked. */
  requestedSentinel: NodeId | null;
  changed: ChangedSetting[];
  moved: MasterMoveResult | null;
}

/** The facts that the move itself has shown. */
export interface MasterMoveResult extends PromotionResult {
  candidates: HistoryCandidate[];
  /** How long the old master held writes back, ms. */
  pausedMs: number;
  /** The offset at which writes stopped, and the old master's when it was demoted: bytes. */
  offset: number;
  demotionOffset: number | null;
  /** 0 when nothing was written in between; null when that could not be shown. */
  lost: 0 | null;
  /** From the pause: the candidate has every byte; a Sentinel has accepted; it is master; others know. ms. */
  durationsMs: { caughtUp: number } & PromotionResult["durationsMs"];
}

/** The fields needed to end a switchover: a record that lacks anything else still has settings to give back. */
const requiredFieldsSchema = z.object({
  from: z.string(),
  to: z.string(),
  state: z.string(),
  changed: z.array(z.unknown()),
});

export const SWITCHOVER_RECORD: StateRecord<SwitchoverRecord> = {
  name: "plans/switchover",
  schema: z.custom<SwitchoverRecord>((value) => requiredFieldsSchema.safeParse(value).success),
};

/** The record of the switchover that this process carries out. */
export async function requireRunningSwitchover({ topology, runtime }: Context): Promise<SwitchoverRecord> {
  const record = await runtime.store.read(SWITCHOVER_RECORD);
  if (record?.state === "running") return record;
  throw new VedetteError(`switching over ${topology.name}: its record is gone`, {
    next: "vedette status",
  });
}

/**
 * Where a node is reached, or the server at `HOST:PORT`: a master that is none of ours takes part in a switchover, too, and is
 * left as it was.
 */
export function resolveSwitchoverServer(topology: Topology, name: string): ServerEndpoint {
  const node = findNode(topology, name);
  if (node !== null) return node;
  const colon = name.lastIndexOf(":");
  const address = { host: name.slice(0, colon), port: Number(name.slice(colon + 1)) };
  return { ...address, reach: address };
}

/** Sets one setting of a node; what it was stands on disk before. The first value that was noted is the one to restore. */
export async function setSwitchoverSetting(
  ctx: Context,
  id: string,
  name: string,
  value: string,
): Promise<void> {
  await withNode(ctx, resolveSwitchoverServer(ctx.topology, id), async (redis) => {
    const reply = await redis.call("CONFIG", "GET", name);
    const previous = Array.isArray(reply) ? String(reply[1]) : "";
    const record = await requireRunningSwitchover(ctx);
    if (!record.changed.some((each) => each.node === id && each.name === name)) {
      await ctx.runtime.store.write(SWITCHOVER_RECORD, {
        ...record,
        changed: [...record.changed, { node: id, name, previous }],
      });
    }
    await redis.call("CONFIG", "SET", name, value);
  });
}
