import * as z from "zod";
import { VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import type { StateRecord } from "../../../state/cluster-store.ts";
import { findNode, type ServerEndpoint, type NodeId, type Topology } from "../../../config/topology.ts";
import type { RecordedPromotionCandidate } from "../../../state/history-file.ts";
import { withNodeConnection, type Context } from "../../../engine/context.ts";
import type { RequestedFailoverResult } from "../promotion/request-failover.ts";

/** The original value of a setting that a switchover has changed. */
export interface OriginalSettingValue {
  node: NodeId;
  name: string;
  previous: string;
}

/**
 * The state of a switchover, written to disk before each change. A process that finds it `running` while no
 * operation holds the lease rolls it back or finishes it.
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
  /** The Sentinel that receives the failover request. It is recorded just before the request is sent. */
  requestedSentinel: NodeId | null;
  /** True if that request is for a coordinated failover. */
  isCoordinated?: boolean;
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
  /** 0 if no write happened between the pause and the demotion; null if that could not be verified. */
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
 * Changes a setting on a node for the duration of a switchover, after recording its original value on disk.
 * If it is changed repeatedly, the first recorded value is restored.
 * @returns the value before this call
 */
export async function setSwitchoverSetting(
  ctx: Context,
  id: string,
  name: string,
  value: string,
): Promise<string> {
  return withNodeConnection(ctx, resolveSwitchoverServerAddress(ctx.topology, id), async (redis) => {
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
    return previous;
  });
}
