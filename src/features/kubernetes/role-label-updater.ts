import { describeError } from "../../base/errors.ts";
import {
  computeRoleLabels,
  moveMasterLabel,
  type RoleLabels,
} from "../../cluster/availability/role-labels.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { ACL_USERS } from "../../config/acl-users.ts";
import type { NodeId } from "../../config/topology.ts";
import { createObserveOptions, withNodeConnection, type ObservingContext } from "../../engine/context.ts";
import { parseClientList } from "../../engine/parse-diagnostics.ts";
import type { SentinelEvent } from "../../redis/sentinel-events.ts";
import type { ClusterPods } from "../../runtimes/kubernetes/cluster-pods.ts";
import { queryMajorityDecision } from "../failover/split-brain-guard.ts";
import { SentinelSubscription } from "../../engine/sentinel-subscription.ts";

/**
 * How long after a failover snapshots are ignored, in ms. An observation takes up to a second, so such a snapshot
 * may show the new master as a replica.
 */
const SETTLE_MS = 2_000;

/**
 * The delay before the master label is set, in ms. The EndpointSlice controller backs off for a second if a second
 * change arrives before it has seen its own update for the first. The delay costs nothing, because kube-proxy
 * applies at most one change per second (`minSyncPeriod`).
 */
const MASTER_LABEL_DELAY_MS = 100;

/**
 * The delays between the disconnections of a former master's clients, in ms. kube-proxy does not report when it has
 * applied a change. It normally has by the first disconnection, and the others are for busy Kubernetes nodes.
 */
const DISCONNECT_DELAYS_MS = [1_300, 1_700, 3_000];

const INTERNAL_USERS: readonly string[] = ACL_USERS.filter((user) => user !== "application");

/**
 * Keeps the role labels of the data pods up to date. The supervisor and the role labeler each run one.
 *
 * It moves the master label as soon as a majority of the Sentinels reports a new master. That covers every kind of
 * failover, including the switchover of a terminating pod, which has no access to the Kubernetes API. Snapshots
 * correct everything else.
 */
export class RoleLabelUpdater {
  private readonly subscriptions: readonly SentinelSubscription[];
  /** Serializes the label updates. */
  private updateQueue: Promise<unknown> = Promise.resolve();
  /** When the Sentinels last announced a new master (monotonic ms). */
  private announcedAt = -Infinity;
  /** The result of the most recent query that found a majority, and when that query began (monotonic ms). */
  private latestDecision: { master: NodeId; queriedAt: number } | null = null;

  constructor(
    private readonly ctx: ObservingContext,
    private readonly pods: Pick<ClusterPods, "listRoleLabels" | "setRoleLabel" | "getSupervisorAddress">,
  ) {
    this.subscriptions = ctx.topology.sentinel.nodes.map(
      (node) =>
        new SentinelSubscription(ctx, node, { onEvent: ({ event }) => void this.onSentinelEvent(event) }),
    );
  }

  /**
   * Updates the labels from a snapshot, and subscribes to the Sentinels that it shows as up.
   * @throws {VedetteError} if a request to the Kubernetes API fails
   */
  async applySnapshot(snapshot: Snapshot): Promise<void> {
    const { clock } = this.ctx;
    for (const subscription of this.subscriptions) subscription.updateFromSnapshot(snapshot);
    const observedAt = clock.monotonic() - (clock.now() - snapshot.observedAt);
    await this.updateLabels((current) =>
      observedAt < this.announcedAt + SETTLE_MS ? current : computeRoleLabels(snapshot, current),
    );
  }

