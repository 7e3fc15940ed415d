import type {
  ClusterDiagnostics,
  HostDiagnostics,
  NodeDiagnostics,
} from "../../src/cluster/diagnostic-data.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { listAllNodes, type Topology } from "../../src/config/topology.ts";
import { FIXTURE_NOW } from "./cluster-builder.ts";

const GB = 2 ** 30;

/** Diagnostics of a healthy host that is large enough for the default topology. */
export const HEALTHY_HOST_DIAGNOSTICS: HostDiagnostics = {
  memoryBytes: 16 * GB,
  availableBytes: 12 * GB,
  overcommit: 1,
  hugePages: "madvise",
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
    metrics: { repl_backlog_size: 64 * 2 ** 20 },
    rates: { seconds: 1, connections: 0, evicted: 0, readOnlyErrors: 0, writtenBytes: 14 },
    handshakeMs: null,
    slowLog: [],
    jobQueues: null,
    users: null,
    aclDenials: [],
    misdirectedWriters: [],
    replicaBuffers: [],
    clockAheadMs: 0,
    log: [],
    fileLimit: 20_000,
    disk: { freeBytes: 50 * GB, totalBytes: 100 * GB },
    hasDataFiles: null,
    isMasterAuthValid: null,
    pendingUsers: [],
    unresolvedMasterHost: null,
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
    collectedAt: FIXTURE_NOW,
    host: HEALTHY_HOST_DIAGNOSTICS,
    largeKeys: [],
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
    unreachableAddresses: [],
    installed: null,
    serverPath: "/usr/bin/redis-server",
    areNodesRunAsRoot: false,
    service: null,
    nonRoutingProxies: [],
    backups: {
      newest: { time: FIXTURE_NOW - 3_600_000, bytes: 1e6, isVerified: true },
      newestVerified: { time: FIXTURE_NOW - 3_600_000, bytes: 1e6, isVerified: true },
      futureDated: [],
      expectedIntervalMs: null,
    },
    ...overrides,
  };
}
