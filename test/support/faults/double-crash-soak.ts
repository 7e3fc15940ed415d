import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import type { ReceivedSentinelEvent } from "../../../src/engine/sentinel-subscription.ts";
import { MasterAddressPoller } from "../../../src/features/drills/drill-observer.ts";
import type { NodeId } from "../../../src/config/topology.ts";
import { LiveCluster, THREE_REPLICAS_YAML } from "../live-cluster.ts";
import { WriteProber } from "../load/write-prober.ts";
import { createSeededRandom } from "../seeded-random.ts";
import { TrackingWriter } from "../load/tracking-writer.ts";
import { watchSentinels } from "../clusters/watch-sentinels.ts";
import { waitFor } from "../wait-timeout.ts";

/** The outcome of one round in which the master and then its successor were killed. */
export interface DoubleCrashResult {
  /** The delay between the Sentinels reporting the first successor and that successor being killed, in ms. */
  secondCrashDelayMs: number;
  /** The Sentinel that was frozen during both crashes, or null. */
  frozenSentinel: NodeId | null;
  /** The longest time without an acknowledged write after the second crash, in ms. */
  gapMs: number;
  /**
   * Debugging output: each Sentinel's state just before the second crash, all Sentinel events, and the
   * supervisor's log.
   */
  timeline: string;
}

/** Three times as long as Sentinel needs to recover unassisted. */
const RECOVERY_TIMEOUT_MS = 60_000;

/** The maximum delay between the Sentinels reporting the first successor and the second crash. */
const MAX_SECOND_CRASH_DELAY_MS = 1_500;

/**
 * Kills the master, then kills its successor shortly after the Sentinels report it, and repeats this `rounds`
 * times. One Sentinel is frozen in about a third of the rounds.
 * @throws if a second master accepts writes, a confirmed write is lost, or no replica is promoted
 */
export async function runDoubleCrashSoak(options: {
  seed: number;
  rounds: number;
  log: (line: string) => void;
}): Promise<DoubleCrashResult[]> {
  const random = createSeededRandom(options.seed);
  const cluster = await LiveCluster.create(
    `${THREE_REPLICAS_YAML}sentinel: { port: SENTINELS, periods: { tilt: 3s } }\nsupervisor: { restarts: 1000, window: 60s }\n`,
  );
  const results: DoubleCrashResult[] = [];
  try {
    await cluster.up({ supervisor: true });
    const writer = new TrackingWriter(cluster).start();
    for (let round = 1; round <= options.rounds; round++) {
      const secondCrashDelayMs = Math.round(random() * MAX_SECOND_CRASH_DELAY_MS);
      const frozenSentinel =
        random() < 1 / 3 ? (cluster.listSentinelIds()[Math.floor(random() * 3)] ?? null) : null;
      const result = await crashTwice(cluster, writer, secondCrashDelayMs, frozenSentinel);
      results.push(result);
      options.log(
        `${round}/${options.rounds} second crash after ${secondCrashDelayMs} ms${frozenSentinel === null ? "" : `, with ${frozenSentinel} frozen`}: writes resumed after ${result.gapMs} ms`,
      );
    }
    await writer.stop();
    return results;
  } catch (error) {
    throw new Error(cluster.collectLogs(), { cause: error });
  } finally {
    await cluster.destroy();
  }
}

async function crashTwice(
  cluster: LiveCluster,
  writer: TrackingWriter,
  secondCrashDelayMs: number,
  frozenSentinel: NodeId | null,
): Promise<DoubleCrashResult> {
  await cluster.waitForConvergence(RECOVERY_TIMEOUT_MS);
  // A Sentinel that was frozen in the previous round stays in TILT mode for a while and does not act.
  const before = await cluster.waitFor("no Sentinel is in TILT", (snapshot) =>
    snapshot.sentinels.every(({ tilt }) => !tilt),
  );
  await writer.waitForWrite();
  const first = before.master?.node ?? "";
  const prober = new WriteProber(cluster).start();
  const events: ReceivedSentinelEvent[] = [];
  const stop = await watchSentinels(cluster.ctx, (event) => events.push(event));
  const controller = new AbortController();
  const masterPoll = new MasterAddressPoller(cluster.ctx);
  const polling = masterPoll.run(controller.signal);
  const getReportedMaster = () =>
    cluster.topology.redis.nodes.find(({ port }) => port === masterPoll.getMajorityAddress()?.port)?.id;
  const findSuccessor = async () => {
    const reportedMaster = getReportedMaster();
    return reportedMaster === first ? null : reportedMaster;
  };
  const startedAt = Date.now();
  try {
    if (frozenSentinel !== null) await cluster.runtime.control.injectFault(frozenSentinel, "hang");
    await cluster.runtime.control.injectFault(first, "kill");
    const second = await waitFor(`a replica to replace ${first}`, findSuccessor, {
      timeoutMs: RECOVERY_TIMEOUT_MS,
      intervalMs: 5,
    });
    await cluster.ctx.clock.sleep(secondCrashDelayMs);
    const snapshot = await cluster.observe();
    const secondCrashAt = performance.now();
    await cluster.runtime.control.injectFault(second, "kill");
    await writer.waitForWrite(RECOVERY_TIMEOUT_MS);
    const gapMs = writer.getLongestGapMs(secondCrashAt);
    if (frozenSentinel !== null) await cluster.runtime.control.injectFault(frozenSentinel, "continue");
    await cluster.waitForConvergence(RECOVERY_TIMEOUT_MS);
    const timeline = formatTimeline(snapshot, events, startedAt, cluster);
    await prober.stop();
    if (prober.findStaleMasters().length > 0)
      throw new Error(`${prober.findStaleMasters().join()} accepted writes as a stale master\n${timeline}`);
    const lost = await writer.findLostWrites();
    if (lost.length > 0)
      throw new Error(`${lost.length} confirmed writes were lost, starting with ${lost[0]}\n${timeline}`);
    return { secondCrashDelayMs, frozenSentinel, gapMs, timeline };
  } finally {
    controller.abort();
    stop();
    await Promise.all([polling, prober.stop()]);
  }
}

function formatTimeline(
  before: Snapshot,
  events: readonly ReceivedSentinelEvent[],
  startedAt: number,
  cluster: LiveCluster,
): string {
  const views = before.sentinels.map(
    ({ node, masterNode, monitoredNode, epoch, flags, replicas }) =>
      `${node}: reports ${masterNode}, monitors ${monitoredNode}, epoch ${epoch}, ${flags.join()}; ${replicas.map((replica) => `${replica.port} ${replica.flags.join("+")}`).join("; ")}`,
  );
  const eventLines = events.map(
    ({ at, sentinel, event }) => `${Math.round(at)} ${sentinel} ${event.channel} ${event.raw}`,
  );
  return [new Date(startedAt).toISOString(), ...views, ...eventLines, cluster.collectLogs()].join("\n");
}
