import { expect, it } from "vitest";
import { parseSentinelEvent } from "../../redis/sentinel-events.ts";
import { getSentinelFailoverTimings, findFirstNewMasterWriteMs } from "./failover-timings.ts";

const OLD = { host: "127.0.0.1", port: 6379 };
const NEW = { host: "127.0.0.1", port: 6381 };

const createEvent = (at: number, channel: string, message: string, sentinel = "redis-sentinel-1") => ({
  sentinel,
  at,
  event: parseSentinelEvent(channel, message),
});
const createAck = (number: number, at: number, by: typeof OLD) => ({ number, at, master: by });

it("uses the first event of each kind for this master after the fault", () => {
  const events = [
    createEvent(900, "+sdown", "master mymaster 127.0.0.1 6379"),
    createEvent(1500, "+sdown", "slave 127.0.0.1:6380 127.0.0.1 6380 @ mymaster 127.0.0.1 6379"),
    createEvent(2000.04, "+sdown", "master mymaster 127.0.0.1 6379", "redis-sentinel-2"),
    createEvent(2010, "+sdown", "master mymaster 127.0.0.1 6379"),
    createEvent(2100, "+odown", "master mymaster 127.0.0.1 6379 #quorum 2/2"),
    createEvent(2200, "+elected-leader", "master mymaster 127.0.0.1 6379"),
    createEvent(3000, "+promoted-slave", "slave 127.0.0.1:6381 127.0.0.1 6381 @ mymaster 127.0.0.1 6379"),
    createEvent(9000, "+sdown", "master mymaster 127.0.0.1 6381"),
  ];
  expect(getSentinelFailoverTimings(events, OLD, 1000)).toEqual({
    detectedMs: 1000,
    agreedMs: 1100,
    electedMs: 1200,
    promotedMs: 2000,
  });
});

it("returns null for stages without a matching event", () => {
  const timings = getSentinelFailoverTimings(
    [createEvent(5, "+sdown", "master mymaster 127.0.0.1 6381")],
    OLD,
    0,
  );
  expect(timings).toEqual({ detectedMs: null, agreedMs: null, electedMs: null, promotedMs: null });
});

it("measures the time from the fault to the new master's first acknowledgment", () => {
  const acknowledged = [
    createAck(1, 980, OLD),
    createAck(2, 995, OLD),
    createAck(3, 1010, OLD),
    createAck(5, 4000, NEW),
    createAck(6, 4010, NEW),
  ];
  expect(findFirstNewMasterWriteMs(acknowledged, OLD, 1000)).toBe(3000);
  expect(findFirstNewMasterWriteMs(acknowledged.slice(0, 3), OLD, 1000)).toBeNull();
});
