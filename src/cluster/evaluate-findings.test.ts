import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
  buildDefaultCluster,
} from "../../test/support/fixtures/cluster-builder.ts";
import { parseTopology } from "../config/load-topology.ts";
import type { Topology } from "../config/topology.ts";
import { type Finding } from "./finding.ts";
import { evaluateFindings } from "./evaluate-findings.ts";
import type { RedisStatus } from "./snapshot.ts";

type ClusterBuilder = ReturnType<typeof createClusterBuilder>;

/** Returns all warnings and errors, each formatted as `CODE node`. */
function listProblems(builder: ClusterBuilder): string[] {
  return getFindings(builder)
    .filter((finding) => finding.severity !== "info")
    .map(({ code, node }) => (node === null ? code : `${code} ${node}`));
}

function getFindings(builder: ClusterBuilder): Finding[] {
  return evaluateFindings(builder.topology, builder.snapshot);
}

function requireFinding(builder: ClusterBuilder, code: Finding["code"]): Finding {
  const match = getFindings(builder).find((finding) => finding.code === code);
  if (!match)
    throw new Error(
      `no ${code} among ${getFindings(builder)
        .map((finding) => finding.code)
        .join(", ")}`,
    );
  return match;
}

/** Builds a cluster whose first replica has the given status and settings. */
const withReplica = (
  status: Parameters<ClusterBuilder["replica"]>[1],
  settings?: Parameters<ClusterBuilder["replica"]>[2],
) =>
  createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1", status, settings)
    .replica("redis-slave-2")
    .sentinels(3);

const withMaster = (
  status: Parameters<ClusterBuilder["master"]>[1],
  settings?: Parameters<ClusterBuilder["master"]>[2],
) => createClusterBuilder().master("redis-master", status, settings).replica("redis-slave-1").sentinels(3);

const withSentinel = (status: Parameters<ClusterBuilder["sentinel"]>[1]) =>
  createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1")
    .sentinels(2)
    .sentinel("redis-sentinel-3", status);

describe("a healthy cluster", () => {
  it("reports only informational findings", () => {
    expect(listProblems(buildDefaultCluster())).toEqual([]);
    expect(getFindings(buildDefaultCluster()).map(({ code }) => code)).toEqual(["ONE_HOST"]);
  });

  it("reports no problem when a node named as a replica is the master", () => {
    const builder = createClusterBuilder()
      .replica("redis-master")
      .replica("redis-slave-1")
      .master("redis-slave-2")
      .sentinels(3);
    expect(listProblems(builder)).toEqual([]);
  });

  it("reports high memory usage only on a master that cannot evict keys", () => {
    const full = { memoryBytes: 260_000_000, evictionPolicy: "allkeys-lru" };
    expect(listProblems(withMaster(full))).toEqual([]);
    const store = { ...full, evictionPolicy: "noeviction" };
    expect(listProblems(withMaster(store))).toEqual(["MEMORY_HIGH redis-master"]);
    expect(requireFinding(withMaster(store), "MEMORY_HIGH")).toMatchObject({
      message: expect.stringContaining("248 MiB of 256 MiB maxmemory"),
      action: expect.stringContaining("raise maxmemory in vedette.yaml and run vedette up"),
    });
    const { topology, snapshot } = withMaster({ ...store, memoryBytes: 268_435_456 });
    expect(evaluateFindings(topology, snapshot)).toContainEqual(
      expect.objectContaining({
        severity: "error",
        message: expect.stringContaining("rejects writes (OOM)"),
      }),
    );
    expect(listProblems(withMaster({ memoryBytes: 260_000_000, maxMemoryBytes: 0 }))).toEqual([]);
    expect(listProblems(withReplica({ memoryBytes: 260_000_000 }))).toEqual([]);
  });
});

