import { OPEN_SECURITY } from "./security-fixtures.ts";
import { DEFAULT_BACKUP_RETENTION } from "../../src/config/settings/backup-settings.ts";
import type {
  Address,
  AuxServiceStatus,
  NodeProcess,
  OperationKind,
  RunningOperationStatus,
  FailoverPauseStatus,
  RedisStatus,
  SentinelStatus,
  Snapshot,
  SupervisorStatus,
} from "../../src/cluster/snapshot.ts";
import { evaluateAvailability, planWriteProbe, type Availability } from "../../src/cluster/availability.ts";
import type { Directive, RedisNode, SentinelNode, Topology } from "../../src/config/topology.ts";
import { AUX_SERVICE_IMAGES, ENGINE_IMAGES } from "../../src/config/settings/default-images.ts";
import {
  PARKED_ADDRESS,
  type StandbyProgress,
  type StandbyStatus,
} from "../../src/cluster/standby-status.ts";
import { markWrongMasters } from "../../src/cluster/assemble-snapshot.ts";

/**
 * Returns an empty builder for topology and snapshot fixtures, for example
 * `.master("redis-master").replica("redis-slave-1", { lagBytes: 5 })`.
 *
 * Everything is healthy unless overridden. The snapshot is computed on access: by default, all Sentinels
 * report the first node that was added with `master` and know every replica.
 */
export function createClusterBuilder(): ClusterBuilder {
  return new ClusterBuilder();
}

/** Returns a builder for the healthy default topology: one master, three replicas and three Sentinels. */
export function buildDefaultCluster(): ClusterBuilder {
  return createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1")
    .replica("redis-slave-2")
    .replica("redis-slave-3")
    .sentinels(3);
}

/**
 * Returns a builder for a healthy standby of `shop` that is complete up to four seconds ago. `redis-1` is fed, `redis-2`
 * replicates from it, and the Sentinels are stopped.
 */
export function buildStandbyCluster(
  progress: Partial<StandbyProgress> = {},
  follower: Partial<RedisStatus> = {},
): ClusterBuilder {
  const until = FIXTURE_NOW - 4_000;
  const position = { replId: "5f1c", offset: 1_234_567, completeUntil: until, lastWriteAt: until };
  const builder = createClusterBuilder()
    .replica("redis-1", { replicaOf: { host: HOST, port: 40_123 }, lagBytes: null })
    .replica("redis-2", { lagBytes: null, ...follower });
  for (const index of [1, 2, 3]) builder.sentinelDown(`redis-sentinel-${index}`, { shouldRun: false });
  return builder.standby({
    progress: {
      at: FIXTURE_NOW - 1_000,
      archive: { mark: "1", until, changedAt: until, intervalMs: 10_000, isFinal: false },
      fedNode: "redis-1",
      positions: { "redis-1": position, "redis-2": position },
      completeUntil: until,
      isCaughtUp: true,
      isReloading: false,
      problem: null,
      ...progress,
    },
  });
}

/** The status overrides for a standby's node that replicates from nothing. */
export const PARKED_STATUS = { link: "down", lagSeconds: null, replicaOf: PARKED_ADDRESS } as const;

const HOST = "127.0.0.1";
/** The fixed current time of the fixtures, 2026-01-02T03:04:05.678Z, in Unix ms. */
export const FIXTURE_NOW = 1767323045678;

/** The configured settings of a fixture node, as opposed to its observed status. */
export interface FixtureNodeSettings {
  host?: string;
  configuredPriority?: number;
  minReplicas?: number;
  appendOnly?: boolean;
  directives?: Record<string, string[]>;
}

class ClusterBuilder {
  private readonly redis: { node: RedisNode; status: RedisStatus }[] = [];
  private readonly sentinelEntries: { node: SentinelNode; status: Partial<SentinelStatus> }[] = [];
  private supervisorStatus: SupervisorStatus = {
    running: true,
    pid: 900,
    startedAt: FIXTURE_NOW - 3_600_000,
  };
  private operationStatus: RunningOperationStatus | null = null;
  private pauseStatus: FailoverPauseStatus | null = null;
  private standbyStatus: StandbyStatus | undefined;
  private masterOverride: Snapshot["master"] | undefined;
  private readonly foreignReplicas: SentinelStatus["replicas"] = [];

