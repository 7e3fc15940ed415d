import { VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { START_FENCE_MIN_REPLICAS } from "../../../config/settings/durability.ts";
import { findNode, type ServerEndpoint, type NodeId, type Topology } from "../../../config/topology.ts";
import { queryNode, type Context } from "../../../engine/context.ts";
import { SWITCHOVER_RECORD, type SwitchoverRecord } from "../../../state/switchover-record.ts";

/**
 * The `min-replicas-to-write` with which a switchover fences the old master. It counts as the fence of a safe start, so
 * the supervisor lifts it. Its value differs, so that restoring the settings never lifts another fence.
 */
export const SWITCHOVER_FENCE = String(START_FENCE_MIN_REPLICAS + 1);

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
