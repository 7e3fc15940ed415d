import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import { expect, it } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import type { KubernetesObject } from "../../render/kubernetes/object-helpers.ts";
import {
  findRollingUpdateBlocker,
  findStorageChange,
  keepDeployedStorage,
  parseDeployedConfig,
} from "./deployment-checks.ts";

const parseYamlTopology = (yaml: string) =>
  parseTopology(`name: cache\n${yaml}`, "/srv/vedette.yaml", "vedette.yaml", "kubernetes").topology;

it("refuses a deployed configuration that it cannot parse, instead of skipping the comparison", () => {
  const topology = parseYamlTopology("");
  expect(parseDeployedConfig(topology, "engine: valkey").engine).toBe("valkey");
  expect(() => parseDeployedConfig(topology, "docker: { engine: valkey }")).toThrow(
    "this version of Vedette rejects",
  );
});

it.each([
  ["redis: { replicas: 4, config: { maxmemory: 1gb } }", undefined, undefined],
  ["redis: { replicas: 1 }", undefined, "cannot remove nodes while the cluster is down"],
  ["engine: valkey", "engine cannot change", "engine cannot change"],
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

const createStatefulSet = (storage: string | null, storageClassName?: string) =>
  ({
    metadata: { name: "cache-redis" },
    spec: {
      volumeClaimTemplates: storage && [{ spec: { storageClassName, resources: { requests: { storage } } } }],
    },
  }) as unknown as StatefulSet;

it.each([
  [createStatefulSet("1.5Gi"), null],
  [createStatefulSet("20Gi"), "20Gi on the default StorageClass"],
  [createStatefulSet("1536M"), "1536M on the default StorageClass"],
  [createStatefulSet("1536Mi", "fast"), "1536Mi on fast"],
  [createStatefulSet(null), "ephemeral storage"],
])("describes how the volumes of a StatefulSet would change (%#)", (desired, expected) => {
  expect(findStorageChange([createStatefulSet("1536Mi")], [desired])).toBe(
    expected &&
      `the volumes of cache-redis would change from 1536Mi on the default StorageClass to ${expected}`,
  );
});

it("reports changed annotations of a volume claim template", () => {
  const annotated = createStatefulSet("1Gi");
  annotated.spec!.volumeClaimTemplates![0]!.metadata = { annotations: { backup: "daily" } };
  expect(findStorageChange([createStatefulSet("1Gi")], [annotated])).toContain("annotations of cache-redis");
  expect(findStorageChange([annotated], [structuredClone(annotated)])).toBeNull();
});

it("keeps the deployed volume size unless one is configured, and warns if it is too small", async () => {
  const createObjects = (size: string) => [
    { ...createStatefulSet(size), kind: "StatefulSet" } as KubernetesObject,
  ];
  const warnings: string[] = [];
  const run = async () => JSON.stringify({ items: createObjects("8Gi") });
  const deploy = (size: string, yaml = "") =>
    keepDeployedStorage(
      { topology: parseYamlTopology(yaml), action: "deploying", run },
      createObjects(size),
      (line) => warnings.push(line),
    );
  for (const size of ["2Gi", "32Gi"]) expect(await deploy(size)).toEqual(createObjects("8Gi"));
  expect(warnings).toEqual([expect.stringMatching(/cache-redis .*8Gi.*32Gi/)]);
  await expect(deploy("2Gi", "kubernetes: { storage: 2Gi }")).rejects.toThrow("would change from 8Gi");
});
