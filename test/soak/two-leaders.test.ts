import { expect, it, onTestFinished } from "vitest";
import { FEW_CLIENTS, LiveCluster, THREE_REPLICAS } from "../kit/live-cluster.ts";
import { Prober } from "../kit/prober.ts";
import { isOnly } from "../kit/soak-mode.ts";
import { fullSentinels } from "../kit/soak-surroundings.ts";
import { Writer } from "../kit/writer.ts";

/** Some two in five have two leaders: it depends on who finds the master down first. */
const MOST_FAILOVERS = 25;
const UNREACHED = "redis-sentinel-3";

it.skipIf(isOnly)("two leaders of one failover leave one master, with every confirmed write", async () => {
  const yaml = `${THREE_REPLICAS}${FEW_CLIENTS}supervise: { restarts: 50, window: 60s }\n`;
  const cluster = await LiveCluster.started(yaml, { steward: true });
  const writer = new Writer(cluster).start();
  onTestFinished(async () => {
    await writer.stop();
    await cluster.destroy();
  });

  let promoted = 0;
  for (let failovers = 0; promoted < 2 && failovers < MOST_FAILOVERS; failovers++) {
    await writer.wroteAgain();
    const master = await cluster.master();
    // It is full before the others have connected to it again, and so is never asked for its vote.
    await cluster.runtime.fault(UNREACHED, "kill");
    await cluster.eventually("it has ended", ({ sentinels }) => sentinels.some(({ up }) => !up));
    await cluster.eventually("it is back", ({ sentinels }) => sentinels.every(({ up }) => up));
    const prober = new Prober(cluster).start(cluster.redis().filter((node) => node !== master));
    onTestFinished(() => prober.stop());
    await fullSentinels(cluster, master, () => 0.8).strike();
    await cluster.movedFrom(master);
    await cluster.settled();
    await prober.stop();
    promoted = new Set(prober.taken.map(({ node }) => node)).size;
    expect(await writer.lost()).toEqual([]);
  }
  expect(promoted).toBe(2);
  expect(writer.confirmed.length).toBeGreaterThan(0);
});
