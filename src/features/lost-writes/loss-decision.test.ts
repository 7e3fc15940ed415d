import { expect, it } from "vitest";
import type { SafetyCopyLabel } from "../../cluster/recovery/safety-copy.ts";
import { createFailoverEntry, type FailoverEntry } from "../../state/failover-entries.ts";
import type { LostWrites } from "../../state/lost-writes-store.ts";
import { decideLoss, type LossEvidence } from "./loss-decision.ts";

const MINUTE_MS = 60_000;
const LABEL: SafetyCopyLabel = {
  replId: "old",
  offset: 1,
  keys: 5_000,
  role: "replica",
  end: "exited",
  isAhead: false,
  aheadBytes: 0,
  missingKeys: 0,
};
const MASTER = { role: "master" } as const;
const ahead = (aheadBytes: number) => ({ isAhead: true, aheadBytes });
const copy = (node: string, label: Partial<SafetyCopyLabel> = {}): LossEvidence["copies"][number] => ({
  id: `copy-${node}`,
  node,
  createdAt: 0,
  expiresAt: 0,
  format: "aof",
  bytes: 1,
  isEmpty: false,
  label: { ...LABEL, ...label },
});

const divergence = { replId: "old", runId: null, offset: 1, aof: null };
const failover = (fields: Partial<FailoverEntry> = {}) => [
  createFailoverEntry("", 0, {
    id: "failover",
    epoch: 1,
    from: "a",
    to: "b",
    divergence,
    state: "open",
    ...fields,
  }),
];
const POWER_CUT = failover({
  id: "restart",
  bootId: "boot",
  epoch: null,
  to: null,
  divergence: null,
  replId: "old",
});
const SAVED = {
  id: "failover",
  node: "a",
  to: "b",
  commands: 2,
  bytes: 80,
  incompleteReason: null,
} as LostWrites;

function decide(fields: Partial<LossEvidence>) {
  const evidence = {
    failovers: [],
    copies: [],
    savedWrites: [],
    absentNodes: [],
    keyCount: 4_999,
    now: MINUTE_MS,
    ...fields,
  };
  return evidence.failovers.flatMap((entry) => decideLoss(entry, evidence) ?? []);
}

/** Formats each incident as `ID KIND AMOUNT COPIES`, with the best copy first. */
const summarize = (evidence: Partial<LossEvidence>) =>
  decide(evidence).map(({ id, kind, amount, safetyCopy, otherCopies = [] }) =>
    [id, kind, amount, safetyCopy, ...otherCopies].filter(Boolean).join(" "),
  );

it.each<[string, Partial<LossEvidence>]>([
  ["copies without an event", { copies: [copy("a", MASTER), copy("b", { missingKeys: 900 })] }],
  [
    "any copy of a failover that lost nothing",
    {
      failovers: failover({ answer: "none", aheadBytes: 9_000 }),
      copies: [copy("a", MASTER), copy("c", ahead(9_000))],
    },
  ],
  [
    "an old master that is about to be checked",
    { failovers: failover({ state: "pending", aheadBytes: 9_000 }) },
  ],
  [
    "an absent master without a sign of a loss",
    { failovers: failover({ state: "pending" }), absentNodes: ["a"] },
  ],
  ["a master that a scale-down has removed", { failovers: failover({ state: "closed" }) }],
  ["the epoch of a restore", { failovers: failover({ state: "assigned" }) }],
])("has no incident for %s", (_, evidence) => {
  expect(summarize(evidence)).toEqual([]);
});

const STALLED = [copy("a", { ...MASTER, ...ahead(900_000), end: "running" })];

