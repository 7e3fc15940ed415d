import { expect, it } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import { findRollingUpdateBlocker, findStorageChangeBlocker } from "./deployment-checks.ts";

const parseYamlTopology = (yaml: string) =>
  parseTopology(`name: cache\n${yaml}`, "/srv/vedette.yaml", "vedette.yaml", "kubernetes").topology;

it.each([
  ["redis: { replicas: 4, config: { maxmemory: 1gb } }", undefined, undefined],
  ["redis: { replicas: 1 }", undefined, "cannot remove nodes while the cluster is down"],
  ["security: on", "TLS cannot be enabled", undefined],
  ["security: { auth: off }", "security.auth (currently acl)", undefined],
  ["redis: { port: 7000 }", "6379 and 26379", "6379 and 26379"],
  ["sentinel: { port: 27000 }", "6379 and 26379", "6379 and 26379"],
])("reports what blocks the change to %s in a running and in a stopped cluster", (yaml, running, down) => {
  const getReason = (isRunning: boolean) =>
    findRollingUpdateBlocker(parseYamlTopology(""), parseYamlTopology(yaml), isRunning)?.[0];
  expect([getReason(true), getReason(false)]).toEqual(
    [running, down].map((part) => part && expect.stringContaining(part)),
  );
});

it("names the storage setting that would change", () => {
  const getReason = (yaml: string) =>
    findStorageChangeBlocker(parseYamlTopology(""), parseYamlTopology(yaml))?.[0];
  expect(getReason("kubernetes: { storage: 8Gi }")).toBeUndefined();
  expect(getReason("kubernetes: { storage: 20Gi }")).toContain("kubernetes.storage: 8Gi");
  expect(getReason("kubernetes: { storageClass: fast }")).toContain("kubernetes.storageClass: none");
});
