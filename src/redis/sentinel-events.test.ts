import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { parseSentinelEvent } from "./sentinel-events.ts";

describe("Sentinel event parsing", () => {
  it("parses +switch-master", () => {
    expect(parseSentinelEvent("+switch-master", "mymaster 127.0.0.1 6379 127.0.0.1 6380")).toEqual({
      kind: "switch-master",
      channel: "+switch-master",
      name: "mymaster",
      from: { host: "127.0.0.1", port: 6379 },
      to: { host: "127.0.0.1", port: 6380 },
      raw: "mymaster 127.0.0.1 6379 127.0.0.1 6380",
    });
  });

  it("parses an event about the master, including its detail text", () => {
    expect(parseSentinelEvent("+odown", "master mymaster 127.0.0.1 6379 #quorum 2/2")).toMatchObject({
      kind: "instance",
      instance: "master",
      address: { host: "127.0.0.1", port: 6379 },
      master: { name: "mymaster", address: { port: 6379 } },
      detail: "#quorum 2/2",
    });
  });

  it.each(["+selected-slave", "+promoted-slave", "+slave-reconf-done", "+sdown", "-sdown"])(
    "parses %s for a replica, including its master",
    (channel) => {
      expect(
        parseSentinelEvent(channel, "slave 127.0.0.1:6380 127.0.0.1 6380 @ mymaster 127.0.0.1 6379"),
      ).toMatchObject({
        kind: "instance",
        channel,
        instance: "replica",
        name: "127.0.0.1:6380",
        address: { port: 6380 },
        master: { name: "mymaster", address: { host: "127.0.0.1", port: 6379 } },
        detail: null,
      });
    },
  );

  it("parses an event about a Sentinel, with its run ID as the name", () => {
    expect(
      parseSentinelEvent("+sdown", "sentinel 5be1 127.0.0.1 26380 @ mymaster 127.0.0.1 6379"),
    ).toMatchObject({
      instance: "sentinel",
      name: "5be1",
    });
  });

  it("parses epoch, failover progress and TILT events", () => {
    expect(parseSentinelEvent("+new-epoch", "12")).toEqual({
      kind: "epoch",
      channel: "+new-epoch",
      epoch: 12,
      raw: "12",
    });
    for (const channel of [
      "+try-failover",
      "+elected-leader",
      "-failover-abort-not-elected",
      "+failover-end",
    ]) {
      expect(parseSentinelEvent(channel, "master mymaster 127.0.0.1 6379")).toMatchObject({
        kind: "instance",
        channel,
      });
    }
    expect(parseSentinelEvent("+tilt", "#tilt mode entered")).toEqual({
      kind: "other",
      channel: "+tilt",
      raw: "#tilt mode entered",
    });
  });

  it("returns the kind `other` for an unknown format and never throws", async () => {
    expect(parseSentinelEvent("+switch-master", "mymaster 127.0.0.1 6379").kind).toBe("other");
    expect(parseSentinelEvent("+sdown", "slave a 127.0.0.1 6380 @ mymaster").kind).toBe("other");
    expect(parseSentinelEvent("+x", "constructor a 127.0.0.1 6380").kind).toBe("other");
    await fc.assert(
      fc.property(fc.string(), fc.string(), (channel, raw) => {
        expect(parseSentinelEvent(channel, raw)).toMatchObject({ channel, raw });
      }),
    );
  });
});