  master(id: string, status: Partial<RedisStatus> = {}, settings: FixtureNodeSettings = {}): this {
    return this.addDataNode(id, { role: "master", link: null, connectedReplicas: null, ...status }, settings);
  }

  replica(id: string, status: Partial<RedisStatus> = {}, settings: FixtureNodeSettings = {}): this {
    return this.addDataNode(
      id,
      { role: "replica", link: "up", lagBytes: 0, lagSeconds: 0, ...status },
      settings,
    );
  }

  /** Adds a data node that is not running. */
  down(id: string, status: Partial<RedisStatus> = {}, settings: FixtureNodeSettings = {}): this {
    return this.addDataNode(id, { ...createUnreachableStatus("down"), ...status }, settings);
  }

  sentinels(count: number, status: Partial<SentinelStatus> = {}): this {
    for (let index = 0; index < count; index += 1)
      this.sentinel(`redis-sentinel-${this.sentinelEntries.length + 1}`, status);
    return this;
  }

  sentinel(id: string, status: Partial<SentinelStatus> = {}): this {
    const port = 26379 + this.sentinelEntries.length;
    const node: SentinelNode = {
      kind: "sentinel",
      id,
      bind: [HOST],
      host: HOST,
      port,
      connectAddress: { host: HOST, port },
      announceOrigin: null,
      directives: [],
    };
    this.sentinelEntries.push({ node, status });
    return this;
  }

  /** Adds an unreachable Sentinel. */
  sentinelDown(id: string, status: Partial<SentinelStatus> = {}): this {
    return this.sentinel(id, {
      up: false,
      reason: null,
      master: null,
      masterNode: null,
      monitoredNode: null,
      epoch: null,
      flags: [],
      quorumOk: null,
      quorumMessage: null,
      replicas: [],
      otherSentinels: null,
      lastPingReplyMs: null,
      downAfterMs: null,
      clients: null,
      maxClients: null,
      certificateChain: null,
      periods: null,
      pid: null,
      runId: null,
      product: null,
      version: null,
      build: null,
      uptimeSeconds: null,
      ...status,
    });
  }

  supervisor(status: Partial<SupervisorStatus>): this {
    this.supervisorStatus = { ...this.supervisorStatus, ...status };
    return this;
  }

  /**
   * Adds a failover pause that the user "ann" started two minutes ago for 30 minutes, and that all Sentinels
   * have applied.
   */
  paused(reason = "new kernel"): this {
    this.pauseStatus = { by: "ann", reason, since: FIXTURE_NOW - 120_000, until: FIXTURE_NOW + 1_680_000 };
    for (const entry of this.sentinelEntries) entry.status = { downAfterMs: 1_800_000, ...entry.status };
    return this;
  }

  standby(status: Partial<StandbyStatus>): this {
    this.standbyStatus = {
      source: "shop",
      phase: "following",
      progress: null,
      ...this.standbyStatus,
      ...status,
    };
    return this;
  }

  operation(name: string, kind: OperationKind = "change"): this {
    this.operationStatus = { name, kind, pid: 901, since: FIXTURE_NOW - 2000, token: 1, isWaiting: false };
    return this;
  }

  /** Adds a replica at 10.0.0.9:6379 that is not part of the topology but is known to every Sentinel. */
  foreignReplica(status: Partial<SentinelStatus["replicas"][number]> = {}): this {
    const defaults = { host: "10.0.0.9", port: 6379, flags: ["slave"], linkUp: true, offset: 0, runId: "x" };
    this.foreignReplicas.push({ ...defaults, priority: 100, ...status });
    return this;
  }

  /** Overrides the master that the Sentinel majority reports. */
  reportedMaster(master: Snapshot["master"]): this {
    this.masterOverride = master;
    return this;
  }

