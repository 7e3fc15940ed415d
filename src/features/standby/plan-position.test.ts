import { expect, it } from "vitest";
import { ArchiveFixture, CHAIN_START } from "../../../test/support/archive-fixture.ts";
import type { ArchiveChain } from "../archive/archive-chain.ts";
import { getPositionTimes } from "./plan-position.ts";

const toTime = (second: number): number => (CHAIN_START + second) * 1000;

/** Returns the time of a position in a chain of three segments, each with 100 bytes and 10 seconds. */
function getCompleteUntil(bytes: number, delays: ArchiveChain["delays"] = []): number {
  const segments = [0, 1, 2].map((index) => ({
    file: `${index}.aof`,
    aof: "incr",
    start: 100 * index,
    end: 100 * (index + 1),
    bytes: 100,
    sha256: "",
    firstTime: CHAIN_START + 10 * index,
    lastTime: CHAIN_START + 10 * index + 9,
    startsWithTime: true,
  }));
  const empty = new ArchiveFixture().chain;
  const chain = {
    ...empty,
    base: { ...empty.base, changedMs: toTime(5) },
    until: toTime(30),
    segments,
    delays,
  };
  return getPositionTimes({ chain, segments, damage: null }, bytes, bytes === 300).completeUntil;
}

it("dates a base file before the first write during its rewrite", () => {
  expect(getCompleteUntil(0)).toBe(toTime(0));
});

it("dates a position within a delay of the archived replica to the start of that delay", () => {
  const delays = [{ from: toTime(12), until: toTime(25) }];
  expect([100, 200, 300].map((bytes) => getCompleteUntil(bytes, delays))).toEqual([9, 12, 30].map(toTime));
});
