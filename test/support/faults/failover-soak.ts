import { readFileSync } from "node:fs";
import { resumeFrozenMaster } from "../../../src/features/drills/revert-fault.ts";
import { systemClock } from "../../../src/base/clock.ts";
import { MasterAddressPoller } from "../../../src/features/drills/drill-observer.ts";
import type { ReceivedSentinelEvent } from "../../../src/engine/sentinel-subscription.ts";
import { readHistoryFile } from "../../../src/state/history-file.ts";
import type { NodeId, RedisNode } from "../../../src/config/topology.ts";
import { LiveCluster } from "../live-cluster.ts";
import { WriteProber } from "../load/write-prober.ts";
import { createSeededRandom, shuffle } from "../seeded-random.ts";
import { TrackingWriter } from "../load/tracking-writer.ts";
import { watchSentinels } from "../clusters/watch-sentinels.ts";
import { waitFor } from "../wait-timeout.ts";

/**
 * The faults injected into the master process: kill it, freeze it, or freeze it and kill it shortly before or
 * after the Sentinels mark it as down.
 */
export const MASTER_FAULTS = ["kill", "hang", "hang-then-kill"] as const;
export type MasterFault = (typeof MASTER_FAULTS)[number];

/** The result of a failover soak test. */
export interface FailoverSoakResult {
  /**
   * Time from each fault until a majority of the Sentinels reported a new master, in ms, by fault type and in
   * order of injection.
   */
  failoverMs: Record<MasterFault, number[]>;
  /** The `-failover-abort` events of attempts that the Sentinels abandoned before one succeeded. */
  aborted: string[];
  /**
   * The number of failovers by cause: the supervisor requested it immediately, propagated a Sentinel's
   * decision, or only observed the new master.
   */
  causes: Record<string, number>;
  /**
   * Time from the failover request, or from a Sentinel's selection of a replica, until all Sentinels were
   * updated, in ms. Sorted longest first.
   */
  propagationMs: number[];
  confirmed: number;
}

/**
 * Timeout for recovery from a fault. Allows for a busy host and for a Sentinel retry, which comes after twice
 * the failover timeout.
 */
const RECOVERY_TIMEOUT_MS = 60_000;

/**
 * Injects each master fault `runsPerFault` times while a client writes, on a cluster with `failover.detection: fast`
 * and a supervisor. The `seed` option determines the order and the delays.
 *
 * @throws if a fault does not cause exactly one failover, a second master accepts writes, or a confirmed
 *   write is lost
 */
export async function runFailoverSoak(options: {
  seed: number;
  runsPerFault: number;
  /**
   * The number of tolerated failovers of a healthy master. A busy host can stall the master for longer than
   * its down-after of 1 s.
   */
  maxSpuriousFailovers?: number;
  log: (line: string) => void;
}): Promise<FailoverSoakResult> {
  const random = createSeededRandom(options.seed);
  const order = shuffle(
    MASTER_FAULTS.flatMap((fault) => Array.from({ length: options.runsPerFault }, () => fault)),
    random,
  );
  const cluster = await LiveCluster.create(
    "redis: { port: BASE }\nsentinel: { port: SENTINELS }\nfailover: { detection: fast }\nsupervisor: { restarts: 1000, window: 60s }",
  );
  try {
    await cluster.up({ supervisor: true });
    return await new FailoverSoakRunner(cluster, random, options.log, options.maxSpuriousFailovers ?? 0).run(
      order,
    );
  } catch (error) {
    throw new Error(`${readSupervisorLog(cluster)}\n${cluster.collectLogs()}`, {
      cause: error,
    });
  } finally {
    await cluster.destroy();
  }
}

class FailoverSoakRunner {
  private readonly result: FailoverSoakResult = {
    failoverMs: { kill: [], hang: [], "hang-then-kill": [] },
    aborted: [],
    causes: {},
    propagationMs: [],
    confirmed: 0,
  };
  private readonly writer: TrackingWriter;
  private readonly masterPoller: MasterAddressPoller;
  /** The Sentinel events received in the current round. */
  private events: ReceivedSentinelEvent[] = [];

  constructor(
    private readonly cluster: LiveCluster,
    private readonly random: () => number,
    private readonly log: (line: string) => void,
    private readonly maxSpuriousFailovers: number,
  ) {
    this.writer = new TrackingWriter(cluster);
    this.masterPoller = new MasterAddressPoller(cluster.ctx);
  }

