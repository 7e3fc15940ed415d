import { WHENEVER_MS } from "../clock.ts";
import { acting, hasMaster } from "../cluster/view.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { Context } from "../operations/context.ts";
import type { RedisConnection } from "../redis/client.ts";
import { ConnectionPool } from "../redis/pool.ts";
import { SHUT_OUT, type ShutOut } from "../runtimes/notes.ts";
import { dial, type NodeId, type SentinelNode } from "../topology/model.ts";
import { areHeldUp } from "../cluster/replaceable.ts";
import { Chore } from "./chore.ts";

/** A Sentinel reads what we say after all that each of its clients has sent, which may take it minutes: ms. */
const PATIENT_MS = 5_000;
/** Sentinel's timer, twice: ms. */
const TICKS_MS = 250;
const STOP_DEADLINE_MS = 5_000;

/**
 * Shuts the application out of the Sentinels while they are too busy with its questions to replace a master that is gone. Until there is
 * another one they have nothing to tell it; then it is let in at once.
 *
 * Blocking requires `supervise.restrictApplication: on`. An existing block is lifted regardless of that setting.
 */
export class SentinelGate {
  /** Made while all is calm: a new connection would take a busy Sentinel three rounds. */
  private readonly pool = new ConnectionPool();
  private readonly failed = (why: string) =>
    this.ctx.report(`could not see to who may ask the Sentinels: ${why}`);
  /** Both take longer than from one look to the next, and nobody is let in later for it: over one connection the last word counts. */
  private readonly shutting = new Chore(this.failed);
  private readonly opening = new Chore(this.failed);
  /** Monotonic ms. */
  private masterlessSince: number | null = null;
  private readonly restarted = new Map<NodeId, number>();

  constructor(private readonly ctx: Context) {}

  async looked(snapshot: Snapshot): Promise<void> {
    const { topology, clock, runtime } = this.ctx;
    if (topology.security.auth !== "acl") return;
    const now = clock.monotonic();
    this.masterlessSince = hasMaster(snapshot) ? null : (this.masterlessSince ?? now);
    const forMs = now - (this.masterlessSince ?? now);
    const { restrictApplication } = topology.supervise;
    const mayAct = restrictApplication && acting(snapshot.operation) === null && snapshot.pause === null;
    const shutOut = await runtime.store.read(SHUT_OUT);
    if (mayAct && areHeldUp(topology, snapshot, forMs))
      return this.shutting.run(() => this.shut(snapshot, shutOut));
    if (shutOut !== null && this.isOver(snapshot, shutOut))
      return this.opening.run(() => this.letIn(shutOut));
    if (!restrictApplication) return;
    const up = new Set(snapshot.sentinels.filter((each) => each.up).map(({ node }) => node));
    const ready = topology.sentinel.nodes.filter(({ id }) => up.has(id));
    await Promise.allSettled(ready.map((node) => this.connection(node)));
  }

  close(): void {
    this.pool.close();
  }

  private isOver(snapshot: Snapshot, { since }: ShutOut): boolean {
    const { clock, topology } = this.ctx;
    const named = snapshot.nodes.find(({ node }) => node === snapshot.master?.node);
    if (named?.state === "up" && named.role === "master") return true;
    const { downAfterMs, failoverTimeoutMs } = topology.sentinel;
    const forMs = clock.now() - since;
    return forMs < 0 || forMs > downAfterMs + 3 * failoverTimeoutMs; // with one attempt that failed
  }

  private async shut(snapshot: Snapshot, before: ShutOut | null): Promise<void> {
    const { topology, clock, runtime, report } = this.ctx;
    const { nodes } = topology.sentinel;
    if (before === null || this.isOver(snapshot, before) || this.opening.isUnderWay) {
      const all = { since: clock.now(), sentinels: nodes.map(({ id }) => id) };
      await runtime.store.write(SHUT_OUT, all, { synced: false });
      report(
        "nobody is master, and the Sentinels are too busy to see to it: the application may ask them no more",
      );
    }
    const relieved = await Promise.allSettled(nodes.map((node) => this.relieve(node)));
    const silent = nodes.filter((_, at) => relieved[at]?.status === "rejected").map(({ id }) => id);
    const runs = (id: NodeId) => snapshot.sentinels.some(({ node, pid }) => node === id && pid !== null);
    await this.restart(silent.filter(runs));
  }

  /** Ends all questions of the application, and has the Sentinel act again once it has heard from its nodes. */
  private async relieve(node: SentinelNode): Promise<void> {
    const { clock, topology } = this.ctx;
    const { ping, tilt } = topology.sentinel.periods;
    const { name } = topology.security.application;
    const redis = await this.connection(node);
    await redis.callAll([
      ["ACL", "SETUSER", name, "off"],
      ["CLIENT", "KILL", "USER", name],
    ]);
    await clock.sleep(ping + TICKS_MS);
    await redis.callAll([["SENTINEL", "DEBUG", "tilt-period", 1]]);
    await clock.sleep(TICKS_MS);
    await redis.callAll([["SENTINEL", "DEBUG", "tilt-period", tilt]]);
  }

  /** Those that do not come to hear us. They start without the application (`asOfNow`), and with what they knew. */
  private async restart(silent: readonly NodeId[]): Promise<void> {
    const { clock, runtime, topology, report } = this.ctx;
    const now = clock.monotonic();
    // It has to see for itself that the master is gone, and must have the time for it.
    const restMs = topology.sentinel.startDownAfterMs + 2 * topology.sentinel.failoverTimeoutMs;
    const due = silent.filter((id) => now - (this.restarted.get(id) ?? -Infinity) > restMs);
    if (due.length === 0 || this.masterlessSince === null) return;
    const lease = await runtime.lease(`restart of ${due.join(", ")}`, "repair");
    try {
      report(`${due.join(", ")}: too busy to be told; started anew`);
      const again = async (id: NodeId) => {
        this.restarted.set(id, now);
        await runtime.stop(id, "kill", STOP_DEADLINE_MS);
        await runtime.start(id);
      };
      await Promise.all(due.map(again));
    } finally {
      await lease.release();
    }
  }

  private async letIn({ since, sentinels }: ShutOut): Promise<void> {
    const { topology, runtime, report } = this.ctx;
    const nodes = topology.sentinel.nodes.filter(({ id }) => sentinels.includes(id));
    const told = await Promise.allSettled(
      nodes.map(async (node) => {
        const redis = await this.connection(node);
        // It has perhaps written down that nobody comes in. What it hears first may keep it from answering for a while.
        await redis.callAll(
          [
            ["ACL", "SETUSER", topology.security.application.name, "on"],
            ["SENTINEL", "FLUSHCONFIG"],
          ],
          WHENEVER_MS,
        );
      }),
    );
    // A Sentinel that is down is told when it is back.
    const left = nodes.filter((_, at) => told[at]?.status === "rejected").map(({ id }) => id);
    const isLast = (await runtime.store.read(SHUT_OUT))?.since === since; // it was not shut out again meanwhile
    if (left.length === nodes.length || !isLast) return;
    report("the application may ask the Sentinels again");
    const record = left.length === 0 ? null : { since, sentinels: left };
    await runtime.store.write(SHUT_OUT, record, { synced: false });
  }

  private async connection(node: SentinelNode): Promise<RedisConnection> {
    const to = { ...dial(node), ...this.ctx.access, deadlineMs: PATIENT_MS };
    return (await this.pool.get(to)).connection;
  }
}
