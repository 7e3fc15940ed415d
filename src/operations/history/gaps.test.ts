import { expect, it } from "vitest";
import type { HistoryEvent } from "../../runtimes/history.ts";
import type { Failover } from "./failovers.ts";
import { writeGaps, outages, withoutMoves } from "./gaps.ts";

const MIN = 60_000;
const event = (time: number, kind: HistoryEvent["kind"], rest: Partial<HistoryEvent> = {}): HistoryEvent => ({
  time,
  kind,
  by: "steward",
  ...rest,
});
const stopped = (time: number) => event(time, "writes-stopped", { cause: "its memory is full" });
const again = (time: number) => event(time, "writes-again");
const spans = (gaps: readonly { fromMs: number; toMs: number }[]) =>
  gaps.map(({ fromMs, toMs }) => [fromMs, toMs]);

it("invents no outage, and leaves none open whose end nobody saw", () => {
  expect(spans(outages([stopped(1), again(5), stopped(8)], 10))).toEqual([
    [1, 5],
    [8, 10],
  ]);
  expect(outages([stopped(1)], null)).toEqual([]);
  expect(spans(outages([stopped(1), stopped(8), event(9, "operation", { by: "vedette down" })], 20))).toEqual(
    [[8, 9]],
  );
  // A clock that was set back in between.
  expect(outages([stopped(9), again(5)], 20)).toEqual([]);
});

it("counts what the steward saw with the failover that ended it, once, and what it saw alone by itself", () => {
  const failover = {
    kind: "failover",
    time: 10 * MIN + 6_000,
    from: "a",
    to: "b",
    writeGapMs: 500,
    durationsMs: {},
  } as Failover;
  const roles = new Map([["b", [{ fromMs: 0, toMs: 60 * MIN, state: "master" as const }]]]);
  const seen = [stopped(5 * MIN), again(6 * MIN), stopped(10 * MIN), again(10 * MIN + 8_000)];
  const of = (history: HistoryEvent[]) => writeGaps(roles, [failover], [], outages(history, null));
  expect(of(seen)).toEqual([
    { fromMs: 5 * MIN, toMs: 6 * MIN, why: "its memory is full" },
    { fromMs: 10 * MIN, toMs: 10 * MIN + 6_500, why: "failover from a to b" },
  ]);
  // The new master took no writes at first, either.
  expect(spans(of([stopped(10 * MIN), again(12 * MIN)]))).toEqual([[10 * MIN, 12 * MIN]]);
  const moved = event(10 * MIN + 7_000, "failover", { from: "a", to: "b" });
  expect(withoutMoves([...seen, moved])).toEqual([...seen.slice(0, 2), moved]);
});
