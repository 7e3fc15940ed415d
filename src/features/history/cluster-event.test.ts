import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { EventReorderBuffer, parseSentinelLogEvents, type ClusterEvent } from "./cluster-event.ts";
import { parseLogLine } from "../../runtimes/shared/logs/log-lines.ts";

const createEvent = (time: number): ClusterEvent => ({
  time,
  kind: "reconnected",
  sentinel: "redis-sentinel-1",
});

describe("event reorder buffer", () => {
  it("releases events in time order after the delay has passed", () => {
    const buffer = new EventReorderBuffer(400);
    buffer.add(createEvent(1_000));
    buffer.add(createEvent(1_300));
    expect(buffer.takeReady(1_350)).toEqual([]);
    buffer.add(createEvent(900));
    expect(buffer.takeReady(1_500)).toEqual([createEvent(900), createEvent(1_000)]);
    expect(buffer.takeReady(1_500), "each event is released only once").toEqual([]);
    buffer.add(createEvent(1_200));
    expect(buffer.takeReady(Infinity)).toEqual([createEvent(1_200), createEvent(1_300)]);
  });
});

describe("Sentinel log events", () => {
  const { topology } = buildDefaultCluster();
  const createLogLine = (message: string) =>
    parseLogLine("redis-sentinel-1", `7:X 23 Nov 2026 12:33:33.696 # ${message}`, null);

  it("parses a log line into the event that the Sentinel published", () => {
    expect(
      parseSentinelLogEvents(topology, createLogLine("+sdown master mymaster 127.0.0.1 6379")),
    ).toMatchObject([
      { kind: "sentinel", sentinel: "redis-sentinel-1", event: { channel: "+sdown", kind: "instance" } },
    ]);
  });

  it.each([["+sdown master theirs 127.0.0.1 6379"], ["Sentinel ID is 3c88"], ["Next failover delay: …"]])(
    "finds no event for this cluster in: %s",
    (message) => expect(parseSentinelLogEvents(topology, createLogLine(message))).toEqual([]),
  );
});