describe("master findings", () => {
  it("reports a master that is down once, without findings for the replication links", () => {
    const builder = createClusterBuilder()
      .down("redis-master")
      .replica("redis-slave-1", { link: "down", lagSeconds: 3, replicaOf: { host: "127.0.0.1", port: 6379 } })
      .sentinels(3, {
        master: { host: "127.0.0.1", port: 6379 },
        masterNode: "redis-master",
        flags: ["master", "s_down"],
      });
    expect(listProblems(builder)).toEqual(["MASTER_DOWN redis-master"]);
    expect(requireFinding(builder, "MASTER_DOWN").message).toContain(
      "promote a replica after the master has been unreachable for 5s",
    );
    expect(requireFinding(builder, "MASTER_DOWN").action).toBe("vedette status --watch");
  });

  it("does not report replica lag when the master hangs", () => {
    const builder = createClusterBuilder()
      .master("redis-master", {
        ...createUnreachableStatus("unreachable", "INFO 127.0.0.1:6379: timed out after 500 ms"),
      })
      .replica("redis-slave-1", {
        lagSeconds: 30,
        lagBytes: null,
        replicaOf: { host: "127.0.0.1", port: 6379 },
      })
      .sentinels(3, { master: { host: "127.0.0.1", port: 6379 }, masterNode: "redis-master" });
    expect(listProblems(builder)).toEqual(["MASTER_DOWN redis-master"]);
    expect(requireFinding(builder, "MASTER_DOWN").message).toContain("timed out after 500 ms");
  });

  it("reports a master at maxclients as full instead of down", () => {
    const full = { ...createUnreachableStatus("unreachable"), cause: "max-clients" } as const;
    const builder = withMaster(full, { directives: { maxclients: ["60"] } });
    expect(listProblems(builder)).toEqual(["CLIENT_LIMIT_REACHED redis-master"]);
    expect(requireFinding(builder, "CLIENT_LIMIT_REACHED").message).toContain("(maxclients 60)");
  });

  it("reports a master or Sentinel that is close to maxclients", () => {
    expect(listProblems(withMaster({ clients: 81, maxClients: 100 }))).toEqual([
      "CLIENT_LIMIT_NEAR redis-master",
    ]);
    expect(listProblems(withMaster({ clients: 80, maxClients: 100 }))).toEqual([]);
    const builder = buildDefaultCluster().sentinel("redis-sentinel-4", { clients: 55, maxClients: 60 });
    expect(requireFinding(builder, "CLIENT_LIMIT_NEAR")).toMatchObject({
      node: "redis-sentinel-4",
      action: expect.stringContaining(
        "raise sentinel.config.maxclients in vedette.yaml and run vedette restart redis-sentinel-4",
      ),
    });
  });

  it("advises starting a failed master when no replica can be promoted", () => {
    const reportedMaster = { master: { host: "127.0.0.1", port: 6379 }, masterNode: "redis-master" };
    const builder = createClusterBuilder()
      .down("redis-master")
      .replica("a", { priority: 0 })
      .down("b")
      .sentinels(3, reportedMaster);
    const { message, action } = requireFinding(builder, "MASTER_DOWN");
    expect(message).toContain("no failover is possible: no running replica is eligible for promotion");
    expect(action).toBe("vedette start redis-master");
  });

  it("advises starting a failed master without replicas, even during a failover attempt", () => {
    const reportedMaster = { master: { host: "127.0.0.1", port: 6379 }, masterNode: "redis-master" };
    const buildCluster = (flags: string[]) =>
      createClusterBuilder()
        .down("redis-master")
        .sentinels(3, { ...reportedMaster, flags });
    // A Sentinel starts a failover even if it has no replica to promote.
    for (const flags of [["master"], ["master", "o_down", "failover_in_progress"]])
      expect(requireFinding(buildCluster(flags), "MASTER_DOWN").action).toBe("vedette start redis-master");
  });

  it("reports a second writable master", () => {
    const builder = createClusterBuilder()
      .master("redis-slave-1")
      .master("redis-master")
      .replica("redis-slave-2")
      .sentinels(3);
    expect(listProblems(builder)).toEqual(["TWO_MASTERS redis-master"]);
    expect(requireFinding(builder, "TWO_MASTERS").action).toMatch(
      /^vedette backup --from redis-master .* restart/,
    );
    expect(requireFinding(builder, "TWO_MASTERS").message).toContain(
      "the Sentinels report redis-slave-1 as master",
    );
  });

  it("reports only a warning for a second master that is fenced", () => {
    const builder = createClusterBuilder()
      .master("redis-slave-1")
      .master("redis-master", { fenced: true })
      .sentinels(3);
    expect(listProblems(builder)).toEqual(["MASTER_FENCED redis-master"]);
    expect(requireFinding(builder, "MASTER_FENCED").severity).toBe("warning");
  });

  it("reports an error when the current master is fenced", () => {
    expect(requireFinding(withMaster({ fenced: true }), "MASTER_FENCED")).toMatchObject({
      severity: "error",
      message: "redis-master is fenced and does not accept writes until the Sentinels confirm it as master",
    });
  });

  it("reports a master that the Sentinels do not recognize", () => {
    const builder = createClusterBuilder()
      .down("redis-master")
      .master("redis-slave-1")
      .sentinels(3, {
        master: { host: "127.0.0.1", port: 6379 },
        masterNode: "redis-master",
      });
    expect(listProblems(builder)).toEqual(["MASTER_DOWN redis-master", "STALE_MASTER redis-slave-1"]);
  });

  it("reports a failover in progress while the Sentinels still return the old master", () => {
    const builder = createClusterBuilder()
      .down("redis-master")
      .master("redis-slave-1")
      .replica("redis-slave-2", { link: "down" })
      .sentinels(3, {
        master: { host: "127.0.0.1", port: 6379 },
        masterNode: "redis-master",
        flags: ["master", "o_down", "failover_in_progress"],
      });
    expect(listProblems(builder)).toEqual(["MASTER_DOWN redis-master", "FAILOVER_IN_PROGRESS"]);
    expect(requireFinding(builder, "MASTER_DOWN").action).toBe("vedette status --watch");
  });

  it("reports when the node that the Sentinels return is a replica", () => {
    const builder = createClusterBuilder()
      .replica("redis-master")
      .master("redis-slave-1")
      .sentinels(3, {
        master: { host: "127.0.0.1", port: 6379 },
        masterNode: "redis-master",
      });
    expect(listProblems(builder)).toEqual(["MASTER_IS_REPLICA redis-master", "STALE_MASTER redis-slave-1"]);
  });

  it("reports a master that is not a managed node", () => {
    const unmanaged = { host: "10.0.0.9", port: 6379 };
    const builder = createClusterBuilder()
      .replica("redis-master", { replicaOf: unmanaged })
      .sentinels(3, {
        master: unmanaged,
        masterNode: null,
        replicas: [
          {
            host: "127.0.0.1",
            port: 6379,
            flags: ["slave"],
            linkUp: true,
            priority: 100,
            offset: 1,
            runId: null,
          },
        ],
      });
    expect(listProblems(builder)).toEqual(["MASTER_UNKNOWN"]);
  });

  it("reports a master that rejects writes because it has too few replicas", () => {
    expect(listProblems(withMaster({ minReplicas: { toWrite: 1, good: 0 } }))).toEqual([
      "TOO_FEW_REPLICAS redis-master",
    ]);
    expect(listProblems(withMaster({ minReplicas: { toWrite: 1, good: 1 } }))).toEqual([]);
    const manuallyRaised = withMaster({ minReplicas: { toWrite: 5, good: 1 } });
    expect(requireFinding(manuallyRaised, "TOO_FEW_REPLICAS").action).toBe("vedette doctor --fix");
  });

  it("reports a master that is loading its data set as loading, not as down", () => {
    expect(listProblems(withMaster({ state: "loading" }))).toEqual(["NODE_LOADING redis-master"]);
    expect(requireFinding(withMaster({ state: "loading" }), "NODE_LOADING").severity).toBe("error");
  });
});

