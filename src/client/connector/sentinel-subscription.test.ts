import { describe, expect, it } from "vitest";
import { parseSentinelEvent } from "../../redis/sentinel-events.ts";
import {
  FAILOVER_EVENT_CHANNELS,
  getEventReaction,
  type SentinelEventReaction,
} from "./sentinel-subscription.ts";

const REPLICA = { host: "10.0.0.2", port: 6380 };
const REPLICA_MESSAGE = "slave 10.0.0.2:6380 10.0.0.2 6380 @ mymaster 10.0.0.1 6379";

describe("client reactions to Sentinel events", () => {
  it.each<[string, string, SentinelEventReaction | null]>([
    ["+failover-state-send-slaveof-noone", REPLICA_MESSAGE, { do: "await", replica: REPLICA }],
    ["+failover-state-wait-promotion", REPLICA_MESSAGE, { do: "await", replica: REPLICA }],
    ["+promoted-slave", REPLICA_MESSAGE, { do: "await", replica: REPLICA }],
    ["+failover-state-reconf-slaves", "master mymaster 10.0.0.1 6379", { do: "query" }],
    ["+config-update-from", "sentinel 0a1b 10.0.0.9 26379 @ mymaster 10.0.0.1 6379", { do: "query" }],
    ["-failover-abort-slave-timeout", "master mymaster 10.0.0.1 6379", { do: "cancel" }],
    ["+switch-master", "mymaster 10.0.0.1 6379 10.0.0.2 6380", { do: "move", master: REPLICA }],
    ["+switch-master", "other 10.0.0.1 6379 10.0.0.2 6380", null],
    ["+failover-state-wait-promotion", REPLICA_MESSAGE.replace("mymaster", "other"), null],
    ["+failover-state-wait-promotion", "nonsense", null],
    ["+sdown", "master mymaster 10.0.0.1 6379", null],
    ["+slave", REPLICA_MESSAGE, null],
  ])("returns the expected reaction to %s %s", (channel, message, expected) => {
    expect(getEventReaction(parseSentinelEvent(channel, message), "mymaster")).toEqual(expected);
  });

  it("defines a reaction for every subscribed channel", () => {
    const messages = [
      REPLICA_MESSAGE,
      "master mymaster 10.0.0.1 6379",
      "mymaster 10.0.0.1 6379 10.0.0.2 6380",
    ];
    for (const channel of FAILOVER_EVENT_CHANNELS) {
      const reactions = messages.map((message) =>
        getEventReaction(parseSentinelEvent(channel, message), "mymaster"),
      );
      expect(
        reactions.some((each) => each !== null),
        channel,
      ).toBe(true);
    }
  });
});
