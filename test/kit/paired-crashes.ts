import { until } from "../../src/clock.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import type { HeardEvent } from "../../src/operations/events/sentinel-events.ts";
import { NamedMasterPoll } from "../../src/operations/drill/named-master.ts";
import type { NodeId } from "../../src/topology/model.ts";
import { LiveCluster, THREE_REPLICAS } from "./live-cluster.ts";
import { Prober } from "./prober.ts";
import { generator } from "./random.ts";
import { Writer } from "./writer.ts";
import { watchSentinels } from "./watch-sentinels.ts";

export interface Pair {
  /** Between the moment in which the first successor was named and its end: ms. */
  afterMs: number;
  /** The Sentinel that was frozen all the while, if any. */
  away: NodeId | null;
  /** The longest time without an acknowledged write from the second crash on: ms. */
  gapMs: number;
  /** The events of every Sentinel and the steward's log, and how all looked right before the second crash. */
  story: string;
}

/** Sentinel's own pace, three times over: ms. */
const RECOVERY_MS = 60_000;

/** The second crash comes this long after the first successor was named, at most: ms. */
const WITHIN_MS = 1_500;

/**
 * Kills the master, and its successor right after it was named, `rounds` times, each third time with a Sentinel away.
 * Throws at a second master that takes writes, at a lost confirmed write, and where nobody takes over.
 */
export async function pairedCrashes(options: {
  seed: number;
  rounds: number;
  yaml: string;
  say: (line: string) => void;
}): Promise<Pair[]> {
  const random = generator(options.seed);
  const cluster = await LiveCluster.create(
    `${THREE_REPLICAS}sentinel: { port: SENTINELS, periods: { tilt: 3s } }\nsupervise: { restarts: 1000, window: 60s }\n${options.yaml}`,
  );
  const pairs: Pair[] = [];
  try {
    await cluster.up({ steward: true });
    const writer = new Writer(cluster).start();
    for (let round = 1; round <= options.rounds; round++) {
      const afterMs = Math.round(random() * WITHIN_MS);
      const away = random() < 1 / 3 ? (cluster.sentinels()[Math.floor(random() * 3)] ?? null) : null;
      const pair = await crashTwice(cluster, writer, afterMs, away);
      pairs.push(pair);
      options.say(
        `${round}/${options.rounds} second crash after ${afterMs} ms${away === null ? "" : `, without ${away}`}: writes again after ${pair.gapMs} ms`,
      );
    }
    await writer.stop();
    return pairs;
  } catch (error) {
    throw new Error(`replay with SOAK_SEED=${options.seed}\n${cluster.logs()}`, { cause: error });
  } finally {
    await cluster.destroy();
  }
}

async function crashTwice(
  cluster: LiveCluster,
  writer: Writer,
  afterMs: number,
  away: NodeId | null,
): Promise<Pair> {
  await cluster.settled(RECOVERY_MS);
  // A Sentinel that has woken from its freeze does nothing for a while.
  const before = await cluster.eventually("no Sentinel is in TILT", (now) =>
    now.sentinels.every(({ tilt }) => !tilt),
  );
  await writer.wroteAgain();
  const first = before.master?.node ?? "";
  const prober = new Prober(cluster).start();
  const heard: HeardEvent[] = [];
  const stop = await watchSentinels(cluster.ctx, (event) => heard.push(event));
  const over = new AbortController();
  const compass = new NamedMasterPoll(cluster.ctx);
  const watching = compass.run(over.signal);
  const named = () => cluster.topology.redis.nodes.find(({ port }) => port === compass.majority()?.port)?.id;
  const successor = async () => {
    const now = named();
    return now === first ? null : now;
  };
  const from = Date.now();
  try {
    if (away !== null) await cluster.runtime.fault(away, "hang");
    await cluster.runtime.fault(first, "kill");
    const second = await until(successor, { deadlineMs: RECOVERY_MS, everyMs: 5 });
    if (typeof second !== "string") throw new Error(`nobody took over from ${first}`);
    await cluster.ctx.clock.sleep(afterMs);
    const now = await cluster.look();
    const begun = performance.now();
    await cluster.runtime.fault(second, "kill");
    await writer.wroteAgain(RECOVERY_MS);
    const gapMs = writer.longestGap(begun);
    if (away !== null) await cluster.runtime.fault(away, "continue");
    await cluster.settled(RECOVERY_MS);
    const story = tell(now, heard, from, cluster);
    await prober.stop();
    if (prober.secondMasters().length > 0)
      throw new Error(`${prober.secondMasters().join()} took writes, too\n${story}`);
    const lost = await writer.lost();
    if (lost.length > 0)
      throw new Error(`${lost.length} confirmed writes are lost, first ${lost[0]}\n${story}`);
    return { afterMs, away, gapMs, story };
  } finally {
    over.abort();
    stop();
    await Promise.all([watching, prober.stop()]);
  }
}

function tell(before: Snapshot, heard: readonly HeardEvent[], from: number, cluster: LiveCluster): string {
  const views = before.sentinels.map(
    ({ node, masterNode, watches, epoch, flags, replicas }) =>
      `${node}: tells ${masterNode}, watches ${watches}, epoch ${epoch}, ${flags.join()}; ${replicas.map((each) => `${each.port} ${each.flags.join("+")}`).join("; ")}`,
  );
  const said = heard.map(
    ({ at, sentinel, event }) => `${Math.round(at)} ${sentinel} ${event.channel} ${event.raw}`,
  );
  return [new Date(from).toISOString(), ...views, ...said, cluster.logs()].join("\n");
}
