import type { ChildProcess } from "node:child_process";
import { afterEach, describe, expect, it } from "vitest";
import type { ReconstructedFailover } from "../../../src/features/history/failover-history.ts";
import { runVedetteSync, spawnVedette } from "../../support/cli.ts";
import { LiveCluster, MEDIUM_DOWN_AFTER_YAML } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let cluster: LiveCluster;
const running: ChildProcess[] = [];
afterEach(async () => {
  for (const child of running.splice(0)) child.kill("SIGKILL");
  await cluster.destroy();
});

function readFailovers(): ReconstructedFailover[] {
  const { out, err, code } = runVedetteSync(cluster.dir, "history", "--failovers", "--json");
  expect(err).toBe("");
  expect(code).toBe(0);
  const parsed: { schema: number; failovers: ReconstructedFailover[] } = JSON.parse(out);
  expect(parsed.schema).toBe(2);
  return parsed.failovers;
}

/**
 * Kills the master and waits until the cluster is healthy again. Returns the old master, the new master and
 * the time of the kill.
 * @param shouldRestart whether to restart the killed node; not needed if a supervisor is running
 */
async function killMaster(shouldRestart: boolean): Promise<{ from: string; to: string; at: number }> {
  const from = await cluster.getMaster();
  const at = Date.now();
  await cluster.runtime.control.injectFault(from, "kill");
  const moved = await cluster.waitFor(
    "a failover",
    (snapshot) => snapshot.master !== null && snapshot.master.node !== from,
  );
  if (shouldRestart) {
    await cluster.start(from);
    await cluster.speedUpSentinels();
  }
  await cluster.waitForConvergence();
  return { from, to: moved.master?.node ?? "", at };
}

describe("vedette history", () => {
  it("lists each failover once, regardless of its initiator and of how many sources recorded it", async () => {
    cluster = await LiveCluster.createAndStart(MEDIUM_DOWN_AFTER_YAML);

    const unsupervised = await killMaster(true);
    const [first, ...none] = readFailovers();
    expect(none).toEqual([]);
    expect(first).toMatchObject({
      kind: "failover",
      from: unsupervised.from,
      to: unsupervised.to,
      initiator: "sentinel",
      timeOrigin: "fault",
    });
    expect(Math.abs(Date.parse(String(first?.time)) - unsupervised.at)).toBeLessThan(3_000);
    expectPhasesInOrder(first, ["detected", "agreed", "elected", "promoted", "switched"]);
    // The leader notifies the other Sentinels and the replica at the same time.
    expectPhasesInOrder(first, ["promoted", "reconfigured"]);
    expect(first?.durationsMs.rejoined).toBeGreaterThan(0);
    expect(first?.promotion.candidates?.map(({ offset }) => typeof offset)).toContain("number");

    await cluster.up({ supervisor: true });
    await cluster.waitForConvergence();
    await waitFor(
      "the supervisor to record the new master",
      async () => (await cluster.runtime.nodeRecords.read()).positions?.master === unsupervised.to,
      { timeoutMs: 10_000, describeState: () => cluster.runtime.nodeRecords.read() },
    );
    const supervised = await killMaster(false);
    const [, second, ...more] = readFailovers();
    expect(more).toEqual([]);
    expect(second).toMatchObject({ from: supervised.from, to: supervised.to, initiator: "supervisor" });
    expectPhasesInOrder(second, ["detected", "promoted", "switched"]);
    expect(second?.promotion.candidates).toHaveLength(2);
    // A Sentinel hello message that is still being replicated during the last observation makes one replica
    // appear to be ahead.
    const offsetsMayHaveMoved =
      second?.promotion.reason?.includes("the offsets may have changed afterward") ?? false;
    if (!offsetsMayHaveMoved) expect(["priority", "offset", "run-id"]).toContain(second?.promotion.rule);
    expect(second?.promotion.behindBytes).toBeGreaterThanOrEqual(0);

    const test = runVedetteSync(cluster.dir, "test-failover", "--yes");
    expect(test.code, test.err).toBe(0);
    const all = readFailovers();
    expect(all).toHaveLength(3);
    // Epochs increase but may have gaps, because a split vote uses one up.
    const epochs = all.map(({ epoch }) => epoch ?? 0);
    expect(epochs).toEqual([...new Set(epochs)].toSorted((a, b) => a - b));
    const third = all[2];
    expect(third).toMatchObject({ timeOrigin: "fault", from: supervised.to });
    expectPhasesInOrder(third, ["promoted", "rejoined"]);

    const lines = runVedetteSync(cluster.dir, "history").out.split("\n");
    expect(
      lines.filter((line) => /^\S+ \S+ +failover /.test(line)),
      lines.join("\n"),
    ).toHaveLength(3);
    // The result must not depend on the time zone, even if it differs from that of the node logs.
    process.env["TZ"] = "Asia/Kathmandu";
    try {
      expect(readFailovers()).toEqual(all);
    } finally {
      delete process.env["TZ"];
    }
  });
});

