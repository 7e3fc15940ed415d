import { MAX_TIMER_MS } from "../../base/clock.ts";
import { getActiveOperation, hasMaster } from "../../cluster/cluster-view.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { ObservingContext } from "../../engine/context.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { ConnectionPool } from "../../redis/connection-pool.ts";
import { APP_USER_SENTINEL_BLOCK_RECORD, type AppUserBlockOnSentinels } from "../../state/state-records.ts";
import { getConnectTarget, type NodeId, type SentinelNode } from "../../config/topology.ts";
import { areSentinelsStalled } from "../../cluster/failover-readiness.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";

/**
 * Timeout for commands to an overloaded Sentinel, in ms. It first processes everything that its other clients
 * sent, which can take minutes.
 */
const BUSY_SENTINEL_TIMEOUT_MS = 5_000;
/** Long enough for two ticks of Sentinel's timer, in ms. */
const TWO_TICKS_MS = 250;
const STOP_TIMEOUT_MS = 5_000;

/**
 * Blocks the application on the Sentinels while its queries keep them too busy to fail over a dead master.
 * They have no useful answer until there is a new master, and the block is then lifted immediately.
 *
 * Blocking requires `supervisor.restrictApplication: on`. An existing block is lifted regardless of that
 * setting.
 */
export class SentinelApplicationBlocker {
  /**
   * Connections opened in advance, because a busy Sentinel needs three event loop rounds to set up a new one.
   */
  private readonly pool = new ConnectionPool();
  /**
   * Separate tasks, because each can outlast an observation interval and must not delay the others. They share
   * one connection per Sentinel, so the last command wins.
   */
  readonly tasks: SupervisorTask[] = [
    {
      name: "sentinel-block",
      timeoutMs: 60_000,
      observe: (snapshot) => this.observe(snapshot),
      run: (snapshot) => this.blockIfStalled(snapshot),
    },
    { name: "sentinel-unblock", timeoutMs: 5 * 60_000, run: (snapshot) => this.unblockIfDue(snapshot) },
    {
      name: "sentinel-connections",
      timeoutMs: 30_000,
      run: (snapshot) => this.openConnections(snapshot),
      close: () => this.pool.close(),
    },
  ];
  /** True if the last observation calls for a block. */
  private isBlockNeeded = false;
  /** True while an unblock is in progress. A block must then write a new record, which the unblock keeps. */
  private isUnblocking = false;
  /** Since when the cluster has had no master (monotonic ms); null while it has one. */
  private masterlessSince: number | null = null;
  private readonly lastRestartAt = new Map<NodeId, number>();

  constructor(private readonly ctx: ObservingContext) {}

  private observe(snapshot: Snapshot): void {
    const { topology, clock } = this.ctx;
    if (topology.security.auth !== "acl") return;
    const now = clock.monotonic();
    this.masterlessSince = hasMaster(snapshot) ? null : (this.masterlessSince ?? now);
    const masterlessMs = now - (this.masterlessSince ?? now);
    const { restrictApplication } = topology.supervisor;
    const canAct =
      restrictApplication && getActiveOperation(snapshot.operation) === null && snapshot.pause === null;
    this.isBlockNeeded = canAct && areSentinelsStalled(topology, snapshot, masterlessMs);
  }

  private async blockIfStalled(snapshot: Snapshot): Promise<void> {
    if (this.isBlockNeeded)
      await this.block(snapshot, await this.ctx.runtime.store.read(APP_USER_SENTINEL_BLOCK_RECORD));
  }

  /** Returns the recorded block if it should be lifted now, or else null. */
  private async findBlockToLift(snapshot: Snapshot): Promise<AppUserBlockOnSentinels | null> {
    const { topology, runtime } = this.ctx;
    if (topology.security.auth !== "acl" || this.isBlockNeeded) return null;
    const block = await runtime.store.read(APP_USER_SENTINEL_BLOCK_RECORD);
    return block !== null && this.shouldUnblock(snapshot, block) ? block : null;
  }

  private async unblockIfDue(snapshot: Snapshot): Promise<void> {
    const block = await this.findBlockToLift(snapshot);
    if (block === null) return;
    this.isUnblocking = true;
    await this.unblock(block).finally(() => (this.isUnblocking = false));
  }

  private async openConnections(snapshot: Snapshot): Promise<void> {
    const { topology } = this.ctx;
    if (topology.security.auth !== "acl" || !topology.supervisor.restrictApplication) return;
    // Blocking and unblocking connect by themselves, and a concurrent attempt would open a second connection.
    if (this.isBlockNeeded || (await this.findBlockToLift(snapshot)) !== null) return;
    const up = new Set(snapshot.sentinels.filter((each) => each.up).map(({ node }) => node));
    const ready = topology.sentinel.nodes.filter(({ id }) => up.has(id));
    await Promise.allSettled(ready.map((node) => this.getConnection(node)));
  }

