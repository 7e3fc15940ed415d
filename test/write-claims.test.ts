import { expect, it } from "vitest";
import type { TimeSpan } from "../src/features/history/time-periods.ts";
import {
  findDisagreements,
  listInterruptions,
  toInstantClaims,
  type WriteAttempt,
  type WriteClaim,
} from "./support/load/write-claims.ts";

const END_MS = 30_000;
const span = (fromMs: number, toMs: number): TimeSpan => ({ fromMs, toMs });

/** Returns a write every 50 ms. Those in `outage` fail. */
function createAttempts(outage: TimeSpan | null): WriteAttempt[] {
  return Array.from({ length: END_MS / 50 + 1 }, (_, index) => {
    const at = index * 50;
    return { ...span(at, at + 1), ok: outage === null || at < outage.fromMs || at > outage.toMs };
  });
}

/** Returns the claims of a source that reports `state` in one period, and working writes at all other times. */
function report(state: WriteClaim["state"], fromMs: number, toMs: number): WriteClaim[] {
  return [
    ...toInstantClaims(span(0, fromMs), "ok"),
    ...toInstantClaims(span(fromMs, toMs), state),
    ...toInstantClaims(span(toMs, END_MS), "ok"),
  ];
}

function listKinds(attempts: WriteAttempt[], claims: WriteClaim[], blindSpans: TimeSpan[] = []) {
  const disagreements = findDisagreements(listInterruptions(attempts), claims, blindSpans);
  return [...new Set(disagreements.map(({ kind }) => kind))];
}

const HEALTHY = createAttempts(null);
const OUTAGE = createAttempts(span(10_000, 20_000));
const ALWAYS_OK = toInstantClaims(span(0, END_MS), "ok");

it.each([
  ["has the exact times", 10_000, 20_000, []],
  ["is 1.9 s late", 11_900, 21_900, []],
  ["is 1.9 s early", 8_100, 18_100, []],
  ["starts 2.2 s late", 12_200, 20_000, ["missed outage"]],
  ["ends 2.2 s early", 10_000, 17_800, ["missed outage"]],
  ["starts 2.2 s early", 7_800, 20_000, ["invented outage"]],
  ["ends 2.2 s late", 10_000, 22_200, ["invented outage"]],
  ["has the right duration at the wrong time", 15_000, 25_000, ["missed outage", "invented outage"]],
])("evaluates a reported outage that %s", (_, fromMs, toMs, kinds) => {
  expect(listKinds(OUTAGE, report("failing", fromMs, toMs))).toEqual(kinds);
});

it("requires a report of an outage that lasts longer than 2 s, and of no shorter one", () => {
  expect(listKinds(createAttempts(span(10_000, 12_200)), ALWAYS_OK)).toEqual(["missed outage"]);
  expect(listKinds(createAttempts(span(10_000, 11_900)), ALWAYS_OK)).toEqual([]);
});

it("rejects even a brief outage that the client did not have", () => {
  expect(listKinds(HEALTHY, report("failing", 10_000, 10_050))).toEqual(["invented outage"]);
});

it("rejects a report that writes work in the middle of an outage", () => {
  const claims = [...report("failing", 10_000, 20_000), { ...span(15_000, 15_010), state: "ok" as const }];
  expect(listKinds(OUTAGE, claims)).toEqual(["missed outage"]);
});

it.each([
  [7_800, ["wrong start"]],
  [11_900, []],
  [12_200, ["wrong start"]],
])("evaluates the claim that an outage from 10000 ms started at %i ms", (sinceMs, kinds) => {
  expect(listKinds(OUTAGE, [{ ...span(15_000, 15_010), state: "failing", sinceMs }])).toEqual(kinds);
});

it.each([
  ["an outage", OUTAGE],
  ["working writes", HEALTHY],
])("accepts unknown instead of %s only while the source is blind", (_, attempts) => {
  const claims = report("unknown", 10_000, 20_000);
  expect(listKinds(attempts, claims)).toEqual(["needless unknown"]);
  expect(listKinds(attempts, claims, [span(10_000, 15_000)])).toEqual(["needless unknown"]);
  expect(listKinds(attempts, claims, [span(10_000, 20_000)])).toEqual([]);
});

it("rejects a blind source that claims that writes work", () => {
  expect(listKinds(OUTAGE, ALWAYS_OK, [span(10_000, 20_000)])).toEqual(["missed outage"]);
});

it("rejects a source that says nothing during an outage", () => {
  expect(listKinds(OUTAGE, toInstantClaims(span(0, 9_000), "ok"))).toEqual(["no answer"]);
});

it("accepts a slow answer that was true at some time between request and response", () => {
  const claims: WriteClaim[] = [
    { ...span(9_000, 15_000), state: "ok" },
    { ...span(19_000, 26_000), state: "failing" },
  ];
  expect(listKinds(OUTAGE, claims)).toEqual([]);
});

it("accepts either answer for the time in which the client was stalled", () => {
  const stalled = HEALTHY.filter(({ fromMs }) => fromMs < 10_000 || fromMs > 20_000);
  expect(listKinds(stalled, ALWAYS_OK)).toEqual([]);
  expect(listKinds(stalled, report("failing", 12_000, 18_000))).toEqual([]);
});

it("refuses a client record that is empty or ends in an outage", () => {
  for (const attempts of [[], createAttempts(span(10_000, END_MS))])
    expect(() => listInterruptions(attempts)).toThrow("must start and end with a successful write");
});
