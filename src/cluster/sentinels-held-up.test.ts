import { expect, it } from "vitest";
import { seedCluster } from "../../test/kit/cluster.ts";
import type { RedisSeen, SentinelSeen } from "./snapshot.ts";
import { areHeldUp } from "./replaceable.ts";

const BUSY = { up: false };
const GONE = { up: false, pid: null };

function isHeldUp(master: Partial<RedisSeen>, sentinels: Partial<SentinelSeen>[], forMs = 0): boolean {
  const { topology, snapshot } = seedCluster();
  Object.assign(snapshot.nodes[0]!, master);
  sentinels.forEach((each, at) => Object.assign(snapshot.sentinels[at]!, each));
  return areHeldUp(topology, snapshot, forMs);
}

const ended: Partial<RedisSeen> = { state: "down", role: null, pid: null };
const silent: Partial<RedisSeen> = { state: "unreachable", role: null };

it("Sentinels are held up that run and cannot act, while nobody is master", () => {
  expect(isHeldUp(ended, [BUSY, BUSY])).toBe(true);
  expect(isHeldUp(ended, [BUSY, { tilt: true }])).toBe(true);
  expect(isHeldUp({}, [BUSY, BUSY, BUSY])).toBe(false);
});

it("they are not where enough of them can act, or too few of them run at all", () => {
  expect(isHeldUp(ended, [BUSY])).toBe(false);
  expect(isHeldUp(ended, [BUSY, GONE, GONE])).toBe(false);
});

it("nor where nobody could be promoted; whoever waits to be started can be, once they answer", () => {
  const { topology, snapshot } = seedCluster();
  for (const node of snapshot.nodes) Object.assign(node, ended);
  for (const sentinel of snapshot.sentinels) Object.assign(sentinel, BUSY);
  expect(areHeldUp(topology, snapshot, 0)).toBe(false);
  Object.assign(snapshot.nodes[1]!, { state: "waiting" });
  expect(areHeldUp(topology, snapshot, 0)).toBe(true);
});

it("a master that is merely silent is waited for as long as by Sentinels", () => {
  expect(isHeldUp(silent, [BUSY, BUSY], 4_000)).toBe(false);
  expect(isHeldUp(silent, [BUSY, BUSY], 6_000)).toBe(true);
});
