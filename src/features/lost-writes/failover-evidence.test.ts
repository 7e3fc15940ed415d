import { describe, expect, it } from "vitest";
import { createMemoryStore } from "../../../test/support/memory-store.ts";
import type { RedisStatus } from "../../cluster/snapshot.ts";
import { readFailoverLog, recordAssignedEpoch } from "../../state/failover-log.ts";
import { addMasterChange, addResyncEvidence } from "./failover-evidence.ts";
import {
  appendEpochs,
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
  log.map(
    ({ epoch, from, to, divergence }) => `${epoch} ${from}>${to}${divergence === null ? "" : " located"}`,
  );

describe("adding entries", () => {
  const change = { before: { master: "a", epoch: 0 }, after: { master: "c", epoch: 2 } };
  const add = (log: FailoverEntry[], announcedEpochs: Set<number> | null) =>
    summarize(addMasterChange(log, { ...change, announcedEpochs }, { divergence: DIVERGENCE }, 0));

  it("gives each unobserved epoch its own entry, and the evidence to none of them", () => {
    expect(add([], null)).toEqual(["1 a>null", "2 null>c"]);
    expect(add([], new Set([1]))).toEqual(["1 a>null", "2 null>c"]);
    expect(appendEpochs([], { master: "a", epoch: 2 ** 50 }, 0)).toHaveLength(50);
  });

  it("omits a failed attempt, also if a command has already listed it", () => {
    expect(add([], new Set())).toEqual(["2 a>c located"]);
    expect(add(appendEpochs([], change.after, 0), new Set())).toEqual(["2 a>c located"]);
  });

  it("does not take the epoch of a restore or of an external master for a failover", async () => {
    const store = createMemoryStore();
    await recordAssignedEpoch(store, 17, null, 0);
    await recordAssignedEpoch(store, 19, "a", 0);
    const log = appendEpochs(await readFailoverLog(store), { epoch: 19, master: "a" }, 0);
    expect(log.filter(({ state }) => state !== "assigned")).toMatchObject([{ epoch: 18, answer: "unknown" }]);
  });
});

it.each<[string, Partial<RedisStatus>, string]>([
  ["kept its old ID", { replId2: "old" }, "none"],
  ["kept its old ID after a restart", { replId2: "old", runId: "new" }, "unknown"],
  ["did a full resync", {}, "unknown"],
  ["is still syncing", { replId2: "old", link: "sync" }, "unknown"],
])("concludes only what is proven when the old master %s", (_, change, expected) => {
  const status = { node: "a", link: "up", runId: "run", replId2: "000", ...change } as RedisStatus;
  const log = [createEntry(1, "a", "b", { divergence: DIVERGENCE })];
  expect(addResyncEvidence(log, { nodes: [status], observedAt: 60 })[0]?.answer).toBe(expected);
});

it.each([
  ["its old history", "old", 500],
  ["the history of its resync", "new", undefined],
])("notes how far the old master is ahead in %s", (_, replId, aheadBytes) => {
  const status = { node: "a", replId, offset: DIVERGENCE.offset + 500 } as RedisStatus;
  const log = [createEntry(1, "a", "b", { divergence: DIVERGENCE })];
  expect(addResyncEvidence(log, { nodes: [status], observedAt: 60 })[0]?.aheadBytes).toBe(aheadBytes);
});

it.each([
  ["run", 150],
  ["restarted", undefined],
])("counts the keys that the old master has expired since the divergence (run ID %s)", (runId, expected) => {
  const status = { node: "a", runId, expiredKeys: 200 } as RedisStatus;
  const log = [createEntry(1, "a", "b", { divergence: { ...DIVERGENCE, expiredKeys: 50 } })];
  expect(addResyncEvidence(log, { nodes: [status], observedAt: 60 })[0]?.expiredKeys).toBe(expected);
});
