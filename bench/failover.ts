import { systemClock, pollUntil } from "../src/base/clock.ts";
import { connectNode, queryNode, requireNode, type Context } from "../src/engine/context.ts";
import { observeCluster } from "../src/engine/observe-cluster.ts";
import { findFirstNewMasterWriteMs } from "../src/features/drills/failover-timings.ts";
import { DrillObserver } from "../src/features/drills/drill-observer.ts";
import type { RedisConnection } from "../src/redis/connection.ts";
import { parseMasterAddress } from "../src/redis/sentinel-replies.ts";
import type { RedisNode } from "../src/config/topology.ts";
import { createMeasurement, type Measurement, type MeasurementTarget } from "./measurement.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { DEFAULTS_YAML, PRODUCTION_YAML } from "./production-settings.ts";
import { ConnectionPool } from "../src/redis/connection-pool.ts";

/**
 * The published failover times are the median of at least this many runs, even if other benchmarks use fewer.
 */
const MIN_RUNS = 15;
/** The number of acknowledged writes to wait for before each kill. */
const WARM_UP_WRITES = 50;
/** Timeout for one failover, in ms. Allows for a second attempt by Sentinel. */
const FAILOVER_TIMEOUT_MS = 60_000;
const NO_SUPERVISOR_FLAG = "--no-supervisor";

const MILESTONES = ["first acknowledged write", "all Sentinels agree", "all replicas connected"] as const;
type Milestone = (typeof MILESTONES)[number];
type FailoverRun = Record<Milestone, number> & { promotions: number; lost: number };

const TARGETS: Record<Milestone, MeasurementTarget[]> = {
  "first acknowledged write": [{ field: "ratio", bound: "most", value: 0.1 }],
  "all Sentinels agree": [{ field: "value", bound: "most", value: 3_000 }],
  "all replicas connected": [{ field: "value", bound: "most", value: 3_000 }],
};

/**
 * Measures failover after `kill -9` of the master while a Sentinel-aware client writes, with production settings. The
 * baselines are the default settings, which are compared with an open cache, and a cluster without the supervisor. Only one cluster runs at a time.
 */
export async function benchFailover(bench: BenchContext): Promise<Measurement[]> {
  const runCount = bench.quick ? bench.runs : Math.max(MIN_RUNS, bench.runs);
  const measureRuns = async (label: string, count: number, yaml: string, ...upArgs: string[]) => {
    const cluster = await ManagedCluster.create(bench.cleanup, {}, yaml);
    await cluster.timeCommand("up", ...upArgs);
    const runs: FailoverRun[] = [];
    while (runs.length < count) {
      runs.push(await killMaster(cluster, upArgs));
      bench.log(`${label} ${runs.length}: ${formatRun(runs.at(-1))}`);
    }
    await cluster.destroy();
    return runs;
  };
  const supervisedRuns = await measureRuns("production settings", runCount, PRODUCTION_YAML);
  const defaultRuns = await measureRuns("defaults", runCount, DEFAULTS_YAML);
  const cacheRuns = await measureRuns("open cache", runCount, "");
  const unsupervisedRuns = await measureRuns(
    "supervisor off",
    Math.ceil(runCount / 5),
    PRODUCTION_YAML,
    NO_SUPERVISOR_FLAG,
  );
  const [firstWrite] = MILESTONES;
  const getGaps = (runs: FailoverRun[]) => runs.map((run) => run[firstWrite]);
  return [
    createMeasurement("failover", `kill -9: ${firstWrite}`, "ms", getGaps(supervisedRuns), {
      baseline: { label: "default settings", samples: getGaps(defaultRuns) },
      targets: [{ field: "ratio", bound: "most", value: 1.3 }],
    }),
    createMeasurement("failover", `kill -9, default settings: ${firstWrite}`, "ms", getGaps(defaultRuns), {
      baseline: { label: "a cache without a password", samples: getGaps(cacheRuns) },
      targets: [{ field: "ratio", bound: "most", value: 1.3 }],
    }),
    ...MILESTONES.map((milestone) => compareMilestone(milestone, supervisedRuns, unsupervisedRuns)),
    summarizeTotal("promotions in excess of one per kill", supervisedRuns, countExtraPromotions),
    summarizeTotal(
      "promotions in excess of one per kill, supervisor off",
      unsupervisedRuns,
      countExtraPromotions,
    ),
    summarizeTotal("acknowledged writes lost", supervisedRuns, ({ lost }) => lost),
    summarizeTotal("acknowledged writes lost, supervisor off", unsupervisedRuns, ({ lost }) => lost),
  ];
}

function compareMilestone(
  milestone: Milestone,
  supervisedRuns: FailoverRun[],
  unsupervisedRuns: FailoverRun[],
): Measurement {
  const samples = supervisedRuns.map((run) => run[milestone]);
  const baseline = { label: "supervisor off", samples: unsupervisedRuns.map((run) => run[milestone]) };
  return createMeasurement("failover", `kill -9: ${milestone}`, "ms", samples, {
    baseline,
    targets: TARGETS[milestone],
  });
}

function countExtraPromotions({ promotions }: FailoverRun): number {
  return promotions - 1;
}

function summarizeTotal(
  label: string,
  runs: FailoverRun[],
  count: (run: FailoverRun) => number,
): Measurement {
  const total = runs.map(count).reduce((sum, value) => sum + value, 0);
  const targets: MeasurementTarget[] = label.startsWith("promotions")
    ? [{ field: "value", bound: "most", value: 0 }]
    : [];
  return createMeasurement("failover", `kill -9: ${label}`, "total", [total], { targets });
}

