import { afterEach, describe, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { readHistory } from "../../src/runtimes/history.ts";
import type { HeardEvent } from "../../src/operations/events/sentinel-events.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { watchSentinels } from "../kit/watch-sentinels.ts";
import { seldom } from "../kit/seldom.ts";

let cluster: LiveCluster;
afterEach(() => cluster.destroy());

// With a long failover-timeout a replica that was forgotten would stay where it is, and settle nothing.
const LONG =
  "redis: { port: BASE }\nsentinel: { port: SENTINELS, downAfter: 1500ms, failoverTimeout: 30s, periods: { info: 500ms, publish: 300ms } }";

function failovers() {
  return readHistory(cluster.runtime.paths.history).filter((each) => each.kind === "failover");
}

/** Freezes the master until all Sentinels that run name another one and it is followed; then lets it go on. */
async function hangMaster(): Promise<HeardEvent[]> {
  const old = await cluster.master();
  const moved = await cluster.moves();
  const heard: HeardEvent[] = [];
  const stop = await watchSentinels(cluster.ctx, (event) => heard.push(event));
  try {
    await cluster.runtime.fault(old, "hang");
    await cluster.eventually(
      "all Sentinels agree and all replicas are linked",
      (now) => {
        const agreeing = now.sentinels.filter(
          (each) => each.up && each.epoch === now.epoch && each.masterNode !== old,
        );
        const linked = now.nodes.filter(
          ({ follows, link }) => link === "up" && follows?.port === now.master?.port,
        );
        return agreeing.length === 3 && linked.length === 2;
      },
      25_000,
    );
  } finally {
    await cluster.runtime.fault(old, "continue");
    stop();
  }
  await cluster.eventually("the old master follows", (now) =>
    now.nodes.every((each) => each.link === (each.node === now.master?.node ? null : "up")),
  );
  expect(await cluster.moves(), "one failover for one hang").toBe(moved + 1);
  return heard;
}

/** The Sentinel that was first to know: another one, or the leader at its next INFO poll. */
function firstToKnow(heard: HeardEvent[]): string | undefined {
  const knows = ["+config-update-from", "+promoted-slave"];
  return heard.find(({ event }) => knows.includes(event.channel))?.event.channel;
}

/** Nobody but the steward subscribes to a pattern at the Sentinels while no test listens. */
async function stewardListens(): Promise<boolean> {
  const lists = await Promise.all(cluster.sentinels().map((each) => cluster.call(each, "CLIENT", "LIST")));
  return lists.every((list) => /\bpsub=1\b/.test(String(list)));
}

describe("a failover that the Sentinels begin by themselves", () => {
  it("is spread by the steward the moment the replica is promoted, also after all Sentinels were lost", async () => {
    cluster = await LiveCluster.started(LONG, { steward: true });
    const heardFirst = [firstToKnow(await hangMaster())];
    expect(failovers()).toHaveLength(1);
    expect(failovers()[0]).toMatchObject({ from: "redis-master", by: "steward" });
    expect(failovers()[0]?.cause).toContain("spread");

    // All three come back with nobody listening to them yet.
    const lives = (await cluster.look()).sentinels.map((each) => each.runId);
    for (const sentinel of cluster.sentinels()) await cluster.runtime.fault(sentinel, "kill");
    await cluster.eventually("the Sentinels are back", ({ sentinels }) =>
      sentinels.every((each) => each.up && !lives.includes(each.runId)),
    );
    await cluster.hurry();
    await cluster.settled();
    expect(await until(stewardListens, { deadlineMs: 20_000 })).toBe(true);
    heardFirst.push(firstToKnow(await hangMaster()));
    expect(failovers()).toHaveLength(2);
    expect(failovers().every(({ cause }) => cause?.includes("spread"))).toBe(true);
    // It has 100 to 250 ms until the leader asks the promoted node itself; without spreading it is never the first.
    expect(heardFirst).toContain("+config-update-from");
  });

  seldom("is left to Sentinel with spreadDecision off, and ends in the same place", async () => {
    cluster = await LiveCluster.started(`spreadDecision: off\n${LONG}`, { steward: true });
    expect(firstToKnow(await hangMaster())).toBe("+promoted-slave");
    await cluster.eventually("it is in the history", () => failovers().length > 0);
    expect(failovers()).toHaveLength(1);
    expect(failovers()[0]?.cause).not.toContain("spread");
  });
});
