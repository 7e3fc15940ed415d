import { expect, it } from "vitest";
import {
  formatAnswerCounts,
  getLossReport,
  summarizeListedCommands,
  type LossEvidence,
  type LossReport,
} from "./loss-report.ts";

const UNKNOWN = { id: "2", answer: "unknown", at: new Date(2_000).toISOString(), reason: "the disk is lost" };
const LISTED = {
  id: "1",
  incompleteReason: null,
  writes: ["a", "b"].map((key) => ({ command: "set", keys: [key] })),
};
const NO_KEYS = new Set<string>();
const withIncident = (kind: string, id = "2") => ({ incidents: [{ id, kind }] });
const POSSIBLE = { failovers: [UNKNOWN], ...withIncident("possible-loss") };

it.each<[string, Partial<LossEvidence>, LossReport["answer"], LossReport["keys"]]>([
  ["a failover without a loss", { failovers: [{ ...UNKNOWN, answer: "none" }] }, "none", NO_KEYS],
  ["an unrelated incident", withIncident("archive-gap"), "none", NO_KEYS],
  [
    "listed writes",
    { lostWrites: [LISTED], ...withIncident("lost-writes", "1") },
    "lost",
    new Set(["a", "b"]),
  ],
  ["an incomplete list", { lostWrites: [{ ...LISTED, incompleteReason: "power cut" }] }, "lost", "any"],
  ["a forced master", { hasForcedMaster: true }, "lost", "any"],
  ["an unknown answer next to a list", { ...POSSIBLE, lostWrites: [LISTED] }, "unknown", "any"],
  ["an unknown answer from an earlier round", { ...POSSIBLE, since: 3_000 }, "none", NO_KEYS],
  ["a copy that may have lost writes", withIncident("possible-loss"), "unknown", "any"],
  ["a copy that has lost writes", withIncident("lost-writes"), "lost", "any"],
  ["an unknown answer without an incident", { failovers: [UNKNOWN] }, "none", NO_KEYS],
  [
    "an unchecked failover",
    { failovers: [{ ...UNKNOWN, reason: "it has not been checked yet" }] },
    "unchecked",
    NO_KEYS,
  ],
])("interprets %s", (_, evidence, answer, keys) => {
  const silence = { failovers: [], lostWrites: [], incidents: [], hasForcedMaster: false, since: 1_000 };
  expect(getLossReport({ ...silence, ...evidence })).toEqual({ answer, keys });
});

it("counts the answers with and without a real loss", () => {
  const lines = formatAnswerCounts([
    { answer: "unknown", hasLostWrites: true },
    { answer: "unknown", hasLostWrites: false },
    { answer: "unknown", hasLostWrites: false },
    { answer: "none", hasLostWrites: false },
  ]);
  expect(lines).toEqual([
    "answers with a real loss: 1 unknown, 0 lost, 0 unchecked, 0 none",
    "answers without a real loss: 2 unknown, 0 lost, 0 unchecked, 1 none",
  ]);
});

it("summarizes the listed writes by command and key prefix", () => {
  const writes = [
    { command: "del", keys: ["session:1", "session:2"] },
    { command: "del", keys: ["session:3"] },
    { command: "incr", keys: ["write:7;"] },
  ];
  const summary = summarizeListedCommands({ failovers: [], lostWrites: [{ ...LISTED, writes }] });
  expect(summary).toEqual(new Map([["1", ["DEL session", "INCR write"]]]));
});
