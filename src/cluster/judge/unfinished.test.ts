import { expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { can } from "../can.ts";
import { findings } from "../findings.ts";
import type { Snapshot } from "../snapshot.ts";

const judged = (more: Partial<Snapshot>) => {
  const { topology, snapshot } = seedCluster();
  const seen = { ...snapshot, ...more };
  return {
    codes: findings(topology, seen).map(({ code }) => code),
    reinit: can(topology, seen, { operation: "reinit", node: "redis-slave-1" }),
  };
};

it("a restore is told until it is committed, and keeps old data from being deleted", () => {
  expect(judged({ restore: null }).reinit).toBeNull();
  expect(judged({ restore: { what: "dump-1", whole: true } })).toMatchObject({
    codes: ["RESTORE_NOT_COMMITTED", "ONE_HOST"],
    reinit: { reason: "the data from before the restore of dump-1 is kept" },
  });
});

it("a restore that was cut short stands for all that follows from it", () => {
  const { topology, snapshot } = seedCluster();
  const nodes = snapshot.nodes.map((node) => ({ ...node, state: "down" as const, pid: null }));
  const seen = { ...snapshot, nodes, restore: { what: "dump-1", whole: false } };
  expect(findings(topology, seen)).toMatchObject([
    { code: "RESTORE_UNFINISHED", severity: "error", message: "the restore of dump-1 was cut short" },
  ]);
  const operation = {
    name: "restore dump-1",
    kind: "restore" as const,
    pid: 1,
    since: 0,
    token: 1,
    waits: false,
  };
  expect(findings(topology, { ...seen, operation })[0]?.message).toBe("dump-1 is being restored");
});

const { topology, snapshot } = seedCluster();
const ofRotation = (more: Partial<Snapshot>) =>
  findings(topology, { ...snapshot, ...more }).filter(({ code }) => code === "ROTATION_UNFINISHED");

it("tells of a rotation that waits for somebody, and not of one that is at work", () => {
  const rotation = { users: ["application"], since: Date.UTC(2026, 0, 31) };
  expect(ofRotation({})).toEqual([]);
  expect(ofRotation({ rotation })).toMatchObject([
    {
      severity: "info",
      message: "the old and the new password of application are both valid since 2026-01-31T00:00:00.000Z",
      action: "give your clients the new one, then vedette rotate finish",
    },
  ]);
  expect(ofRotation({ rotation: { users: ["backup"], since: null } })).toMatchObject([
    { action: "vedette rotate finish" },
  ]);
  const operation = {
    name: "rotate password",
    kind: "rotate" as const,
    pid: 1,
    since: 0,
    token: 1,
    waits: false,
  };
  expect(ofRotation({ rotation, operation })).toEqual([]);
});
