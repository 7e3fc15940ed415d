import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import type { PasswordSecretChanges } from "../status/maintenance-status.ts";
import type { QueryFailure } from "../snapshot.ts";

/** Returns the findings if the first `count` of the seven servers run, but their queries fail. */
function evaluateFailures(queryFailure: QueryFailure, count: number) {
  const { topology, snapshot } = buildDefaultCluster();
  const failure = { queryFailure, reason: "the reason" };
  const nodes = snapshot.nodes.map((node) => ({ ...node, ...failure, state: "unreachable" as const }));
  const sentinels = snapshot.sentinels.map((each, i) =>
    i + nodes.length < count ? { ...each, ...failure, up: false } : each,
  );
  const quorum = { ok: false, needed: 2, reachable: 0 };
  return evaluateFindings(topology, { ...snapshot, master: null, quorum, nodes, sentinels });
}

it.each(["timeout", "inconclusive", "network"] as const)(
  "suspects the observer if every query ends with %s",
  (failure) => {
    expect(evaluateFailures(failure, 7)).toMatchObject([
      {
        code: "ALL_UNREACHABLE",
        message: expect.stringContaining("the reason"),
        action: expect.not.stringContaining("restart"),
      },
    ]);
  },
);

it("does not suspect the observer if one server answers, or all refuse connections", () => {
  const findings = [...evaluateFailures("timeout", 6), ...evaluateFailures("rejected", 7)];
  expect(findings.map(({ code }) => code)).not.toContain("ALL_UNREACHABLE");
});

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

it("reports a node that accepts clients without a password", () => {
  const { topology, snapshot } = buildDefaultCluster();
  const nodes = snapshot.nodes.map((node, i) => ({ ...node, allowsAnonymous: i === 0 }));
  expect(evaluateFindings(topology, { ...snapshot, nodes })).toContainEqual(
    expect.objectContaining({ code: "ANONYMOUS_ACCESS", severity: "error", node: "redis-master" }),
  );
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

it("reports an additional user's Secret that differs from the nodes, and advises a restart only if it is usable", () => {
  const { topology, snapshot } = buildDefaultCluster();
  const evaluate = (isUsable: boolean) =>
    evaluateFindings(topology, {
      ...snapshot,
      changedUserSecrets: [{ user: "mail", secret: "mail-redis", isUsable, nodes: ["redis-master"] }],
    }).filter(({ code }) => code === "PASSWORD_SECRET_CHANGED");
  expect(evaluate(true)).toMatchObject([
    {
      message: expect.stringMatching(/mail-redis .* mail.* redis-master/),
      action: expect.stringContaining("run vedette restart,"),
    },
  ]);
  expect(evaluate(false)).toMatchObject([{ action: expect.not.stringContaining("vedette restart") }]);
});
