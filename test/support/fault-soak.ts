import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FixedAddressWriters } from "../../src/features/drills/sticky-clients.ts";
import { findSplitBrainWrites, type SwitchMasterEvent } from "../../src/features/drills/drill-metrics.ts";
import { findNodeByAddress, type NodeId } from "../../src/config/topology.ts";
import { LOW_MAXCLIENTS_YAML, reserveTestPorts, LiveCluster, THREE_REPLICAS_YAML } from "./live-cluster.ts";
import { WriteProber } from "./write-prober.ts";
import { canShiftClocks, ShiftedClock } from "./shifted-clock.ts";
import { createSeededRandom } from "./seeded-random.ts";
import {
  createCompoundFault,
  createKillFault,
  createRandomKillFault,
  type SoakFault,
} from "./soak-process-faults.ts";
import { createInfrastructureFault } from "./soak-infrastructure-faults.ts";
import { shouldSkipForMissingBinary } from "./monitored-cluster.ts";
import {
  createClockJumpFault,
  createForeignReplicaFault,
  createFullSentinelsFault,
} from "./soak-external-faults.ts";
import { TrackingWriter } from "./tracking-writer.ts";
import { watchSentinels } from "./watch-sentinels.ts";

export interface SoakResult {
  faults: string[];
  acknowledged: number;
  confirmed: number;
  /**
   * The number of acknowledged but unconfirmed writes that were lost, which asynchronous replication permits.
   */
  lostUnconfirmed: number;
  /**
   * The number of writes that masters accepted after being replaced, and the longest time that one kept
   * accepting them (ms).
   */
  staleMaster: { writes: number; ms: number };
  /** The longest time without an acknowledged write, in ms. */
  longestGapMs: number;
}

export interface SoakOptions {
  seed: number;
  limit: { minutes: number } | { faults: number };
  /**
   * The faults to inject. `any` kills a random process, `masters` always kills the master, and `hard` also
   * injects compound faults such as those of `createCompoundFault`.
   */
  faults: "any" | "masters" | "hard";
  log: (line: string) => void;
}

/** How long a replaced master may keep accepting writes after it comes back. */
const MAX_STALE_MASTER_MS = 10;
/** Writes must resume within this time without manual intervention, for any combination of faults. */
const WRITE_RECOVERY_TIMEOUT_MS = 90_000;
const STICKY_CLIENTS = 4;

/**
 * Injects random faults one at a time. After each, waits until the cluster is healthy and verifies the
 * writes.
 *
 * The same seed produces the same sequence of faults.
 * @throws if a confirmed write is lost, a replaced master keeps accepting writes, or writes or cluster health
 *   do not recover automatically
 */
export async function runFaultSoak(options: SoakOptions): Promise<SoakResult> {
  const limit = options.limit;
  const deadline = Date.now() + ("minutes" in limit ? limit.minutes * 60_000 : Infinity);
  const maxFaults = "faults" in limit ? limit.faults : Infinity;
  const port = await reserveTestPorts(2);
  const proxy = shouldSkipForMissingBinary("proxy")
    ? ""
    : `proxy: { writePort: ${port}, readPort: ${port + 1} }\n`;
  const limitedTopology = THREE_REPLICAS_YAML.replace(
    "port: BASE",
    "port: BASE, config: { maxclients: 200 }",
  );
  const yaml = `${limitedTopology}${LOW_MAXCLIENTS_YAML}${proxy}supervisor: { restarts: 50, window: 60s }\n`;
  const start = () => LiveCluster.createAndStart(yaml, { supervisor: true });
  const dir = mkdtempSync(join(tmpdir(), "vedette-soak-"));
  const clock = canShiftClocks() ? new ShiftedClock(dir) : null;
  const cluster = clock === null ? await start() : await clock.withClock(start);
  const runner = new FaultSoakRunner(cluster, clock, options);
  try {
    while (Date.now() < deadline && runner.faults.length < maxFaults) await runner.runRound();
    return await runner.finish();
  } catch (error) {
    const savedLogsDir = mkdtempSync(join(tmpdir(), `vedette-soak-${options.seed}-`));
    cpSync(cluster.runtime.paths.logs, savedLogsDir, { recursive: true });
    throw new Error(
      `replay with SOAK_SEED=${options.seed}; full logs: ${savedLogsDir}; faults so far: ${runner.faults.join("; ") || "none"}\n${cluster.collectLogs()}`,
      { cause: error },
    );
  } finally {
    await cluster.destroy();
    rmSync(dir, { recursive: true, force: true });
  }
}

