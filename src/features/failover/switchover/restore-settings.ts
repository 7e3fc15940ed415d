import { describeError, VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { findNode } from "../../../config/topology.ts";
import { rewriteConfigFile } from "../../../engine/actions/config-rewrite.ts";
import { withNodeConnection, type ObservingContext } from "../../../engine/context.ts";
import { isSwitchoverRecent, shouldRestoreSetting } from "./switchover-decision.ts";
import {
  resolveSwitchoverServerAddress,
  SWITCHOVER_RECORD,
  type OriginalSettingValue,
  type SwitchoverRecord,
} from "./switchover-record.ts";

export interface RestoreSettingsResult {
  /** The settings that a node may still have, because it failed or its host did not answer. */
  remaining: OriginalSettingValue[];
  /** The errors of the nodes that are known to be running. */
  errors: unknown[];
}

/**
 * Restores and persists the settings that the last switchover changed, and removes those from its record.
 * @throws {VedetteError} if a running node fails; its settings then stay in the record
 */
export async function restoreSwitchoverSettings(ctx: ObservingContext): Promise<void> {
  const record = await ctx.runtime.store.read(SWITCHOVER_RECORD);
  if (record === null || record.changed.length === 0) return;
  const { remaining, errors } = await restoreChangedSettings(ctx, record);
  await ctx.runtime.store.write(SWITCHOVER_RECORD, { ...record, changed: remaining });
  if (errors.length > 0) throw errors[0];
}

/**
 * Restores and persists the settings in a record, without changing the record. It is safe to repeat at any time; see
 * `shouldRestoreSetting`. A stopped node is skipped, because its start sets them again.
 */
export async function restoreChangedSettings(
  ctx: ObservingContext,
  record: SwitchoverRecord,
): Promise<RestoreSettingsResult> {
  const processes = await ctx.runtime.nodes.inspect();
  const result: RestoreSettingsResult = { remaining: [], errors: [] };
  for (const id of new Set(record.changed.map(({ node }) => node))) {
    const isManaged = findNode(ctx.topology, id) !== null;
    const state = processes.find((each) => each.node === id)?.state;
    if (isManaged && state !== "running" && state !== "unknown") continue;
    await restoreServer(ctx, id, record).catch((error: unknown) => {
      // A frozen or partitioned host returns without a restart.
      if (isManaged) result.remaining.push(...record.changed.filter(({ node }) => node === id));
      if (state === "running") result.errors.push(error);
      else ctx.report(describeError(error), { level: "warn", err: error }); // an external server or a lost host may never come back
    });
  }
  return result;
}

async function restoreServer(ctx: ObservingContext, id: string, record: SwitchoverRecord): Promise<void> {
  const { topology, clock } = ctx;
  const changed = record.changed.filter(({ node }) => node === id);
  const isRecent = isSwitchoverRecent(topology, record, clock.now());
  try {
    await withNodeConnection(ctx, resolveSwitchoverServerAddress(topology, id), async (redis) => {
      for (const setting of changed) {
        const reply = await redis.call("CONFIG", "GET", setting.name);
        if (Array.isArray(reply) && shouldRestoreSetting(topology, setting, String(reply[1]), isRecent))
          await redis.call("CONFIG", "SET", setting.name, setting.previous);
      }
      if (findNode(topology, id) !== null) await redis.call("CONFIG", "REWRITE");
      else await rewriteConfigFile(redis);
    });
  } catch (error) {
    const names = changed.map(({ name, previous }) => `${name} ${previous}`).join(", ");
    throw new VedetteError(`restoring ${names} on ${id}: ${describeError(error)}`, {
      cause: error,
      next: advise`run ${vedette`up`} to retry; the supervisor and the next switchover also retry automatically`,
    });
  }
}
