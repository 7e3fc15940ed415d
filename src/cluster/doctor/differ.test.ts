import { describe, expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { examination, goodNode } from "../../../test/kit/examination.ts";
import type { Diagnosis } from "./diagnosis.ts";
import { diagnose } from "./diagnose.ts";
import type { NodeExamined, UserExamined } from "./examination.ts";

type Change = (node: string) => Partial<NodeExamined>;

/** The diagnoses above advice in the seed's cluster, with ACL users, when its nodes are looked at closely. */
function found(change: Change): Diagnosis[] {
  const built = seedCluster();
  const { topology, snapshot } = built;
  const nodes = Object.fromEntries(snapshot.nodes.map(({ node }) => [node, change(node)]));
  const secured = { ...topology, security: { ...topology.security, auth: "acl" as const } };
  const all = diagnose(secured, snapshot, examination(built, nodes));
  return all.filter(({ severity }) => severity !== "info");
}

describe("settings", () => {
  const withSettings =
    (usual: Record<string, string>, first: Record<string, string>): Change =>
    (node) => ({
      settings: { ...goodNode(node).settings, ...usual, ...(node === "redis-slave-1" && first) },
    });

  it("that the topology does not name are as all other nodes have them", () => {
    const [odd, ...others] = found(withSettings({ timeout: "0" }, { timeout: "5" }));
    expect(odd).toMatchObject({ code: "SETTING_DRIFT", node: "redis-slave-1", remedy: null });
    expect(odd?.action).toBe(
      "write what is right of timeout into vedette.yaml (redis.config), then vedette up",
    );
    expect(others).toEqual([]);
  });

  it("that are each node's own may differ, and so may those of which there are several", () => {
    expect(
      found(withSettings({ dir: "/a", "slave-priority": "1" }, { dir: "/b", "slave-priority": "2" })),
    ).toEqual([]);
    expect(found((node) => ({ settings: { timeout: node } }))).toEqual([]);
  });

  it("tell where a node is", () => {
    const [wrong] = found(withSettings({}, { "replica-announce-port": "7000" }));
    expect(wrong).toMatchObject({
      code: "SETTING_DRIFT",
      remedy: { settings: [["replica-announce-port", "0"]] },
    });
  });
});

describe("users", () => {
  const NAMES = ["default", "operator", "app", "replication", "sentinel", "exporter", "backup"];
  const usual = NAMES.map((name): UserExamined => ({ name, open: false, mark: name, refused: false }));
  const withUsers =
    (first: UserExamined[], others = usual): Change =>
    (node) => ({ users: node === "redis-slave-1" ? first : others });
  const bob = { name: "bob", open: false, mark: "bob", refused: false };
  const strict = usual.map((user) => (user.name === "app" ? { ...user, mark: "b", refused: true } : user));

  it("is wrong where it is refused, however many nodes do so", () => {
    const all = found(withUsers(usual, strict));
    expect(all.map(({ node }) => node)).toEqual(["redis-master", "redis-slave-2", "redis-slave-3"]);
  });

  it("reports a password that the topology does not have, even if all nodes agree", () => {
    const planted = usual.map((user) =>
      user.name === "operator" ? { ...user, excess: ["1 password"] } : user,
    );
    const all = found(withUsers(planted, planted));
    expect(all).toHaveLength(4);
    expect(all[0]).toMatchObject({
      code: "USERS_DIFFER",
      severity: "error",
      message: "redis-master grants operator more than vedette.yaml does (1 password)",
      remedy: { do: "set-users", nodes: ["redis-master"] },
    });
  });

  it("warns about an administrator that is on all nodes but not in the topology", () => {
    const planted = [...usual, { ...bob, isAdmin: true }];
    expect(found(withUsers(planted, planted))).toMatchObject([
      { code: "USER_UNMANAGED", severity: "warning" },
    ]);
  });

  it.each<[string, Change, Partial<Diagnosis> | null]>([
    ["the same everywhere", withUsers(usual), null],
    ["one more everywhere", withUsers([...usual, bob], [...usual, bob]), null],
    [
      "one that is missing",
      withUsers(usual.filter(({ name }) => name !== "app")),
      {
        severity: "warning",
        message: "redis-slave-1 does not know app",
        remedy: { do: "set-users", nodes: ["redis-slave-1"] },
      },
    ],
    [
      "other rules",
      withUsers(usual.map((user) => (user.name === "app" ? { ...user, mark: "other" } : user))),
      {
        action: "vedette doctor --fix",
        remedy: {
          do: "set-users",
          nodes: ["redis-master", "redis-slave-1", "redis-slave-2", "redis-slave-3"],
        },
      },
    ],
    [
      "one with another password than the topology has",
      withUsers(strict),
      { severity: "error", remedy: { do: "set-users", nodes: ["redis-slave-1"] } },
    ],
    [
      "one who needs no password",
      withUsers([...usual, { ...bob, open: true }]),
      { severity: "error", remedy: null },
    ],
    ["one who is known here alone", withUsers([...usual, bob]), { severity: "warning", remedy: null }],
    [
      "one who is known to all others",
      withUsers(usual, [...usual, bob]),
      { message: "redis-slave-1 does not know bob" },
    ],
  ])("with %s", (_, change, expected) => {
    const wanted = { code: "USERS_DIFFER", node: "redis-slave-1", ...expected };
    expect(found(change)).toEqual(expected === null ? [] : [expect.objectContaining(wanted)]);
  });
});
