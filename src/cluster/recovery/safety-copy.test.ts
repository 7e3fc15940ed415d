import { expect, it } from "vitest";
import { DAY_MS } from "../../base/units.ts";
import type { Incident } from "../incident.ts";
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
};
const MASTER = { role: "master" } as const;

function assess(
  label: Partial<SafetyCopyLabel> | null,
  failovers: FailoverOutcome[],
  keepDays = 30,
  incidents: Incident[] = [],
) {
  const copy = {
    id: "copy",
    node: "a",
    createdAt: 0,
    format: "aof",
    bytes: 1,
    isEmpty: false,
    label: label && { ...LABEL, ...label },
  } as const;
  const { expiresAt, evidence } = assessSafetyCopy(copy, failovers, incidents, keepDays * DAY_MS);
  return { days: expiresAt / DAY_MS, evidence };
}

it.each<[string, number, Partial<SafetyCopyLabel> | null, FailoverOutcome[]]>([
  ["no sign of a loss", 3, {}, []],
  ["a damaged label", 30, null, []],
  ["a higher offset", 30, { isAhead: true }, [FAILOVER]],
  ["one more key", 30, { missingKeys: 1 }, []],
  ["a master that no failover explains", 30, MASTER, [{ ...FAILOVER, from: "c" }]],
  ["a master that was ahead only by pings", 3, { ...MASTER, isAhead: true }, [FAILOVER]],
  ["a master whose lost writes are saved", 30, MASTER, [{ ...FAILOVER, answer: "lost" }]],
  ["a master with an unknown answer", 30, MASTER, [{ ...FAILOVER, answer: "unknown" }]],
  [
    "a master that failed before its label showed the promotion",
    3,
    MASTER,
    [
      { ...FAILOVER, from: "b", to: "a", answer: "lost" },
      { ...FAILOVER, divergence: { replId: "second" } },
    ],
  ],
])("keeps a copy with %s for %i days", (_, days, label, failovers) => {
  expect(assess(label, failovers).days).toBe(days);
});

it.each([
  [{}, {}, null],
  [{ isAhead: true }, {}, "offset"],
  [{ missingKeys: 1 }, {}, "key-count"],
  [MASTER, {}, "unexplained-master"],
  [MASTER, { hasSavedWrites: true }, null],
])(
  "keeps a copy with %j that an incident with %j names, and shows the evidence %s",
  (label, fields, evidence) => {
    const incident = { safetyCopy: "best", otherCopies: ["copy"], ...fields } as Incident;
    expect(assess(label, [], 30, [incident])).toEqual({ days: 30, evidence });
  },
);

it("shows the evidence of a copy without an event, but not of a failover that lost nothing", () => {
  expect(assess({ missingKeys: 1 }, []).evidence).toBe("key-count");
  expect(assess({ missingKeys: 1 }, [FAILOVER]).evidence).toBeNull();
});

it("never shortens the life of a copy", () => {
  expect(assess({ isAhead: true }, [], 1).days).toBe(3);
});

it("shows no evidence for the empty files of a master, which an adoption replaces", () => {
  const label = { ...LABEL, ...MASTER, keys: 0 };
  const copy = {
    id: "copy",
    node: "a",
    createdAt: 0,
    format: "aof",
    bytes: 1,
    isEmpty: true,
    label,
  } as const;
  expect(assessSafetyCopy(copy, [], [], DAY_MS).evidence).toBeNull();
});
