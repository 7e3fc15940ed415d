import { describe, expect, it } from "vitest";
import { createMemoryStore } from "../../../test/support/memory-store.ts";
import type { RedisStatus } from "../../cluster/snapshot.ts";
import { readFailoverLog, recordAssignedEpoch } from "../../state/failover-log.ts";
import {
  addMasterChange,
  addResyncEvidence,
  addUnobservedFailovers,
  EVIDENCE_WAIT_MS,
  finalizeCoveredFiles,
  findOwningEntry,
  LOSSLESS_SWITCHOVER,
} from "./failover-evidence.ts";
import {
  appendEpochs,
  createFailoverEntry,
  type Divergence,
  type FailoverEntry,
} from "../../state/failover-entries.ts";
import { listFingerprints, type PreservedSet } from "./preserved-set-evidence.ts";

const DIVERGENCE = {
  replId: "old",
  runId: "run",
  aof: { observedAt: 50 },
  didFullResync: false,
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

it.each<[string, Partial<RedisStatus>, number, string]>([
  ["kept its old ID", { replId2: "old" }, Infinity, "none"],
  ["kept its old ID after a restart", { replId2: "old", runId: "new" }, 0, "unknown"],
  ["was watched during a full resync", {}, 50, "full resync"],
  ["did a full resync after a gap in the observations", {}, 51, "unknown"],
  ["is still syncing", { link: "sync" }, 0, "unknown"],
])("concludes only what is proven when the old master %s", (_, change, watchedSince, expected) => {
  const status = { node: "a", link: "up", runId: "run", replId2: "000", ...change } as RedisStatus;
  const log = [createEntry(1, "a", "b", { divergence: DIVERGENCE })];
  const [entry] = addResyncEvidence(log, { nodes: [status], observedAt: 60 }, watchedSince);
  expect(entry?.divergence?.didFullResync ? "full resync" : entry?.answer).toBe(expected);
});

describe("the entry that owns a set of files", () => {
  const lost = createEntry(1, "a", "b", { answer: "lost", state: "closed" });
  const back = createEntry(2, "b", "a", { answer: "none", state: "closed" });
  const unobserved = [lost, back, createEntry(3, "a", null), createEntry(4, null, "c")];

  it.each<[string, FailoverEntry[], string, number | null, number | string | null]>([
    ["is the failover in the files' epoch", unobserved, "a", 1, 1],
    ["is the node's next failover if it was master in that epoch", unobserved, "a", 2, 3],
    ["is never an earlier failover from the same node", unobserved, "a", 4, 3],
    ["is an unobserved failover if no other names the node", unobserved, "b", 4, 4],
    [
      "is the unchecked failover of a node that returns late",
      [createEntry(1, "a", "b"), createEntry(2, "b", "c")],
      "a",
      2,
      1,
    ],
    [
      "is the unobserved failover in the files' epoch",
      appendEpochs([], { master: "c", epoch: 3 }, 0),
      "a",
      1,
      1,
    ],
    ["is not known while the node is the last recorded master", [lost, back], "a", 2, "wait"],
    ["is not known before the log reaches the epoch", [lost], "a", 3, "wait"],
    ["is a new one if the node's last failover is closed", [lost, createEntry(2, "b", "c")], "a", 2, null],
    ["is a new one for a power cut", [lost], "a", null, null],
  ])("%s", (_, log, node, epoch, expected) => {
    const owner = findOwningEntry(log, { node, prefix: `${epoch}.`, epoch, files: [] });
    expect(owner === null || owner === "wait" ? owner : owner.epoch).toBe(expected);
  });
});

describe("the files that an answer covers", () => {
  const createSet = (sizes: Record<string, number>, modifiedAtMs = 0): PreservedSet => ({
    node: "a",
    prefix: "1.",
    epoch: 1,
    files: Object.entries(sizes).map(([name, bytes]) => ({ name, bytes, modifiedAtMs })),
  });
  const checked = createSet({ base: 5, incr: 5, "a.manifest": 5 });
  const answered = createEntry(1, "a", "b", { answer: "none", state: "closed" });

  it.each([
    ["include other links to the checked files", createSet({ incr: 5, "a.manifest": 3, exited: 0 }), true],
    ["exclude a file that has grown", createSet({ base: 5, incr: 6 }), false],
    ["exclude a later file with the same name and size", createSet({ incr: 5 }, 1), false],
    ["exclude another base file", createSet({ base2: 5, incr2: 0 }), false],
  ])("%s", (_, set, isCovered) => {
    const entry = { ...answered, coveredFiles: listFingerprints(checked) };
    expect(findOwningEntry([entry], set)).toBe(isCovered ? entry : null);
  });

  it("include those of an isolation after a partial resync, but not after a switchover", () => {
    const published = { ...checked, prefix: "0.", epoch: 0 };
    const switchover = { ...answered, ...LOSSLESS_SWITCHOVER };
    expect(findOwningEntry([answered], published)).toBe(answered);
    expect(findOwningEntry([switchover], published)).toBeNull();
    expect(findOwningEntry([switchover], checked)).toBe(switchover);
  });

  it("exclude those of an exited master if no AOF was read", () => {
    expect(findOwningEntry([answered], createSet({ incr: 5, exited: 0 }))).toBeNull();
  });

  it.each([
    ["exclude files that arrive long after a switchover", ["a"], [], EVIDENCE_WAIT_MS, null],
    ["include files that arrive soon after it", ["a"], [], EVIDENCE_WAIT_MS - 1, answered],
    ["include the files of a node that rejoins late", ["b"], [], EVIDENCE_WAIT_MS, answered],
    ["include files that await their release", ["a"], [checked], EVIDENCE_WAIT_MS, answered],
  ])("%s", (_, rejoinedNodes, sets, now, owner) => {
    expect(findOwningEntry(finalizeCoveredFiles([answered], rejoinedNodes, sets, now), checked)).toBe(owner);
  });
});

it("marks the failovers that happened before the supervisor's first observation", () => {
  const log = addUnobservedFailovers([], { epoch: 2, master: "a" }, 0);
  expect(log.map(({ isUnobserved }) => isUnobserved)).toEqual([true, true]);
});