const HEALTHY_PERSISTENCE = {
  aofEnabled: true,
  lastSaveOk: true,
  lastAofWriteOk: true,
  lastAofRewriteOk: true,
};

describe("node findings", () => {
  const cases: [string, Parameters<ClusterBuilder["replica"]>[1], string[]][] = [
    ["is down", createUnreachableStatus("down"), ["NODE_DOWN"]],
    ["is crash-looping", { ...createUnreachableStatus("down"), isInBackoff: true }, ["NODE_CRASH_LOOP"]],
    ["hangs", createUnreachableStatus("unreachable"), ["NODE_UNREACHABLE"]],
    [
      "waits for safe start",
      createUnreachableStatus("waiting", "no Sentinel is responding"),
      ["NODE_WAITING"],
    ],
    ["rejects the password", { ...createUnreachableStatus("unreachable"), authError: true }, ["NODE_AUTH"]],
    ["is loading", { state: "loading", link: "down" }, ["NODE_LOADING"]],
    ["has lost its replication link", { link: "down", lagSeconds: 12 }, ["REPLICA_LINK_DOWN"]],
    ["is syncing", { link: "sync", priority: 0 }, ["REPLICA_SYNCING"]],
    [
      "fails to sync",
      { link: "sync", logErrors: { link: { message: "NOAUTH", cause: "wrong password" } } },
      ["REPLICA_LINK_DOWN"],
    ],
    ["lags by 10 MB", { lagBytes: 10_000_000 }, []],
    ["lags by more than 10 MB", { lagBytes: 10_000_001 }, ["REPLICA_LAGS"]],
    ["has received nothing for 10 s", { lagSeconds: 10 }, []],
    ["has received nothing for 11 s", { lagSeconds: 11 }, ["REPLICA_LAGS"]],
    [
      "replicates from the wrong master",
      { replicaOf: { host: "127.0.0.1", port: 6381 }, link: "down" },
      ["REPLICA_WRONG_MASTER"],
    ],
    ["is in sync but has priority 0", { priority: 0 }, ["REPLICA_NOT_PROMOTABLE"]],
    [
      "cannot save an RDB file",
      { persistence: { ...HEALTHY_PERSISTENCE, lastSaveOk: false } },
      ["SAVE_FAILING"],
    ],
    [
      "cannot write its AOF",
      { persistence: { ...HEALTHY_PERSISTENCE, lastAofWriteOk: false } },
      ["AOF_FAILING"],
    ],
    [
      "has AOF disabled and an outdated AOF error",
      { persistence: { ...HEALTHY_PERSISTENCE, aofEnabled: false, lastAofWriteOk: false } },
      ["AOF_OFF"],
    ],
    [
      "has AOF disabled during a full resync",
      { link: "sync", persistence: { ...HEALTHY_PERSISTENCE, aofEnabled: false } },
      ["REPLICA_SYNCING"],
    ],
  ];
  it.each([
    [100, false],
    [0, true],
  ])(
    "reports a disabled AOF at priority 0 only if that is the configured priority (%i)",
    (configuredPriority, isReported) => {
      const persistence = { ...HEALTHY_PERSISTENCE, aofEnabled: false };
      const { topology, snapshot } = createClusterBuilder()
        .master("redis-master")
        .replica("redis-slave-1", { priority: 0, persistence }, { configuredPriority })
        .sentinels(3);
      expect(evaluateFindings(topology, snapshot).some(({ code }) => code === "AOF_OFF")).toBe(isReported);
    },
  );

  it.each(cases)("reports the expected findings for a replica that %s", (_, status, codes) => {
    expect(listProblems(withReplica(status))).toEqual(codes.map((code) => `${code} redis-slave-1`));
  });

  it("names the actual and the expected master of a replica that follows an unknown server", () => {
    const builder = withReplica({ replicaOf: { host: "nowhere.invalid", port: 6379 }, link: "down" });
    expect(requireFinding(builder, "REPLICA_WRONG_MASTER")).toMatchObject({
      message: "redis-slave-1 replicates from nowhere.invalid:6379, expected redis-master",
      action: expect.stringContaining("vedette restart redis-slave-1"),
    });
  });

  it("accepts priority 0 on a replica that is configured never to be promoted", () => {
    expect(listProblems(withReplica({ priority: 0 }, { configuredPriority: 0 }))).toEqual([]);
  });

  it("suggests a command for a down node based on the supervisor's state and the desired state", () => {
    const down = createUnreachableStatus("down");
    expect(requireFinding(withReplica(down), "NODE_DOWN").action).toBe("vedette logs redis-slave-1");
    expect(requireFinding(withReplica(down).supervisor({ running: false }), "NODE_DOWN").action).toBe(
      "vedette up",
    );
    const stopped = requireFinding(withReplica({ ...down, shouldRun: false }), "NODE_DOWN");
    expect(stopped).toMatchObject({ action: "vedette start redis-slave-1" });
    expect(stopped.message).toContain("stopped manually");
  });

  it.each([true, false])(
    "says that the pod starts a down node on Kubernetes (supervisor running: %s)",
    (running) => {
      const { topology, snapshot } = withReplica(createUnreachableStatus("down")).supervisor({ running });
      const findings = evaluateFindings({ ...topology, runtime: "kubernetes" }, snapshot);
      expect(findings.find(({ code }) => code === "NODE_DOWN")?.message).toMatch(
        /; its pod starts it automatically$/,
      );
    },
  );

  it("reports a replica with a different version", () => {
    expect(listProblems(withReplica({ version: "7.2.4" }))).toEqual(["VERSION_MIX"]);
  });
});