  async run(order: readonly MasterFault[]): Promise<FailoverSoakResult> {
    const { cluster, masterPoller, writer } = this;
    const controller = new AbortController();
    writer.start();
    const polling = masterPoller.run(controller.signal);
    try {
      for (const [index, fault] of order.entries()) await this.runRound(index, fault, order.length);
      // Once the cluster has converged, an extra failover after the last fault would be in the logs.
      await cluster.waitForConvergence();
      await this.expectFailoverCount(order.length);
    } finally {
      controller.abort();
      await Promise.all([polling, writer.stop()]);
    }
    this.result.confirmed = writer.confirmed.length;
    for (const { kind, cause = "", durationsMs } of readHistoryFile(cluster.runtime.paths.history)) {
      if (kind !== "failover") continue;
      const causeName = cause.replace(/ \(.*\)/, "");
      this.result.causes[causeName] = (this.result.causes[causeName] ?? 0) + 1;
      if (durationsMs?.["propagated"] !== undefined)
        this.result.propagationMs.push(durationsMs["propagated"]);
    }
    this.result.propagationMs.sort((a, b) => b - a);
    return this.result;
  }

  private async runRound(index: number, fault: MasterFault, total: number): Promise<void> {
    const { cluster, writer } = this;
    const before = await cluster.waitForConvergence();
    await this.expectFailoverCount(index);
    await writer.waitForWrite();
    const oldMaster = cluster.topology.redis.nodes.find(({ id }) => id === before.master?.node);
    if (oldMaster === undefined) throw new Error("the Sentinels report no master");
    // A frozen master that resumes accepts writes until it is demoted. That is not a second promotion, so do
    // not probe it.
    const others = cluster.listDataNodeIds().filter((id) => id !== oldMaster.id);
    const prober = new WriteProber(cluster).start(fault === "hang" ? others : cluster.listDataNodeIds());
    const events: ReceivedSentinelEvent[] = (this.events = []);
    const stopWatching = await watchSentinels(cluster.ctx, (event) => events.push(event));
    const startedAt = performance.now();
    await this.injectFault(oldMaster.id, fault);
    await this.waitForNewMaster(oldMaster);
    const failoverMs = Math.round(performance.now() - startedAt);
    if (fault === "hang") await resumeFrozenMaster(cluster.ctx, oldMaster);
    await cluster.waitForConvergence(RECOVERY_TIMEOUT_MS);
    stopWatching();
    await prober.stop();
    await this.expectFailoverCount(index + 1);
    if (prober.findStaleMasters().length > 0)
      throw new Error(`${prober.findStaleMasters().join()} accepted writes as a stale master`);
    const lost = await writer.findLostWrites();
    if (lost.length > 0)
      throw new Error(`${lost.length} confirmed writes were lost, starting with ${lost[0]}`);
    const aborted = events
      .map(({ event }) => event.channel)
      .filter((name) => name.startsWith("-failover-abort"));
    this.result.failoverMs[fault].push(failoverMs);
    this.result.aborted.push(...aborted);
    const recoveryMs = Math.round(performance.now() - startedAt);
    this.log(
      `${index + 1}/${total} ${fault} ${oldMaster.id}: new master reported after ${failoverMs} ms, healthy after ${recoveryMs} ms ${aborted.join(" ")}`,
    );
  }

  private async injectFault(master: NodeId, fault: MasterFault): Promise<void> {
    const { cluster } = this;
    await cluster.runtime.control.injectFault(master, fault === "kill" ? "kill" : "hang");
    if (fault !== "hang-then-kill") return;
    await systemClock.sleep(this.random() * 2 * cluster.topology.sentinel.downAfterMs);
    await cluster.runtime.control.injectFault(master, "kill");
  }

  private async waitForNewMaster(oldMaster: RedisNode): Promise<void> {
    const hasNewMaster = async () => {
      const reported = this.masterPoller.getMajorityAddress();
      return reported !== null && reported.port !== oldMaster.port;
    };
    await waitFor(`a replica to replace ${oldMaster.id}`, hasNewMaster, {
      timeoutMs: RECOVERY_TIMEOUT_MS,
      intervalMs: 5,
    });
  }

  private formatEvents(): string {
    return this.events
      .map(({ at, sentinel, event }) => `\n${Math.round(at)} ${sentinel} ${event.channel} ${event.raw}`)
      .join("");
  }

  private async expectFailoverCount(faults: number): Promise<void> {
    const failovers = await this.cluster.countMasterChanges();
    if (failovers < faults || failovers > faults + this.maxSpuriousFailovers)
      throw new Error(`${faults} faults, but the master changed ${failovers} times${this.formatEvents()}`);
  }
}

function readSupervisorLog(cluster: LiveCluster): string {
  return readFileSync(`${cluster.runtime.paths.logs}/supervisor.log`, "utf8");
}
