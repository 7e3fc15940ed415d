import { until } from "../../src/clock.ts";
import { startNode, stopNode } from "../../src/operations/one-node.ts";
import { up } from "../../src/operations/up.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import type { NodeId } from "../../src/topology/model.ts";
import type { LiveCluster } from "./live-cluster.ts";

/** One thing that is made to happen, in words, and how it is done and undone. */
export interface Fault {
  what: string;
  strike(): Promise<void>;
  /** Done once writes have come back: they must do so by themselves. */
  heal(): Promise<void>;
}

const STEWARD = "steward";
const NOTHING = async () => {};
/** Sentinels may need several attempts: ms. */
const MOVED_WITHIN_MS = 120_000;

/** The death of any process, the steward's included. */
export function randomKill(cluster: LiveCluster, master: NodeId, random: () => number): Fault {
  const victims = [...cluster.redis(), ...cluster.sentinels(), STEWARD];
  return kill(cluster, victims[Math.floor(random() * victims.length)] ?? STEWARD, master);
}

export function kill(cluster: LiveCluster, victim: NodeId, master: NodeId): Fault {
  const what = `killed ${victim}${victim === master ? " (master)" : ""}`;
  return {
    what,
    strike: () => (victim === STEWARD ? killSteward(cluster) : killNode(cluster, victim)),
    heal: NOTHING,
  };
}

/** A freeze past the master's replacement, or two masters killed one after the other; sometimes with one Sentinel away. */
export function hardFault(cluster: LiveCluster, master: NodeId, random: () => number): Fault {
  const away = random() < 1 / 3 ? cluster.sentinels()[Math.floor(random() * 3)] : undefined;
  const fault = random() < 1 / 3 ? freeze(cluster, master, random) : killTwice(cluster, master, random);
  if (away === undefined) return fault;
  return {
    what: `${fault.what}, without ${away}`,
    strike: async () => {
      await stopNode(cluster.ctx, away, true);
      await fault.strike();
    },
    heal: async () => {
      await fault.heal();
      await startNode(cluster.ctx, away, false);
    },
  };
}

function freeze(cluster: LiveCluster, master: NodeId, random: () => number): Fault {
  const longerMs = Math.round(random() * 2_000);
  return {
    what: `froze ${master} until ${longerMs} ms after its replacement`,
    strike: async () => {
      await cluster.runtime.fault(master, "hang");
      await promoted(cluster, master);
      await cluster.ctx.clock.sleep(longerMs);
      await cluster.runtime.fault(master, "continue");
    },
    heal: NOTHING,
  };
}

/** Half of the second kills come so soon that the first failover is still under way. */
function killTwice(cluster: LiveCluster, master: NodeId, random: () => number): Fault {
  const afterMs = Math.round(random() * (random() < 0.5 ? 300 : 3_000));
  return {
    what: `killed ${master}, and its successor ${afterMs} ms after its promotion`,
    strike: async () => {
      await cluster.runtime.fault(master, "kill");
      const successor = await promoted(cluster, master);
      await cluster.ctx.clock.sleep(afterMs);
      await cluster.runtime.fault(successor, "kill");
    },
    heal: NOTHING,
  };
}

/** The first node that answers as master in the place of `old`: the Sentinels tell of it a moment later. */
async function promoted(cluster: LiveCluster, old: NodeId): Promise<NodeId> {
  const others = cluster.redis().filter((id) => id !== old);
  const found = await until(
    async () => {
      const roles = await Promise.all(others.map((id) => cluster.call(id, "ROLE").catch(() => null)));
      return others.find((_, at) => String(roles[at]).startsWith("master")) ?? null;
    },
    { deadlineMs: MOVED_WITHIN_MS, everyMs: 2 },
  );
  if (found === null) throw new Error(`nobody was promoted in the place of ${old}\n${cluster.logs()}`);
  return found;
}

async function killSteward(cluster: LiveCluster): Promise<void> {
  await cluster.runtime.killSteward();
  // Nobody watches now; the next `up` brings a steward that adopts what runs.
  await up(cluster.ctx, { force: null, steward: true });
}

async function killNode(cluster: LiveCluster, victim: NodeId): Promise<void> {
  const before = lifeOf(await cluster.look(), victim);
  await cluster.runtime.fault(victim, "kill");
  await cluster.eventually(
    `${victim} is back in a new life`,
    (now) => ![null, before].includes(lifeOf(now, victim)),
    60_000,
  );
}

/** The run id of a node or Sentinel that is up: another one after each start. */
function lifeOf(snapshot: Snapshot, id: NodeId): string | null {
  const node = snapshot.nodes.find((each) => each.node === id && each.state === "up");
  return (node ?? snapshot.sentinels.find((each) => each.node === id && each.up))?.runId ?? null;
}
