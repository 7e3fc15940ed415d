import { setImmediate } from "node:timers/promises";
import { describe, expect, it, vi } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import type { ObservingContext } from "../../../engine/context.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { parseSentinelEvent } from "../../../redis/sentinel-events.ts";
import type { FrozenMasterDemoter } from "../promotion/pending-demotion.ts";
import { EarlyWritePause } from "./early-pause.ts";

const { topology, snapshot } = buildDefaultCluster();
const [FIRST, SECOND] = ["redis-sentinel-1", "redis-sentinel-2"];
const ELECTION = ["+odown", "+new-epoch", "+try-failover"];

/** Creates the pause for a frozen master, and records the commands that it sends. */
function setUp() {
  const sent: (number | "release")[] = [];
  const send = async (command: number | "release") => {
    sent.push(command);
    return { applied: new Promise<void>(() => {}) };
  };
  const master = { pauseWrites: vi.fn(send), resumeWrites: () => send("release"), withdraw: vi.fn() };
  const guard = {
    demotions: new Map([["redis-master", master as unknown as FrozenMasterDemoter]]),
    isDemoting: vi.fn(() => false),
  };
  const time = { nowMs: 0 };
  const clock = { monotonic: () => time.nowMs, sleep: (ms: number) => ((time.nowMs += ms), setImmediate()) };
  const pause = new EarlyWritePause(
    { topology, clock, report: () => {} } as unknown as ObservingContext,
    guard,
  );
  /** Delivers a Sentinel's events at once, and waits for the reaction. */
  const publish = async (sentinel: string, ...channels: string[]) => {
    for (const channel of channels) {
      const message = channel === "+new-epoch" ? "1" : "master mymaster 127.0.0.1 6379";
      pause.onEvent({ sentinel, at: 0, event: parseSentinelEvent(channel, message) });
    }
    for (let turn = 0; turn < 5; turn++) await setImmediate();
  };
  const elect = async (sentinel: string) => {
    await publish(sentinel, ...ELECTION);
    await publish(sentinel, "+elected-leader");
  };
  return { pause, master, guard, time, sent, publish, elect };
}

describe("the write pause before a failover", () => {
  it("is short during the election, and long once a leader is elected", async () => {
    const { sent, publish } = setUp();
    await publish(FIRST, "+sdown");
    expect(sent).toEqual([]);
    await publish(FIRST, ...ELECTION);
    expect(sent).toEqual([750]);
    await publish(FIRST, "+elected-leader");
    await publish(FIRST, "+promoted-slave", "+failover-end");
    expect(sent).toEqual([750, 10_000]);
  });

  it("is not sent for a requested failover", async () => {
    const { sent, publish } = setUp();
    await publish(FIRST, "+new-epoch", "+try-failover", "+elected-leader");
    await publish(FIRST, "-failover-abort-no-good-slave");
    expect(sent).toEqual([]);
  });

  it("is not sent for a failover that ended while the supervisor was suspended", async () => {
    const { sent, publish } = setUp();
    await publish(FIRST, ...ELECTION, "+elected-leader", "+promoted-slave");
    expect(sent).toEqual([]);
  });

  it("is sent again after the master has refused it", async () => {
    const { master, sent, publish } = setUp();
    master.pauseWrites.mockResolvedValueOnce({
      get applied() {
        return Promise.reject(new RedisError("reply", "EXEC", "BUSY Redis is busy running a script"));
      },
    });
    await publish(FIRST, ...ELECTION);
    expect(sent).toEqual([750]);
  });

  it("is not sent again after 10 s without the Sentinel's next event", async () => {
    const { master, time, publish } = setUp();
    master.pauseWrites.mockImplementation(
      () => ((time.nowMs += 6_000), Promise.reject(new Error("timeout"))),
    );
    await publish(FIRST, ...ELECTION);
    expect(master.pauseWrites).toHaveBeenCalledTimes(2);
  });

  it("is withdrawn if the master responds without having received it", async () => {
    const { pause, master, publish } = setUp();
    pause.onSnapshot(snapshot);
    await publish(FIRST, ...ELECTION);
    pause.onSnapshot({ ...snapshot, nodes: snapshot.nodes.slice(1) });
    expect(master.withdraw).not.toHaveBeenCalled();
    pause.onSnapshot(snapshot);
    expect(master.withdraw).toHaveBeenCalledOnce();
  });
});

describe("the release of that pause", () => {
  it("follows the leader's abort", async () => {
    const { sent, publish, elect } = setUp();
    await elect(FIRST);
    await publish(FIRST, "-failover-abort-no-good-slave");
    expect(sent).toEqual([750, 10_000, "release"]);
  });

  it("does not overtake a pause that is still connecting", async () => {
    const { master, sent, publish } = setUp();
    let connect = () => {};
    master.pauseWrites.mockImplementation(async (durationMs) => {
      await new Promise<void>((resolve) => (connect = resolve));
      sent.push(durationMs);
      return { applied: Promise.resolve() };
    });
    await publish(FIRST, ...ELECTION, "+elected-leader");
    await publish(FIRST, "-failover-abort-no-good-slave");
    connect();
    await expect.poll(() => sent).toEqual([10_000, "release"]);
  });

  it("does not follow the abort of a Sentinel that lost the election", async () => {
    const { sent, publish, elect } = setUp();
    await publish(SECOND, ...ELECTION);
    await elect(FIRST);
    await publish(FIRST, "+promoted-slave");
    await publish(SECOND, "-failover-abort-not-elected");
    expect(sent).not.toContain("release");
  });

  it("does not end the pause of a later leader", async () => {
    const { sent, publish, elect } = setUp();
    await elect(FIRST);
    await elect(SECOND);
    await publish(FIRST, "-failover-abort-slave-timeout");
    expect(sent).not.toContain("release");
  });

  it("does not end the pause of a master that is being demoted", async () => {
    const { guard, sent, publish, elect } = setUp();
    await elect(FIRST);
    guard.isDemoting.mockReturnValue(true);
    await publish(FIRST, "-failover-abort-slave-timeout");
    expect(sent).not.toContain("release");
  });
});
