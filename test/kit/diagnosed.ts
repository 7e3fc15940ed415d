import { expect } from "vitest";
import { diagnoseCluster } from "../../src/cluster/doctor/diagnose.ts";
import type { Diagnosis } from "../../src/cluster/doctor/diagnosis.ts";
import type { ClusterDiagnostics, NodeDiagnostics } from "../../src/cluster/doctor/examination.ts";
import type { Topology } from "../../src/topology/model.ts";
import { createClusterBuilder, FIXTURE_NOW, buildDefaultCluster } from "./cluster.ts";
import { createClusterDiagnostics } from "./examination.ts";

type FixtureCluster = ReturnType<typeof createClusterBuilder>;

export interface DoctorCase {
  fixture?: FixtureCluster;
  master?: Partial<NodeDiagnostics>;
  replica?: Partial<NodeDiagnostics>;
  overrides?: Partial<ClusterDiagnostics>;
  topology?: (topology: Topology) => Partial<Topology>;
}

export function diagnoseFixture({
  fixture = buildDefaultCluster(),
  master,
  replica,
  overrides,
  topology,
}: DoctorCase): Diagnosis[] {
  const nodes = { ...(master && { "redis-master": master }), ...(replica && { "redis-slave-1": replica }) };
  const mergedTopology = { ...fixture.topology, ...topology?.(fixture.topology) };
  return diagnoseCluster(
    mergedTopology,
    fixture.snapshot,
    createClusterDiagnostics(fixture, nodes, overrides),
  );
}

/** The advice that every seed cluster gets. */
const BASELINE_CODES: ReadonlySet<string> = new Set(["ONE_HOST", "NO_WRITE_FENCE", "VERSION_UNVERIFIED"]);

/** `warning SETTING_DRIFT redis-slave-1`, without what every cluster gets. */
export function summarizeDiagnoses(testCase: DoctorCase): string[] {
  return diagnoseFixture(testCase)
    .filter(({ code }) => !BASELINE_CODES.has(code))
    .map(({ code, severity, node }) => [severity, code, node ?? ""].join(" ").trim());
}

export function expectOneDiagnosis(testCase: DoctorCase): Diagnosis {
  const diagnoses = diagnoseFixture(testCase).filter(({ code }) => !BASELINE_CODES.has(code));
  expect(diagnoses).toHaveLength(1);
  return diagnoses[0] as Diagnosis;
}

export const createLogEntries = (message: string, agoMs = 5_000) => [{ time: FIXTURE_NOW - agoMs, message }];
export const createNodeRates = (overrides: Partial<NonNullable<NodeDiagnostics["rates"]>>) => ({
  seconds: 1,
  connections: 0,
  evicted: 0,
  readOnlyErrors: 0,
  written: 14,
  ...overrides,
});
export const createNodeSettings = (overrides: Record<string, string>) => ({
  appendonly: "yes",
  save: "3600 1",
  port: "6379",
  "tcp-backlog": "511",
  "replica-priority": "100",
  ...overrides,
});

/** The seed's cluster of which the first replica, or the master, is as given. */
export const buildClusterWithReplica = (
  ...args: [Parameters<FixtureCluster["replica"]>[1]?, Parameters<FixtureCluster["replica"]>[2]?]
) =>
  createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1", ...args)
    .replica("redis-slave-2")
    .sentinels(3);
export const buildClusterWithMaster = (
  ...args: [Parameters<FixtureCluster["master"]>[1]?, Parameters<FixtureCluster["master"]>[2]?]
) =>
  createClusterBuilder()
    .master("redis-master", ...args)
    .replica("redis-slave-1")
    .sentinels(3);

export const createAclOverride = (topology: Topology): Partial<Topology> => ({
  security: { ...topology.security, auth: "acl" },
});
export const createTlsOverride = (topology: Topology): Partial<Topology> => ({
  security: { ...topology.security, tls: { clients: "optional", own: null, dir: "/srv/app/tls" } },
});
