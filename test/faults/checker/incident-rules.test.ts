import { expect, it } from "vitest";
import { checkIncidents, type IncidentEvidence } from "./incident-rules.ts";

const LOSS = { hasMissingWrites: true };
const FLUSH = { hasMistakenFlush: true };

function check(kinds: string[], evidence: Partial<IncidentEvidence>, message = "text") {
  return checkIncidents({
    incidents: kinds.map((kind, index) => ({ id: String(index), kind, message })),
    listedCommands: new Map(),
    hasMissingWrites: false,
    hasMistakenFlush: false,
    eventCount: 1,
    ...evidence,
  });
}

it.each<[string[], Partial<IncidentEvidence>, string[]]>([
  [["lost-writes"], {}, ["false-incident"]],
  [["lost-writes"], FLUSH, ["false-incident"]],
  [["lost-writes"], LOSS, []],
  [["mass-deletion"], {}, ["false-incident"]],
  [["mass-deletion"], FLUSH, []],
  [["possible-loss", "archive-gap"], {}, []],
  [["possible-loss", "power-cut"], {}, ["duplicate-incident"]],
  [["lost-writes", "possible-loss"], LOSS, ["duplicate-incident"]],
  [["lost-writes", "possible-loss"], { ...LOSS, eventCount: 2 }, []],
  [["possible-loss"], { eventCount: 0 }, ["duplicate-incident"]],
])("checks the incidents %j with the evidence %j", (kinds, evidence, rules) => {
  expect(check(kinds, evidence).map(({ rule }) => rule)).toEqual(rules);
});
