import { mkdtempSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { NO_SECRETS } from "../runtimes/interface/credentials.ts";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import { FakeRedis } from "../../test/support/fakes/fake-redis.ts";
import type { SentinelNode } from "../config/topology.ts";
import { createContext, type Context } from "./context.ts";
import type { ClusterEvent } from "../features/history/cluster-event.ts";
import { GaplessSentinelSubscription } from "../features/history/event-stream.ts";
import { SentinelSubscription } from "./sentinel-subscription.ts";
import { createFakeRuntime, type RuntimeParts } from "../../test/support/fakes/fake-runtime.ts";

const MASTER_DETAILS = "master mymaster 127.0.0.1 6379";

let sentinel: FakeRedis;
let node: SentinelNode;
let stop: AbortController;
let notifications: string[];
beforeEach(async () => {
  sentinel = await FakeRedis.start(() => "OK");
  const [first] = buildDefaultCluster().topology.sentinel.nodes;
  node = { ...first, ...sentinel.address, connectAddress: sentinel.address };
  stop = new AbortController();
  notifications = [];
});
afterEach(async () => {
  stop.abort();
  await sentinel.stop();
});

function createTestContext(parts: RuntimeParts = {}): Context {
  return createContext(buildDefaultCluster().topology, createFakeRuntime(parts), NO_SECRETS);
}

describe("Sentinel subscription", () => {
  const createSubscription = () =>
    new SentinelSubscription(createTestContext(), node, {
      onEvent: ({ event }) => notifications.push(event.channel),
      onSubscribed: async () => void notifications.push("opened"),
      onLost: (reason) => notifications.push(reason),
    });

  it("resubscribes after a disconnect and reports each disconnect once", async () => {
    const running = createSubscription().run(stop.signal, 5);
    await expect.poll(() => notifications).toEqual(["opened"]);
    sentinel.publish("+sdown", MASTER_DETAILS);
    await expect.poll(() => notifications).toContain("+sdown");
    sentinel.disconnect();
    await expect.poll(() => notifications).toHaveLength(4);
    sentinel.publish("-sdown", MASTER_DETAILS);
    await expect.poll(() => notifications).toHaveLength(5);
    expect(notifications).toEqual(["opened", "+sdown", "the connection was closed", "opened", "-sdown"]);
    stop.abort();
    await running;
    await expect.poll(() => sentinel.subscriberCount).toBe(0);
    expect(notifications).toHaveLength(5);
  });

  it("reports an unreachable Sentinel only once across repeated attempts", async () => {
    await sentinel.stop();
    const subscriber = createSubscription();
    await subscriber.open();
    await subscriber.open();
    expect(notifications).toEqual([expect.stringContaining("refused")]);
    sentinel = await FakeRedis.start(() => "OK");
  });

  it("closes the connection when the listener throws", async () => {
    const opened = () => Promise.reject(new Error("no log"));
    const failing = new SentinelSubscription(createTestContext(), node, {
      onEvent: () => {},
      onSubscribed: opened,
    });
    await expect(failing.run(stop.signal, 5)).rejects.toThrow("no log");
    await expect.poll(() => sentinel.subscriberCount).toBe(0);
  });

  it("opens only one connection when it is opened repeatedly", async () => {
    const subscriber = createSubscription();
    await Promise.all([subscriber.open(), subscriber.open()]);
    await subscriber.open();
    expect([sentinel.subscriberCount, notifications]).toEqual([1, ["opened"]]);
    subscriber.close();
  });

  it("leaves no connection when it is closed while opening", async () => {
    const subscriber = createSubscription();
    const opening = subscriber.open();
    subscriber.close();
    await opening;
    await expect.poll(() => sentinel.subscriberCount).toBe(0);
    expect(notifications).toEqual([]);
  });
});

describe("gapless subscription", () => {
  let dir: string;
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), "vedette-gapless-"));
  });
  afterEach(() => rm(dir, { recursive: true }));

  /** Writes a Sentinel log with an event every 10 s, the last one 100 ms ago, and returns its path. */
  function writeSentinelLog(...events: string[]): string {
    const last = Date.now() - 100;
    const months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");
    const lines = events.map((event, index) => {
      const time = new Date(last - (events.length - 1 - index) * 10_000);
      const [, clock] = /(\d\d:\d\d:\d\d)/.exec(time.toTimeString()) ?? [];
      const ms = String(time.getMilliseconds()).padStart(3, "0");
      return `7:X ${String(time.getDate()).padStart(2, "0")} ${months[time.getMonth()]} ${time.getFullYear()} ${clock}.${ms} # ${event} ${MASTER_DETAILS}\n`;
    });
    const file = join(dir, "sentinel.log");
    writeFileSync(file, lines.join(""));
    return file;
  }

  it("reads earlier events from the log and delivers no event twice", async () => {
    const startedAt = Date.now() - 15_000;
    const log = writeSentinelLog("+new-epoch", "+sdown", "+odown");
    const received: ClusterEvent[] = [];
    const logFiles = async () => {
      // This event is published after subscribing but before the log is read, so both sources contain it.
      sentinel.publish("+odown", MASTER_DETAILS);
      await expect.poll(() => received).toHaveLength(1);
      return [log];
    };
    const running = new GaplessSentinelSubscription(
      createTestContext({ logs: { listFiles: logFiles } }),
      node,
      startedAt,
      (event) => received.push(event),
    ).run(stop.signal);
    await expect.poll(() => received.length).toBeGreaterThan(1);
    stop.abort();
    await running;
    expect(received.map((each) => (each.kind === "sentinel" ? each.event.channel : each.kind))).toEqual([
      "+odown",
      "+sdown",
    ]);
  });
});
