import { mkdtempSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { NO_SECRETS } from "../../runtimes/secrets.ts";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { FakeRedis } from "../../../test/kit/fake-redis.ts";
import type { Runtime } from "../../runtimes/runtime.ts";
import type { SentinelNode } from "../../topology/model.ts";
import { context, type Context } from "../context.ts";
import type { ClusterEvent } from "./cluster-event.ts";
import { GaplessSubscription } from "./event-stream.ts";
import { SentinelSubscription } from "./sentinel-events.ts";

const DOWN = "master mymaster 127.0.0.1 6379";

let sentinel: FakeRedis;
let node: SentinelNode;
let stop: AbortController;
let told: string[];
beforeEach(async () => {
  sentinel = await FakeRedis.start(() => "OK");
  const [first] = seedCluster().topology.sentinel.nodes;
  node = { ...first, ...sentinel.address, reach: sentinel.address };
  stop = new AbortController();
  told = [];
});
afterEach(async () => {
  stop.abort();
  await sentinel.stop();
});

function contextWith(runtime: Partial<Runtime> = {}): Context {
  return context(seedCluster().topology, runtime as Runtime, NO_SECRETS);
}

describe("a subscription", () => {
  const subscription = () =>
    new SentinelSubscription(contextWith(), node, {
      event: ({ event }) => told.push(event.channel),
      opened: async () => void told.push("opened"),
      lost: (reason) => told.push(reason),
    });

  it("is made again when it has ended, and tells of each silence once", async () => {
    const running = subscription().run(stop.signal, 5);
    await vi.waitFor(() => expect(told).toEqual(["opened"]));
    sentinel.publish("+sdown", DOWN);
    await vi.waitFor(() => expect(told).toContain("+sdown"));
    sentinel.disconnect();
    await vi.waitFor(() => expect(told).toHaveLength(4));
    sentinel.publish("-sdown", DOWN);
    await vi.waitFor(() => expect(told).toHaveLength(5));
    expect(told).toEqual(["opened", "+sdown", "the connection was closed", "opened", "-sdown"]);
    stop.abort();
    await running;
    await vi.waitFor(() => expect(sentinel.listeners).toBe(0));
    expect(told).toHaveLength(5);
  });

  it("tells why a Sentinel cannot be heard, once however often it is tried", async () => {
    await sentinel.stop();
    const one = subscription();
    await one.open();
    await one.open();
    expect(told).toEqual([expect.stringContaining("refused")]);
    sentinel = await FakeRedis.start(() => "OK");
  });

  it("leaves no connection when its subscriber fails", async () => {
    const opened = () => Promise.reject(new Error("no log"));
    const failing = new SentinelSubscription(contextWith(), node, { event: () => {}, opened });
    await expect(failing.run(stop.signal, 5)).rejects.toThrow("no log");
    await vi.waitFor(() => expect(sentinel.listeners).toBe(0));
  });

  it("is one, however often it is asked for", async () => {
    const one = subscription();
    await Promise.all([one.open(), one.open()]);
    await one.open();
    expect([sentinel.listeners, told]).toEqual([1, ["opened"]]);
    one.close();
  });

  it("that is closed while it is being made is none", async () => {
    const one = subscription();
    const opening = one.open();
    one.close();
    await opening;
    await vi.waitFor(() => expect(sentinel.listeners).toBe(0));
    expect(told).toEqual([]);
  });
});

describe("a subscription without a gap", () => {
  let dir: string;
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), "vedette-gapless-"));
  });
  afterEach(() => rm(dir, { recursive: true }));

  /** A Sentinel's log with one event a second, the last one a moment ago. */
  function log(...events: string[]): string {
    const last = Date.now() - 100;
    const months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");
    const lines = events.map((event, at) => {
      const time = new Date(last - (events.length - 1 - at) * 1000);
      const [, clock] = /(\d\d:\d\d:\d\d)/.exec(time.toTimeString()) ?? [];
      const ms = String(time.getMilliseconds()).padStart(3, "0");
      return `7:X ${String(time.getDate()).padStart(2, "0")} ${months[time.getMonth()]} ${time.getFullYear()} ${clock}.${ms} # ${event} ${DOWN}\n`;
    });
    const file = join(dir, "sentinel.log");
    writeFileSync(file, lines.join(""));
    return file;
  }

  it("reads what was said before it from the log, and tells nothing twice", async () => {
    const begun = Date.now() - 1_500;
    const heard: ClusterEvent[] = [];
    const logFiles = async () => {
      // Said between the subscription and the look at the log: it stands in both.
      sentinel.publish("+odown", DOWN);
      await vi.waitFor(() => expect(heard).toHaveLength(1));
      return [log("+new-epoch", "+sdown", "+odown")];
    };
    const running = new GaplessSubscription(contextWith({ logFiles }), node, begun, (event) =>
      heard.push(event),
    ).run(stop.signal);
    await vi.waitFor(() => expect(heard.length).toBeGreaterThan(1));
    stop.abort();
    await running;
    expect(heard.map((each) => (each.kind === "sentinel" ? each.event.channel : each.kind))).toEqual([
      "+odown",
      "+sdown",
    ]);
  });
});
