import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import type { OldPortsAndUsersKeptOpen, PasswordSecretChanges } from "../maintenance-status.ts";

it("reports a single finding when all nodes and Sentinels reject the password", () => {
  const { topology, snapshot } = buildDefaultCluster();
  const nodes = snapshot.nodes.map((node) => ({
    ...node,
    state: "unreachable" as const,
    authError: true,
  }));
  const sentinels = snapshot.sentinels.map((sentinel) => ({ ...sentinel, up: false, authError: true }));
  const quorum = { ok: false, needed: 2, reachable: 0 };
  const allRejecting = { ...snapshot, master: null, quorum, nodes, sentinels };
  expect(evaluateFindings(topology, allRejecting)).toMatchObject([
    {
      code: "NODE_AUTH",
      node: null,
      message: "all 7 running nodes and Sentinels reject the configured password",
    },
  ]);
  const [healthySentinel] = snapshot.sentinels;
  const oneAccepting = {
    ...allRejecting,
    sentinels: [healthySentinel, ...sentinels.slice(1)].flatMap((each) => each ?? []),
  };
  expect(evaluateFindings(topology, oneAccepting).length).toBeGreaterThan(1);
});

function listAccessFindings(
  legacy: Partial<OldPortsAndUsersKeptOpen>,
  builder = buildDefaultCluster(),
): string[] {
  const { topology, snapshot } = builder;
  const nodes = snapshot.nodes.map((node, i) => ({ ...node, allowsAnonymous: i === 0 }));
  const flags = { hasUsers: true, hasAnonymousUser: true, isClosing: false };
  const legacyAccess = { since: 0, lastUsedAt: 0, endpoints: [], clients: [], ...flags, ...legacy };
  return evaluateFindings(topology, { ...snapshot, nodes, legacyAccess })
    .filter(({ code }) => code === "ANONYMOUS_ACCESS" || code === "LEGACY_ACCESS_OPEN")
    .map(({ code, severity }) => `${severity} ${code}`)
    .toSorted();
}

it("accepts a passwordless node only while a migration keeps the passwordless user", () => {
  expect(listAccessFindings({})).toEqual(["info LEGACY_ACCESS_OPEN"]);
  expect(listAccessFindings({ hasAnonymousUser: false })).toEqual([
    "error ANONYMOUS_ACCESS",
    "info LEGACY_ACCESS_OPEN",
  ]);
});

it("reports errors when disabling legacy access was interrupted, but not while it runs", () => {
  expect(listAccessFindings({ isClosing: true })).toEqual([
    "error ANONYMOUS_ACCESS",
    "error LEGACY_ACCESS_OPEN",
  ]);
  const running = buildDefaultCluster().operation("up", "change");
  expect(listAccessFindings({ isClosing: true }, running)).toEqual(["info LEGACY_ACCESS_OPEN"]);
});

it.each<[PasswordSecretChanges, RegExp, RegExp]>([
  [
    { secret: "own", users: ["operator"], problems: [] },
    /^the Secret own has a new password/,
    /^vedette rotate password --from-secret$/,
  ],
  [
    { secret: "own", users: ["operator"], problems: ["the key app is missing or empty"] },
    /^the Secret own is unusable: the key app is missing or empty$/,
    /^correct the Secret own/,
  ],
])("names the password Secret and the repair for %j", (passwordSecret, message, action) => {
  const { topology, snapshot } = buildDefaultCluster();
  expect(evaluateFindings(topology, { ...snapshot, passwordSecret })).toContainEqual(
    expect.objectContaining({
      message: expect.stringMatching(message),
      action: expect.stringMatching(action),
    }),
  );
});
