import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import {
  createClusterDiagnostics,
  createNodeDiagnostics,
} from "../../../../test/support/fixtures/diagnostics-fixtures.ts";
import type { Diagnosis } from "./diagnosis.ts";
import { diagnoseCluster } from "./diagnose.ts";
import type { NodeDiagnostics, AclUserDiagnostics } from "../../../cluster/status/diagnostic-data.ts";

type NodeOverrides = (node: string) => Partial<NodeDiagnostics>;

/**
 * Diagnoses the default topology with ACL users and the given per-node diagnostics. Returns only warnings and
 * errors.
 */
function diagnoseProblems(getOverrides: NodeOverrides): Diagnosis[] {
  const builder = buildDefaultCluster();
  const { topology, snapshot } = builder;
  const nodes = Object.fromEntries(snapshot.nodes.map(({ node }) => [node, getOverrides(node)]));
  const secured = { ...topology, security: { ...topology.security, auth: "acl" as const } };
  const all = diagnoseCluster(secured, snapshot, createClusterDiagnostics(builder, nodes));
  return all.filter(({ severity }) => severity !== "info");
}

describe("setting drift", () => {
  const withSettings =
    (common: Record<string, string>, firstReplica: Record<string, string>): NodeOverrides =>
    (node) => ({
      settings: {
        ...createNodeDiagnostics(node).settings,
        ...common,
        ...(node === "redis-slave-1" && firstReplica),
      },
    });

  it("reports an unconfigured setting that differs from all other nodes", () => {
    const [outlier, ...others] = diagnoseProblems(withSettings({ timeout: "0" }, { timeout: "5" }));
    expect(outlier).toMatchObject({ code: "SETTING_DRIFT", node: "redis-slave-1", fix: null });
    expect(outlier?.message).toContain("differ from all other nodes: timeout is 5");
    expect(outlier?.action).toBe(
      "set timeout to the intended value in vedette.yaml (redis.config), then run vedette up; vedette init creates vedette.yaml",
    );
    expect(others).toEqual([]);
  });

  it("ignores node-specific settings and settings on which the other nodes disagree", () => {
    expect(
      diagnoseProblems(
        withSettings({ dir: "/a", "slave-priority": "1" }, { dir: "/b", "slave-priority": "2" }),
      ),
    ).toEqual([]);
    expect(diagnoseProblems((node) => ({ settings: { timeout: node } }))).toEqual([]);
  });

  it("offers to fix a wrong announced port", () => {
    const [diagnosis] = diagnoseProblems(withSettings({}, { "replica-announce-port": "7000" }));
    expect(diagnosis).toMatchObject({
      code: "SETTING_DRIFT",
      node: "redis-slave-1",
      action: expect.stringContaining("vedette doctor --fix"),
      fix: { settings: [["replica-announce-port", "0"]] },
    });
  });
});

describe("ACL user drift", () => {
  const NAMES = ["default", "operator", "app", "replication", "sentinel", "exporter", "backup"];
  const standardUsers = NAMES.map((name): AclUserDiagnostics => ({
    name,
    isPasswordless: false,
    fingerprint: name,
    isRejected: false,
  }));
  const withUsers =
    (firstReplica: AclUserDiagnostics[], others = standardUsers): NodeOverrides =>
    (node) => ({ users: node === "redis-slave-1" ? firstReplica : others });
  const bob = { name: "bob", isPasswordless: false, fingerprint: "bob", isRejected: false };
  const rejectingApp = standardUsers.map((user) =>
    user.name === "app" ? { ...user, fingerprint: "b", isRejected: true } : user,
  );

  it("reports every node that rejects a configured password, even if most nodes do", () => {
    const all = diagnoseProblems(withUsers(standardUsers, rejectingApp));
    expect(all.map(({ node }) => node)).toEqual(["redis-master", "redis-slave-2", "redis-slave-3"]);
  });

  it("reports a password that the topology does not have, even if all nodes agree", () => {
    const planted = standardUsers.map((user) =>
      user.name === "operator" ? { ...user, excess: ["1 password"] } : user,
    );
    const all = diagnoseProblems(withUsers(planted, planted));
    expect(all).toHaveLength(4);
    expect(all[0]).toMatchObject({
      code: "USERS_DIFFER",
      severity: "error",
      message: "redis-master grants operator more permissions than vedette.yaml defines (1 password)",
      fix: { do: "set-users", nodes: ["redis-master"] },
    });
  });

  it("warns about an administrator that is on all nodes but not in the topology", () => {
    const planted = [...standardUsers, { ...bob, isAdmin: true }];
    expect(diagnoseProblems(withUsers(planted, planted))).toMatchObject([
      { code: "USER_UNMANAGED", severity: "warning" },
    ]);
  });

  it.each<[string, NodeOverrides, Partial<Diagnosis> | null]>([
    ["all nodes have the same users", withUsers(standardUsers), null],
    ["all nodes have the same extra user", withUsers([...standardUsers, bob], [...standardUsers, bob]), null],
    [
      "a node lacks a configured user",
      withUsers(standardUsers.filter(({ name }) => name !== "app")),
      {
        severity: "warning",
        message: "redis-slave-1 has no ACL user for app",
        fix: { do: "set-users", nodes: ["redis-slave-1"] },
      },
    ],
    [
      "a node has different rules for a user",
      withUsers(
        standardUsers.map((user) => (user.name === "app" ? { ...user, fingerprint: "other" } : user)),
      ),
      {
        action: "vedette doctor --fix",
        fix: {
          do: "set-users",
          nodes: ["redis-master", "redis-slave-1", "redis-slave-2", "redis-slave-3"],
        },
      },
    ],
    [
      "a node rejects a configured password",
      withUsers(rejectingApp),
      { severity: "error", fix: { do: "set-users", nodes: ["redis-slave-1"] } },
    ],
    [
      "a node has a user without a password",
      withUsers([...standardUsers, { ...bob, isPasswordless: true }]),
      { severity: "error", fix: null },
    ],
    [
      "only one node has an extra user",
      withUsers([...standardUsers, bob]),
      { severity: "warning", fix: null },
    ],
    [
      "only one node lacks an extra user",
      withUsers(standardUsers, [...standardUsers, bob]),
      { message: "redis-slave-1 has no ACL user for bob" },
    ],
  ])("reports the expected diagnosis when %s", (_, getOverrides, expected) => {
    const fields = { code: "USERS_DIFFER", node: "redis-slave-1", ...expected };
    expect(diagnoseProblems(getOverrides)).toEqual(
      expected === null ? [] : [expect.objectContaining(fields)],
    );
  });
});