  /**
   * Returns the address of the data node with this ID, for use as a replica's upstream or as the master that
   * a Sentinel reports.
   */
  getAddress(id: string): Address {
    const found = this.redis.find(({ node }) => node.id === id);
    if (!found) throw new Error(`unknown node ${id}`);
    return { host: found.node.host, port: found.node.port };
  }

  get topology(): Topology {
    const [first, ...others] = this.redis.map(({ node }) => node);
    const [firstSentinel, ...otherSentinels] = this.sentinelEntries.map(({ node }) => node);
    if (!first || !firstSentinel)
      throw new Error("a cluster must have at least one data node and one Sentinel");
    return {
      name: "mymaster",
      hosts: [],
      bundledModules: [],
      standby: null,
      localHost: null,
      sshConfig: null,
      agentPort: 16_379,
      binaries: null,
      runtime: "local",
      production: false,
      durability: "async",
      usesDefault: { auth: false, durability: false, backupSchedule: false },
      failover: { detection: "standard", onCrash: true, propagate: true },
      images: { redis: ENGINE_IMAGES.redis, ...AUX_SERVICE_IMAGES },
      resources: { memoryBytes: null, cpus: null },
      docker: { network: "bridge", subnet: "172.28.0.0/24" },
      engine: "redis",
      kubernetes: {
        context: null,
        namespace: null,
        storageClass: null,
        storage: null,
        supervisorStorage: null,
        persistence: true,
        vedetteImage: null,
        usersSecret: null,
        usersSecretKeys: {},
        tlsSecret: null,
        environmentSecret: null,
        identitySecret: null,
        resources: null,
        networkPolicy: false,
        labels: {},
        helmRelease: null,
        values: {},
      },
      file: null,
      baseDir: "/srv/app",
      stateDir: "/srv/app/.vedette/mymaster",
      backup: {
        dir: "/srv/app/backups",
        s3: null,
        compression: "gzip",
        recipients: [],
        identityFile: null,
        keep: DEFAULT_BACKUP_RETENTION,
        schedule: null,
        drill: null,
        timeZone: null,
        jitterMs: 60_000,
        pointInTime: false,
        archiveIntervalMs: 60_000,
        archiveRetentionMs: 604_800_000,
        cacheDatabases: [],
      },
      redis: { nodes: [first, ...others] },
      sentinel: {
        nodes: [firstSentinel, ...otherSentinels],
        quorum: Math.min(2, this.sentinelEntries.length),
        downAfterMs: 5000,
        startDownAfterMs: 5000,
        failoverTimeoutMs: 10_000,
        parallelSyncs: 1,
        periods: { ping: 1000, info: 10_000, ask: 1000, publish: 2000, tilt: 30_000 },
      },
      security: OPEN_SECURITY,
      supervisor: { restarts: 5, windowMs: 60_000, keyCensusMs: 3_600_000 },
      logs: {
        format: "text",
        dir: null,
        group: null,
        maxBytes: 10_000_000,
        keep: 5,
      },
      monitoring: null,
      proxy: null,
      console: null,
      lostWrites: { maxBytes: 1024 ** 3, keepMs: 30 * 86_400_000 },
      slo: { writeGapMs: 10_000, lostWrites: 0 },
    };
  }

  get snapshot(): Snapshot {
    const { topology } = this;
    const sentinels = this.sentinelEntries.map(({ node, status }) => ({
      ...this.createSentinelStatus(node),
      ...status,
    }));
    const reachable = sentinels.filter((sentinel) => sentinel.up).length;
    const needed = Math.max(Math.floor(sentinels.length / 2) + 1, topology.sentinel.quorum);
    const hasQuorumError = sentinels.some((sentinel) => sentinel.quorumOk === false);
    const reportedMaster =
      this.masterOverride === undefined ? this.findMajorityMaster(sentinels) : this.masterOverride;
    const nodes = this.redis.map(({ status }) => this.withReplicationDefaults(status));
    const epochs = sentinels.flatMap((sentinel) => (sentinel.epoch === null ? [] : [sentinel.epoch]));
    return {
      cluster: topology.name,
      observedAt: FIXTURE_NOW,
      master: reportedMaster,
      epoch: epochs.length > 0 ? Math.max(...epochs) : null,
      quorum: { ok: reachable >= needed && !hasQuorumError, needed, reachable },
      nodes: markWrongMasters(topology, { master: reportedMaster, nodes, sentinels }),
      sentinels,
      supervisor: this.supervisorStatus,
      operation: this.operationStatus,
      pause: this.pauseStatus,
      auxServices: [],
      ...(this.standbyStatus && { standby: this.standbyStatus }),
    };
  }