describe("Sentinel findings", () => {
  it("reports a lost quorum when two of three Sentinels are down", () => {
    const builder = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinel("redis-sentinel-1", { quorumOk: false, quorumMessage: "NOQUORUM 1 usable Sentinels." })
      .sentinelDown("redis-sentinel-2")
      .sentinelDown("redis-sentinel-3");
    expect(listProblems(builder)).toEqual([
      "NO_QUORUM",
      "SENTINEL_DOWN redis-sentinel-2",
      "SENTINEL_DOWN redis-sentinel-3",
    ]);
  });

  it("reports a write outage when the master is down and two Sentinels hang", () => {
    const builder = createClusterBuilder()
      .down("redis-master")
      .replica("redis-slave-1")
      .sentinel("redis-sentinel-1", { masterNode: "redis-master" })
      .sentinelDown("redis-sentinel-2", { pid: 12 })
      .sentinelDown("redis-sentinel-3", { pid: 13 });
    expect(requireFinding(builder, "NO_QUORUM")).toMatchObject({
      message: expect.stringContaining(
        "the last known master, redis-master, is not responding, so no node accepts writes",
      ),
      action: "vedette restart redis-sentinel-2, then vedette restart redis-sentinel-3",
    });
  });

  it("advises vedette up when the master and two Sentinels have exited and no supervisor runs", () => {
    const builder = createClusterBuilder()
      .down("redis-master")
      .replica("redis-slave-1")
      .sentinel("redis-sentinel-1", { masterNode: "redis-master" })
      .sentinelDown("redis-sentinel-2")
      .sentinelDown("redis-sentinel-3")
      .supervisor({ running: false });
    expect(requireFinding(builder, "NO_QUORUM").action).toBe("vedette up");
    expect(requireFinding(builder, "NODE_DOWN")).toMatchObject({
      message: expect.stringContaining("redis-master is not running"),
      action: "vedette up",
    });
  });

  it("keeps the quorum when one of three Sentinels is down", () => {
    const builder = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(2)
      .sentinelDown("redis-sentinel-3");
    expect(listProblems(builder)).toEqual(["SENTINEL_DOWN redis-sentinel-3"]);
  });

  it("reports no master when each Sentinel returns a different one", () => {
    const withMasterPort = (port: number) => ({ master: { host: "127.0.0.1", port } });
    const builder = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .replica("redis-slave-2")
      .sentinel("redis-sentinel-1", withMasterPort(6379))
      .sentinel("redis-sentinel-2", { ...withMasterPort(6380), masterNode: "redis-slave-1" })
      .sentinel("redis-sentinel-3", { ...withMasterPort(6381), masterNode: "redis-slave-2" });
    expect(listProblems(builder)).toEqual(["NO_MASTER"]);
    expect(requireFinding(builder, "NO_MASTER").message).toContain("redis-sentinel-2 reports redis-slave-1");
  });

  const cases: [string, Parameters<ClusterBuilder["sentinel"]>[1], string[]][] = [
    [
      "returns a different master",
      { master: { host: "127.0.0.1", port: 6380 }, masterNode: "redis-slave-1" },
      ["SENTINELS_DISAGREE"],
    ],
    ["is in TILT mode", { tilt: true }, ["SENTINEL_TILT redis-sentinel-3"]],
    [
      "had its clock set back by 2 h",
      { lastPingReplyMs: -7_196_683 },
      ["SENTINEL_CLOCK_SET_BACK redis-sentinel-3"],
    ],
    ["had its clock set back by a few seconds", { lastPingReplyMs: -9_000 }, []],
    ["considers the master down", { flags: ["master", "s_down"] }, ["SENTINEL_SEES_DOWN redis-sentinel-3"]],
    ["knows no replica", { replicas: [] }, ["SENTINEL_MISSES_REPLICA redis-sentinel-3"]],
    [
      "has no link to a peer",
      { peers: [{ host: "127.0.0.1", port: 26379, up: false, lastPingReplyMs: 60_000 }] },
      ["SENTINEL_MISSES_PEER redis-sentinel-3"],
    ],
    ["knows too few peers", { otherSentinels: 1 }, ["SENTINEL_MISSES_PEER redis-sentinel-3"]],
    ["knows too many peers", { otherSentinels: 3 }, ["SENTINEL_STALE_ENTRY redis-sentinel-3"]],
    [
      "fails CKQUORUM",
      { quorumOk: false, quorumMessage: "NOQUORUM 1 usable Sentinels." },
      ["NO_QUORUM redis-sentinel-3"],
    ],
    [
      "monitors no master",
      { master: null, masterNode: null, epoch: null, flags: [], quorumOk: false },
      ["SENTINEL_NOT_MONITORING redis-sentinel-3"],
    ],
    [
      "rejects the password",
      { up: false, authError: true, master: null, epoch: null, reason: "NOAUTH" },
      ["NODE_AUTH redis-sentinel-3"],
    ],
    [
      "is crash-looping",
      { up: false, isInBackoff: true, master: null, epoch: null, pid: null },
      ["NODE_CRASH_LOOP redis-sentinel-3"],
    ],
  ];
  it.each(cases)("reports the expected findings for a Sentinel that %s", (_, status, expected) => {
    expect(listProblems(withSentinel(status))).toEqual(expected);
  });

  it.each<[Finding["code"], Parameters<ClusterBuilder["sentinel"]>[1], string]>([
    ["SENTINEL_TILT", { tilt: true }, "TILT"],
    ["SENTINEL_MISSES_REPLICA", { replicas: [] }, "has not discovered redis-slave-1"],
    ["SENTINEL_MISSES_PEER", { otherSentinels: 0 }, "has discovered 0 other Sentinels, expected 2"],
  ])("advises waiting for %s to clear", (code, status, message) => {
    expect(requireFinding(withSentinel(status), code)).toMatchObject({
      message: expect.stringContaining(message),
      action: expect.stringContaining("vedette status --watch"),
    });
  });

  it("tolerates a missing link to a Sentinel for 10 s after that Sentinel starts", () => {
    const peers = [{ host: "127.0.0.1", port: 26379, up: false, lastPingReplyMs: 60_000 }];
    const listProblemsAtUptime = (uptimeSeconds: number) =>
      listProblems(
        createClusterBuilder()
          .master("redis-master")
          .replica("redis-slave-1")
          .sentinels(2, { uptimeSeconds })
          .sentinel("redis-sentinel-3", { peers }),
      );
    expect(listProblemsAtUptime(9)).toEqual([]);
    expect(listProblemsAtUptime(10)).toEqual(["SENTINEL_MISSES_PEER redis-sentinel-3"]);
  });

  it("reports a Sentinel with an older config epoch", () => {
    const builder = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(2, { epoch: 3 })
      .sentinel("redis-sentinel-3", { epoch: 2 });
    expect(listProblems(builder)).toEqual(["SENTINELS_DISAGREE"]);
  });

  it("reports a stale entry for a replica that was removed from the topology", () => {
    const removed = {
      host: "127.0.0.1",
      port: 6399,
      flags: ["slave", "s_down"],
      linkUp: false,
      priority: 100,
      offset: 1,
      runId: null,
    };
    const known = {
      host: "127.0.0.1",
      port: 6380,
      flags: ["slave"],
      linkUp: true,
      priority: 100,
      offset: 1,
      runId: null,
    };
    expect(listProblems(withSentinel({ replicas: [known, removed] }))).toEqual([
      "SENTINEL_STALE_ENTRY redis-sentinel-3",
    ]);
  });
});