describe("vedette history --events", () => {
  it("streams events live, including those of a restarted Sentinel, and exits with 0 on Ctrl-C", async () => {
    cluster = await LiveCluster.createAndStart("", { supervisor: true });
    const follower = spawnVedette(cluster.dir, "history", "--follow", "--json", "-n", "1");
    running.push(follower);
    const events: Record<string, unknown>[] = [];
    let partialLine = "";
    follower.stdout?.setEncoding("utf8").on("data", (text: string) => {
      const lines = `${partialLine}${text}`.split("\n");
      partialLine = lines.pop() ?? "";
      for (const line of lines) events.push(JSON.parse(line));
    });
    const expectEvent = async (description: string, matches: (event: Record<string, unknown>) => boolean) => {
      await waitFor(description, async () => events.find(matches), {
        timeoutMs: 20_000,
        intervalMs: 20,
        describeState: () => events,
      });
    };
    await waitFor("the first event", async () => events.length > 0, { timeoutMs: 20_000 });
    expect(events, "the most recent past event").toHaveLength(1);

    await cluster.kill("redis-sentinel-2");
    await expectEvent(
      "the lost Sentinel connection",
      (event) => event["kind"] === "lost" && event["source"] === "redis-sentinel-2",
    );
    await expectEvent("the supervisor's node-down event", (event) => event["kind"] === "node-down");
    await expectEvent(
      "the restored Sentinel connection",
      (event) => event["kind"] === "reconnected" && event["source"] === "redis-sentinel-2",
    );
    await expectEvent(
      "an event from before the resubscription",
      (event) => event["source"] === "redis-sentinel-2" && event["event"] === "+monitor",
    );
    await cluster.waitForConvergence();

    const { to } = await killMaster(false);
    for (const sentinel of cluster.listSentinelIds())
      await expectEvent(
        `the +switch-master event from ${sentinel}`,
        (event) => event["source"] === sentinel && event["event"] === "+switch-master",
      );
    await expectEvent(
      "the supervisor's failover event",
      (event) => event["kind"] === "failover" && event["to"] === to,
    );
    const switches = events.filter((event) => event["event"] === "+switch-master");
    expect(switches).toHaveLength(3);

    const exited = new Promise((resolve) => follower.once("exit", resolve));
    follower.kill("SIGINT");
    expect(await exited).toBe(0);
    const times = events.slice(1).map((event) => String(event["time"]));
    expect(times.length).toBeGreaterThan(5);

    const past = runVedetteSync(cluster.dir, "history", "--events", "-n", "all", "--json")
      .out.trim()
      .split("\n");
    expect(past.filter((line) => line.includes('"+switch-master"'))).toHaveLength(3);
    expect(runVedetteSync(cluster.dir, "history", "--events", "-n", "5").out.trim().split("\n")).toHaveLength(
      5,
    );
  });
});

/** Asserts that the named failover phases all occurred, in this order. */
function expectPhasesInOrder(
  failover: ReconstructedFailover | undefined,
  phases: (keyof ReconstructedFailover["durationsMs"])[],
): void {
  const times = phases.map((name) => failover?.durationsMs[name]);
  expect(times, JSON.stringify(failover)).not.toContain(null);
  expect(
    [...times].sort((a, b) => Number(a) - Number(b)),
    JSON.stringify(failover),
  ).toEqual(times);
}
