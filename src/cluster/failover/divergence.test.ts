import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { checkPreconditions } from "../preconditions/check-preconditions.ts";
import { createSnapshotWithTopology } from "../cluster-view.ts";
import { listConvergenceIssues } from "../availability/convergence.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import { evaluateSentinelReplicaChoice, selectSwitchoverTarget } from "./failover-candidates.ts";

const buildCluster = (priority: number) =>
  createClusterBuilder()
    .master("m")
    .replica("bad", { rejectedCommands: 2, priority })
    .replica("good")
    .sentinels(3);

it.each([100, 0])(
  "reports a diverged replica with priority %i as an error, and does not wait for it",
  (priority) => {
    const { topology, snapshot } = buildCluster(priority);
    expect(evaluateFindings(topology, snapshot).filter(({ node }) => node === "bad")).toMatchObject([
      { code: "COMMANDS_REJECTED", severity: "error", action: expect.stringContaining("reinit bad") },
    ]);
    expect(listConvergenceIssues(topology, snapshot)).toEqual([]);
  },
);

it("warns about a master that has rejected commands", () => {
  const { topology, snapshot } = createClusterBuilder()
    .master("m", { rejectedCommands: 1 })
    .replica("r")
    .sentinels(3);
  expect(evaluateFindings(topology, snapshot).filter(({ node }) => node === "m")).toMatchObject([
    { code: "COMMANDS_REJECTED", severity: "warning" },
  ]);
});

it("promotes no diverged replica, even while it has the best priority", () => {
  const { topology, snapshot } = buildCluster(1);
  const refusal = checkPreconditions(topology, snapshot, {
    operation: "switchover",
    to: "bad",
    lastMoveAt: null,
  });
  expect(refusal?.reason).toContain("bad has rejected 2 replicated commands");
  expect(selectSwitchoverTarget(createSnapshotWithTopology(topology, snapshot))).toBe("good");
  expect(evaluateSentinelReplicaChoice(topology, snapshot.sentinels[0]!, snapshot)).toBe("stale");
});

it("names the divergence if it leaves a switchover without a target", () => {
  const { topology, snapshot } = createClusterBuilder()
    .master("m")
    .replica("bad", { rejectedCommands: 1, priority: 0 })
    .sentinels(3);
  const refusal = checkPreconditions(topology, snapshot, {
    operation: "switchover",
    to: null,
    lastMoveAt: null,
  });
  expect(refusal?.reason).toContain("bad has rejected 1 replicated command,");
});
