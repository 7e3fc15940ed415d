import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { evaluateDiscovery } from "../availability/availability.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import { findChangedServices } from "./service-address-checks.ts";

it.each([
  ["10.0.0.1", ["10.0.0.1", "cache-redis-0"], []],
  ["10.0.0.2", ["10.0.0.2", "10.0.0.1"], ["10.0.0.1"]],
  [null, ["10.0.0.1"], ["10.0.0.1"]],
])("compares the Service address %s with %j, and finds %j", (address, hosts, expected) => {
  const used = hosts.map((host) => ({ id: "redis-0", host }));
  const changed = findChangedServices(new Map([["redis-0", address]]), used);
  expect(changed.map(({ usedAddress }) => usedAddress)).toEqual(expected);
});

it("reports failed discovery when the Sentinels announce the address of a deleted Service", () => {
  const { topology, snapshot } = buildDefaultCluster();
  const [{ id, host }] = topology.redis.nodes;
  const changed = { ...snapshot, changedServices: [{ node: id, usedAddress: host, address: null }] };
  expect(evaluateDiscovery(topology, changed).ok).toBe(false);
  expect(evaluateFindings(topology, changed)).toMatchObject([
    { code: "SERVICE_ADDRESS_CHANGED", action: expect.stringMatching(/^recreate the missing Services/) },
  ]);
});

it("still reports a failed backup while a Service has changed", () => {
  const { topology, snapshot } = buildDefaultCluster();
  const [{ id: node, host }] = topology.redis.nodes;
  const nightly = { ...topology, backup: { ...topology.backup, schedule: "0 2 * * *" } };
  const findings = evaluateFindings(nightly, {
    ...snapshot,
    changedServices: [{ node, usedAddress: host, address: null }],
    backup: { lastDueAt: 0, at: 0, running: false, attempts: 1, error: "the disk is full" },
  });
  expect(findings.map(({ code }) => code)).toContain("BACKUP_FAILED");
});
