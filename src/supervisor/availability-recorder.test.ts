import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../test/support/fixtures/cluster-builder.ts";
import type { Availability, WriteFailureCause } from "../cluster/availability/availability.ts";
import { AvailabilityRecorder, type AvailabilityEvent } from "./availability-recorder.ts";

const { nodes } = buildDefaultCluster().snapshot;
const YES = { ok: true, reason: null };
const HEALTHY: Availability = {
  writes: { ...YES, node: "a", cause: null, since: null, latencyMs: 1 },
  discovery: YES,
  failover: YES,
};
const failWrites = (cause: WriteFailureCause) => ({
  writes: { ...HEALTHY.writes, ok: false, cause, reason: cause },
});
const NO_QUORUM = { failover: { ok: false, reason: "no quorum" } };

/** Creates a recorder, and a function that feeds it the same answers twice per second over a range in seconds. */
function createRecorder() {
  const recorder = new AvailabilityRecorder();
  const events: AvailabilityEvent[] = [];
  const feed = (from: number, to: number, answers: Partial<Availability> = {}, statuses = nodes) => {
    for (let at = from * 1000; at < to * 1000; at += 500)
      events.push(...recorder.record(at, { ...HEALTHY, ...answers }, statuses));
  };
  const listEvents = () => events.map(({ kind, time }) => `${kind} ${time / 1000}`);
  const listWritePeriods = () =>
    [...events.flatMap(({ periods = [] }) => periods), ...recorder.listOpenPeriods()].filter(
      ({ check }) => check === "writes",
    );
  return { events, feed, listEvents, listWritePeriods };
}

it("records a write outage at once, and a new cause only if it lasts", () => {
  const { feed, listEvents, listWritePeriods } = createRecorder();
  feed(0, 10);
  feed(10, 11, failWrites("down"));
  feed(11, 12, failWrites("loading"));
  feed(12, 20, failWrites("maxmemory"));
  feed(20, 21);
  expect(listEvents()).toEqual(["writes-stopped 10", "writes-stopped 12", "writes-resumed 20"]);
  expect(listWritePeriods()).toMatchObject([
    { ok: true, fromMs: 0, toMs: 10_000 },
    { ok: false, fromMs: 10_000, toMs: 12_000, node: "a", cause: "down" },
    { ok: false, fromMs: 12_000, toMs: 20_000, cause: "maxmemory" },
    { ok: true, fromMs: 20_000, toMs: 20_500 },
  ]);
});

it("records the end of an outage that was followed by unknown time", () => {
  const { feed, listEvents } = createRecorder();
  feed(0, 10, failWrites("maxmemory"));
  feed(10, 11, { writes: { ...HEALTHY.writes, ok: null } });
  feed(11, 20);
  expect(listEvents()).toEqual(["writes-stopped 0", "availability 10", "writes-resumed 11"]);
});

it("records the end of an outage that the previous supervisor saw", () => {
  const recorder = new AvailabilityRecorder();
  recorder.continueAfter([
    { check: "failover", ok: false, fromMs: 0, toMs: 1 },
    { check: "failover", ok: true, fromMs: 1, toMs: 2 },
    { check: "writes", ok: false, fromMs: 0, toMs: 2 },
  ]);
  expect(recorder.record(5_000, HEALTHY, nodes)).toMatchObject([{ kind: "writes-resumed", periods: [] }]);
  expect(recorder.record(5_500, HEALTHY, nodes)).toEqual([]);
});

it("records a lasting loss of failover protection from its start, and not as a write outage", () => {
  const { feed, listEvents } = createRecorder();
  feed(0, 10);
  feed(10, 15, NO_QUORUM);
  feed(15, 20);
  feed(20, 60, NO_QUORUM);
  feed(60, 61);
  expect(listEvents()).toEqual(["protection-lost 20", "protection-restored 60"]);
});

it("records a node that stops responding", () => {
  const { events, feed, listEvents } = createRecorder();
  feed(0, 10);
  feed(10, 20, {}, [{ ...nodes[1]!, state: "unreachable", reason: "timed out" }]);
  feed(20, 21);
  expect(listEvents()).toEqual(["node-unresponsive 10", "node-responsive 20"]);
  expect(events[1]?.periods).toMatchObject([{ node: nodes[1]?.node, fromMs: 10_000, toMs: 20_000 }]);
});

it("records no unresponsive node from the timeouts of a starved supervisor", () => {
  const { feed, listEvents } = createRecorder();
  feed(0, 10);
  feed(10, 20, {}, [{ ...nodes[1]!, state: "unreachable", reason: "timed out", mayBeSlow: true }]);
  expect(listEvents()).not.toContain("node-unresponsive 10");
});

it.each([
  ["the supervisor was suspended", 60],
  ["the clock was set back", 2],
])("starts a new period after %s", (_, resumedAt) => {
  const { feed, listWritePeriods } = createRecorder();
  feed(0, 10);
  feed(resumedAt, resumedAt + 1);
  expect(listWritePeriods()).toMatchObject([
    { fromMs: 0, toMs: 9_500 },
    { fromMs: resumedAt * 1000, toMs: resumedAt * 1000 + 500 },
  ]);
});

it("limits the events of a flapping probe without counting a failure as available", () => {
  const { events, feed, listWritePeriods } = createRecorder();
  for (let at = 0; at < 3_600; at += 2) {
    feed(at, at + 1);
    feed(at + 1, at + 2, failWrites("maxmemory"));
  }
  expect(events.length).toBeLessThan(220);
  const periods = listWritePeriods();
  const healthyDurations = periods.filter(({ ok }) => ok).map(({ fromMs, toMs }) => toMs - fromMs);
  expect(Math.max(...healthyDurations)).toBe(1_000);
  expect(periods.at(-1)).toMatchObject({ ok: false, reason: "maxmemory (intermittently)" });
});

it("records an outage at once even if unknown answers have used up the rate limit", () => {
  const { feed, listEvents } = createRecorder();
  for (let at = 0; at < 240; at += 2) {
    feed(at, at + 1);
    feed(at + 1, at + 2, { writes: { ...HEALTHY.writes, ok: null, reason: "too many open files" } });
  }
  feed(240, 270, failWrites("down"));
  expect(listEvents().at(-1)).toBe("writes-stopped 240");
});

it("adds only a checkpoint every six hours while the cluster is healthy", () => {
  const { events, feed, listEvents } = createRecorder();
  feed(0, 7 * 3_600, {}, []);
  expect(listEvents()).toEqual(["availability 21600"]);
  expect(events[0]?.periods).toHaveLength(3);
});
