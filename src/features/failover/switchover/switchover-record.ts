import * as z from "zod";
import { VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { START_FENCE_MIN_REPLICAS } from "../../../config/settings/durability.ts";
import type { StateRecord } from "../../../state/cluster-store.ts";
import { findNode, type ServerEndpoint, type NodeId, type Topology } from "../../../config/topology.ts";
import type { RecordedPromotionCandidate } from "../../../state/history-file.ts";
import { queryNode, type Context } from "../../../engine/context.ts";
import type { RequestedFailoverResult } from "../promotion/request-failover.ts";

/**
 * The `min-replicas-to-write` with which a switchover fences the old master. It counts as the fence of a safe start, so
 * the supervisor lifts it. Its value differs, so that restoring the settings never lifts another fence.
 */
export const SWITCHOVER_FENCE = String(START_FENCE_MIN_REPLICAS + 1);

/** The original value of a setting that a switchover has changed, or may change. */
export interface OriginalSettingValue {
  node: NodeId;
  name: string;
  previous: string;
  /** The values that the switchover may set. Any other value was set by another process, and is not replaced. */
  temporary: string[];
  /** True if the node's host did not answer when the value was to be restored. Only `restoreLeftoverSettings` retries. */
  isLeftover?: boolean;
}

/**
 * The state of a switchover, written to disk before each change, but never while writes are paused. A process that finds
 * it `running` while no operation holds the lease rolls it back or finishes it.
 */
export interface SwitchoverRecord {
  from: NodeId;
  to: NodeId;
  /** The config epoch before the switchover. */
  epoch: number | null;
  reason: string | null;
  /** The start time (Unix time in ms). */
  startedAt: number;
  state: "running" | "done" | "undone";
  /** The Sentinel that receives the failover request. It is recorded before writes are paused. */
  requestedSentinel: NodeId | null;
  /** True if that request is for a coordinated failover. */
  isCoordinated?: boolean;
  /** The settings that are not restored yet. A concluded switchover keeps only leftovers, which the next one inherits. */
  changed: OriginalSettingValue[];
  moved: MasterMoveMeasurements | null;
}

/** The measurements taken while the master role moved. */
export interface MasterMoveMeasurements extends RequestedFailoverResult {
  /** True if the Sentinel ran a coordinated failover, and false if Vedette paused writes itself. */
  coordinated: boolean;
  candidates: RecordedPromotionCandidate[];
  /** How long writes were paused on the old master. */
  pausedMs: number;
  /**
   * The replication offset at which writes were paused. `demotionOffset` is the old master's offset at its
   * demotion. Both are in bytes.
   */
  offset: number;
  demotionOffset: number | null;
  /** 0 if the new master had caught up, and no write happened between the pause and the demotion; null if that could not be verified. */
  lost: 0 | null;
  /**
   * The phases in ms: until the candidate caught up, a Sentinel accepted the request, the candidate was
   * promoted, and the other nodes were notified. `caughtUp` is measured from the pause, the others from
   * `requestedAt`. In a coordinated failover, that is when the old master asked the candidate to take over.
   */
  durationsMs: { caughtUp: number } & RequestedFailoverResult["durationsMs"];
}

/**
 * The fields required to conclude a switchover. Only these are validated, so that an incomplete record can
 * still be used to restore settings.
 */
const requiredFieldsSchema = z.object({
  from: z.string(),
  to: z.string(),
  state: z.string(),
  changed: z.array(z.unknown()),
});

export const SWITCHOVER_RECORD: StateRecord<SwitchoverRecord> = {
  name: "plans/switchover",
  scope: "cluster",
  schema: z.custom<SwitchoverRecord>((value) => requiredFieldsSchema.safeParse(value).success),
};

/**
 * Returns the record of the switchover that this process is running, and throws if it is missing or no longer
 * `running`.
 */
export async function requireRunningSwitchover({ topology, runtime }: Context): Promise<SwitchoverRecord> {
  const record = await runtime.store.read(SWITCHOVER_RECORD);
  if (record?.state === "running") return record;
  throw new VedetteError(
    `switching over ${topology.name}: the switchover state record is missing or no longer active`,
    {
      next: advise`run ${vedette`status`}`,
    },
  );
}

/**
 * Records the Sentinel that is about to receive the failover request. A request whose reply is lost may still
 * take effect, so `concludeSwitchover` waits for that Sentinel, also if this process dies.
 */
export async function recordRequestedSentinel(
  ctx: Context,
  requestedSentinel: NodeId,
  isCoordinated: boolean,
): Promise<void> {
  const record = await requireRunningSwitchover(ctx);
  await ctx.runtime.store.write(SWITCHOVER_RECORD, { ...record, requestedSentinel, isCoordinated });
}

/**
 * Returns the connection address for a node name or for `HOST:PORT`. An external master can take part in a
 * switchover too, and its settings are restored like a node's.
 */
export function resolveSwitchoverServerAddress(topology: Topology, name: string): ServerEndpoint {
  const node = findNode(topology, name);
  if (node !== null) return node;
  const colon = name.lastIndexOf(":");
  const address = { host: name.slice(0, colon), port: Number(name.slice(colon + 1)) };
  return { ...address, connectAddress: address };
}

/**
 * Records the original value of a setting that the switchover may set to any of the values in `temporary`.
 * @returns the current value
 */
export async function recordSwitchoverSetting(
  ctx: Context,
  id: string,
  name: string,
  temporary: string[],
): Promise<string> {
  const reply = await queryNode(ctx, resolveSwitchoverServerAddress(ctx.topology, id), "CONFIG", "GET", name);
  const previous = Array.isArray(reply) ? String(reply[1]) : "";
  const record = await requireRunningSwitchover(ctx);
  const earlier = record.changed.find((each) => each.node === id && each.name === name);
  const entry = {
    node: id,
    name,
    previous: earlier?.previous ?? previous,
    temporary: [...(earlier?.temporary ?? []), ...temporary],
  };
  const changed = [...record.changed.filter((each) => each !== earlier), entry];
  await ctx.runtime.store.write(SWITCHOVER_RECORD, { ...record, changed });
  return previous;
}

/** Changes a setting on a node for the duration of a switchover, after recording its original value on disk. */
export async function setSwitchoverSetting(
  ctx: Context,
  id: string,
  name: string,
  value: string,
): Promise<void> {
  await recordSwitchoverSetting(ctx, id, name, [value]);
  await queryNode(ctx, resolveSwitchoverServerAddress(ctx.topology, id), "CONFIG", "SET", name, value);
}
