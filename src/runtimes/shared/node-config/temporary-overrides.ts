import { getEffectiveDownAfterMs, withDownAfter } from "../../../render/redis/down-after.ts";
import type { ClusterNode, Topology } from "../../../config/topology.ts";
import type { ClusterStore } from "../../../state/cluster-store.ts";
import {
  APP_USER_DATA_NODE_BLOCK_RECORD,
  FAILOVER_PAUSE_RECORD,
  SCRIPTS_DISABLED_RECORD,
  APP_USER_SENTINEL_BLOCK_RECORD,
  type AppUserBlockOnDataNodes,
  type FailoverPauseRecord,
  type AppUserBlockOnSentinels,
} from "../../../state/state-records.ts";
import {
  LEGACY_ACCESS_RECORD,
  addPreMigrationUsersToConf,
  type LegacyAccess,
} from "../../../state/legacy-access-record.ts";

/**
 * Temporary state that overrides the topology. It is not part of the configuration templates, so that it is
 * not mistaken for a topology change.
 */
export interface TemporaryConfigOverrides {
  /** The current time (Unix ms). */
  now: number;
  pause: FailoverPauseRecord | null;
  /** Set while the application user is blocked on the Sentinels. */
  sentinelBlock: AppUserBlockOnSentinels | null;
  /** Set while the application user is blocked on data nodes. */
  dataNodeBlock: AppUserBlockOnDataNodes | null;
  /** True if the application user may not run scripts. */
  scriptsDisabled: boolean;
  /** The legacy access that clients may still use. */
  legacyAccess: LegacyAccess | null;
}

/**
 * The age in ms after which a block of the application user is ignored. The supervisor normally lifts the
 * block much earlier. The limit covers a supervisor that died and was not restarted.
 */
const MAX_BLOCK_AGE_MS = 60_000;

/**
 * The ACL rule that denies scripts, functions and their management commands. It goes after the application
 * user's other rules.
 */
export const DENY_SCRIPTING_RULE = "-@scripting";

export const PING_PERIOD_DIRECTIVE = "repl-ping-replica-period";
/** The ping period, in seconds, that is set on the old master during a switchover. */
export const SWITCHOVER_PING_PERIOD_SECONDS = "3600";

/**
 * Restores the ping period of a node that exited during a switchover, after a Sentinel had rewritten its
 * file. The start script resets the other settings that a switchover changes.
 */
function restorePingPeriod({ directives }: ClusterNode, conf: string): string {
  const configured = directives.findLast(({ name }) => name === PING_PERIOD_DIRECTIVE)?.args[0];
  const line = configured === undefined ? "" : `${PING_PERIOD_DIRECTIVE} ${configured}\n`;
  return conf.replace(
    new RegExp(`^${PING_PERIOD_DIRECTIVE} ${SWITCHOVER_PING_PERIOD_SECONDS}\\n`, "m"),
    line,
  );
}

/** Reads the temporary overrides from the cluster's state records. `now` is in Unix ms. */
export async function readTemporaryConfigOverrides(
  store: Pick<ClusterStore, "read">,
  now: number,
): Promise<TemporaryConfigOverrides> {
  return {
    now,
    pause: await store.read(FAILOVER_PAUSE_RECORD),
    sentinelBlock: await store.read(APP_USER_SENTINEL_BLOCK_RECORD),
    dataNodeBlock: await store.read(APP_USER_DATA_NODE_BLOCK_RECORD),
    scriptsDisabled: (await store.read(SCRIPTS_DISABLED_RECORD)) !== null,
    legacyAccess: await store.read(LEGACY_ACCESS_RECORD),
  };
}

/**
 * Applies the current temporary overrides to the configuration of a node that is about to start. The node may
 * have been down when an override began or ended, or the configured value may have been changed manually.
 */
export function applyTemporaryConfigOverrides(
  topology: Topology,
  node: ClusterNode,
  text: string,
  overrides: TemporaryConfigOverrides,
): string {
  const { name, security, sentinel } = topology;
  const { id, kind } = node;
  const conf = addPreMigrationUsersToConf(restorePingPeriod(node, text), node, overrides.legacyAccess);
  const appUserPrefix = `user ${security.application.name} `;
  const isBlockActive = (record: AppUserBlockOnDataNodes | AppUserBlockOnSentinels | null) => {
    const ageMs = overrides.now - (record?.since ?? -Infinity);
    return ageMs >= 0 && ageMs <= MAX_BLOCK_AGE_MS;
  };
  const disableAppUser = (text: string) => text.replace(`\n${appUserPrefix}on `, `\n${appUserPrefix}off `);
  if (kind === "redis") {
    const denyScripts = (line: string) =>
      line.startsWith(appUserPrefix) ? `${line} ${DENY_SCRIPTING_RULE}` : line;
    const next = overrides.scriptsDisabled ? conf.split("\n").map(denyScripts).join("\n") : conf;
    return overrides.dataNodeBlock?.nodes.includes(id) && isBlockActive(overrides.dataNodeBlock)
      ? disableAppUser(next)
      : next;
  }
  const updated = withDownAfter(
    conf,
    name,
    getEffectiveDownAfterMs(sentinel.startDownAfterMs, overrides.pause, overrides.now),
  );
  return isBlockActive(overrides.sentinelBlock) ? disableAppUser(updated) : updated;
}
