import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { ALERT_DEFAULTS } from "../../config/settings/alert-defaults.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import { buildHealthChecks } from "../../features/diagnostics/status/health-checks.ts";
import type { Snapshot } from "../snapshot.ts";

function listErrors(change: (snapshot: Snapshot) => void): string[] {
  const { topology, snapshot, availability } = buildDefaultCluster();
  change(snapshot);
  const found = evaluateFindings({ ...topology, security: { ...topology.security, auth: "acl" } }, snapshot);
  const errors = found.filter(({ severity }) => severity === "error").map(({ code }) => code);
  expect(buildHealthChecks(topology, snapshot, found, availability).every(({ ok }) => ok)).toBe(
    errors.length === 0,
  );
  return errors;
}

function recordOverload(ageMs: number) {
  return (snapshot: Snapshot) => {
    snapshot.overloads = [{ cause: "blocked-nodes", node: null, at: snapshot.observedAt - ageMs }];
  };
}

it("reports a single overload for long enough to fire VedetteFindingError, and then clears it", () => {
  expect(listErrors(recordOverload(2 * ALERT_DEFAULTS.VedetteFindingError.forMs))).toEqual([
    "APPLICATION_OVERLOAD",
  ]);
  expect(listErrors(recordOverload(6 * 60_000))).toEqual([]);
  expect(listErrors(recordOverload(-3_600_000))).toEqual([]);
});

it("reports a script cache above 64 MB", () => {
  const listWithCache = (scriptBytes: number) =>
    listErrors(({ nodes }) => Object.assign(nodes[1]!, { scriptBytes }));
  expect(listWithCache(2 ** 26)).toEqual([]);
  expect(listWithCache(2 ** 26 + 1)).toEqual(["APPLICATION_OVERLOAD"]);
});

it("reports Sentinels that run but cannot replace a dead master, unless they reject the password", () => {
  const listWithSentinels = (change: object) =>
    listErrors(({ nodes, sentinels }) => {
      Object.assign(nodes[0]!, { state: "down", role: null, pid: null });
      for (const sentinel of sentinels) Object.assign(sentinel, change);
    });
  expect(listWithSentinels({ up: false })).toContain("SENTINELS_UNRESPONSIVE");
  expect(listWithSentinels({ up: false, pid: null })).not.toContain("SENTINELS_UNRESPONSIVE");
  expect(listWithSentinels({ up: false, authError: true })).not.toContain("SENTINELS_UNRESPONSIVE");
});
