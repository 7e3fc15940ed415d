import { describeError, VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { findNode } from "../../../config/topology.ts";
import { rewriteConfigFile } from "../../../engine/actions/config-rewrite.ts";
import { withNodeConnection, type ObservingContext } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import { isSwitchoverRecent, listRestorableLeftovers, shouldRestoreSetting } from "./switchover-decision.ts";
import { resolveSwitchoverServerAddress } from "./switchover-record.ts";
import {
  SWITCHOVER_RECORD,
  type OriginalSettingValue,
  type SwitchoverRecord,
} from "../../../state/switchover-record.ts";

export interface RestoreSettingsResult {
  /** The record's settings that a node may still have. */
  remaining: OriginalSettingValue[];
  /** The errors of the nodes that are known to be running. */
  errors: unknown[];
}

/**
 * Restores and persists the settings that the running switchover has changed, and removes those from its record.
 * @throws {VedetteError} if a running node fails; its settings then stay in the record
 */
export async function restoreSwitchoverSettings(ctx: ObservingContext): Promise<void> {
  const record = await ctx.runtime.store.read(SWITCHOVER_RECORD);
  if (record === null || record.changed.length === 0) return;
  await saveRemainingSettings(ctx, record, await restoreChangedSettings(ctx, record));
}

/**
 * Restores the settings that a switchover left on a node whose host did not answer. The caller holds the lease.
 * @throws {VedetteError} if a running node fails
 */
export async function restoreLeftoverSettings(ctx: ObservingContext): Promise<void> {
  const record = await ctx.runtime.store.read(SWITCHOVER_RECORD);
  if (record === null || record.changed.length === 0) return;
  const leftovers = listRestorableLeftovers(record, await observeCluster(ctx));
  if (leftovers.length === 0) return;
  await saveRemainingSettings(ctx, record, await restoreChangedSettings(ctx, record, leftovers));
}

/**
 * Restores and persists the settings in a record, without changing the record. It is safe to repeat at any time; see
 * `shouldRestoreSetting`. A stopped node is skipped, because its start sets them again.
 *
 * @param settings the entries of `record.changed` to restore; by default, all but the leftovers
 */
export async function restoreChangedSettings(
  ctx: ObservingContext,
  record: SwitchoverRecord,
  settings = record.changed.filter(({ isLeftover }) => isLeftover !== true),
): Promise<RestoreSettingsResult> {
  const processes = await ctx.runtime.nodes.inspect();
  const remaining = record.changed.filter((setting) => !settings.includes(setting));
  const errors: unknown[] = [];
  for (const id of new Set(settings.map(({ node }) => node))) {
    const isManaged = findNode(ctx.topology, id) !== null;
    const state = processes.find((each) => each.node === id)?.state;
    if (isManaged && state !== "running" && state !== "unknown") continue;
    const changed = settings.filter(({ node }) => node === id);
    await restoreServer(ctx, id, { ...record, changed }).catch((error: unknown) => {
      if (state === "running") {
        remaining.push(...changed);
        errors.push(error);
        return;
      }
      // An external server or a lost host may never come back, but a frozen host returns without a restart.
      ctx.report(describeError(error), { level: "warn", err: error });
      if (isManaged) remaining.push(...changed.map((setting) => ({ ...setting, isLeftover: true })));
    });
  }
  return { remaining, errors };
}

async function saveRemainingSettings(
  ctx: ObservingContext,
  record: SwitchoverRecord,
  { remaining, errors }: RestoreSettingsResult,
): Promise<void> {
  await ctx.runtime.store.write(SWITCHOVER_RECORD, { ...record, changed: remaining });
  if (errors.length > 0) throw errors[0];
}

async function restoreServer(ctx: ObservingContext, id: string, record: SwitchoverRecord): Promise<void> {
  const { topology, clock } = ctx;
  const { changed } = record;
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
