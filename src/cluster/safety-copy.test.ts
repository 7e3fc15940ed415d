import { expect, it } from "vitest";
import { DAY_MS } from "../base/units.ts";
import { assessSafetyCopy, type FailoverOutcome, type SafetyCopyLabel } from "./safety-copy.ts";

const LABEL: SafetyCopyLabel = {
  replId: "first",
  offset: 1,
  keys: 5_000,
  role: "replica",
  end: "exited",
  isAhead: false,
  aheadBytes: 0,
  missingKeys: 0,
};
const FAILOVER: FailoverOutcome = {
  from: "a",
  to: "b",
  divergence: { replId: "first" },
  answer: "none",
  state: "closed",
};
const MASTER = { role: "master" } as const;

function assess(label: Partial<SafetyCopyLabel> | null, failovers: FailoverOutcome[], keepDays = 30) {
  const copy = {
    id: "",
    node: "a",
    createdAt: 0,
    format: "aof",
    bytes: 1,
    isEmpty: label?.keys === 0,
    label: label && { ...LABEL, ...label },
  } as const;
  const { expiresAt, evidence } = assessSafetyCopy(copy, failovers, keepDays * DAY_MS);
  return [expiresAt / DAY_MS, evidence];
}

it.each<[string, Partial<SafetyCopyLabel> | null, FailoverOutcome[], number, string | null]>([
  ["no sign of a loss", {}, [], 3, null],
  ["a damaged label", null, [], 30, null],
  ["a higher offset", { isAhead: true }, [FAILOVER], 30, "offset"],
  ["a few more keys", { missingKeys: 49 }, [], 30, null],
  ["many more keys", { missingKeys: 50 }, [], 30, "key-count"],
  ["a master that no failover explains", MASTER, [{ ...FAILOVER, from: "c" }], 30, "unexplained-master"],
  ["an empty master, as before an adoption", { ...MASTER, keys: 0 }, [], 30, null],
  ["a master that was ahead only by pings", { ...MASTER, isAhead: true }, [FAILOVER], 3, null],
  [
    "a master whose lost writes are saved",
    { ...MASTER, isAhead: true },
    [{ ...FAILOVER, answer: "lost" }],
    30,
    null,
  ],
  [
    "a master that is not checked yet",
    MASTER,
    [{ ...FAILOVER, answer: "unknown", state: "pending" }],
    30,
    null,
  ],
  [
    "a master that was ahead, with an unknown answer",
    { ...MASTER, isAhead: true },
    [{ ...FAILOVER, answer: "unknown", state: "open" }],
    30,
    "offset",
  ],
  [
    "a master that failed before its label showed the promotion",
    MASTER,
    [
      { ...FAILOVER, from: "b", to: "a", answer: "lost" },
      { ...FAILOVER, divergence: { replId: "second" } },
    ],
    3,
    null,
  ],
])("assesses a copy with %s", (_, label, failovers, days, evidence) => {
  expect(assess(label, failovers)).toEqual([days, evidence]);
});

it("never shortens the life of a copy", () => {
  expect(assess({ isAhead: true }, [], 1)).toEqual([3, "offset"]);
});
