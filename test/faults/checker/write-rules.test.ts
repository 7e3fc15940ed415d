import { expect, it } from "vitest";
import { createWrite } from "../../workload/create-write.ts";
import type { Write } from "../../workload/data-model.ts";
import { checkWrites, hasMissingWrites, type WriteEvidence } from "./write-rules.ts";

const KEY = "write:0;";
const CRASH = { exposures: [{ from: 0, to: 10, safeReplicas: 2 }], reportedKeys: new Set([KEY]) };
const ON_DISK = { keysOnDiskBefore: new Set([KEY]) };
const RESTORED = { dataSet: "restored", ...ON_DISK };
const applied = (count: number) => ({ values: new Map([[KEY, String(count)]]) });

it.each<[string, Partial<Write>, Partial<WriteEvidence>, string[]]>([
  ["a write that is present", {}, applied(1), []],
  ["a loss without a fault", {}, {}, ["lost-write", "unreported-loss"]],
  ["a reported loss during a fault", {}, CRASH, []],
  ["an unreported loss during a fault", {}, { ...CRASH, reportedKeys: new Set() }, ["unreported-loss"]],
  ["the report of another write", {}, { ...CRASH, reportedKeys: new Set(["write:1;"]) }, ["unreported-loss"]],
  ["a loss that Vedette cannot list", {}, { ...CRASH, reportedKeys: "any" }, []],
  ["a reported loss after the fault", { sentAt: 11, endedAt: 12 }, CRASH, ["lost-write"]],
  ["the reported loss of a confirmed write", { replicas: 2 }, CRASH, ["lost-write"]],
  ["the reported loss of a write that too few replicas confirmed", { replicas: 1 }, CRASH, []],
  ["a missing write without a reply", { outcome: "unknown" }, {}, []],
  ["a write that was applied twice", {}, applied(2), ["unexpected-write"]],
  [
    "a receipt without its transaction",
    { number: 1 },
    { values: new Map([["write:1;", "1"]]) },
    ["wrong-value"],
  ],
  ["a rejected write that was applied", { outcome: "rejected" }, applied(1), ["unexpected-write"]],
  ["a reported loss whose file is gone", {}, { ...CRASH, ...ON_DISK }, ["destroyed-copy"]],
  ["a reported loss whose file is kept", {}, { ...CRASH, ...ON_DISK, keysOnDiskAfter: new Set([KEY]) }, []],
  ["previous data that is gone after a restore", { dataSet: "previous" }, RESTORED, ["destroyed-copy"]],
  [
    "previous data among the restored data",
    { dataSet: "previous" },
    { ...RESTORED, ...applied(1) },
    ["unexpected-write"],
  ],
])("checks %s", (_, write, evidence, rules) => {
  expect(checkWrites(createEvidence(write, evidence)).map(({ rule }) => rule)).toEqual(rules);
});

it.each<[string, Partial<Write>, Partial<WriteEvidence>, boolean]>([
  ["a write that is present", {}, applied(1), false],
  ["a lost write", {}, {}, true],
  ["a write without a reply that no disk has had", { outcome: "unknown" }, {}, false],
  ["a write without a reply that a disk has had", { outcome: "unknown" }, ON_DISK, true],
  [
    "such a write from an earlier round",
    { outcome: "unknown" },
    { ...ON_DISK, baseline: { values: new Map(), firstWrite: 1 } },
    false,
  ],
])("tells whether clients miss %s", (_, write, evidence, expected) => {
  expect(hasMissingWrites(createEvidence(write, evidence))).toBe(expected);
});

function createEvidence(write: Partial<Write>, evidence: Partial<WriteEvidence>): WriteEvidence {
  return {
    writes: [createWrite(0, { kind: "count" }, { sentAt: 5, endedAt: 6, ...write })],
    baseline: { values: new Map(), firstWrite: 0 },
    exposures: [],
    dataSet: null,
    values: new Map(),
    readFrom: 20,
    readUntil: 20,
    keysOnDiskBefore: new Set(),
    keysOnDiskAfter: new Set(),
    reportedKeys: new Set(),
    ...evidence,
  };
}