it.each<[string, Partial<LossEvidence>, string]>([
  [
    "saved writes that two replicas also had",
    {
      failovers: failover({ answer: "lost", state: "closed" }),
      savedWrites: [SAVED],
      copies: [copy("c", ahead(9_000)), copy("d", { ...ahead(10_000), offset: 2 }), copy("a", MASTER)],
    },
    "failover lost-writes 2 writes (80 B) copy-a copy-d copy-c",
  ],
  [
    "saved writes that cannot be read",
    { failovers: failover({ answer: "lost", state: "closed" }) },
    "failover lost-writes",
  ],
  [
    "writes that a stalled master ran after its replacement",
    { failovers: failover(), savedWrites: [SAVED], copies: STALLED },
    "failover possible-loss copy-a",
  ],
  [
    "those writes after their replay",
    { failovers: failover(), copies: STALLED },
    "failover possible-loss copy-a",
  ],
  [
    "a replica that has more than a master after a power cut",
    {
      failovers: failover(),
      copies: [copy("a", { ...MASTER, end: "power-cut" }), copy("c", { ...ahead(9_000), offset: 2 })],
    },
    "failover lost-writes at least 9 kB copy-c copy-a",
  ],
  [
    "a master that was ahead and stays away",
    { failovers: failover({ state: "pending", aheadBytes: 9_000 }), absentNodes: ["a"] },
    "failover lost-writes at least 9 kB",
  ],
  [
    "a replica that was ahead in an unobserved failover",
    { failovers: failover({ divergence: null, replId: "old" }), copies: [copy("c", ahead(9_000))] },
    "failover lost-writes at least 9 kB copy-c",
  ],
  [
    "a replica that was ahead while the old master runs but cannot rejoin",
    { failovers: failover({ state: "pending" }), copies: [copy("c", ahead(9_000))] },
    "failover lost-writes at least 9 kB copy-c",
  ],
  [
    "an offset within the allowance",
    { failovers: failover({ aheadBytes: 2_000 }) },
    "failover possible-loss",
  ],
  [
    "a master without an AOF that kept running, and a replica that followed it",
    { failovers: failover({ aheadBytes: 90_000, hasKeptRunning: true }), copies: [copy("c", ahead(90_000))] },
    "failover possible-loss copy-c",
  ],
  [
    "any deficit of keys",
    { failovers: failover(), copies: [copy("a", { ...MASTER, missingKeys: 4_000 })] },
    "failover possible-loss copy-a",
  ],
  [
    "a power cut of all nodes",
    { failovers: POWER_CUT, copies: [copy("b"), copy("c", { offset: 2, missingKeys: 900 })] },
    "restart power-cut copy-c copy-b",
  ],
  [
    "a restart from an RDB file, and an AOF that had been disabled",
    {
      failovers: POWER_CUT,
      copies: [
        copy("a", { ...MASTER, ...ahead(9_000), end: "outdated" }),
        { ...copy("b", { end: "outdated" }), format: "rdb" },
      ],
    },
    "restart power-cut copy-b copy-a",
  ],
  [
    "copies of the same node and time, but of no known history",
    {
      failovers: failover(),
      copies: [
        copy("a", { ...MASTER, ...ahead(9_000), replId: "other" }),
        copy("c", { replId: null, missingKeys: 200 }),
      ],
    },
    "failover possible-loss",
  ],
  [
    "a master that failed before it had labeled its files with its own history",
    {
      failovers: [
        ...failover({ answer: "none" }),
        ...failover({ id: "next", epoch: 2, from: "b", to: "c", divergence: null }),
      ],
      copies: [copy("b", MASTER)],
    },
    "next possible-loss copy-b",
  ],
])("has one incident for %s", (_, evidence, expected) => {
  expect(summarize(evidence)).toEqual([expected]);
});

it("shows the key counts of the best copy", () => {
  const [incident] = decide({ failovers: failover(), copies: [copy("a", { ...MASTER, missingKeys: 1 })] });
  expect(incident?.message).toMatch(
    /a had about 5000 keys without a TTL, 1 more than .*; the safety copy copy-a .*; the cluster had 4999 keys/,
  );
});
