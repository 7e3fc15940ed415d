import { downAfterNow, withDownAfter } from "../render/down-after.ts";
import type { ClusterNode, Topology } from "../topology/model.ts";
import type { ClusterStore } from "./cluster-store.ts";
import {
  KEPT_OUT,
  PAUSE,
  SCRIPTS_REFUSED,
  SHUT_OUT,
  type KeptOut,
  type PauseRecord,
  type ShutOut,
} from "./notes.ts";
import { OLD_WAY, withOldUsers, type OldWay } from "./old-way.ts";

/** The state that holds for now, whatever the topology says. It is in no template: nobody has to take it for a change of the topology. */
export interface ForNow {
  /** Wall clock ms. */
  now: number;
  pause: PauseRecord | null;
  /** The application may not ask Sentinels. */
  shutOut: ShutOut | null;
  /** Nor data nodes. */
  keptOut: KeptOut | null;
  /** The application may run none. */
  refusesScripts: boolean;
  /** The clients that may come in as before. */
  oldWay: OldWay | null;
}

/** The steward lets the application in long before. Where it died, and none was started again, nobody would: ms. */
const OUT_AT_MOST_MS = 60_000;

/** Behind the application's other rules: scripts and functions, and all about them. */
export const NO_SCRIPTS = "-@scripting";

export const PING_PERIOD = "repl-ping-replica-period";
/** Set on the old master during a switchover: seconds. */
export const SUSPENDED_PING_PERIOD = "3600";

/**
 * Restores the ping period of a node that exited during a switchover, after a Sentinel had rewritten its file. The start script resets
 * the other settings that a switchover changes.
 */
function restorePingPeriod({ directives }: ClusterNode, conf: string): string {
  const configured = directives.findLast(({ name }) => name === PING_PERIOD)?.args[0];
  const line = configured === undefined ? "" : `${PING_PERIOD} ${configured}\n`;
  return conf.replace(new RegExp(`^${PING_PERIOD} ${SUSPENDED_PING_PERIOD}\\n`, "m"), line);
}

export async function readForNow(store: Pick<ClusterStore, "read">, now: number): Promise<ForNow> {
  return {
    now,
    pause: await store.read(PAUSE),
    shutOut: await store.read(SHUT_OUT),
    keptOut: await store.read(KEPT_OUT),
    refusesScripts: (await store.read(SCRIPTS_REFUSED)) !== null,
    oldWay: await store.read(OLD_WAY),
  };
}

/**
 * The copy of a node that is about to start, as it should be now: it may have been down when something began or ended, or the
 * topology's own value was changed by hand.
 */
export function asOfNow(topology: Topology, node: ClusterNode, text: string, forNow: ForNow): string {
  const { name, security, sentinel } = topology;
  const { id, kind } = node;
  const conf = withOldUsers(restorePingPeriod(node, text), node, forNow.oldWay);
  const own = `user ${security.application.name} `;
  const isOut = (record: KeptOut | ShutOut | null) => {
    const outMs = forNow.now - (record?.since ?? -Infinity);
    return outMs >= 0 && outMs <= OUT_AT_MOST_MS;
  };
  const refusing = (text: string) => text.replace(`\n${own}on `, `\n${own}off `);
  if (kind === "redis") {
    const withoutScripts = (line: string) => (line.startsWith(own) ? `${line} ${NO_SCRIPTS}` : line);
    const next = forNow.refusesScripts ? conf.split("\n").map(withoutScripts).join("\n") : conf;
    return forNow.keptOut?.nodes.includes(id) && isOut(forNow.keptOut) ? refusing(next) : next;
  }
  const timed = withDownAfter(conf, name, downAfterNow(sentinel.startDownAfterMs, forNow.pause, forNow.now));
  return isOut(forNow.shutOut) ? refusing(timed) : timed;
}
