import { afterEach, describe, expect, it } from "vitest";
import { pollUntil } from "../../src/clock.ts";
import { readHistoryFile } from "../../src/runtimes/history.ts";
import type { ReceivedSentinelEvent } from "../../src/operations/events/sentinel-events.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { watchSentinels } from "../kit/watch-sentinels.ts";
import { itExtended } from "../kit/seldom.ts";

let cluster: LiveCluster;
afterEach(() => cluster.destroy());

// With a long failover-timeout a replica that was forgotten would stay where it is, and settle nothing.
const LONG_FAILOVER_TIMEOUT_YAML =
  "redis: { port: BASE }\nsentinel: { port: SENTINELS, downAfter: 1500ms, failoverTimeout: 30s, periods: { info: 500ms, publish: 300ms } }";

function listFailovers() {
  return readHistoryFile(cluster.runtime.paths.history).filter((entry) => entry.kind === "failover");
}

/** Freezes the master until all Sentinels that run name another one and it is followed; then lets it go on. */
async function hangMaster(): Promise<ReceivedSentinelEvent[]> {
  const oldMaster = await cluster.getMaster();
  const failoversBefore = await cluster.countMasterChanges();
  const events: ReceivedSentinelEvent[] = [];
  const stop = await watchSentinels(cluster.ctx, (event) => events.push(event));
  try {
    await cluster.runtime.injectFault(oldMaster, "hang");
    await cluster.waitFor(
      "all Sentinels agree and all replicas are linked",
      (snapshot) => {
        const agreeing = snapshot.sentinels.filter(
          (sentinel) => sentinel.up && sentinel.epoch === snapshot.epoch && sentinel.masterNode !== oldMaster,
        );
        const linked = snapshot.nodes.filter(
          ({ follows, link }) => link === "up" && follows?.port === snapshot.master?.port,
        );
        return agreeing.length === 3 && linked.length === 2;
      },
      25_000,
    );
  } finally {
    await cluster.runtime.injectFault(oldMaster, "continue");
    stop();
  }
  await cluster.waitFor("the old master follows", (snapshot) =>
    snapshot.nodes.every((status) => status.link === (status.node === snapshot.master?.node ? null : "up")),
  );
  expect(await cluster.countMasterChanges(), "one failover for one hang").toBe(failoversBefore + 1);
  return events;
}

/** The Sentinel that was first to know: another one, or the leader at its next INFO poll. */
function findFirstPromotionEvent(events: ReceivedSentinelEvent[]): string | undefined {
  const promotionChannels = ["+config-update-from", "+promoted-slave"];
  return events.find(({ event }) => promotionChannels.includes(event.channel))?.event.channel;
}

/** Nobody but the steward subscribes to a pattern at the Sentinels while no test listens. */
async function isSupervisorSubscribed(): Promise<boolean> {
  const lists = await Promise.all(
    cluster.listSentinelIds().map((sentinel) => cluster.call(sentinel, "CLIENT", "LIST")),
  );
  return lists.every((list) => /\bpsub=1\b/.test(String(list)));
}

describe("a failover that the Sentinels begin by themselves", () => {
  it("is spread by the steward the moment the replica is promoted, also after all Sentinels were lost", async () => {
    cluster = await LiveCluster.createAndStart(LONG_FAILOVER_TIMEOUT_YAML, { supervisor: true });
    const firstEvents = [findFirstPromotionEvent(await hangMaster())];
    expect(listFailovers()).toHaveLength(1);
    expect(listFailovers()[0]).toMatchObject({ from: "redis-master", by: "steward" });
    expect(listFailovers()[0]?.cause).toContain("spread");

    // All three come back with nobody listening to them yet.
    const oldRunIds = (await cluster.observe()).sentinels.map((sentinel) => sentinel.runId);
    for (const sentinel of cluster.listSentinelIds()) await cluster.runtime.injectFault(sentinel, "kill");
    await cluster.waitFor("the Sentinels are back", ({ sentinels }) =>
      sentinels.every((sentinel) => sentinel.up && !oldRunIds.includes(sentinel.runId)),
    );
    await cluster.speedUpSentinels();
    await cluster.waitForConvergence();
    expect(await pollUntil(isSupervisorSubscribed, { timeoutMs: 20_000 })).toBe(true);
    firstEvents.push(findFirstPromotionEvent(await hangMaster()));
    expect(listFailovers()).toHaveLength(2);
    expect(listFailovers().every(({ cause }) => cause?.includes("spread"))).toBe(true);
    // It has 100 to 250 ms until the leader asks the promoted node itself; without spreading it is never the first.
    expect(firstEvents).toContain("+config-update-from");
  });

  itExtended("is left to Sentinel with spreadDecision off, and ends in the same place", async () => {
    cluster = await LiveCluster.createAndStart(`spreadDecision: off\n${LONG_FAILOVER_TIMEOUT_YAML}`, {
      supervisor: true,
    });
    expect(findFirstPromotionEvent(await hangMaster())).toBe("+promoted-slave");
    await cluster.waitFor("it is in the history", () => listFailovers().length > 0);
    expect(listFailovers()).toHaveLength(1);
    expect(listFailovers()[0]?.cause).not.toContain("spread");
  });
});
