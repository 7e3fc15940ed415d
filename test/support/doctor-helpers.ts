import { expect } from "vitest";
import { diagnoseCluster } from "../../src/features/diagnostics/doctor/diagnose.ts";
import type { Diagnosis } from "../../src/features/diagnostics/doctor/diagnosis.ts";
import type { ClusterDiagnostics, NodeDiagnostics } from "../../src/cluster/diagnostic-data.ts";
import type { Topology } from "../../src/config/topology.ts";
import { createClusterBuilder, FIXTURE_NOW, buildDefaultCluster } from "./cluster-builder.ts";
import { createClusterDiagnostics } from "./diagnostics-fixtures.ts";

type FixtureCluster = ReturnType<typeof createClusterBuilder>;

/** The input of a doctor test: a fixture cluster, plus overrides for its diagnostics and topology. */
export interface DoctorCase {
  fixture?: FixtureCluster;
  master?: Partial<NodeDiagnostics>;
  replica?: Partial<NodeDiagnostics>;
  overrides?: Partial<ClusterDiagnostics>;
  topology?: (topology: Topology) => Partial<Topology>;
}

/** Runs the doctor checks on a fixture cluster and returns all diagnoses. */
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

/** Codes that the doctor reports for every cluster with the default topology. */
const BASELINE_CODES: ReadonlySet<string> = new Set(["ONE_HOST", "NO_WRITE_FENCE", "VERSION_UNVERIFIED"]);

/**
 * Returns the diagnoses as lines such as `warning SETTING_DRIFT redis-slave-1`, excluding those that every
 * default cluster gets.
 */
export function summarizeDiagnoses(testCase: DoctorCase): string[] {
  return diagnoseFixture(testCase)
    .filter(({ code }) => !BASELINE_CODES.has(code))
    .map(({ code, severity, node }) => [severity, code, node ?? ""].join(" ").trim());
}

/**
 * Asserts that there is exactly one diagnosis, excluding those that every default cluster gets, and returns
 * it.
 */
export function expectOneDiagnosis(testCase: DoctorCase): Diagnosis {
  const diagnoses = diagnoseFixture(testCase).filter(({ code }) => !BASELINE_CODES.has(code));
  expect(diagnoses).toHaveLength(1);
  return diagnoses[0] as Diagnosis;
}

/** Returns a node log with one message that was written `agoMs` before the fixture time. */
export const createLogEntries = (message: string, agoMs = 5_000) => [{ time: FIXTURE_NOW - agoMs, message }];
/** Returns the per-second rates of an idle, healthy node, with overrides. */
export const createNodeRates = (overrides: Partial<NonNullable<NodeDiagnostics["rates"]>>) => ({
  seconds: 1,
  connections: 0,
  evicted: 0,
  readOnlyErrors: 0,
  writtenBytes: 14,
  ...overrides,
});
/** Returns the `CONFIG GET` values of a healthy node, with overrides. */
export const createNodeSettings = (overrides: Record<string, string>) => ({
  appendonly: "yes",
  save: "3600 1",
  port: "6379",
  "tcp-backlog": "511",
  "replica-priority": "100",
  ...overrides,
});

/**
 * Returns a fixture with a master, two replicas and three Sentinels, in which the first replica has the given
 * status and settings.
 */
export const buildClusterWithReplica = (
  ...args: [Parameters<FixtureCluster["replica"]>[1]?, Parameters<FixtureCluster["replica"]>[2]?]
) =>
  createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1", ...args)
    .replica("redis-slave-2")
    .sentinels(3);
/**
 * Returns a fixture with a master, one replica and three Sentinels, in which the master has the given status
 * and settings.
 */
export const buildClusterWithMaster = (
  ...args: [Parameters<FixtureCluster["master"]>[1]?, Parameters<FixtureCluster["master"]>[2]?]
) =>
  createClusterBuilder()
    .master("redis-master", ...args)
    .replica("redis-slave-1")
    .sentinels(3);

/** Returns the topology override that enables ACL authentication. */
export const createAclOverride = (topology: Topology): Partial<Topology> => ({
  security: { ...topology.security, auth: "acl" },
});
/** Returns the topology override that enables TLS with optional client certificates. */
export const createTlsOverride = (topology: Topology): Partial<Topology> => ({
  security: { ...topology.security, tls: { clients: "optional", providedFiles: null, dir: "/srv/app/tls" } },
});
