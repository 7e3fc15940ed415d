import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { evaluateFindings } from "../evaluate-findings.ts";

it.each([
  ["SAVE_FAILING", { lastSaveOk: false }],
  ["AOF_FAILING", { lastAofWriteOk: false }],
])("reports only %s if that failure makes the Sentinels consider the master down", (code, failure) => {
  const { topology, snapshot } = buildDefaultCluster();
  const nodes = snapshot.nodes.map((node) =>
    node.role === "master" ? { ...node, persistence: { ...node.persistence!, ...failure } } : node,
  );
  const sentinels = snapshot.sentinels.map((each) => ({ ...each, flags: ["master", "s_down"] }));
  const findings = evaluateFindings(topology, { ...snapshot, nodes, sentinels });
  expect(findings.filter(({ severity }) => severity !== "info")).toMatchObject([{ code }]);
});