describe("cluster-wide findings", () => {
  const stoppedNode = { shouldRun: false };
  const stoppedSentinel = { shouldRun: false, pid: null };

  it("reports a single NOT_STARTED finding for a cluster that was never started", () => {
    const builder = createClusterBuilder()
      .down("redis-master", stoppedNode)
      .down("redis-slave-1", stoppedNode)
      .sentinelDown("redis-sentinel-1", stoppedSentinel)
      .supervisor({ running: false });
    expect(getFindings(builder)).toMatchObject([
      { code: "NOT_STARTED", severity: "error", action: "vedette up" },
    ]);
  });

  it("reports a single ALL_DOWN finding when a started cluster has no running process", () => {
    const builder = createClusterBuilder()
      .down("redis-master")
      .down("redis-slave-1")
      .sentinelDown("redis-sentinel-1");
    expect(getFindings(builder).map(({ code }) => code)).toEqual(["ALL_DOWN"]);
  });

  it("reports individual nodes as down when one process is still running", () => {
    const builder = createClusterBuilder()
      .down("redis-master", stoppedNode)
      .down("redis-slave-1", stoppedNode)
      .sentinel("redis-sentinel-1");
    expect(getFindings(builder).map(({ code }) => code)).toContain("NODE_DOWN");
  });

  it("reports a supervisor that is not running", () => {
    expect(listProblems(buildDefaultCluster().supervisor({ running: false, pid: null }))).toEqual([
      "SUPERVISOR_DOWN",
    ]);
  });

  it.for([
    { running: "allkeys-lru", configured: "noeviction", isReported: true },
    { running: "noeviction", configured: "allkeys-lru", isReported: false },
  ])("reports the eviction policy $running, not an unapplied edit", ({ running, configured, isReported }) => {
    const builder = createClusterBuilder()
      .master("a", { evictionPolicy: running }, { directives: { "maxmemory-policy": [configured] } })
      .sentinels(3);
    expect(getFindings(builder).some(({ code }) => code === "EVICTION_ENABLED")).toBe(isReported);
  });

  it("reports informational findings for a minimal cluster", () => {
    const builder = createClusterBuilder()
      .master(
        "redis-master",
        {},
        { appendOnly: false, directives: { save: [""], "maxmemory-policy": ["allkeys-lru"] } },
      )
      .sentinels(1);
    expect(getFindings(builder).map(({ code, severity }) => `${code} ${severity}`)).toEqual([
      "FEW_SENTINELS info",
      "NO_REPLICAS info",
      "EVICTION_ENABLED info",
      "PERSISTENCE_OFF info",
    ]);
    expect(
      getFindings(
        createClusterBuilder()
          .master("a", {}, { host: "10.0.0.1" })
          .replica("b", {}, { host: "10.0.0.2" })
          .sentinels(3),
      ),
    ).toEqual([]);
  });

  it("reports disabled persistence when the last `save` directive clears the earlier ones", () => {
    const builder = createClusterBuilder().master("a", {}, { appendOnly: false }).sentinels(1);
    const { topology, snapshot } = builder;
    const getCodesForSaves = (...saves: string[][]) => {
      const directives = saves.map((args) => ({ name: "save", args, origin: { from: "default" as const } }));
      const redis = {
        ...topology.redis,
        nodes: [{ ...topology.redis.nodes[0], directives }] as Topology["redis"]["nodes"],
      };
      return evaluateFindings({ ...topology, redis }, snapshot).map(({ code }) => code);
    };
    expect(getCodesForSaves(["3600", "1"], [""])).toContain("PERSISTENCE_OFF");
    expect(getCodesForSaves([""], ["3600", "1"])).not.toContain("PERSISTENCE_OFF");
  });

  it("reports when one host runs a majority of the Sentinels", () => {
    const { topology, snapshot } = buildDefaultCluster();
    const getMessageForHosts = (...hosts: string[]) => {
      const ids = topology.sentinel.nodes.map(({ id }, index) => [id, hosts[index] ?? ""] as const);
      return evaluateFindings(topology, { ...snapshot, hostByNode: new Map(ids) }).find(
        ({ code }) => code === "SENTINELS_COLOCATED",
      )?.message;
    };
    expect(getMessageForHosts("m1", "m2", "m3")).toBeUndefined();
    expect(getMessageForHosts("m1", "m2", "m2")).toMatch(/redis-sentinel-2 and redis-sentinel-3 are on m2/);
  });

  it("reports data nodes that share a host whose loss would stop or lose writes", () => {
    const { snapshot } = buildDefaultCluster();
    const getMessageForHosts = (durability: string, ...hosts: string[]) => {
      const { topology } = parseTopology(`durability: ${durability}`, "/srv/vedette.yaml", "vedette.yaml");
      const ids = topology.redis.nodes.map(({ id }, index) => [id, hosts[index] ?? ""] as const);
      return evaluateFindings(topology, { ...snapshot, hostByNode: new Map(ids) }).find(
        ({ code }) => code === "NODES_COLOCATED",
      )?.message;
    };
    expect(getMessageForHosts("confirmed", "m1", "m2", "m3", "m1")).toMatch(
      /redis-master and redis-slave-3 are on m1/,
    );
    expect(getMessageForHosts("confirmed", "m1", "m2", "m3", "m4")).toBeUndefined();
    expect(getMessageForHosts("fenced", "m1", "m2", "m3", "m1")).toBeUndefined();
    expect(getMessageForHosts("fenced", "m1", "m2", "m2", "m2")).toMatch(/are on m2/);
    expect(getMessageForHosts("async", "m1", "m2", "m2", "m2")).toBeUndefined();
    expect(getMessageForHosts("async", "m1", "m1", "m2", "m2")).toBeUndefined();
  });

  it("names the way out if up would be refused because of an edit that is not applied", () => {
    const { topology, snapshot } = buildDefaultCluster().supervisor({ running: false });
    const getAction = (unappliedChanges: string | null) =>
      evaluateFindings(topology, { ...snapshot, unappliedChanges }).find(
        ({ code }) => code === "SUPERVISOR_DOWN",
      )?.action;
    expect(getAction(null)).toBe("vedette up");
    expect(getAction("the ports have changed")).toMatch(/^first undo the edit .*--all-at-once.*vedette up/);
  });

  it("sorts errors before warnings and warnings before informational findings", () => {
    const builder = withReplica({ link: "down" }).supervisor({ running: false });
    const severities = getFindings(builder).map(({ severity }) => severity);
    expect(severities).toEqual(
      [...severities].sort(
        (a, b) => ["error", "warning", "info"].indexOf(a) - ["error", "warning", "info"].indexOf(b),
      ),
    );
    expect(new Set(severities).size).toBeGreaterThan(1);
  });
});

