import { describe, expect, it } from "vitest";
import { parseSentinelEvent } from "../../../redis/sentinel-events.ts";
import {
  getFailoverWithSelectedReplica,
  applySentinelEvent,
  INITIAL_SENTINEL_FAILOVER_PROGRESS,
} from "./election-progress.ts";

const MASTER = "master mymaster 127.0.0.1 6379";
const SELECTED = "slave 127.0.0.1:6381 127.0.0.1 6381 @ mymaster 127.0.0.1 6379";

/** The events of a leading Sentinel in Redis 7.0.15, in their original order. */
const QUORUM_EVENTS = [
  `+sdown ${MASTER}`,
  `+odown ${MASTER} #quorum 2/2`,
  "+new-epoch 7",
  `+try-failover ${MASTER}`,
  "+vote-for-leader 0123 7",
  `+elected-leader ${MASTER}`,
  `+failover-state-select-slave ${MASTER}`,
  `+selected-slave ${SELECTED}`,
];

function decideFromEvents(lines: string[]) {
  const progress = lines.reduce((before, line) => {
    const [channel = "", ...rest] = line.split(" ");
    return applySentinelEvent(before, "mymaster", parseSentinelEvent(channel, rest.join(" ")));
  }, INITIAL_SENTINEL_FAILOVER_PROGRESS);
  return getFailoverWithSelectedReplica("redis-sentinel-2", progress);
}

const DECIDED = {
  leader: "redis-sentinel-2",
  epoch: 7,
  forced: false,
  from: { host: "127.0.0.1", port: 6379 },
  selectedReplica: { host: "127.0.0.1", port: 6381 },
};

/** Returns `QUORUM_EVENTS` with `lines` inserted before `index`. */
const withInserted = (index: number, ...lines: string[]) => [
  ...QUORUM_EVENTS.slice(0, index),
  ...lines,
  ...QUORUM_EVENTS.slice(index),
];

describe("failover decisions from Sentinel events", () => {
  it.each<[string, string[]]>([
    ["once the elected leader has selected a replica", QUORUM_EVENTS],
    [
      "while the leader waits for the promotion",
      [...QUORUM_EVENTS, `+failover-state-wait-promotion ${SELECTED}`],
    ],
    ["with the attempt's epoch, even if another candidate raises it", withInserted(5, "+new-epoch 8")],
    [
      "regardless of events for other masters",
      withInserted(6, "+switch-master other 127.0.0.1 1 127.0.0.1 2"),
    ],
    [
      "after an earlier attempt failed",
      [...QUORUM_EVENTS.slice(0, 4), `-failover-abort-not-elected ${MASTER}`].concat(QUORUM_EVENTS.slice(2)),
    ],
  ])("returns the decision %s", (_, lines) => {
    expect(decideFromEvents(lines)).toEqual(DECIDED);
  });

  it.each<[string, string[]]>([
    ["if the master was never reported down", QUORUM_EVENTS.slice(2)],
    ["when the master was no longer down", withInserted(2, `-odown ${MASTER}`)],
  ])("marks the failover as forced %s", (_, lines) => {
    expect(decideFromEvents(lines)).toEqual({ ...DECIDED, forced: true });
  });

  it.each<[string, string[]]>([
    ["before any event", []],
    ["before a leader is elected", QUORUM_EVENTS.filter((line) => !line.startsWith("+elected-leader"))],
    ["before a replica is selected", QUORUM_EVENTS.slice(0, -1)],
    [
      "if the subscription started too late to receive the epoch",
      QUORUM_EVENTS.filter((line) => !line.startsWith("+new-epoch")),
    ],
    ["if the failover was aborted", [...QUORUM_EVENTS, `-failover-abort-slave-timeout ${MASTER}`]],
    ["if no replica was eligible", [...QUORUM_EVENTS.slice(0, 7), `-failover-abort-no-good-slave ${MASTER}`]],
    ["once the leader has seen the promotion", [...QUORUM_EVENTS, `+promoted-slave ${SELECTED}`]],
    [
      "once the master is switched",
      [...QUORUM_EVENTS, "+switch-master mymaster 127.0.0.1 6379 127.0.0.1 6381"],
    ],
    [
      "if the leader adopts another Sentinel's configuration",
      [...QUORUM_EVENTS, `+config-update-from sentinel 01 127.0.0.1 26379 @ mymaster 127.0.0.1 6379`],
    ],
    ["for another master", QUORUM_EVENTS.map((line) => line.replaceAll("mymaster", "other"))],
  ])("returns no decision %s", (_, lines) => {
    expect(decideFromEvents(lines)).toBeNull();
  });
});
