import { describe, expect, it } from "vitest";
import { parseSentinelEvent } from "../redis/events.ts";
import { getDecidedFailover, applySentinelEvent, INITIAL_SENTINEL_PROGRESS } from "./election.ts";

const MASTER = "master mymaster 127.0.0.1 6379";
const SELECTED = "slave 127.0.0.1:6381 127.0.0.1 6381 @ mymaster 127.0.0.1 6379";

/** As a leading Sentinel of Redis 7.0.15 told it, in its order. */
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
  }, INITIAL_SENTINEL_PROGRESS);
  return getDecidedFailover("redis-sentinel-2", progress);
}

const DECIDED = {
  leader: "redis-sentinel-2",
  epoch: 7,
  forced: false,
  from: { host: "127.0.0.1", port: 6379 },
  selectedReplica: { host: "127.0.0.1", port: 6381 },
};

/** `QUORUM` with lines put in before its line `at`. */
const withInserted = (index: number, ...lines: string[]) => [
  ...QUORUM_EVENTS.slice(0, index),
  ...lines,
  ...QUORUM_EVENTS.slice(index),
];

describe("a failover is decided", () => {
  it.each<[string, string[]]>([
    ["when its elected leader has chosen", QUORUM_EVENTS],
    ["until its leader has sent the order", [...QUORUM_EVENTS, `+failover-state-wait-promotion ${SELECTED}`]],
    ["at its own epoch, though another candidate brings a later one", withInserted(5, "+new-epoch 8")],
    ["whatever happens to other masters", withInserted(6, "+switch-master other 127.0.0.1 1 127.0.0.1 2")],
    [
      "though an attempt before it failed",
      [...QUORUM_EVENTS.slice(0, 4), `-failover-abort-not-elected ${MASTER}`].concat(QUORUM_EVENTS.slice(2)),
    ],
  ])("%s", (_, lines) => {
    expect(decideFromEvents(lines)).toEqual(DECIDED);
  });

  it.each<[string, string[]]>([
    ["when nobody found the master down", QUORUM_EVENTS.slice(2)],
    ["when the master was no longer down", withInserted(2, `-odown ${MASTER}`)],
  ])("because somebody asked for it, %s", (_, lines) => {
    expect(decideFromEvents(lines)).toEqual({ ...DECIDED, forced: true });
  });

  it.each<[string, string[]]>([
    ["before anything is told", []],
    ["before a leader is elected", QUORUM_EVENTS.filter((line) => !line.startsWith("+elected-leader"))],
    ["before a replica is chosen", QUORUM_EVENTS.slice(0, -1)],
    [
      "without an epoch, when we began to listen in its middle",
      QUORUM_EVENTS.filter((line) => !line.startsWith("+new-epoch")),
    ],
    ["when it was given up", [...QUORUM_EVENTS, `-failover-abort-slave-timeout ${MASTER}`]],
    [
      "when nobody was good enough",
      [...QUORUM_EVENTS.slice(0, 7), `-failover-abort-no-good-slave ${MASTER}`],
    ],
    ["once its leader has noticed the promotion", [...QUORUM_EVENTS, `+promoted-slave ${SELECTED}`]],
    [
      "once the master is switched",
      [...QUORUM_EVENTS, "+switch-master mymaster 127.0.0.1 6379 127.0.0.1 6381"],
    ],
    [
      "when it follows another's decision",
      [...QUORUM_EVENTS, `+config-update-from sentinel 01 127.0.0.1 26379 @ mymaster 127.0.0.1 6379`],
    ],
    ["of another master", QUORUM_EVENTS.map((line) => line.replaceAll("mymaster", "other"))],
  ])("not %s", (_, lines) => {
    expect(decideFromEvents(lines)).toBeNull();
  });
});
