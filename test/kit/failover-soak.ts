import { readFileSync } from "node:fs";
import { resumeFrozenMaster } from "../../src/operations/drill/undo-fault.ts";
import { systemClock, pollUntil } from "../../src/clock.ts";
import { MasterAddressPoller } from "../../src/operations/drill/named-master.ts";
import type { ReceivedSentinelEvent } from "../../src/operations/events/sentinel-events.ts";
import { readHistoryFile } from "../../src/runtimes/history.ts";
import type { NodeId, RedisNode } from "../../src/topology/model.ts";
import { LiveCluster } from "./live-cluster.ts";
import { WriteProber } from "./prober.ts";
import { createSeededRandom } from "./random.ts";
import { TrackingWriter } from "./writer.ts";
import { watchSentinels } from "./watch-sentinels.ts";

/** The master's process is killed, frozen, or frozen and killed a moment later, before or after it is held for down. */
export const MASTER_FAULTS = ["kill", "hang", "hang-then-kill"] as const;
export type MasterFault = (typeof MASTER_FAULTS)[number];

export interface FailoverSoakResult {
  /** Until a majority of the Sentinels named another master, for each fault in its order: ms. */
  failoverMs: Record<MasterFault, number[]>;
  /** Attempts that the Sentinels gave up before one succeeded. */
  aborted: string[];
  /** How often the steward asked at once, spread a decision, or only saw the master move. */
  causes: Record<string, number>;
  /** From the request, or from a Sentinel's choice, until all were told; the longest first: ms. */
  propagationMs: number[];
  confirmed: number;
}

/** Sentinel may try again after twice its timeout, and a machine may be busy: ms. */
const RECOVERY_TIMEOUT_MS = 60_000;

/**
 * Makes the master fail `each` times in each way, in an order and with pauses that the seed gives, with `failover: fast`
 * and a steward, under a writing client. Throws at the first failover that was not exactly one, at a second master
 * that takes writes, and at a lost confirmed write.
 */
export async function runFailoverSoak(options: {
  seed: number;
  runsPerFault: number;
  /** Moves of a healthy master that are let pass: a busy machine may stall one for the second that is its down-after. */
  maxSpuriousFailovers?: number;
  log: (line: string) => void;
}): Promise<FailoverSoakResult> {
  const random = createSeededRandom(options.seed);
  const order = shuffle(
    MASTER_FAULTS.flatMap((fault) => Array.from({ length: options.runsPerFault }, () => fault)),
    random,
  );
  const cluster = await LiveCluster.create(
    "redis: { port: BASE }\nsentinel: { port: SENTINELS }\nfailover: fast\nsupervise: { restarts: 1000, window: 60s }",
  );
  try {
    await cluster.up({ supervisor: true });
    return await new FailoverSoakRunner(cluster, random, options.log, options.maxSpuriousFailovers ?? 0).run(
      order,
    );
  } catch (error) {
    throw new Error(
      `replay with SOAK_SEED=${options.seed}\n${readSupervisorLog(cluster)}\n${cluster.collectLogs()}`,
      {
        cause: error,
      },
    );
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
  /** The events heard from the Sentinels in this round. */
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
      // A second failover of the last master would be told by now.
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
      if (durationsMs?.["spread"] !== undefined) this.result.propagationMs.push(durationsMs["spread"]);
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
    if (oldMaster === undefined) throw new Error("no master is named");
    // A frozen master that goes on takes writes until it is told: that is no second promotion.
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
      throw new Error(`${prober.findStaleMasters().join()} took writes, too`);
    const lost = await writer.findLostWrites();
    if (lost.length > 0) throw new Error(`${lost.length} confirmed writes are lost, first ${lost[0]}`);
    const aborted = events
      .map(({ event }) => event.channel)
      .filter((name) => name.startsWith("-failover-abort"));
    this.result.failoverMs[fault].push(failoverMs);
    this.result.aborted.push(...aborted);
    const recoveryMs = Math.round(performance.now() - startedAt);
    this.log(
      `${index + 1}/${total} ${fault} ${oldMaster.id}: named after ${failoverMs} ms, whole after ${recoveryMs} ms ${aborted.join(" ")}`,
    );
  }

  private async injectFault(master: NodeId, fault: MasterFault): Promise<void> {
    const { cluster } = this;
    await cluster.runtime.injectFault(master, fault === "kill" ? "kill" : "hang");
    if (fault !== "hang-then-kill") return;
    await systemClock.sleep(this.random() * 2 * cluster.topology.sentinel.downAfterMs);
    await cluster.runtime.injectFault(master, "kill");
  }

  private async waitForNewMaster(oldMaster: RedisNode): Promise<void> {
    const hasNewMaster = async () => {
      const reported = this.masterPoller.getMajorityAddress();
      return reported !== null && reported.port !== oldMaster.port;
    };
    if ((await pollUntil(hasNewMaster, { timeoutMs: RECOVERY_TIMEOUT_MS, intervalMs: 5 })) === null)
      throw new Error(`nobody took over from ${oldMaster.id}`);
  }

  private formatEvents(): string {
    return this.events
      .map(({ at, sentinel, event }) => `\n${Math.round(at)} ${sentinel} ${event.channel} ${event.raw}`)
      .join("");
  }

  private async expectFailoverCount(faults: number): Promise<void> {
    const failovers = await this.cluster.countMasterChanges();
    if (failovers < faults || failovers > faults + this.maxSpuriousFailovers)
      throw new Error(`${faults} faults, and the master moved ${failovers} times${this.formatEvents()}`);
  }
}

function readSupervisorLog(cluster: LiveCluster): string {
  return readFileSync(`${cluster.runtime.paths.logs}/steward.log`, "utf8");
}

function shuffle<T>(items: readonly T[], random: () => number): T[] {
  const keyed = items.map((item) => ({ item, key: random() }));
  return keyed.toSorted((a, b) => a.key - b.key).map(({ item }) => item);
}