  /** The availability of this snapshot, assuming that a write probe succeeds if one is needed. */
  get availability(): Availability {
    const { topology, snapshot } = this;
    const plan = planWriteProbe(snapshot);
    const node = "master" in plan ? plan.master.node : null;
    const accepted = { ok: true, reason: null, node, cause: null, since: null, latencyMs: 1 };
    return evaluateAvailability(topology, snapshot, "answer" in plan ? plan.answer : accepted);
  }

  /** The process states that the runtime would report for this snapshot. */
  get processes(): NodeProcess[] {
    const { nodes, sentinels } = this.snapshot;
    return [...nodes, ...sentinels].map(({ node, pid, shouldRun, isInBackoff }) => ({
      node,
      state: pid === null ? "stopped" : "running",
      pid,
      startedAt: null,
      reason: null,
      shouldRun,
      isInBackoff,
    }));
  }

  private addDataNode(id: string, status: Partial<RedisStatus>, settings: FixtureNodeSettings): this {
    const port = 6379 + this.redis.length;
    const host = settings.host ?? HOST;
    const directives = Object.entries(settings.directives ?? {}).map(([name, args]): Directive => ({
      name,
      args,
      origin: { from: "default" },
    }));
    const node: RedisNode = {
      kind: "redis",
      id,
      bind: [host],
      host,
      port,
      connectAddress: { host, port },
      announceOrigin: null,
      directives,
      dataDir: `/srv/app/.vedette/mymaster/redis/${id}`,
      priority: settings.configuredPriority ?? 100,
      hidden: false,
      minReplicas: { toWrite: settings.minReplicas ?? 0, maxLag: 10 },
      appendOnly: settings.appendOnly ?? true,
    };
    const evictionPolicy = settings.directives?.["maxmemory-policy"]?.[0] ?? "noeviction";
    this.redis.push({
      node,
      status: { ...createHealthyStatus(id, host, port, this.redis.length), evictionPolicy, ...status },
    });
    return this;
  }

  private getInitialMaster(): Address & { node: string } {
    const found = this.redis.find(({ status }) => status.role === "master") ?? this.redis[0];
    if (!found) throw new Error("the cluster has no data nodes");
    return { node: found.node.id, host: found.node.host, port: found.node.port };
  }

  private withReplicationDefaults(status: RedisStatus): RedisStatus {
    const { host, port } = this.getInitialMaster();
    const online = this.redis.filter((other) => other.status.link === "up").length;
    if (status.role === "replica") return { ...status, replicaOf: status.replicaOf ?? { host, port } };
    if (status.role === "master") return { ...status, connectedReplicas: status.connectedReplicas ?? online };
    return status;
  }

