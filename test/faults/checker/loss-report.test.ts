import { expect, it } from "vitest";
import { formatAnswerCounts, getLossReport, type LossEvidence, type LossReport } from "./loss-report.ts";

const UNKNOWN = { answer: "unknown", at: new Date(2_000).toISOString(), reason: "the disk is lost" };
const LISTED = { id: "1", incompleteReason: null, writes: [{ keys: ["a"] }, { keys: ["b"] }] };
const NO_KEYS = new Set<string>();
const withFinding = (code: string, severity: string) => ({ findings: [{ code, severity }] });

it.each<[string, Partial<LossEvidence>, LossReport["answer"], LossReport["keys"]]>([
  ["a failover without a loss", { failovers: [{ ...UNKNOWN, answer: "none" }] }, "none", NO_KEYS],
  ["an unrelated finding", withFinding("NO_BACKUP", "warning"), "none", NO_KEYS],
  ["listed writes", { lostWrites: [LISTED] }, "lost", new Set(["a", "b"])],
  ["an incomplete list", { lostWrites: [{ ...LISTED, incompleteReason: "power cut" }] }, "lost", "any"],
  ["a forced master", { hasForcedMaster: true }, "lost", "any"],
  ["an unknown answer next to a list", { failovers: [UNKNOWN], lostWrites: [LISTED] }, "unknown", "any"],
  ["an unknown answer from an earlier round", { failovers: [UNKNOWN], since: 3_000 }, "none", NO_KEYS],
  ["a copy that may have lost writes", withFinding("NEWER_DATA_KEPT", "info"), "unknown", "any"],
  ["a copy that has lost writes", withFinding("NEWER_DATA_KEPT", "warning"), "lost", "any"],
  [
    "an unchecked failover",
    { failovers: [{ ...UNKNOWN, reason: "it has not been checked yet" }] },
    "unchecked",
    NO_KEYS,
  ],
])("interprets %s", (_, evidence, answer, keys) => {
  const silence = { failovers: [], lostWrites: [], findings: [], hasForcedMaster: false, since: 1_000 };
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
