import { expect, it } from "vitest";
import { attributeLoad, type LoadContext } from "./load-attribution.ts";
import { computeMainThreadUsage, parseActivityCounters } from "./main-thread-usage.ts";

/** Returns the percentage of each cause, for a second in which the main thread was saturated. */
function attribute(lines: string[], context: Partial<LoadContext> = {}) {
  const parse = (...fields: string[]) => parseActivityCounters(["# Server", ...fields].join("\r\n"));
  const usage = computeMainThreadUsage(
    parse("server_time_usec:1000000"),
    parse("server_time_usec:2000000", "used_cpu_user_main_thread:1", ...lines),
  )!;
  const receivers = { subscribers: 0, monitors: 0, tracking: 0 };
  const { causes } = attributeLoad(usage, { usesTls: false, notifications: "", receivers, ...context });
  return Object.fromEntries(causes.map(({ kind, share }) => [kind, Math.round(share * 100)]));
}

const listRequests = (count: number) =>
  ["total_reads_processed", "total_writes_processed", "total_commands_processed"].map(
    (name) => `${name}:${count}`,
  );

it("takes the time of forks from the server", () => {
  expect(attribute(["total_forks:2", "latest_fork_usec:300000"])).toEqual({ forks: 60 });
});

it("explains much time by few connections only with TLS", () => {
  expect(attribute(["total_connections_received:800"], { usesTls: true })).toEqual({ connections: 100 });
  expect(attribute(["total_connections_received:800"])).toEqual({ connections: 10 });
});

it("blames patterns for slow writes only if writes are notified", () => {
  const lines = ["pubsub_patterns:20000", "cmdstat_set:calls=1000,usec=900000"];
  expect(attribute(lines, { notifications: "AK" })).toEqual({ notifications: 90 });
  expect(attribute(lines, { notifications: "xE" })).toEqual({});
  expect(attribute(lines)).toEqual({});
});

it("blames patterns for a slow expiration that is notified", () => {
  const lines = ["pubsub_patterns:20000", "expired_keys:300", "expire_cycle_cpu_milliseconds:250"];
  expect(attribute(lines, { notifications: "xE" })).toEqual({ notifications: 25 });
  expect(attribute(lines)).toEqual({ expiration: 25 });
});

it("blames a few patterns that are slow to match, but not for large messages", () => {
  const lines = ["pubsub_patterns:2", "cmdstat_publish:calls=1000,usec=900000"];
  expect(attribute(lines)).toEqual({ patterns: 90 });
  expect(attribute([...lines, "total_net_input_bytes:900000000"])).toEqual({ uploads: 10 });
});

it("does not blame subscribers that each receive only their own messages", () => {
  const lines = [...listRequests(60_000), "cmdstat_publish:calls=60000,usec=120000"];
  const receivers = { subscribers: 5_000, monitors: 0, tracking: 0 };
  expect(attribute(lines, { receivers })).toEqual({ requests: 88 });
});

it("does not blame blocked clients for time that the requests explain", () => {
  const lines = [...listRequests(60_000), "blocked_clients:200", "cmdstat_xadd:calls=60000,usec=120000"];
  expect(attribute(lines)).toEqual({ requests: 88 });
});
