import type {
  ClusterDiagnostics,
  HostDiagnostics,
  NodeDiagnostics,
} from "../../src/cluster/doctor/examination.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { listAllNodes, type Topology } from "../../src/topology/model.ts";
import { FIXTURE_NOW } from "./cluster.ts";

const GB = 2 ** 30;

/** Diagnostics of a healthy host that is large enough for the default topology. */
export const HEALTHY_HOST_DIAGNOSTICS: HostDiagnostics = {
  memoryBytes: 16 * GB,
  availableBytes: 12 * GB,
  overcommit: 1,
  hugePages: "madvise",
  somaxconn: 4096,
};

/** Returns the diagnostics of a healthy node, with optional overrides. */
export function createNodeDiagnostics(
  node: string,
  overrides: Partial<NodeDiagnostics> = {},
): NodeDiagnostics {
  return {
    node,
    settings: {
      appendonly: "yes",
      save: "3600 1",
      port: "6379",
      "tcp-backlog": "511",
      "replica-priority": "100",
    },
    figures: { repl_backlog_size: 64 * 2 ** 20 },
    rates: { seconds: 1, connections: 0, evicted: 0, readOnlyErrors: 0, written: 14 },
    slow: [],
    bigKeys: { sampled: 10, found: [] },
    users: null,
    refusals: [],
    astray: [],
    replicaBuffers: [],
    clockAheadMs: 0,
    log: [],
    fileLimit: 20_000,
    disk: { freeBytes: 50 * GB, totalBytes: 100 * GB },
    files: null,
    masterLogin: null,
    pendingUsers: [],
    unknownMaster: null,
    healthCheck: null,
    ...overrides,
  };
}

/**
 * Returns diagnostics for the given cluster in which the doctor finds no problem.
 * @param nodeOverrides overrides for individual nodes, by node ID
 */
export function createClusterDiagnostics(
  { topology, snapshot }: { topology: Topology; snapshot: Snapshot },
  nodeOverrides: Record<string, Partial<NodeDiagnostics>> = {},
  overrides: Partial<ClusterDiagnostics> = {},
): ClusterDiagnostics {
  const { sentinel } = topology;
  const { auth, tls } = topology.security;
  return {
    examinedAt: FIXTURE_NOW,
    host: HEALTHY_HOST_DIAGNOSTICS,
    nodes: snapshot.nodes
      .filter(({ state }) => state === "up")
      .map(({ node }) => createNodeDiagnostics(node, nodeOverrides[node])),
    sentinels: sentinel.nodes.map(({ id }) => ({
      node: id,
      quorum: sentinel.quorum,
      failoverTimeoutMs: 10_000,
      parallelSyncs: sentinel.parallelSyncs,
      announced: null,
      log: [],
    })),
    access: {
      nodes: listAllNodes(topology).map(({ id }) => ({
        node: id,
        enabledUsers: [{ name: auth === "acl" ? "operator" : "default", needsPassword: auth !== "off" }],
        acceptsPlaintext: tls === null,
      })),
      proxyAcceptsPlaintext: false,
    },
    deadAddresses: [],
    installed: null,
    serverPath: "/usr/bin/redis-server",
    service: null,
    proxyLeads: null,
    backups: {
      newest: { time: FIXTURE_NOW - 3_600_000, bytes: 1e6, good: true },
      newestGood: { time: FIXTURE_NOW - 3_600_000, bytes: 1e6, good: true },
      ahead: [],
      expectedEveryMs: null,
    },
    ...overrides,
  };
}
