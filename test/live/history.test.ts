import type { ChildProcess } from "node:child_process";
import { afterEach, describe, expect, it } from "vitest";
import { pollUntil } from "../../src/clock.ts";
import type { FailoverRecord } from "../../src/operations/history/failovers.ts";
import { runVedetteSync, spawnVedette } from "../kit/cli.ts";
import { LiveCluster, SHORT_DOWN_AFTER_YAML } from "../kit/live-cluster.ts";

let cluster: LiveCluster;
const running: ChildProcess[] = [];
afterEach(async () => {
  for (const child of running.splice(0)) child.kill("SIGKILL");
  await cluster.destroy();
});

function readFailovers(): FailoverRecord[] {
  const { out, err, code } = runVedetteSync(cluster.dir, "history", "--failovers", "--json");
  expect(err).toBe("");
  expect(code).toBe(0);
  const parsed: { schema: number; failovers: FailoverRecord[] } = JSON.parse(out);
  expect(parsed.schema).toBe(2);
  return parsed.failovers;
}

/** Kills the master; returns it and the next one, once the cluster is whole again. */
async function killMaster(shouldRestart: boolean): Promise<{ from: string; to: string; at: number }> {
  const from = await cluster.getMaster();
  const at = Date.now();
  await cluster.runtime.injectFault(from, "kill");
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

describe("the history", () => {
  it("tells every failover once, whoever caused it and whoever told of it", async () => {
    cluster = await LiveCluster.createAndStart(SHORT_DOWN_AFTER_YAML);

    const unsupervised = await killMaster(true);
    const [first, ...none] = readFailovers();
    expect(none).toEqual([]);
    expect(first).toMatchObject({
      kind: "failover",
      from: unsupervised.from,
      to: unsupervised.to,
      askedBy: "sentinel",
      countedFrom: "fault",
    });
    expect(Math.abs(Date.parse(String(first?.time)) - unsupervised.at)).toBeLessThan(1_000);
    expectPhasesInOrder(first, ["detected", "agreed", "elected", "promoted", "switched", "reconfigured"]);
    expect(first?.durationsMs.back).toBeGreaterThan(0);
    expect(first?.chosen.candidates?.map(({ offset }) => typeof offset)).toContain("number");

    await cluster.up({ supervisor: true });
    await cluster.waitForConvergence();
    await pollUntil(async () => (await cluster.runtime.readRecords()).positions?.master === unsupervised.to, {
      timeoutMs: 10_000,
    });
    const supervised = await killMaster(false);
    const [, second, ...more] = readFailovers();
    expect(more).toEqual([]);
    expect(second).toMatchObject({ from: supervised.from, to: supervised.to, askedBy: "steward" });
    expectPhasesInOrder(second, ["detected", "promoted", "switched"]);
    expect(second?.chosen.candidates).toHaveLength(2);
    // A hello of a Sentinel on its way between two nodes during the last look makes one of them seem ahead.
    const offsetsMayHaveMoved = second?.chosen.why?.includes("offsets may have moved since") ?? false;
    if (!offsetsMayHaveMoved) expect(["priority", "offset", "run-id"]).toContain(second?.chosen.rule);
    expect(second?.chosen.behindBytes).toBeGreaterThanOrEqual(0);

    const test = runVedetteSync(cluster.dir, "test-failover", "--yes");
    expect(test.code, test.err).toBe(0);
    const all = readFailovers();
    expect(all).toHaveLength(3);
    // A split vote skips one.
    const epochs = all.map(({ epoch }) => epoch ?? 0);
    expect(epochs).toEqual([...new Set(epochs)].toSorted((a, b) => a - b));
    const third = all[2];
    expect(third).toMatchObject({ countedFrom: "fault", from: supervised.to });
    expect(third?.sources).toContain("vedette test-failover");
    expect(third?.cause).toContain("acknowledged writes lost");
    expectPhasesInOrder(third, ["promoted", "firstWrite"]);
    expect(third?.writeGapMs).toBeGreaterThan(0);

    const lines = runVedetteSync(cluster.dir, "history").out.split("\n");
    expect(
      lines.filter((line) => line.includes(" failover ")),
      lines.join("\n"),
    ).toHaveLength(3);
    // Another time zone than the nodes' logs have changes nothing.
    process.env["TZ"] = "Asia/Kathmandu";
    try {
      expect(readFailovers()).toEqual(all);
    } finally {
      delete process.env["TZ"];
    }
  });
});

describe("events", () => {
  it("are shown while they happen, also of a Sentinel that was restarted, and Ctrl-C ends well", async () => {
    cluster = await LiveCluster.createAndStart("", { supervisor: true });
    const follower = spawnVedette(cluster.dir, "events", "--follow", "--json", "-n", "1");
    running.push(follower);
    const events: Record<string, unknown>[] = [];
    let partialLine = "";
    follower.stdout?.setEncoding("utf8").on("data", (text: string) => {
      const lines = `${partialLine}${text}`.split("\n");
      partialLine = lines.pop() ?? "";
      for (const line of lines) events.push(JSON.parse(line));
    });
    const expectEvent = async (description: string, matches: (event: Record<string, unknown>) => boolean) => {
      const found = await pollUntil(async () => events.find(matches), { timeoutMs: 20_000, intervalMs: 20 });
      expect(found, `${description} in ${JSON.stringify(events)}`).not.toBeNull();
    };
    await pollUntil(async () => events.length > 0, { timeoutMs: 20_000 });
    expect(events, "the last one before").toHaveLength(1);

    await cluster.kill("redis-sentinel-2");
    await expectEvent(
      "its end",
      (event) => event["kind"] === "lost" && event["source"] === "redis-sentinel-2",
    );
    await expectEvent("its end, by the steward", (event) => event["kind"] === "node-down");
    await expectEvent(
      "its return",
      (event) => event["kind"] === "back" && event["source"] === "redis-sentinel-2",
    );
    await expectEvent(
      "what it said before anybody could listen",
      (event) => event["source"] === "redis-sentinel-2" && event["event"] === "+monitor",
    );
    await cluster.waitForConvergence();

    const { to } = await killMaster(false);
    for (const sentinel of cluster.listSentinelIds())
      await expectEvent(
        `the switch, by ${sentinel}`,
        (event) => event["source"] === sentinel && event["event"] === "+switch-master",
      );
    await expectEvent("the steward's account", (event) => event["kind"] === "failover" && event["to"] === to);
    const switches = events.filter((event) => event["event"] === "+switch-master");
    expect(switches).toHaveLength(3);

    const exited = new Promise((resolve) => follower.once("exit", resolve));
    follower.kill("SIGINT");
    expect(await exited).toBe(0);
    const times = events.slice(1).map((event) => String(event["time"]));
    expect(times.length).toBeGreaterThan(5);

    const past = runVedetteSync(cluster.dir, "events", "-n", "all", "--json").out.trim().split("\n");
    expect(past.filter((line) => line.includes('"+switch-master"'))).toHaveLength(3);
    expect(runVedetteSync(cluster.dir, "events", "-n", "5").out.trim().split("\n")).toHaveLength(5);
  });
});

/** These happened, one not before the other. */
function expectPhasesInOrder(
  failover: FailoverRecord | undefined,
  phases: (keyof FailoverRecord["durationsMs"])[],
): void {
  const times = phases.map((name) => failover?.durationsMs[name]);
  expect(times, JSON.stringify(failover)).not.toContain(null);
  expect(
    [...times].sort((a, b) => Number(a) - Number(b)),
    JSON.stringify(failover),
  ).toEqual(times);
}