  private shouldUnblock(snapshot: Snapshot, { since }: AppUserBlockOnSentinels): boolean {
    const { clock, topology } = this.ctx;
    const master = snapshot.nodes.find(({ node }) => node === snapshot.master?.node);
    if (master?.state === "up" && master.role === "master") return true;
    const { downAfterMs, failoverTimeoutMs } = topology.sentinel;
    const blockedMs = clock.now() - since;
    // enough for a failover with one failed attempt
    return blockedMs < 0 || blockedMs > downAfterMs + 3 * failoverTimeoutMs;
  }

  private async block(snapshot: Snapshot, before: AppUserBlockOnSentinels | null): Promise<void> {
    const { topology, clock, runtime, report } = this.ctx;
    const { nodes } = topology.sentinel;
    if (before === null || this.shouldUnblock(snapshot, before) || this.isUnblocking) {
      const record = { since: clock.now(), sentinels: nodes.map(({ id }) => id) };
      await runtime.store.write(APP_USER_SENTINEL_BLOCK_RECORD, record, { synced: false });
      report(
        "there is no master and the Sentinels are too overloaded to fail over; blocking the application user on the Sentinels",
        { level: "warn" },
      );
    }
    const results = await Promise.allSettled(nodes.map((node) => this.blockOnSentinel(node)));
    const unresponsive = nodes
      .filter((_, index) => results[index]?.status === "rejected")
      .map(({ id }) => id);
    const isRunning = (id: NodeId) => snapshot.sentinels.some(({ node, pid }) => node === id && pid !== null);
    await this.restart(unresponsive.filter(isRunning));
  }

  /**
   * Disables and disconnects the application user on a Sentinel, waits for fresh ping replies from the nodes,
   * then makes the Sentinel leave TILT mode.
   */
  private async blockOnSentinel(node: SentinelNode): Promise<void> {
    const { clock, topology } = this.ctx;
    const { ping, tilt } = topology.sentinel.periods;
    const { name } = topology.security.application;
    const redis = await this.getConnection(node);
    await redis.callPipelined([
      ["ACL", "SETUSER", name, "off"],
      ["CLIENT", "KILL", "USER", name],
    ]);
    await clock.sleep(ping + TWO_TICKS_MS);
    await redis.callPipelined([["SENTINEL", "DEBUG", "tilt-period", 1]]);
    await clock.sleep(TWO_TICKS_MS);
    await redis.callPipelined([["SENTINEL", "DEBUG", "tilt-period", tilt]]);
  }

  /**
   * Restarts the Sentinels that did not process the block in time. They keep their state and start with the
   * application disabled (`applyTemporaryConfigOverrides`).
   */
  private async restart(unresponsive: readonly NodeId[]): Promise<void> {
    const { clock, runtime, topology, report } = this.ctx;
    const now = clock.monotonic();
    // A restarted Sentinel needs time to detect the dead master and fail over before it is restarted again.
    const cooldownMs = topology.sentinel.startDownAfterMs + 2 * topology.sentinel.failoverTimeoutMs;
    const due = unresponsive.filter((id) => now - (this.lastRestartAt.get(id) ?? -Infinity) > cooldownMs);
    const { control } = runtime;
    if (control === null || due.length === 0 || this.masterlessSince === null) return;
    const lease = await runtime.stateDirectory.acquireLease(`restart of ${due.join(", ")}`, "repair");
    try {
      report(`${due.join(", ")}: too overloaded to apply the application block; restarting`, {
        level: "warn",
      });
      const restartOne = async (id: NodeId) => {
        this.lastRestartAt.set(id, now);
        await control.stop(id, "kill", STOP_TIMEOUT_MS);
        await control.start(id);
      };
      await Promise.all(due.map(restartOne));
    } finally {
      await lease.release();
    }
  }

  private async unblock({ since, sentinels }: AppUserBlockOnSentinels): Promise<void> {
    const { topology, runtime, report } = this.ctx;
    const nodes = topology.sentinel.nodes.filter(({ id }) => sentinels.includes(id));
    const results = await Promise.allSettled(
      nodes.map(async (node) => {
        const redis = await this.getConnection(node);
        // Flush the configuration, because the Sentinel may have persisted the block. Earlier commands may
        // delay its reply.
        await redis.callPipelined(
          [
            ["ACL", "SETUSER", topology.security.application.name, "on"],
            ["SENTINEL", "FLUSHCONFIG"],
          ],
          MAX_TIMER_MS,
        );
      }),
    );
    // A Sentinel that is down stays in the record and is unblocked when it is back.
    const remaining = nodes.filter((_, index) => results[index]?.status === "rejected").map(({ id }) => id);
    // false if a new block started in the meantime
    const isSameBlock = (await runtime.store.read(APP_USER_SENTINEL_BLOCK_RECORD))?.since === since;
    if (remaining.length === nodes.length || !isSameBlock) return;
    report("unblocked the application user on the Sentinels");
    const record = remaining.length === 0 ? null : { since, sentinels: remaining };
    await runtime.store.write(APP_USER_SENTINEL_BLOCK_RECORD, record, { synced: false });
  }

  private async getConnection(node: SentinelNode): Promise<RedisConnection> {
    const options = { ...getConnectTarget(node), ...this.ctx.access, timeoutMs: BUSY_SENTINEL_TIMEOUT_MS };
    return (await this.pool.get(options)).connection;
  }
}