class FaultSoakRunner {
  readonly faults: string[] = [];
  private readonly random: () => number;
  private readonly writer: TrackingWriter;
  private readonly staleMaster = { writes: 0, ms: 0 };
  private longestGapMs = 0;

  constructor(
    private readonly cluster: LiveCluster,
    private readonly clock: ShiftedClock | null,
    private readonly options: SoakOptions,
  ) {
    this.random = createSeededRandom(options.seed);
    this.writer = new TrackingWriter(cluster).start();
  }

  async runRound(): Promise<void> {
    const { cluster, writer } = this;
    await writer.waitForWrite();
    const master = (await cluster.waitForConvergence()).master?.node ?? "";
    const movesBefore = await cluster.countMasterChanges();
    const fault = this.pickFault(master);
    this.faults.push(fault.description);
    const startedAt = performance.now();
    const { writes, ms } = await this.measureStaleMasterWrites(master, async () => {
      await fault.inject();
      await writer.waitForWrite(WRITE_RECOVERY_TIMEOUT_MS);
      await fault.heal();
      await cluster.waitForConvergence(120_000);
    });
    const gapMs = writer.getLongestGapMs(startedAt);
    const moves = (await cluster.countMasterChanges()) - movesBefore;
    const details = [
      `writes resumed after ${gapMs} ms`,
      `healthy after ${Math.round(performance.now() - startedAt)} ms`,
      moves === 0 ? "" : `the master changed ${moves} times`,
      writes === 0 ? "" : `${writes} writes accepted by a second master within ${ms} ms`,
    ];
    this.options.log(`${this.faults.length}. ${[fault.description, ...details.filter(Boolean)].join(", ")}`);
    const lost = await writer.findLostWrites();
    if (lost.length > 0)
      throw new Error(`${lost.length} confirmed writes were lost, starting with ${lost[0]}`);
    if (moves !== 0 && !fault.description.includes(master))
      throw new Error(`unexpected failover after this fault: ${fault.description}`);
    if (ms > MAX_STALE_MASTER_MS)
      throw new Error(`a second master accepted ${writes} writes within ${ms} ms`);
    this.staleMaster.writes += writes;
    this.staleMaster.ms = Math.max(this.staleMaster.ms, ms);
    this.longestGapMs = Math.max(this.longestGapMs, gapMs);
  }

  async finish(): Promise<SoakResult> {
    const { writer, faults, staleMaster, longestGapMs } = this;
    await writer.stop();
    const { acknowledged, confirmed } = writer;
    const lostUnconfirmed = (await writer.findLostWrites(true)).length;
    return {
      faults,
      acknowledged: acknowledged.length,
      confirmed: confirmed.length,
      lostUnconfirmed,
      staleMaster,
      longestGapMs,
    };
  }

  private pickFault(master: NodeId): SoakFault {
    const { cluster, clock, random, options } = this;
    if (options.faults === "masters") return createKillFault(cluster, master, master);
    const roll = options.faults === "hard" ? random() : 1;
    if (roll < 1 / 8 && clock !== null) return createClockJumpFault(cluster, clock, master, random);
    // A foreign server can replicate from the master only if authentication is off.
    if (roll < 2 / 8 && cluster.topology.security.auth === "off")
      return createForeignReplicaFault(cluster, master);
    if (roll < 3 / 8) return createFullSentinelsFault(cluster, master, random);
    if (roll < 4 / 8) return createInfrastructureFault(cluster, master, random);
    if (roll < 3 / 4) return createCompoundFault(cluster, master, random);
    return createRandomKillFault(cluster, master, random);
  }

  /**
   * Runs `work` and measures the writes that replaced masters accept meanwhile, from both persistent and new
   * connections.
   */
  private async measureStaleMasterWrites(master: NodeId, work: () => Promise<void>) {
    const { ctx, topology } = this.cluster;
    const node = topology.redis.nodes.find(({ id }) => id === master) ?? topology.redis.nodes[0];
    const switches: SwitchMasterEvent[] = [];
    const stop = await watchSentinels(ctx, ({ sentinel, at, event }) => {
      if (event.kind === "switch-master")
        switches.push({
          sentinel,
          at,
          to: findNodeByAddress(topology, event.to.host, event.to.port)?.id ?? "",
        });
    });
    const sticky = new FixedAddressWriters(ctx, node, "sticky", STICKY_CLIENTS);
    const controller = new AbortController();
    const writing = sticky.run(controller.signal);
    const prober = new WriteProber(this.cluster).start();
    try {
      await work();
    } finally {
      controller.abort();
      await Promise.all([writing, prober.stop()]);
      stop();
    }
    return findSplitBrainWrites([...sticky.accepted, ...prober.accepted], switches);
  }
}
