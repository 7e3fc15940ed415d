import { expect, it } from "vitest";
import type { Incident } from "../../cluster/incident.ts";
import type { SafetyCopyLabel } from "../../cluster/safety-copy.ts";
import { createFailoverEntry, type FailoverEntry } from "../../state/failover-entries.ts";
import type { LostWrites } from "../../state/lost-writes-store.ts";
import { decideLosses, type LossEvidence } from "./loss-decision.ts";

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
const copy = (
  node: string,
  label: Partial<SafetyCopyLabel> = {},
  createdAt = 0,
): LossEvidence["copies"][number] => ({
  id: `copy-${node}`,
  node,
  createdAt,
  expiresAt: 0,
  format: "aof",
  bytes: 1,
  isEmpty: false,
  label: { ...LABEL, ...label },
});

const divergence = { replId: "old", runId: null, offset: 1, db: 0, aof: null };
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
const CLEAN = [{ node: "a", replId: "old" }];

const decide = (evidence: Partial<LossEvidence>) =>
  decideLosses({
    failovers: [],
    copies: [],
    savedWrites: [],
    cleanStops: [],
    incidents: [],
    absentNodes: [],
    now: MINUTE_MS,
    ...evidence,
  });

/** The master has started twice from the end of one history. */
const REVERTED = [-60 * MINUTE_MS, 0].map((restartedAt) => ({ node: "a", replId: "older", restartedAt }));

const ADOPTED = CLEAN.map((stop) => ({ ...stop, wasEmpty: true as const }));

/** Formats each incident as `ID KIND AMOUNT COPIES`, with the best copy first. */
const summarize = (evidence: Partial<LossEvidence>) =>
  decide(evidence).map(({ incident: { id, kind, amount, safetyCopy, otherCopies = [] } }) =>
    [id, kind, amount, safetyCopy, ...otherCopies].filter(Boolean).join(" "),
  );

it.each<[string, Partial<LossEvidence>]>([
  ["a replica's copy without a sign of a loss", { copies: [copy("b")] }],
  ["a replica that missed a restart", { cleanStops: REVERTED.slice(1), copies: [copy("b")] }],
  [
    "a start that was aborted and repeated",
    { cleanStops: REVERTED, copies: [copy("b", { replId: "older" }), copy("c", {}, 60 * MINUTE_MS)] },
  ],
  ["an empty master, as before an adoption", { copies: [{ ...copy("a", MASTER), isEmpty: true }] }],
  [
    "keys that were deleted after a clean restart",
    { cleanStops: CLEAN, copies: [copy("b", { missingKeys: 900 })] },
  ],
  [
    "a flushed master that an adoption replaced",
    { cleanStops: ADOPTED, copies: [copy("a", { ...MASTER, keys: 0 })] },
  ],
  [
    "a master's files that were copied after a clean stop",
    { cleanStops: CLEAN, copies: [copy("a", MASTER)] },
  ],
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
  ["a copy whose failover may not be logged yet", { copies: [copy("c", ahead(9_000), MINUTE_MS)] }],
])("has no verdict for %s", (_, evidence) => {
  expect(summarize(evidence)).toEqual([]);
});

