import { expect, it } from "vitest";
import { trackWriteOutage } from "./write-outage-monitor.ts";

const firstFailure = { at: 1_000, reason: "the master a is not responding" };
const MIN = 60_000;

it("reports an outage once at the second failed observation, and once when writes recover", () => {
  expect(trackWriteOutage(null, firstFailure, 1_000)).toEqual({ events: [], outage: null });
  const started = trackWriteOutage(null, firstFailure, 2_000);
  expect(started).toEqual({
    events: [{ time: 1_000, kind: "writes-stopped", cause: firstFailure.reason }],
    outage: { since: 1_000, observedAt: 2_000 },
  });
  const later = trackWriteOutage(started.outage, firstFailure, 9_000);
  expect(later).toEqual({ events: [], outage: { since: 1_000, observedAt: 9_000 } });
  expect(trackWriteOutage(later.outage, null, 11_000)).toEqual({
    events: [{ time: 11_000, kind: "writes-resumed", cause: "after 10s" }],
    outage: null,
  });
});

it("ends a previous supervisor's outage at its last observation after a long gap", () => {
  const inherited = { since: 1_000, observedAt: 5_000 };
  const endEvent = {
    time: 5_000,
    kind: "writes-resumed",
    cause: "after 4s or later (the supervisor was not monitoring the cluster after that)",
  };
  expect(trackWriteOutage(inherited, null, 5 * MIN)).toEqual({ events: [endEvent], outage: null });
  expect(trackWriteOutage(inherited, { ...firstFailure, at: 5 * MIN }, 5 * MIN)).toEqual({
    events: [endEvent],
    outage: null,
  });
  // A supervisor that restarted immediately continues the same outage.
  expect(trackWriteOutage(inherited, { ...firstFailure, at: 8_000 }, 9_000)).toEqual({
    events: [],
    outage: { since: 1_000, observedAt: 9_000 },
  });
});