  /** Moves the master label if the event ends a failover. Logs a failure, because a later snapshot retries. */
  async onSentinelEvent({ channel }: SentinelEvent): Promise<void> {
    // The leader reports the new master from `+promoted-slave` on, and may be needed for the majority.
    if (channel !== "+switch-master" && channel !== "+promoted-slave") return;
    const { ctx } = this;
    try {
      const queriedAt = ctx.clock.monotonic();
      const decision = await queryMajorityDecision(ctx.topology, createObserveOptions(ctx));
      if (decision === null || queriedAt < (this.latestDecision?.queriedAt ?? -Infinity)) return;
      this.latestDecision = { master: decision.master, queriedAt };
      this.announcedAt = ctx.clock.monotonic();
      // The master can change again while this update waits for the Kubernetes API.
      await this.updateLabels(
        (current) => moveMasterLabel((this.latestDecision ?? decision).master, current),
        { fresh: true },
      );
    } catch (error) {
      ctx.report(`could not move the master label: ${describeError(error)}`, { level: "warn", err: error });
    }
  }

  close(): void {
    for (const subscription of this.subscriptions) subscription.close();
  }

  private updateLabels(
    computeLabels: (current: RoleLabels) => RoleLabels,
    { fresh = false } = {},
  ): Promise<void> {
    const update = this.updateQueue.then(async () =>
      this.applyLabels(await this.pods.listRoleLabels({ fresh }), computeLabels),
    );
    this.updateQueue = update.catch(() => {}); // the caller receives the error through the returned promise
    return update;
  }

  /** Sets the master label last, and only if no other pod has it, so that clients never reach two masters. */
  private async applyLabels(
    current: RoleLabels,
    computeLabels: (current: RoleLabels) => RoleLabels,
  ): Promise<void> {
    const { pods, ctx } = this;
    const changes = [...computeLabels(current)].filter(([node, label]) => label !== current.get(node));
    for (const [node, label] of changes.filter(([, each]) => each !== "master")) {
      await pods.setRoleLabel(node, label);
      if (current.get(node) === "master") void this.disconnectClientsOfFormerMaster(node);
    }
    const [master] = changes.find(([, label]) => label === "master") ?? [];
    if (master === undefined) return;
    await ctx.clock.sleep(MASTER_LABEL_DELAY_MS);
    // The other updater may have labeled a pod in the meantime.
    const latest = await pods.listRoleLabels({ fresh: true });
    if ([...latest.values()].includes("master") || computeLabels(latest).get(master) !== "master") return;
    await pods.setRoleLabel(master, "master");
    ctx.report(`labeled ${master} as master`, { node: master });
  }

  /**
   * Disconnects the clients of a former master after the master Service has moved. Its demotion also disconnects
   * them, but they reconnect before the Service has moved, and would stay on a read-only replica.
   */
  private async disconnectClientsOfFormerMaster(node: NodeId): Promise<void> {
    const supervisorAddress = await this.pods.getSupervisorAddress().catch(() => null);
    for (const delayMs of DISCONNECT_DELAYS_MS) {
      await this.ctx.clock.sleep(delayMs);
      // The node is down after a crash or a drain, and then has no clients.
      await disconnectApplicationsFromReplica(this.ctx, node, supervisorAddress).catch(() => {});
    }
  }
}

/**
 * Disconnects all clients except the Sentinels and Vedette's own. Does nothing unless the node is a replica.
 *
 * @param supervisorAddress the IP address from which commands such as a backup connect. Without ACLs, they log in
 *   as the same user as the applications.
 */
function disconnectApplicationsFromReplica(
  ctx: ObservingContext,
  node: NodeId,
  supervisorAddress: string | null,
): Promise<void> {
  return withNodeConnection(ctx, node, async (redis) => {
    const [role, clients] = await redis.callPipelined([["ROLE"], ["CLIENT", "LIST", "TYPE", "normal"]]);
    if (!Array.isArray(role) || role[0] !== "slave") return;
    const ids = parseClientList(clients)
      .filter(({ user = "", name = "" }) => !INTERNAL_USERS.includes(user) && !name.startsWith("sentinel-"))
      .filter(({ addr = "" }) => addr.replaceAll(/^\[|]?:\d+$/g, "") !== supervisorAddress)
      .flatMap(({ id }) => id ?? []);
    if (ids.length > 0) await redis.callPipelined(ids.map((id) => ["CLIENT", "KILL", "ID", id]));
  });
}
