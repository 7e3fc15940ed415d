import { hasLargeScriptCache } from "../../cluster/checks/application-load-checks.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { withNodeConnection, queryNode, type ObservingContext } from "../../engine/context.ts";
import type { NodeId } from "../../config/topology.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import type { ApplicationOverloadRecorder } from "./overload-recorder.ts";
import { runTaskOnNodesConcurrently, type SupervisorTask } from "../../engine/supervisor-task.ts";

/**
 * Flushes the script cache of each node on which it has grown too large.
 *
 * Redis caches every script without limit. The cache counts toward `maxmemory`, so it evicts keys and
 * eventually exhausts the host's memory. Flushing is safe, because clients resend unknown scripts.
 *
 * Does nothing without `supervisor.restrictApplication: on`.
 */
export class ScriptCacheGuard implements SupervisorTask {
  readonly name = "script-cache";
  readonly timeoutMs = 30_000;

  constructor(private readonly ctx: ObservingContext) {}

  async run({ nodes }: Pick<Snapshot, "nodes">): Promise<void> {
    const { ctx } = this;
    if (!ctx.topology.supervisor.restrictApplication) return;
    const large = nodes.filter(hasLargeScriptCache).map(({ node }) => node);
    await runTaskOnNodesConcurrently(large, async (id) => {
      await queryNode(ctx, id, "SCRIPT", "FLUSH", "ASYNC");
      ctx.report(`${id}: flushed the script cache, which an application had filled`, {
        level: "warn",
        task: this.name,
        node: id,
      });
    });
  }
}

/**
 * Memory above which a Sentinel counts as overloaded, in bytes. A Sentinel uses about 20 MB, plus up to 256
 * MB for clients (`maxmemory-clients`).
 */
const MAX_SENTINEL_MEMORY_BYTES = 512 * 1024 * 1024;
/** Timeout for CLIENT KILL, in ms. The Sentinel may be busy reading a long channel name. */
const CLIENT_KILL_TIMEOUT_MS = 10_000;
/**
 * Minimum time between disconnects on one Sentinel, in ms. Freed memory returns to the OS only after a delay.
 */
const DISCONNECT_COOLDOWN_MS = 30_000;

/**
 * Disconnects the application's Pub/Sub clients from a Sentinel that uses too much memory.
 *
 * Channel names can be megabytes long, are not counted as client memory (`getClientMemoryUsage`), and are not
 * limited by any setting.
 *
 * Without `supervisor.restrictApplication: on`, only records the overload.
 */
export class SentinelMemoryGuard implements SupervisorTask {
  readonly name = "sentinel-memory";
  readonly timeoutMs = 30_000;
  /** When each Sentinel's subscribers were last disconnected (monotonic ms). */
  private readonly lastDisconnectAt = new Map<NodeId, number>();

  constructor(
    private readonly ctx: ObservingContext,
    private readonly overloads: ApplicationOverloadRecorder,
  ) {}

  async run(): Promise<void> {
    const { clock, runtime, topology } = this.ctx;
    if (topology.security.auth !== "acl") return;
    const now = clock.monotonic();
    const checkSentinel = async (id: NodeId) => {
      const isLarge =
        ((await runtime.processMonitor?.getUsage(id))?.memoryBytes ?? 0) > MAX_SENTINEL_MEMORY_BYTES;
      if (!isLarge) return;
      if (!topology.supervisor.restrictApplication) await this.overloads.record("sentinel-memory", id);
      else if (now - (this.lastDisconnectAt.get(id) ?? -Infinity) > DISCONNECT_COOLDOWN_MS)
        await this.disconnectSubscribers(id, now);
    };
    await runTaskOnNodesConcurrently(
      topology.sentinel.nodes.map(({ id }) => id),
      checkSentinel,
    );
  }

  private async disconnectSubscribers(id: NodeId, now: number): Promise<void> {
    const { topology, report } = this.ctx;
    const { name } = topology.security.application;
    this.lastDisconnectAt.set(id, now);
    const kill = (redis: RedisConnection) => redis.call("CLIENT", "KILL", "TYPE", "pubsub", "USER", name);
    const killed = await withNodeConnection(this.ctx, id, kill, CLIENT_KILL_TIMEOUT_MS);
    report(
      `${id}: memory usage exceeds 512 MB; closed ${String(killed)} Pub/Sub connections of user ${name}`,
      { level: "warn", task: this.name, node: id },
    );
  }
}