it.each<[string, Partial<LossEvidence>, string]>([
  [
    "saved writes that two replicas also had",
    {
      failovers: failover({ answer: "lost", state: "closed" }),
      savedWrites: [SAVED],
      copies: [copy("c", ahead(9_000)), copy("d", ahead(10_000)), copy("a", MASTER)],
    },
    "failover lost-writes 2 writes (80 B) copy-a copy-d copy-c",
  ],
  [
    "saved writes that cannot be read",
    { failovers: failover({ answer: "lost", state: "closed" }) },
    "failover lost-writes",
  ],
  [
    "a replica that has more than a master after a power cut",
    { failovers: failover(), copies: [copy("a", { ...MASTER, end: "power-cut" }), copy("c", ahead(9_000))] },
    "failover lost-writes at least 9 kB copy-c copy-a",
  ],
  [
    "a master that was ahead and stays away",
    { failovers: failover({ state: "pending", aheadBytes: 9_000 }), absentNodes: ["a"] },
    "failover lost-writes at least 9 kB",
  ],
  [
    "a replica that was ahead in an unobserved failover",
    { failovers: failover({ divergence: null }), copies: [copy("c", ahead(9_000))] },
    "failover lost-writes at least 9 kB copy-c",
  ],
  [
    "replicas that were ahead without a failover",
    { copies: [copy("d", ahead(9_000), 2), copy("c", ahead(3_000), 1)] },
    "copy-c lost-writes at least 9 kB copy-d copy-c",
  ],
  [
    "a power cut in which nodes were ahead only by PINGs",
    {
      failovers: failover(),
      copies: [copy("a", { ...MASTER, ...ahead(14), end: "power-cut" }), copy("c", ahead(0))],
    },
    "failover possible-loss copy-a copy-c",
  ],
  [
    "an offset that expired keys explain",
    { failovers: failover({ aheadBytes: 900_000, expiredKeys: 10_000 }) },
    "failover possible-loss",
  ],
  [
    "a stalled master that replicated the Sentinels' messages",
    {
      failovers: failover({ aheadBytes: 24_000, expiredKeys: 0 }),
      copies: [copy("a", { ...MASTER, ...ahead(24_000), end: "running" })],
    },
    "failover possible-loss copy-a",
  ],
  [
    "a master that accepted writes in a partition",
    { failovers: failover({ aheadBytes: 90_000, expiredKeys: 0 }) },
    "failover lost-writes at least 90 kB",
  ],
  [
    "a key deficit where the offsets could be compared",
    { failovers: failover(), copies: [copy("a", { ...MASTER, missingKeys: 900 })] },
    "failover possible-loss copy-a",
  ],
  [
    "a power cut of all nodes",
    {
      failovers: POWER_CUT,
      copies: [copy("b"), copy("c", { offset: 2 }), copy("d", { offset: 3 }, -60 * MINUTE_MS)],
    },
    "restart power-cut copy-c copy-b",
  ],
  [
    "a clear deficit after a power cut",
    {
      failovers: POWER_CUT,
      copies: [copy("a", { ...MASTER, end: "power-cut" }), copy("b", { missingKeys: 50 })],
    },
    "restart power-cut 50 keys copy-b copy-a",
  ],
  [
    "a disk that was reverted to an earlier clean stop",
    {
      cleanStops: [{ node: "a", replId: "older" }],
      copies: [copy("b", { missingKeys: 50 }), copy("c", { missingKeys: 50 })],
    },
    "copy-b possible-loss 50 keys copy-b copy-c",
  ],
  [
    "a reverted disk with as many keys as the replicas",
    { cleanStops: REVERTED, copies: [copy("b"), copy("c", { offset: 2 }, 1)] },
    "copy-b possible-loss copy-c copy-b",
  ],
  [
    "a replica that failed before it had labeled its files",
    { failovers: failover(), copies: [copy("c", { replId: null, missingKeys: 200 })] },
    "failover possible-loss 200 keys copy-c",
  ],
  [
    "a replica that was ahead while the old master runs but cannot rejoin",
    { failovers: failover({ state: "pending" }), copies: [copy("c", ahead(9_000))] },
    "failover lost-writes at least 9 kB copy-c",
  ],
  [
    "a replica that was a little ahead of a master that stays away",
    { failovers: failover({ state: "pending" }), absentNodes: ["a"], copies: [copy("c", ahead(1_500))] },
    "failover possible-loss copy-c",
  ],
  [
    "a partitioned master that was ahead and had clearly more keys",
    {
      failovers: failover(),
      copies: [copy("a", { ...MASTER, ...ahead(60_000), end: "running", missingKeys: 1_000 })],
    },
    "failover possible-loss 1000 keys copy-a",
  ],
  [
    "a queue that was drained after an unobserved crash",
    {
      failovers: failover({ divergence: null }),
      copies: [copy("a", { ...MASTER, ...ahead(14), missingKeys: 60 })],
    },
    "failover possible-loss copy-a",
  ],
  [
    "an unobserved failover that needed two epochs",
    {
      failovers: [
        ...failover({ to: null, divergence: null }),
        ...failover({ id: "next", epoch: 2, from: null, divergence: null }),
      ],
    },
    "failover possible-loss",
  ],
  [
    "a deficit long after a failover that is still pending",
    {
      failovers: failover({ state: "pending", divergence: null }),
      copies: [copy("c", { missingKeys: 3_000 }, 60 * MINUTE_MS)],
    },
    "copy-c possible-loss 3000 keys copy-c",
  ],
  [
    "a deficit that was attributed to a lossless switchover",
    {
      failovers: failover({ answer: "none", state: "closed", divergence: null }),
      incidents: [{ id: "failover", safetyCopy: "copy-c" } as Incident],
      copies: [copy("c", { missingKeys: 3_000 })],
    },
    "copy-c possible-loss 3000 keys copy-c",
  ],
  [
    "keys that a master received during an adoption",
    { cleanStops: ADOPTED, copies: [copy("a", { ...MASTER, keys: 1 })] },
    "copy-a possible-loss copy-a",
  ],
  [
    "a small deficit after a crash",
    { copies: [copy("b", { missingKeys: 49 })] },
    "copy-b possible-loss copy-b",
  ],
  [
    "a node that wrote as master after the failover of another",
    { failovers: failover({ answer: "none" }), cleanStops: CLEAN, copies: [copy("c", MASTER)] },
    "copy-c possible-loss copy-c",
  ],
])("has one verdict for %s", (_, evidence, expected) => {
  expect(summarize(evidence)).toEqual([expected]);
});

it("says how many more keys a copy had, however small their share", () => {
  const [verdict] = decide({ failovers: failover(), copies: [copy("a", { ...MASTER, missingKeys: 1 })] });
  expect(verdict?.incident.message).toMatch(/a had 1 more key than .*; the safety copy copy-a /);
});

it("gives the epochs of one gap in the observations one incident, with their copies", () => {
  const failovers = [1, 2].flatMap((epoch) =>
    failover({ id: `epoch-${epoch}`, epoch, from: null, divergence: null }),
  );
  expect(decide({ failovers, copies: [copy("a", MASTER)] })).toMatchObject([
    { incident: { id: "19700101-000000-unobserved", safetyCopy: "copy-a" }, epochs: [1, 2] },
  ]);
});

it("never lets an earlier incident stand for a new event", () => {
  const failovers = failover({ divergence: null });
  const both = ["failover possible-loss", "copy-a possible-loss copy-a"];
  const incidents = [{ id: "copy-a", safetyCopy: "copy-a" } as Incident];
  expect(summarize({ failovers, incidents, copies: [copy("a", MASTER)] })).toEqual(both);
  expect(summarize({ failovers, copies: [copy("a", MASTER, 60 * MINUTE_MS)] })).toEqual(both);
});

it("adds no later history to a failover that an operator has reviewed", () => {
  const incidents = [{ id: "failover", acknowledgment: { by: "ann", at: 0, reason: "" } } as Incident];
  const evidence = {
    failovers: failover({ divergence: null }),
    incidents,
    copies: [copy("b", { missingKeys: 500 })],
  };
  expect(summarize(evidence)).toEqual(["failover possible-loss", "copy-b possible-loss 500 keys copy-b"]);
});
