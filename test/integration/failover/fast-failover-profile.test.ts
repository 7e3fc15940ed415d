import { readFileSync } from "node:fs";
import { afterEach, describe, expect, it } from "vitest";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import { restartNode } from "../../../src/features/lifecycle/node-operations.ts";
import type { NodeId } from "../../../src/config/topology.ts";
import { MASTER_FAULTS, runFailoverSoak } from "../../support/faults/failover-soak.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let cluster: LiveCluster;

const FAST_PROFILE_CONFIG =
  "redis: { port: BASE }\nsentinel: { port: SENTINELS }\nfailover: { detection: fast }";

function readSavedDownAfter(sentinel: NodeId): string | undefined {
  const conf = readFileSync(`${cluster.runtime.paths.sentinel(sentinel)}/sentinel.conf`, "utf8");
  return /^sentinel down-after-milliseconds \S+ (\d+)$/m.exec(conf)?.[1];
}

async function readSentinelTimings(): Promise<(string | undefined)[]> {
  const { sentinels } = await cluster.observe();
  return sentinels.map((each) => `${each.downAfterMs} ${each.periods?.ping}`);
}

async function expectTimings(...expected: string[]): Promise<void> {
  const hasTimings = async () => (await readSentinelTimings()).join() === expected.join();
  await waitFor(`the Sentinel timings ${expected.join(", ")}`, hasTimings, {
    timeoutMs: 10_000,
    describeState: readSentinelTimings,
  });
}

async function listNodesWithTimingFinding(): Promise<(NodeId | null)[]> {
  const found = evaluateFindings(cluster.topology, await cluster.observe());
  return found.filter(({ code }) => code === "SENTINEL_TIMING").map(({ node }) => node);
}

describe("the fast failover profile", () => {
  afterEach(() => cluster.destroy());

  it("is applied by `up` without a supervisor, and a restarted Sentinel uses safe timing and is reported", async () => {
    cluster = await LiveCluster.createAndStart(FAST_PROFILE_CONFIG);
    await expectTimings("1000 250", "1000 250", "1000 250");
    expect(await listNodesWithTimingFinding()).toEqual([]);
    // Sentinel has saved a down-after value that would be unsafe with the default periods that it uses after
    // a restart.
    expect(readSavedDownAfter("redis-sentinel-2")).toBe("1000");
    await cluster.kill("redis-sentinel-2");
    await cluster.start("redis-sentinel-2");
    await expectTimings("1000 250", "1500 1000", "1000 250");
    expect(await listNodesWithTimingFinding()).toEqual(["redis-sentinel-2"]);
    await restartNode(cluster.ctx, "redis-sentinel-2");
    await expectTimings("1000 250", "1000 250", "1000 250");
    await cluster.kill("redis-sentinel-3");
    await cluster.up();
    await expectTimings("1000 250", "1000 250", "1000 250");
  });

  it("is restored by the supervisor after a Sentinel restart or a manual change", async () => {
    cluster = await LiveCluster.createAndStart(FAST_PROFILE_CONFIG, { supervisor: true });
    const { pid } =
      (await cluster.runtime.nodes.inspect()).find(({ node }) => node === "redis-sentinel-1") ?? {};
    await cluster.runtime.control.injectFault("redis-sentinel-1", "kill");
    const waitForFastTiming = (sentinel: number) =>
      cluster.waitFor("the Sentinel has the fast timing again", ({ sentinels }) => {
        const status = sentinels[sentinel];
        return status?.downAfterMs === 1000 && status.periods?.ping === 250 && status.pid !== pid;
      });
    await waitForFastTiming(0);
    await cluster.call("redis-sentinel-2", "SENTINEL", "DEBUG", "ping-period", "1000");
    await waitForFastTiming(1);
    // The supervisor raises down-after before it changes the periods, and lowers it afterward. It logs the
    // steps after all have completed.
    const readLoggedSteps = () => {
      const logLines = readFileSync(`${cluster.runtime.paths.logs}/supervisor.log`, "utf8").split("\n");
      const sentinelLines = logLines.filter((line) => line.includes("redis-sentinel-2: "));
      return sentinelLines.map((line) => line.replace(/^.*redis-sentinel-2: /, "").slice(0, 15));
    };
    await waitFor("three timing changes in the supervisor's log", async () => readLoggedSteps().length >= 3, {
      timeoutMs: 10_000,
      describeState: readLoggedSteps,
    });
    expect(readLoggedSteps()).toEqual(["down-after set ", "timer periods s", "down-after set "]);
    const supervisorLog = readFileSync(`${cluster.runtime.paths.logs}/supervisor.log`, "utf8");
    expect(supervisorLog.match(/redis-sentinel-2: down-after set to 1/g)).toHaveLength(2);
    await cluster.call(
      "redis-sentinel-3",
      "SENTINEL",
      "SET",
      cluster.topology.name,
      "down-after-milliseconds",
      "7000",
    );
    await waitForFastTiming(2);
    expect(await cluster.countMasterChanges()).toBe(0);
  });
});

it("fails over exactly once for each kill, hang and hang-then-kill", { timeout: 300_000 }, async () => {
  const result = await runFailoverSoak({
    seed: 7,
    runsPerFault: 1,
    maxSpuriousFailovers: 1,
    log: () => {},
  });
  for (const fault of MASTER_FAULTS) expect(result.failoverMs[fault]).toHaveLength(1);
  expect(result.confirmed).toBeGreaterThan(50);
});