  private createSentinelStatus(node: SentinelNode): SentinelStatus {
    const master = this.getInitialMaster();
    return {
      node: node.id,
      host: node.host,
      port: node.port,
      up: true,
      reason: null,
      logErrors: {},
      authError: false,
      allowsAnonymous: false,
      foreignListener: null,
      master: { host: master.host, port: master.port },
      masterNode: master.node,
      monitoredNode: master.node,
      epoch: 0,
      flags: ["master"],
      quorumOk: true,
      quorumMessage: `OK ${this.sentinelEntries.length} usable Sentinels. Quorum and failover authorization can be reached`,
      tilt: false,
      replicas: this.redis
        .filter((other) => other.node.id !== master.node)
        .map(({ node, status }) => ({
          host: node.host,
          port: node.port,
          flags: status.state === "up" ? ["slave"] : ["s_down", "slave", "disconnected"],
          linkUp: status.link === "up",
          priority: status.priority ?? 100,
          offset: status.offset,
          runId: status.runId,
        }))
        .concat(this.foreignReplicas),
      otherSentinels: this.sentinelEntries.length - 1,
      peers: this.sentinelEntries
        .filter((other) => other.node.id !== node.id)
        .map((other) => ({ host: other.node.host, port: other.node.port, up: true, lastPingReplyMs: 400 })),
      lastPingReplyMs: 400,
      downAfterMs: this.topology.sentinel.downAfterMs,
      clients: 12,
      maxClients: 10_000,
      certificateChain: null,
      periods: this.topology.sentinel.periods,
      runId: `run-${node.id}`,
      product: "Redis",
      version: "7.0.15",
      build: "a1",
      uptimeSeconds: 3600,
      pid: 800 + node.port - 26379,
      isInBackoff: false,
      shouldRun: true,
    };
  }

  private findMajorityMaster(sentinels: SentinelStatus[]): Snapshot["master"] {
    for (const { master } of sentinels) {
      if (master === null) continue;
      const votes = sentinels.filter(
        (other) => other.master?.host === master.host && other.master.port === master.port,
      );
      if (votes.length < Math.floor(sentinels.length / 2) + 1) continue;
      const found = this.redis.find(({ node }) => node.host === master.host && node.port === master.port);
      return { host: master.host, port: master.port, node: found?.node.id ?? null };
    }
    return null;
  }
}

function createHealthyStatus(id: string, host: string, port: number, index: number): RedisStatus {
  return {
    node: id,
    host,
    port,
    state: "up",
    reason: null,
    logErrors: {},
    authError: false,
    allowsAnonymous: false,
    foreignListener: null,
    role: null,
    link: null,
    replicaOf: null,
    offset: 1_234_567,
    replId: "5f1c",
    lagBytes: null,
    lagSeconds: null,
    priority: 100,
    fenced: false,
    connectedReplicas: null,
    minReplicas: null,
    memoryBytes: 1_920_000,
    maxMemoryBytes: 268_435_456,
    evictionPolicy: null,
    clients: 7,
    maxClients: 10_000,
    certificateChain: null,
    opsPerSecond: 4,
    evictedKeys: 0,
    keys: { db0: 10 },
    progress: null,
    persistence: { aofEnabled: true, lastSaveOk: true, lastAofWriteOk: true, lastAofRewriteOk: true },
    runId: `run-${id}`,
    product: "Redis",
    version: "7.0.15",
    build: "a1",
    uptimeSeconds: 3600,
    pid: 700 + index,
    isInBackoff: false,
    shouldRun: true,
  };
}

/** Returns the status overrides for an unreachable data node: every field that comes from a reply is null. */
export function createUnreachableStatus(
  state: RedisStatus["state"],
  reason: string | null = null,
): Partial<RedisStatus> {
  return {
    state,
    reason,
    role: null,
    link: null,
    replicaOf: null,
    offset: null,
    replId: null,
    lagBytes: null,
    lagSeconds: null,
    priority: null,
    connectedReplicas: null,
    minReplicas: null,
    memoryBytes: null,
    maxMemoryBytes: null,
    clients: null,
    maxClients: null,
    certificateChain: null,
    opsPerSecond: null,
    evictedKeys: null,
    keys: null,
    progress: null,
    persistence: null,
    runId: null,
    product: null,
    version: null,
    build: null,
    uptimeSeconds: null,
    ...(state === "down" ? { pid: null } : {}),
  };
}

/** Returns the status of an auxiliary service: a running Prometheus, with optional overrides. */
export function createAuxServiceStatus(overrides: Partial<AuxServiceStatus> = {}): AuxServiceStatus {
  return {
    node: "redis-prometheus",
    kind: "prometheus",
    url: "http://127.0.0.1:9092",
    state: "running",
    pid: 7,
    startedAt: null,
    reason: null,
    shouldRun: true,
    isInBackoff: false,
    unavailableReason: null,
    portConflict: null,
    ...overrides,
  };
}
