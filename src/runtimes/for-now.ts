import { getEffectiveDownAfterMs, withDownAfter } from "../render/down-after.ts";
import type { ClusterNode, Topology } from "../topology/model.ts";
import type { ClusterStore } from "./cluster-store.ts";
import {
  DATA_NODE_BLOCK_RECORD,
  PAUSE_RECORD,
  SCRIPTS_DISABLED_RECORD,
  SENTINEL_BLOCK_RECORD,
  type DataNodeBlock,
  type PauseRecord,
  type SentinelBlock,
} from "./notes.ts";
import { LEGACY_ACCESS_RECORD, withLegacyUsers, type LegacyAccess } from "./old-way.ts";

/** The state that holds for now, whatever the topology says. It is in no template: nobody has to take it for a change of the topology. */
export interface TemporaryOverrides {
  /** Wall clock ms. */
  now: number;
  pause: PauseRecord | null;
  /** The application may not ask Sentinels. */
  sentinelBlock: SentinelBlock | null;
  /** Nor data nodes. */
  dataNodeBlock: DataNodeBlock | null;
  /** The application may run none. */
  scriptsDisabled: boolean;
  /** The clients that may come in as before. */
  legacyAccess: LegacyAccess | null;
}

/** The steward lets the application in long before. Where it died, and none was started again, nobody would: ms. */
const MAX_BLOCK_AGE_MS = 60_000;

/** Behind the application's other rules: scripts and functions, and all about them. */
export const DENY_SCRIPTING_RULE = "-@scripting";

export const PING_PERIOD_DIRECTIVE = "repl-ping-replica-period";
/** Set on the old master during a switchover: seconds. */
export const SUSPENDED_PING_PERIOD = "3600";

/**
 * Restores the ping period of a node that exited during a switchover, after a Sentinel had rewritten its file. The start script resets
 * the other settings that a switchover changes.
 */
function restorePingPeriod({ directives }: ClusterNode, conf: string): string {
  const configured = directives.findLast(({ name }) => name === PING_PERIOD_DIRECTIVE)?.args[0];
  const line = configured === undefined ? "" : `${PING_PERIOD_DIRECTIVE} ${configured}\n`;
  return conf.replace(new RegExp(`^${PING_PERIOD_DIRECTIVE} ${SUSPENDED_PING_PERIOD}\\n`, "m"), line);
}

export async function readTemporaryOverrides(
  store: Pick<ClusterStore, "read">,
  now: number,
): Promise<TemporaryOverrides> {
  return {
    now,
    pause: await store.read(PAUSE_RECORD),
    sentinelBlock: await store.read(SENTINEL_BLOCK_RECORD),
    dataNodeBlock: await store.read(DATA_NODE_BLOCK_RECORD),
    scriptsDisabled: (await store.read(SCRIPTS_DISABLED_RECORD)) !== null,
    legacyAccess: await store.read(LEGACY_ACCESS_RECORD),
  };
}

/**
 * The copy of a node that is about to start, as it should be now: it may have been down when something began or ended, or the
 * topology's own value was changed by hand.
 */
export function applyTemporaryOverrides(
  topology: Topology,
  node: ClusterNode,
  text: string,
  overrides: TemporaryOverrides,
): string {
  const { name, security, sentinel } = topology;
  const { id, kind } = node;
  const conf = withLegacyUsers(restorePingPeriod(node, text), node, overrides.legacyAccess);
  const appUserPrefix = `user ${security.application.name} `;
  const isBlockActive = (record: DataNodeBlock | SentinelBlock | null) => {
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
