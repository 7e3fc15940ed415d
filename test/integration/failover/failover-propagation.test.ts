import { afterEach, describe, expect, it } from "vitest";
import { readHistoryFile } from "../../../src/state/history-file.ts";
import type { ReceivedSentinelEvent } from "../../../src/engine/sentinel-subscription.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { watchSentinels } from "../../support/clusters/watch-sentinels.ts";
import { waitForSupervisorObservation } from "../../support/clusters/supervisor-observation.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let cluster: LiveCluster;
afterEach(() => cluster.destroy());

// With a long `failover-timeout`, Sentinel does not soon reconfigure a replica that the propagation missed,
// so the test would fail.
const LONG_FAILOVER_TIMEOUT_YAML =
  "redis: { port: BASE }\nsentinel: { port: SENTINELS, downAfter: 1500ms, failoverTimeout: 30s, periods: { info: 500ms, publish: 300ms } }";

function listFailovers() {
  return readHistoryFile(cluster.runtime.paths.history).filter((entry) => entry.kind === "failover");
}

/**
 * Freezes the master until all Sentinels report a new master and the replicas replicate from it, then resumes
 * it. Returns the Sentinel events received during the failover.
 */
async function hangMaster(): Promise<ReceivedSentinelEvent[]> {
  const oldMaster = await cluster.getMaster();
  const failoversBefore = await cluster.countMasterChanges();
  const events: ReceivedSentinelEvent[] = [];
  const stop = await watchSentinels(cluster.ctx, (event) => events.push(event));
  try {
    await cluster.runtime.control.injectFault(oldMaster, "hang");
    await cluster.waitFor(
      "all Sentinels agree and all replicas are connected",
      (snapshot) => {
        const agreeing = snapshot.sentinels.filter(
          (sentinel) => sentinel.up && sentinel.epoch === snapshot.epoch && sentinel.masterNode !== oldMaster,
        );
        const linked = snapshot.nodes.filter(
          ({ replicaOf, link }) => link === "up" && replicaOf?.port === snapshot.master?.port,
        );
        return agreeing.length === 3 && linked.length === 2;
      },
      25_000,
    );
  } finally {
    await cluster.runtime.control.injectFault(oldMaster, "continue");
    stop();
  }
  await cluster.waitFor("the old master replicates from the new master", (snapshot) =>
    snapshot.nodes.every((status) => status.link === (status.node === snapshot.master?.node ? null : "up")),
  );
  expect(await cluster.countMasterChanges(), "one freeze causes exactly one failover").toBe(
    failoversBefore + 1,
  );
  return events;
}

/**
 * Returns the first event that shows a Sentinel learning of the promotion: `+config-update-from` for a
 * Sentinel that received the new configuration, or `+promoted-slave` for the leader at its next `INFO` poll.
 */
function findFirstPromotionEvent(events: ReceivedSentinelEvent[]): string | undefined {
  const promotionChannels = ["+config-update-from", "+promoted-slave"];
  return events.find(({ event }) => promotionChannels.includes(event.channel))?.event.channel;
}

/**
 * Causes failovers until the supervisor propagates one. It has 100 to 250 ms before the leader polls the
 * promoted node, and yields if it is late, so this allows four attempts.
 * @param mustBeFirst whether another Sentinel must also learn of the promotion before the leader does
 * @returns true if one did, which never happens without propagation
 */
async function expectPropagatedFailover(mustBeFirst: boolean): Promise<boolean> {
  for (let attempt = 0; attempt < 4; attempt++) {
    await waitForSupervisorObservation(cluster);
    await waitFor("the supervisor to subscribe to the Sentinels", isSupervisorSubscribed, {
      timeoutMs: 20_000,
    });
    const from = await cluster.getMaster();
    const earlierCount = listFailovers().length;
    const isFirst = findFirstPromotionEvent(await hangMaster()) === "+config-update-from";
    await expect.poll(listFailovers, { timeout: 20_000 }).toHaveLength(earlierCount + 1);
    const failover = listFailovers().at(-1);
    expect(failover).toMatchObject({ from, by: "supervisor" });
    if (failover?.cause?.includes("propagated") && (isFirst || !mustBeFirst)) return isFirst;
  }
  throw new Error(`the supervisor propagated no failover in time\n${cluster.collectLogs()}`);
}

/**
 * Returns true if the supervisor is subscribed to every Sentinel. While no test is listening, it is the only
 * client with a pattern subscription.
 */
async function isSupervisorSubscribed(): Promise<boolean> {
  const lists = await Promise.all(
    cluster.listSentinelIds().map((sentinel) => cluster.call(sentinel, "CLIENT", "LIST")),
  );
  return lists.every((list) => /\bpsub=1\b/.test(String(list)));
}

describe("automatic Sentinel failover", () => {
  it("propagates the decision as soon as the replica is promoted, even after all Sentinels were restarted", async () => {
    cluster = await LiveCluster.createAndStart(LONG_FAILOVER_TIMEOUT_YAML, { supervisor: true });
    const wasFirst = await expectPropagatedFailover(false);

    // All three Sentinels restart without subscribers, so the supervisor must subscribe again.
    const oldRunIds = (await cluster.observe()).sentinels.map((sentinel) => sentinel.runId);
    for (const sentinel of cluster.listSentinelIds())
      await cluster.runtime.control.injectFault(sentinel, "kill");
    await cluster.waitFor("the Sentinels are back", ({ sentinels }) =>
      sentinels.every((sentinel) => sentinel.up && !oldRunIds.includes(sentinel.runId)),
    );
    await cluster.speedUpSentinels();
    await expectPropagatedFailover(!wasFirst);
    expect(listFailovers()).toHaveLength(await cluster.countMasterChanges());
  });

  it("completes the failover without propagation when `failover.propagate` is off", async () => {
    cluster = await LiveCluster.createAndStart(
      `failover: { propagate: off }\n${LONG_FAILOVER_TIMEOUT_YAML}`,
      {
        supervisor: true,
      },
    );
    expect(findFirstPromotionEvent(await hangMaster())).toBe("+promoted-slave");
    await cluster.waitFor("the failover is recorded in the history", () => listFailovers().length > 0);
    expect(listFailovers()).toHaveLength(1);
    expect(listFailovers()[0]?.cause).not.toContain("propagated");
  });
});