/**
 * Kills the master of a healthy cluster, measures the failover, and restores the cluster to a healthy state.
 */
export async function killMaster(cluster: ManagedCluster, upArgs: string[]): Promise<FailoverRun> {
  const ctx = cluster.createContext();
  const before = await observeCluster(ctx);
  const oldMaster = requireNode(ctx.topology, before.master?.node ?? "");
  if (oldMaster.kind !== "redis") throw new Error(`${oldMaster.id} is not a Redis node`);
  const observerOptions = {
    isDetailed: false,
    requiredReplicas: 0,
    through: "sentinels",
  } as const;
  const observer = new DrillObserver(
    ctx,
    oldMaster,
    observerOptions,
    () => [ctx.access],
    () => {},
  );
  const { workload } = observer;
  const getElapsedMs = () => observer.toTimelineMs(ctx.clock.monotonic());
  await observer.start([]);
  const probe = await FailoverProbe.open(ctx, oldMaster);
  try {
    await workload.warmUp(WARM_UP_WRITES, "measuring a failover");
    // Sentinel polls and pings on fixed timers. Wait a random time so that the kill does not always hit the
    // same phase.
    await systemClock.sleep(500 + Math.random() * 2_000);
    observer.firstFaultAt = ctx.clock.monotonic();
    await cluster.kill(oldMaster.id);
    const getFirstWriteMs = async () =>
      findFirstNewMasterWriteMs(workload.listAcknowledgedWrites(), oldMaster, observer.firstFaultAt);
    const [firstWriteMs, agreedMs, linkedMs] = await Promise.all([
      waitFor(getFirstWriteMs, "a write is acknowledged again"),
      waitFor(async () => (await probe.haveSentinelsAgreed()) && getElapsedMs(), "all Sentinels agree"),
      waitFor(async () => (await probe.areReplicasLinked()) && getElapsedMs(), "all replicas are connected"),
    ]);
    await workload.stop();
    await cluster.timeCommand("up", ...upArgs);
    const after = await observeCluster(ctx);
    return {
      "first acknowledged write": firstWriteMs,
      "all Sentinels agree": agreedMs,
      "all replicas connected": linkedMs,
      promotions: (after.epoch ?? NaN) - (before.epoch ?? NaN),
      lost: (await workload.auditNode(after.master?.node ?? ""))?.missing.length ?? NaN,
    };
  } finally {
    probe.close();
    await observer.stop();
    await workload.deleteKeys();
  }
}

async function waitFor<T>(condition: () => Promise<T | null | false>, description: string): Promise<T> {
  // Faster polls would take CPU time from the failover.
  const result = await pollUntil(condition, { timeoutMs: FAILOVER_TIMEOUT_MS, intervalMs: 25 });
  if (result === null)
    throw new Error(`waiting until ${description}: timed out after ${FAILOVER_TIMEOUT_MS} ms`);
  return result;
}

/**
 * Queries the Sentinels and the surviving replicas during a failover. The Sentinel connections are opened
 * before the kill.
 */
class FailoverProbe {
  private readonly pool = new ConnectionPool();

  private constructor(
    private readonly ctx: Context,
    private readonly oldMaster: RedisNode,
    private readonly sentinels: readonly RedisConnection[],
    private readonly replicas: readonly RedisNode[],
  ) {}

  static async open(ctx: Context, oldMaster: RedisNode): Promise<FailoverProbe> {
    const replicas = ctx.topology.redis.nodes.filter(({ id }) => id !== oldMaster.id);
    return new FailoverProbe(
      ctx,
      oldMaster,
      await Promise.all(ctx.topology.sentinel.nodes.map((node) => connectNode(ctx, node, 1_000))),
      replicas,
    );
  }

  async haveSentinelsAgreed(): Promise<boolean> {
    return (await this.getAgreedMasterPort()) !== null;
  }

  /**
   * Returns true if there is exactly one new master and every other surviving node has its replication link
   * to it up.
   */
  async areReplicasLinked(): Promise<boolean> {
    const roles = await Promise.all(this.replicas.map((node) => this.queryRole(node)));
    const masters = this.replicas.filter((_, index) => roles[index]?.[0] === "master");
    const [master] = masters;
    if (master === undefined || masters.length > 1) return false;
    return this.replicas.every((node, index) => {
      const [, , port, link] = roles[index] ?? [];
      return node === master || (link === "connected" && port === master.port);
    });
  }

  close(): void {
    for (const redis of this.sentinels) redis.close();
    this.pool.close();
  }

  /**
   * Returns the master port that all Sentinels report, or null if they disagree or still report the old
   * master.
   */
  private async getAgreedMasterPort(): Promise<number | null> {
    const replies = await Promise.all(
      this.sentinels.map((redis) =>
        redis.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", this.ctx.topology.name),
      ),
    );
    const ports = new Set(replies.map((reply) => parseMasterAddress(reply)?.port));
    const [port] = ports;
    return ports.size === 1 && port !== undefined && port !== this.oldMaster.port ? port : null;
  }

  /** Returns null on failure, as when a promotion or a demotion closes the connection. */
  private async queryRole(node: RedisNode): Promise<unknown[] | null> {
    const role = await queryNode({ ...this.ctx, connections: this.pool }, node, "ROLE").catch(() => null);
    return Array.isArray(role) ? role : null;
  }
}

function formatRun(run: FailoverRun | undefined): string {
  if (run === undefined) return "";
  return MILESTONES.map((milestone) => `${milestone} ${Math.round(run[milestone])} ms`).join(", ");
}