it("advises waiting for the Sentinels only if they know the replica that follows the wrong master", () => {
  const createChain = () =>
    createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { replicaOf: { host: "127.0.0.1", port: 6381 } })
      .replica("redis-slave-2");
  const getAction = (builder: ClusterBuilder) => requireFinding(builder, "REPLICA_WRONG_MASTER").action;
  expect(getAction(createChain().sentinels(3))).toContain("wait for the Sentinels");
  expect(getAction(createChain().sentinels(3, { replicas: [] }))).toBe("run vedette restart redis-slave-1");
});

it.each([
  ["master", /^copy any keys/],
  ["s_down", /^leave redis-slave-1 running/],
])(
  "protects the data of a replica that follows another server if an external master has the flag %s",
  (flag, action) => {
    const builder = createClusterBuilder()
      .replica("redis-slave-1", { replicaOf: { host: "10.0.0.9", port: 6379 } })
      .sentinels(3, { replicas: [], flags: [flag] })
      .reportedMaster({ host: "10.0.0.8", port: 6379, node: null });
    expect(requireFinding(builder, "REPLICA_WRONG_MASTER").action).toMatch(action);
  },
);

it.each<[string, Partial<RedisStatus>, RegExp]>([
  ["is down", createUnreachableStatus("down"), /^leave redis-slave-1 running/],
  ["has another history", { replId: "other" }, /^copy any keys that only redis-slave-1 has/],
])("protects the data of a replica that follows another server if the master %s", (_, master, action) => {
  const builder = createClusterBuilder()
    .master("redis-master", master)
    .replica("redis-slave-1", { replicaOf: { host: "10.0.0.9", port: 6379 } })
    .sentinels(3, { replicas: [] });
  expect(requireFinding(builder, "REPLICA_WRONG_MASTER").action).toMatch(action);
  expect(getFindings(builder).map(({ code }) => code)).not.toContain("SENTINEL_MISSES_REPLICA");
});
