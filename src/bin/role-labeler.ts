import { join } from "node:path";
import { systemClock } from "../base/clock.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../base/errors.ts";
import { createContext, type ObservingContext } from "../engine/context.ts";
import { observeWithoutLogs } from "../engine/observe-cluster.ts";
import { SentinelSubscription } from "../engine/sentinel-subscription.ts";
import { ConnectionPool } from "../redis/connection-pool.ts";
import { POD_STATE_DIR, TOPOLOGY_FILE } from "../render/kubernetes/pod-paths.ts";
import { ClusterPods } from "../runtimes/kubernetes/cluster-pods.ts";
import { copyMountedPasswordsToStateDir } from "../runtimes/kubernetes/password-secrets.ts";
import { readSecrets } from "../runtimes/control-plane/secrets/cluster-secrets.ts";
import { createWatchOnlyRuntime } from "../runtimes/watch-only/watch-only-runtime.ts";
import { EarlyWritePause } from "../features/failover/crash/early-pause.ts";
import { FrozenMasterDemoter } from "../features/failover/promotion/pending-demotion.ts";
import { FailoverPropagator } from "../features/failover/crash/failover-propagator.ts";
import { RoleLabelUpdater } from "../features/kubernetes/role-label-updater.ts";
import { loadTopology } from "../config/load-topology.ts";
import { findNodeByAddress, type NodeId } from "../config/topology.ts";
import { createProcessLogger } from "../terminal/process-logger.ts";

/** The interval between observations, in ms. A failover does not wait for one. */
const OBSERVE_INTERVAL_MS = 2_000;

/**
 * Runs the role labeler on Kubernetes. It updates the pod labels that route clients to the master when the
 * supervisor cannot, for example because the supervisor's Kubernetes node is lost. See
 * chart/templates/role-labeler.yaml for the rationale.
 */
async function main(namespace: string): Promise<void> {
  const { topology } = loadTopology(join(POD_STATE_DIR, TOPOLOGY_FILE), POD_STATE_DIR, "kubernetes");
  const log = createProcessLogger("role-labeler", topology);
  const pods = new ClusterPods(topology, namespace);
  const pool = new ConnectionPool(() => {});
  const openContext = (): ObservingContext => {
    copyMountedPasswordsToStateDir(topology);
    const secrets = readSecrets(topology);
    return { ...createContext(topology, createWatchOnlyRuntime(topology, secrets), secrets, log), pool };
  };
  const ctx = openContext();
  const [labels, standby] = [new RoleLabelUpdater(ctx, pods), new StandbyPropagator(ctx)];
  let lastError = "";
  for (;;) {
    try {
      Object.assign(ctx, openContext()); // the passwords may have been rotated
      const snapshot = await observeWithoutLogs(ctx);
      standby.update(snapshot, await pods.listNodesOnSupervisorHost());
      await labels.applySnapshot(snapshot);
      lastError = "";
    } catch (error) {
      const message = describeError(error);
      if (message !== lastError) log(message, { level: "warn", err: error });
      lastError = message;
    }
    await systemClock.sleep(OBSERVE_INTERVAL_MS);
  }
}

/**
 * Pauses the old master and propagates the Sentinels' decision when that master ran on the same Kubernetes node as the
 * supervisor. The supervisor handles all other failovers.
 *
 * This class ignores pauses and running operations, and a supervisor that is still alive propagates the
 * decision too. That is safe, because the Sentinel leader would announce the same decision a second later.
 */
class StandbyPropagator {
  private readonly subscriptions: SentinelSubscription[];
  private readonly earlyPause: EarlyWritePause;
  /** An open connection to each data node on the supervisor's Kubernetes node. */
  private readonly demotions = new Map<NodeId, FrozenMasterDemoter>();
  private snapshot: Snapshot | null = null;
  private colocatedNodes: NodeId[] = [];

  constructor(private readonly ctx: ObservingContext) {
    const { topology } = ctx;
    this.earlyPause = new EarlyWritePause(ctx, { demotions: this.demotions, isDemoting: () => false });
    const propagator = new FailoverPropagator(ctx, {
      getLastSnapshot: () => this.snapshot,
      isRequestingFailover: () => false,
      shouldPropagate: ({ forced, from }) =>
        !forced && this.colocatedNodes.includes(findNodeByAddress(topology, from.host, from.port)?.id ?? ""),
      onPropagating: () => {},
      onPropagated: ({ leader, to, isAccepted }) =>
        ctx.report(
          `propagated the failover to the other ${isAccepted ? "nodes" : "replicas only"}: ${leader} promoted ${to} to master`,
          {
            level: "warn",
            event: "failover",
            to,
          },
        ),
    });
    this.subscriptions = topology.sentinel.nodes.map(
      (node) =>
        new SentinelSubscription(ctx, node, {
          onEvent: (event) => {
            this.earlyPause.onEvent(event);
            propagator.onEvent(event);
          },
          onLost: () => {
            this.earlyPause.resetProgress(node.id);
            propagator.resetProgress(node.id);
          },
        }),
    );
  }

  update(snapshot: Snapshot, colocatedNodes: NodeId[]): void {
    this.snapshot = snapshot;
    this.colocatedNodes = colocatedNodes;
    for (const subscription of this.subscriptions) subscription.updateFromSnapshot(snapshot);
    this.earlyPause.onSnapshot(snapshot);
    for (const node of this.ctx.topology.redis.nodes) {
      const demotion = this.demotions.get(node.id) ?? new FrozenMasterDemoter(this.ctx, node);
      if (colocatedNodes.includes(node.id)) {
        this.demotions.set(node.id, demotion);
        if (snapshot.nodes.some((each) => each.node === node.id && each.state === "up"))
          void demotion.prepare();
      } else {
        demotion.close();
        this.demotions.delete(node.id);
      }
    }
  }
}

export const ended = main(process.env["VEDETTE_NAMESPACE"] ?? "default");
