import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { checkPreconditions } from "../preconditions/check-preconditions.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import type { Snapshot } from "../snapshot.ts";

const evaluateSnapshot = (overrides: Partial<Snapshot>) => {
  const { topology, snapshot } = buildDefaultCluster();
  const modified = { ...snapshot, ...overrides };
  return {
    codes: evaluateFindings(topology, modified).map(({ code }) => code),
    reinit: checkPreconditions(topology, modified, { operation: "reinit", node: "redis-slave-1" }),
  };
};

it("reports a restore and refuses a reinit until the restore is committed", () => {
  expect(evaluateSnapshot({ restore: null }).reinit).toBeNull();
  expect(evaluateSnapshot({ restore: { source: "dump-1", isComplete: true } })).toMatchObject({
    codes: ["RESTORE_NOT_COMMITTED", "ONE_HOST"],
    reinit: { reason: "the data from before the restore of dump-1 is still kept on disk" },
  });
});

it("does not advise resuming a restore whose rollback has started", () => {
  const { topology, snapshot } = buildDefaultCluster();
  const restore = { source: "dump-1", isComplete: false, isRollingBack: true };
  const [finding] = evaluateFindings(topology, { ...snapshot, restore });
  expect(finding?.action).toBe("run vedette restore --rollback to finish the rollback");
});

it("does not advise a rollback once the set-aside data is being deleted", () => {
  const { topology, snapshot } = buildDefaultCluster();
  const restore = { source: "dump-1", isComplete: true, isDeleting: true };
  const [finding] = evaluateFindings(topology, { ...snapshot, restore });
  expect(finding?.action).toBe(
    "run vedette restore --commit to delete the rest; the cluster keeps its current data",
  );
});

it("reports an interrupted restore as the only finding", () => {
  const { topology, snapshot } = buildDefaultCluster();
  const nodes = snapshot.nodes.map((node) => ({ ...node, state: "down" as const, pid: null }));
  const modified = { ...snapshot, nodes, restore: { source: "dump-1", isComplete: false } };
  expect(evaluateFindings(topology, modified)).toMatchObject([
    { code: "RESTORE_UNFINISHED", severity: "error", message: "the restore of dump-1 was interrupted" },
  ]);
  const operation = {
    name: "restore dump-1",
    kind: "restore" as const,
    pid: 1,
    since: 0,
    token: 1,
    isWaiting: false,
  };
  expect(evaluateFindings(topology, { ...modified, operation })[0]?.message).toBe("dump-1 is being restored");
});

const { topology, snapshot } = buildDefaultCluster();
const listRotationFindings = (overrides: Partial<Snapshot>) =>
  evaluateFindings(topology, { ...snapshot, ...overrides }).filter(
    ({ code }) => code === "ROTATION_UNFINISHED",
  );

it("reports an unfinished password rotation only while no rotation is running", () => {
  const rotation = { users: ["application"], since: Date.UTC(2026, 0, 31), isApplied: true };
  expect(listRotationFindings({})).toEqual([]);
  expect(listRotationFindings({ rotation })).toMatchObject([
    {
      severity: "info",
      message:
        "the old and new passwords of application are both valid (rotation started at 2026-01-31T00:00:00.000Z)",
      action: "update your clients to the new password, then run vedette rotate --commit",
    },
  ]);
  expect(
    listRotationFindings({ rotation: { users: ["backup"], since: null, isApplied: true } }),
  ).toMatchObject([{ action: "vedette rotate --commit" }]);
  const operation = {
    name: "rotate password",
    kind: "rotate" as const,
    pid: 1,
    since: 0,
    token: 1,
    isWaiting: false,
  };
  expect(listRotationFindings({ rotation, operation })).toEqual([]);
});

it("does not send clients to a new password that an interrupted rotation has not applied", () => {
  expect(
    listRotationFindings({ rotation: { users: ["application"], since: null, isApplied: false } }),
  ).toMatchObject([{ severity: "warning", action: "run vedette rotate --commit to resume it" }]);
});
