import { describe, expect, it } from "vitest";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import type { RedisStatus } from "../../cluster/snapshot.ts";
import { readFailoverLog, recordAssignedEpoch, recordLosslessSwitchover } from "../../state/failover-log.ts";
import { addMasterChange, addResyncEvidence } from "./failover-evidence.ts";
import {
  appendFailover,
  createFailoverEntry,
  type Divergence,
  type FailoverEntry,
} from "../../state/failover-entries.ts";

const DIVERGENCE = {
  replId: "old",
  runId: "run",
  offset: 100,
  aof: { observedAt: 50 },
} as Divergence;
const createEntry = (
  epoch: number,
  from: string | null,
  to: string | null,
  fields: Partial<FailoverEntry> = {},
) => createFailoverEntry(`epoch-${epoch}`, 0, { epoch, from, to, ...fields });
const summarize = (log: FailoverEntry[]) =>
  log
    .filter(({ state }) => state !== "assigned")
    .map(
      ({ epoch, from, to, divergence, hasGap }) =>
        `${epoch} ${from}>${to}${divergence === null ? "" : " located"}${hasGap ? " gap" : ""}`,
    );

describe("adding entries", () => {
  const change = { before: { master: "a", epoch: 0 }, after: { master: "c", epoch: 3 } };
  const add = (log: FailoverEntry[]) =>
    summarize(addMasterChange(log, change, { divergence: DIVERGENCE }, 0));

  it("gives unused epochs no entry, also if a command has already listed the failover", () => {
    expect(add([])).toEqual(["3 a>c located gap"]);
    expect(add(appendFailover([], change.after, 0))).toEqual(["3 a>c located gap"]);
    expect(appendFailover([], { master: "a", epoch: 2 ** 50 }, 0)).toHaveLength(1);
  });

  it("gives the evidence to no entry if the change was two failovers", () => {
    expect(add(appendFailover([], { master: "b", epoch: 2 }, 0))).toEqual(["2 a>b gap", "3 b>c"]);
  });

  it.each([
    ["an interrupted restore has skipped", 17, []],
    ["an unobserved failover has used", 18, ["18 null>null"]],
  ])("tells a rollback from an epoch that %s", async (_, reached, expected) => {
    const store = createMemoryStore();
    await recordAssignedEpoch(store, { epoch: 17, master: null }, async () => 5, 0);
    await recordAssignedEpoch(store, { epoch: 19, master: "a" }, async () => reached, 0);
    expect(summarize(appendFailover(await readFailoverLog(store), { epoch: 19, master: "a" }, 0))).toEqual(
      expected,
    );
  });
});

it.each([
  ["old", { hasGap: false, answer: "none" }],
  ["000", { hasGap: true, answer: "unknown" }],
])(
  "takes skipped epochs for unused only if every other node has continued the history (%s)",
  (replId2, expected) => {
    const nodes = [
      { node: "a", link: "up", runId: "run", replId2: "old" },
      { node: "c", replId2 },
    ] as RedisStatus[];
    const log = [createEntry(3, "a", "b", { divergence: DIVERGENCE, hasGap: true })];
    expect(addResyncEvidence(log, { nodes, epoch: 3, observedAt: 60 })).toMatchObject([expected]);
  },
);

it("takes the history that an unobserved failover has ended from the new master", () => {
  const nodes = [{ node: "b", role: "master", replId2: "abc" }] as RedisStatus[];
  const log = [createEntry(1, "a", "b"), createEntry(2, "a", "b")];
  expect(addResyncEvidence(log, { nodes, epoch: 2, observedAt: 60 }).map(({ replId }) => replId)).toEqual([
    undefined,
    "abc",
  ]);
});

it.each<[string, Partial<RedisStatus>, string]>([
  ["kept its old ID", { replId2: "old" }, "none"],
  ["kept its old ID after a restart", { replId2: "old", runId: "new" }, "unknown"],
  ["did a full resync", {}, "unknown"],
  ["is still syncing", { replId2: "old", link: "sync" }, "unknown"],
])("concludes only what is proven when the old master %s", (_, change, expected) => {
  const status = { node: "a", link: "up", runId: "run", replId2: "000", ...change } as RedisStatus;
  const log = [createEntry(1, "a", "b", { divergence: DIVERGENCE })];
  expect(addResyncEvidence(log, { nodes: [status], epoch: 1, observedAt: 60 })[0]?.answer).toBe(expected);
});

it.each([
  ["its old history", "old", 500],
  ["the history of its resync", "new", undefined],
])("notes how far the old master is ahead in %s", (_, replId, aheadBytes) => {
  const status = { node: "a", replId, offset: DIVERGENCE.offset + 500 } as RedisStatus;
  const log = [createEntry(1, "a", "b", { divergence: DIVERGENCE })];
  expect(addResyncEvidence(log, { nodes: [status], epoch: 1, observedAt: 60 })[0]?.aheadBytes).toBe(
    aheadBytes,
  );
});

it.each([
  ["run", { hasKeptRunning: true }],
  ["restarted", { aheadBytes: 500 }],
])(
  "takes the lead of the old master as evidence only if its process has ended (run ID %s)",
  (runId, expected) => {
    const status = { node: "a", runId, replId: "old", offset: DIVERGENCE.offset + 500 } as RedisStatus;
    const entry = createEntry(1, "a", "b", { divergence: DIVERGENCE });
    expect(addResyncEvidence([entry], { nodes: [status], epoch: 1, observedAt: 60 })).toEqual([
      { ...entry, ...expected },
    ]);
  },
);

it("takes no lead as evidence if a restarted supervisor does not know the old run ID", () => {
  const status = { node: "a", runId: "run", replId: "old", offset: DIVERGENCE.offset + 500 } as RedisStatus;
  const entry = createEntry(1, "a", "b", { divergence: { ...DIVERGENCE, runId: null } });
  expect(addResyncEvidence([entry], { nodes: [status], epoch: 1, observedAt: 60 })).toEqual([
    { ...entry, hasKeptRunning: true },
  ]);
});

it.each([
  [1, ["1 null>a", "4 a>b"]],
  [0, ["4 a>b"]],
])(
  "records a switchover after failed attempts, and any failover before it (epoch %i)",
  async (epoch, expected) => {
    const store = createMemoryStore();
    await recordLosslessSwitchover(store, { epoch, master: "a" }, { epoch: 4, master: "b" }, 0);
    const log = await readFailoverLog(store);
    expect(summarize(log)).toEqual(expected);
    expect(log.filter(({ answer }) => answer === "none")).toMatchObject([{ epoch: 4 }]);
  },
);
