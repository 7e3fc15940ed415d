import { join } from "node:path";
import { systemClock } from "../clock.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../errors.ts";
import { createContext, type Context } from "../operations/context.ts";
import { observeWithoutLogs } from "../operations/look.ts";
import { SentinelSubscription } from "../operations/events/sentinel-events.ts";
import { ConnectionPool } from "../redis/pool.ts";
import { POD_STATE_DIR, TOPOLOGY_FILE } from "../render/kubernetes/places.ts";
import { ClusterPods, computeRoleLabels } from "../runtimes/kubernetes/pods.ts";
import { installPasswords } from "../runtimes/kubernetes/prepare-pod.ts";
import { readSecrets } from "../runtimes/state/secrets.ts";
import { WatchOnlyRuntime } from "../runtimes/watch/watching-runtime.ts";
import { FailoverPropagator } from "../steward/spreader.ts";
import { loadTopology } from "../topology/load.ts";
import { findNodeByAddress, type NodeId } from "../topology/model.ts";
import { escapeControlChars } from "./print/text.ts";

/** The steward is faster: what it has not done between two looks it does not do. */
const OBSERVE_INTERVAL_MS = 2_000;

const log = (line: string) => void process.stdout.write(`${escapeControlChars(line)}\n`);

/** On Kubernetes: leads clients to the master while the steward does not, whose machine may be lost. render/kubernetes/steward.ts has why. */
async function main(namespace: string): Promise<void> {
  const { topology } = loadTopology(join(POD_STATE_DIR, TOPOLOGY_FILE), POD_STATE_DIR, "kubernetes");
  const pods = new ClusterPods(topology, namespace);
  const pool = new ConnectionPool(() => {});
  let standby: StandbyPropagator | undefined;
  let [previousRoles, lastError] = ["", ""];
  for (;;) {
    try {
      installPasswords(topology); // there may be new ones
      const secrets = readSecrets(topology);
      const ctx = { ...createContext(topology, new WatchOnlyRuntime(topology, secrets), secrets, log), pool };
      const snapshot = await observeWithoutLogs(ctx);
      const roles = JSON.stringify(computeRoleLabels(snapshot));
      // A guide that sees no master may be cut off itself.
      if (snapshot.master !== null && roles === previousRoles) await pods.syncRoleLabels(snapshot);
      (standby ??= new StandbyPropagator(ctx)).update(ctx, snapshot, await pods.listNodesOnSupervisorHost());
      [previousRoles, lastError] = [roles, ""];
    } catch (error) {
      const message = describeError(error);
      if (message !== lastError) log(message);
      lastError = message;
    }
    await systemClock.sleep(OBSERVE_INTERVAL_MS);
  }
}

/**
 * Spreads what the Sentinels decide about a master that has fallen silent on the steward's machine. All other failovers are the steward's.
 * It knows of no pause or operation, and a steward that lives after all spreads, too: it says nothing that the leader would not a second later.
 */
class StandbyPropagator {
  private readonly subscriptions: SentinelSubscription[];
  private snapshot: Snapshot | null = null;
  private colocatedNodes: NodeId[] = [];

  constructor(private readonly ctx: Context) {
    const { topology } = ctx;
    const propagator = new FailoverPropagator(ctx, {
      getLastSnapshot: () => this.snapshot,
      isRequestingFailover: () => false,
      shouldPropagate: ({ forced, from }) =>
        !forced && this.colocatedNodes.includes(findNodeByAddress(topology, from.host, from.port)?.id ?? ""),
      onPropagating: () => {},
      onPropagated: ({ leader, to }) => log(`has told the others that ${leader} made ${to} master`),
    });
    this.subscriptions = topology.sentinel.nodes.map(
      (node) =>
        new SentinelSubscription(ctx, node, {
          onEvent: (event) => propagator.onEvent(event),
          onLost: () => propagator.resetProgress(node.id),
        }),
    );
  }

  update({ access }: Context, snapshot: Snapshot, colocatedNodes: NodeId[]): void {
    this.ctx.access = access;
    this.snapshot = snapshot;
    this.colocatedNodes = colocatedNodes;
    for (const subscription of this.subscriptions) subscription.updateFromSnapshot(snapshot);
  }
}

export const ended = main(process.env["VEDETTE_NAMESPACE"] ?? "default");
