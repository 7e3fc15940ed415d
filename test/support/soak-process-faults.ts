import { pollUntil } from "../../src/base/clock.ts";
import { startNode, stopNode } from "../../src/features/lifecycle/node-operations.ts";
import { bringClusterUp } from "../../src/features/lifecycle/up.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import type { NodeId } from "../../src/config/topology.ts";
import type { LiveCluster } from "./live-cluster.ts";

/** A fault for the soak test: its description, and functions to inject and undo it. */
export interface SoakFault {
  description: string;
  inject(): Promise<void>;
  /** Undoes the fault. Called only after writes have resumed, because they must recover without help. */
  heal(): Promise<void>;
}

const SUPERVISOR_ID = "supervisor";
const noop = async () => {};
/** Long enough for the Sentinels to make several failover attempts. */
const PROMOTION_TIMEOUT_MS = 120_000;

/** Returns a fault that kills a random data node, a Sentinel or the supervisor. */
export function createRandomKillFault(cluster: LiveCluster, master: NodeId, random: () => number): SoakFault {
  const victims = [...cluster.listDataNodeIds(), ...cluster.listSentinelIds(), SUPERVISOR_ID];
  return createKillFault(cluster, victims[Math.floor(random() * victims.length)] ?? SUPERVISOR_ID, master);
}

/**
 * Returns a fault that kills `victim` (a data node, a Sentinel or the supervisor) and waits until it runs
 * again.
 */
export function createKillFault(cluster: LiveCluster, victim: NodeId, master: NodeId): SoakFault {
  const description = `killed ${victim}${victim === master ? " (master)" : ""}`;
  return {
    description,
    inject: () => (victim === SUPERVISOR_ID ? killAndRestartSupervisor(cluster) : killNode(cluster, victim)),
    heal: noop,
  };
}

/**
 * Returns a fault that either freezes the master until after its replacement, or kills the master and then
 * its successor. In a third of the cases, one Sentinel is also stopped.
 */
export function createCompoundFault(cluster: LiveCluster, master: NodeId, random: () => number): SoakFault {
  const stoppedSentinel = random() < 1 / 3 ? cluster.listSentinelIds()[Math.floor(random() * 3)] : undefined;
  const fault =
    random() < 1 / 3
      ? createFreezeFault(cluster, master, random)
      : createDoubleKillFault(cluster, master, random);
  if (stoppedSentinel === undefined) return fault;
  return {
    description: `${fault.description}, without ${stoppedSentinel}`,
    inject: async () => {
      await stopNode(cluster.ctx, stoppedSentinel, true);
      await fault.inject();
    },
    heal: async () => {
      await fault.heal();
      await startNode(cluster.ctx, stoppedSentinel, false);
    },
  };
}

function createFreezeFault(cluster: LiveCluster, master: NodeId, random: () => number): SoakFault {
  const extraFreezeMs = Math.round(random() * 2_000);
  return {
    description: `froze ${master} until ${extraFreezeMs} ms after its replacement`,
    inject: async () => {
      await cluster.runtime.control.injectFault(master, "hang");
      await waitForPromotion(cluster, master);
      await cluster.ctx.clock.sleep(extraFreezeMs);
      await cluster.runtime.control.injectFault(master, "continue");
    },
    heal: noop,
  };
}

/**
 * Returns a fault that kills the master and then its successor. In half of the cases, the second kill occurs
 * while the first failover is still in progress.
 */
function createDoubleKillFault(cluster: LiveCluster, master: NodeId, random: () => number): SoakFault {
  const delayMs = Math.round(random() * (random() < 0.5 ? 300 : 3_000));
  return {
    description: `killed ${master}, and its successor ${delayMs} ms after its promotion`,
    inject: async () => {
      await cluster.runtime.control.injectFault(master, "kill");
      const successor = await waitForPromotion(cluster, master);
      await cluster.ctx.clock.sleep(delayMs);
      await cluster.runtime.control.injectFault(successor, "kill");
    },
    heal: noop,
  };
}

/**
 * Waits until a node other than `oldMaster` reports the master role, and returns it. The Sentinels announce
 * the promotion slightly later.
 */
async function waitForPromotion(cluster: LiveCluster, oldMaster: NodeId): Promise<NodeId> {
  const others = cluster.listDataNodeIds().filter((id) => id !== oldMaster);
  const found = await pollUntil(
    async () => {
      const roles = await Promise.all(others.map((id) => cluster.call(id, "ROLE").catch(() => null)));
      return others.find((_, index) => String(roles[index]).startsWith("master")) ?? null;
    },
    { timeoutMs: PROMOTION_TIMEOUT_MS, intervalMs: 2 },
  );
  if (found === null)
    throw new Error(`no replica was promoted to replace ${oldMaster}\n${cluster.collectLogs()}`);
  return found;
}

async function killAndRestartSupervisor(cluster: LiveCluster): Promise<void> {
  await cluster.runtime.supervisor.kill();
  // No process restarts the supervisor. Run `up` to start a new one, which takes over the running processes.
  await bringClusterUp(cluster.ctx, { force: null, supervisor: true });
}

async function killNode(cluster: LiveCluster, victim: NodeId): Promise<void> {
  const previousRunId = getRunId(await cluster.observe(), victim);
  await cluster.runtime.control.injectFault(victim, "kill");
  await cluster.waitFor(
    `${victim} has restarted with a new run ID`,
    (snapshot) => ![null, previousRunId].includes(getRunId(snapshot, victim)),
    60_000,
  );
}

/** Returns the run ID of a node or Sentinel, which changes at every start, or null if it is not up. */
function getRunId(snapshot: Snapshot, id: NodeId): string | null {
  const node = snapshot.nodes.find((each) => each.node === id && each.state === "up");
  return (node ?? snapshot.sentinels.find((each) => each.node === id && each.up))?.runId ?? null;
}
