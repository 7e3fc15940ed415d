import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
  buildDefaultCluster,
} from "../../test/kit/cluster.ts";
import { parseTopology } from "../topology/load.ts";
import type { Topology } from "../topology/model.ts";
import { DOCTOR_CODES } from "./doctor/diagnosis.ts";
import { FINDING_CODES, type Finding } from "./finding.ts";
import { evaluateFindings } from "./findings.ts";

type ClusterBuilder = ReturnType<typeof createClusterBuilder>;

/** Everything above advice, as `CODE node`. */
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

/** A cluster of which one replica is as given. */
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
  it("has advice only", () => {
    expect(listProblems(buildDefaultCluster())).toEqual([]);
    expect(getFindings(buildDefaultCluster()).map(({ code }) => code)).toEqual(["ONE_HOST"]);
  });

  it("is healthy whatever the nodes are called and whoever is master", () => {
    const builder = createClusterBuilder()
      .replica("redis-master")
      .replica("redis-slave-1")
      .master("redis-slave-2")
      .sentinels(3);
    expect(listProblems(builder)).toEqual([]);
  });

  it("does not mind a full cache, but a full store", () => {
    const full = { memoryBytes: 260_000_000 };
    expect(listProblems(withMaster(full))).toEqual([]);
    const store = { ...full, evictionPolicy: "noeviction" };
    expect(listProblems(withMaster(store))).toEqual(["MEMORY_HIGH redis-master"]);
    const { topology, snapshot } = withMaster({ ...store, memoryBytes: 268_435_456 });
    expect(evaluateFindings(topology, snapshot)).toContainEqual(
      expect.objectContaining({
        severity: "error",
        message: expect.stringContaining("refuses writes (OOM)"),
      }),
    );
    expect(listProblems(withMaster({ memoryBytes: 260_000_000, maxMemoryBytes: 0 }))).toEqual([]);
    expect(listProblems(withReplica({ memoryBytes: 260_000_000 }))).toEqual([]);
  });
});

describe("a master", () => {
  it("that is down: one finding, and none about the links that went with it", () => {
    const builder = createClusterBuilder()
      .down("redis-master")
      .replica("redis-slave-1", { link: "down", lagSeconds: 3, follows: { host: "127.0.0.1", port: 6379 } })
      .sentinels(3, {
        master: { host: "127.0.0.1", port: 6379 },
        masterNode: "redis-master",
        flags: ["master", "s_down"],
      });
    expect(listProblems(builder)).toEqual(["MASTER_DOWN redis-master"]);
    expect(requireFinding(builder, "MASTER_DOWN").message).toContain(
      "promote a replica once it has been silent for 5s",
    );
  });

  it("that hangs: its replicas' silence is no lag of theirs", () => {
    const builder = createClusterBuilder()
      .master("redis-master", {
        ...createUnreachableStatus("unreachable", "INFO 127.0.0.1:6379: timed out after 500 ms"),
      })
      .replica("redis-slave-1", {
        lagSeconds: 30,
        lagBytes: null,
        follows: { host: "127.0.0.1", port: 6379 },
      })
      .sentinels(3, { master: { host: "127.0.0.1", port: 6379 }, masterNode: "redis-master" });
    expect(listProblems(builder)).toEqual(["MASTER_DOWN redis-master"]);
    expect(requireFinding(builder, "MASTER_DOWN").message).toContain("timed out after 500 ms");
  });

  it("that is full: no failover comes of it, and the finding does not promise one", () => {
    const full = createUnreachableStatus(
      "unreachable",
      "INFO 127.0.0.1:6379: ERR max number of clients reached",
    );
    const builder = withMaster(full, { directives: { maxclients: ["60"] } });
    expect(listProblems(builder)).toEqual(["NODE_FULL redis-master"]);
    expect(requireFinding(builder, "NODE_FULL").message).toContain("(maxclients 60)");
  });

  it("that is nearly full, or a Sentinel that is", () => {
    expect(listProblems(withMaster({ clients: 81, maxClients: 100 }))).toEqual(["NODE_CROWDED redis-master"]);
    expect(listProblems(withMaster({ clients: 80, maxClients: 100 }))).toEqual([]);
    const builder = buildDefaultCluster().sentinel("redis-sentinel-4", { clients: 55, maxClients: 60 });
    expect(requireFinding(builder, "NODE_CROWDED")).toMatchObject({
      node: "redis-sentinel-4",
      action: expect.stringContaining(
        "raise sentinel.config.maxclients in vedette.yaml, then vedette restart redis-sentinel-4",
      ),
    });
  });

  it("that is down beside replicas that may not be promoted: nobody need wait for the Sentinels", () => {
    const reportedMaster = { master: { host: "127.0.0.1", port: 6379 }, masterNode: "redis-master" };
    const builder = createClusterBuilder()
      .down("redis-master")
      .replica("a", { priority: 0 })
      .down("b")
      .sentinels(3, reportedMaster);
    const { message, action } = requireFinding(builder, "MASTER_DOWN");
    expect(message).toContain("no failover can happen: no replica that is up may be promoted");
    expect(action).toBe("vedette start redis-master");
  });

  it("that is down while no failover can happen: the action is to start it", () => {
    const reportedMaster = { master: { host: "127.0.0.1", port: 6379 }, masterNode: "redis-master" };
    const buildCluster = (flags: string[]) =>
      createClusterBuilder()
        .down("redis-master")
        .sentinels(3, { ...reportedMaster, flags });
    // A Sentinel begins one, and finds nobody.
    for (const flags of [["master"], ["master", "o_down", "failover_in_progress"]])
      expect(requireFinding(buildCluster(flags), "MASTER_DOWN").action).toBe("vedette start redis-master");
  });

  it("beside a named one, both writable", () => {
    const builder = createClusterBuilder()
      .master("redis-slave-1")
      .master("redis-master")
      .replica("redis-slave-2")
      .sentinels(3);
    expect(listProblems(builder)).toEqual(["TWO_MASTERS redis-master"]);
    expect(requireFinding(builder, "TWO_MASTERS").message).toContain("redis-slave-1 is the named one");
  });

  it("beside a named one, but fenced: no second place for writes", () => {
    const builder = createClusterBuilder()
      .master("redis-slave-1")
      .master("redis-master", { fenced: true })
      .sentinels(3);
    expect(listProblems(builder)).toEqual(["MASTER_FENCED redis-master"]);
    expect(requireFinding(builder, "MASTER_FENCED").severity).toBe("warning");
  });

  it("that is named and fenced takes no writes: an error", () => {
    expect(requireFinding(withMaster({ fenced: true }), "MASTER_FENCED").severity).toBe("error");
  });

  it("that nobody names", () => {
    const builder = createClusterBuilder()
      .down("redis-master")
      .master("redis-slave-1")
      .sentinels(3, {
        master: { host: "127.0.0.1", port: 6379 },
        masterNode: "redis-master",
      });
    expect(listProblems(builder)).toEqual(["MASTER_DOWN redis-master", "MASTER_NOT_NAMED redis-slave-1"]);
  });

  it("that was promoted while the failover is not told yet", () => {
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

  it("that is named but is a replica", () => {
    const builder = createClusterBuilder()
      .replica("redis-master")
      .master("redis-slave-1")
      .sentinels(3, {
        master: { host: "127.0.0.1", port: 6379 },
        masterNode: "redis-master",
      });
    expect(listProblems(builder)).toEqual([
      "MASTER_IS_REPLICA redis-master",
      "MASTER_NOT_NAMED redis-slave-1",
    ]);
  });

  it("that is no node of ours", () => {
    const unmanaged = { host: "10.0.0.9", port: 6379 };
    const builder = createClusterBuilder()
      .replica("redis-master", { follows: unmanaged })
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

  it("that refuses writes for want of replicas", () => {
    expect(listProblems(withMaster({ minReplicas: { toWrite: 1, good: 0 } }))).toEqual([
      "TOO_FEW_REPLICAS redis-master",
    ]);
    expect(listProblems(withMaster({ minReplicas: { toWrite: 1, good: 1 } }))).toEqual([]);
    const manuallyRaised = withMaster({ minReplicas: { toWrite: 5, good: 1 } });
    expect(requireFinding(manuallyRaised, "TOO_FEW_REPLICAS").action).toBe("vedette doctor --fix");
  });

  it("that loads is not down", () => {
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

describe("a node", () => {
  const cases: [string, Parameters<ClusterBuilder["replica"]>[1], string[]][] = [
    ["down", createUnreachableStatus("down"), ["NODE_DOWN"]],
    ["given up", { ...createUnreachableStatus("down"), gaveUp: true }, ["NODE_GAVE_UP"]],
    ["hung", createUnreachableStatus("unreachable"), ["NODE_UNREACHABLE"]],
    ["waiting for safe start", createUnreachableStatus("waiting", "no Sentinel answers"), ["NODE_WAITING"]],
    ["rejecting our password", { ...createUnreachableStatus("unreachable"), authError: true }, ["NODE_AUTH"]],
    ["loading", { state: "loading", link: "down" }, ["NODE_LOADING"]],
    ["without its link", { link: "down", lagSeconds: 12 }, ["REPLICA_LINK_DOWN"]],
    ["syncing", { link: "sync", priority: 0 }, ["REPLICA_SYNCING"]],
    ["whose syncing fails", { link: "sync", complaints: { link: "NOAUTH" } }, ["REPLICA_LINK_DOWN"]],
    ["behind by 10 MB", { lagBytes: 10_000_000 }, []],
    ["behind by more than 10 MB", { lagBytes: 10_000_001 }, ["REPLICA_LAGS"]],
    ["silent for 10 s", { lagSeconds: 10 }, []],
    ["silent for 11 s", { lagSeconds: 11 }, ["REPLICA_LAGS"]],
    [
      "of the wrong master",
      { follows: { host: "127.0.0.1", port: 6381 }, link: "down" },
      ["REPLICA_WRONG_MASTER"],
    ],
    ["synced but at priority 0", { priority: 0 }, ["REPLICA_NOT_PROMOTABLE"]],
    ["that cannot save", { persistence: { ...HEALTHY_PERSISTENCE, lastSaveOk: false } }, ["SAVE_FAILING"]],
    [
      "that cannot append",
      { persistence: { ...HEALTHY_PERSISTENCE, lastAofWriteOk: false } },
      ["AOF_FAILING"],
    ],
    [
      "that appends no more, whose last AOF state is old news",
      { persistence: { ...HEALTHY_PERSISTENCE, aofEnabled: false, lastAofWriteOk: false } },
      ["AOF_OFF"],
    ],
    [
      "that appends nothing while it copies its master",
      { link: "sync", persistence: { ...HEALTHY_PERSISTENCE, aofEnabled: false } },
      ["REPLICA_SYNCING"],
    ],
  ];
  it.each(cases)("%s", (_, status, codes) => {
    expect(listProblems(withReplica(status))).toEqual(codes.map((code) => `${code} redis-slave-1`));
  });

  it("that is never to be promoted may have priority 0", () => {
    expect(listProblems(withReplica({ priority: 0 }, { configuredPriority: 0 }))).toEqual([]);
  });

  it("tells what to type: who restarts it depends on who runs and what was asked", () => {
    const down = createUnreachableStatus("down");
    expect(requireFinding(withReplica(down), "NODE_DOWN").action).toBe("vedette logs redis-slave-1");
    expect(requireFinding(withReplica(down).supervisor({ running: false }), "NODE_DOWN").action).toBe(
      "vedette up",
    );
    const stopped = requireFinding(withReplica({ ...down, wanted: false }), "NODE_DOWN");
    expect(stopped).toMatchObject({ action: "vedette start redis-slave-1" });
    expect(stopped.message).toContain("on request");
  });

  it("of another version", () => {
    expect(listProblems(withReplica({ version: "7.2.4" }))).toEqual(["VERSION_MIX"]);
  });
});

describe("Sentinels", () => {
  it("too few to decide", () => {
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

  it("too few to decide, while the last master is gone and two of them hang", () => {
    const builder = createClusterBuilder()
      .down("redis-master")
      .replica("redis-slave-1")
      .sentinel("redis-sentinel-1", { masterNode: "redis-master" })
      .sentinelDown("redis-sentinel-2", { pid: 12 })
      .sentinelDown("redis-sentinel-3", { pid: 13 });
    expect(requireFinding(builder, "NO_QUORUM")).toMatchObject({
      message: expect.stringContaining(
        "redis-master, the last master, does not answer, so that nobody takes writes",
      ),
      action: "vedette restart redis-sentinel-2, then vedette restart redis-sentinel-3",
    });
  });

  it("one of three down still decides", () => {
    const builder = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(2)
      .sentinelDown("redis-sentinel-3");
    expect(listProblems(builder)).toEqual(["SENTINEL_DOWN redis-sentinel-3"]);
  });

  it("all of another opinion", () => {
    const withMasterPort = (port: number) => ({ master: { host: "127.0.0.1", port } });
    const builder = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .replica("redis-slave-2")
      .sentinel("redis-sentinel-1", withMasterPort(6379))
      .sentinel("redis-sentinel-2", { ...withMasterPort(6380), masterNode: "redis-slave-1" })
      .sentinel("redis-sentinel-3", { ...withMasterPort(6381), masterNode: "redis-slave-2" });
    expect(listProblems(builder)).toEqual(["NO_MASTER"]);
    expect(requireFinding(builder, "NO_MASTER").message).toContain("redis-sentinel-2 names redis-slave-1");
  });

  const cases: [string, Parameters<ClusterBuilder["sentinel"]>[1], string[]][] = [
    [
      "of another opinion",
      { master: { host: "127.0.0.1", port: 6380 }, masterNode: "redis-slave-1" },
      ["SENTINELS_DISAGREE"],
    ],
    ["in TILT", { tilt: true }, ["SENTINEL_TILT redis-sentinel-3"]],
    ["whose clock was set back by 2 h", { silentMs: -7_196_683 }, ["SENTINEL_CLOCK redis-sentinel-3"]],
    ["whose clock is right again in a moment", { silentMs: -9_000 }, []],
    [
      "that holds the master for down",
      { flags: ["master", "s_down"] },
      ["SENTINEL_SEES_DOWN redis-sentinel-3"],
    ],
    ["that knows no replica", { replicas: [] }, ["SENTINEL_MISSES_REPLICA redis-sentinel-3"]],
    [
      "that has no link to a peer",
      { peers: [{ host: "127.0.0.1", port: 26379, up: false, silentMs: 60_000 }] },
      ["SENTINEL_MISSES_PEER redis-sentinel-3"],
    ],
    ["that knows one peer", { otherSentinels: 1 }, ["SENTINEL_MISSES_PEER redis-sentinel-3"]],
    ["that knows three peers", { otherSentinels: 3 }, ["SENTINEL_STALE_ENTRY redis-sentinel-3"]],
    [
      "without a quorum of its own",
      { quorumOk: false, quorumMessage: "NOQUORUM 1 usable Sentinels." },
      ["NO_QUORUM redis-sentinel-3"],
    ],
    [
      "that watches nothing",
      { master: null, masterNode: null, epoch: null, flags: [], quorumOk: false },
      ["SENTINEL_NOT_MONITORING redis-sentinel-3"],
    ],
    [
      "that rejects us",
      { up: false, authError: true, master: null, epoch: null, reason: "NOAUTH" },
      ["SENTINEL_AUTH redis-sentinel-3"],
    ],
    [
      "given up",
      { up: false, gaveUp: true, master: null, epoch: null, pid: null },
      ["NODE_GAVE_UP redis-sentinel-3"],
    ],
  ];
  it.each(cases)("one %s", (_, status, expected) => {
    expect(listProblems(withSentinel(status))).toEqual(expected);
  });

  it("that has only just started is not missed by one that has no link to it yet", () => {
    const peers = [{ host: "127.0.0.1", port: 26379, up: false, silentMs: 60_000 }];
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

  it("of older news than the others", () => {
    const builder = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(2, { epoch: 3 })
      .sentinel("redis-sentinel-3", { epoch: 2 });
    expect(listProblems(builder)).toEqual(["SENTINELS_DISAGREE"]);
  });

  it("that remember a replica which is gone from the topology", () => {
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

describe("the cluster", () => {
  const stoppedNode = { wanted: false };
  const stoppedSentinel = { wanted: false, pid: null };

  it("that was never started has one finding", () => {
    const builder = createClusterBuilder()
      .down("redis-master", stoppedNode)
      .down("redis-slave-1", stoppedNode)
      .sentinelDown("redis-sentinel-1", stoppedSentinel)
      .supervisor({ running: false });
    expect(getFindings(builder)).toMatchObject([
      { code: "NOT_STARTED", severity: "error", action: "vedette up" },
    ]);
  });

  it("that should run and of which nothing runs has one too", () => {
    const builder = createClusterBuilder()
      .down("redis-master")
      .down("redis-slave-1")
      .sentinelDown("redis-sentinel-1");
    expect(getFindings(builder).map(({ code }) => code)).toEqual(["ALL_DOWN"]);
  });

  it("is not `not started` when a single process is there", () => {
    const builder = createClusterBuilder()
      .down("redis-master", stoppedNode)
      .down("redis-slave-1", stoppedNode)
      .sentinel("redis-sentinel-1");
    expect(getFindings(builder).map(({ code }) => code)).toContain("NODE_DOWN");
  });

  it("misses its steward", () => {
    expect(listProblems(buildDefaultCluster().supervisor({ running: false, pid: null }))).toEqual([
      "STEWARD_DOWN",
    ]);
  });

  it("gets advice on what it is too small for", () => {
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
      "EVICTION info",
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

  it("tells of a node whose last `save` takes back those before it", () => {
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

  it("tells of Sentinels that would go with one machine", () => {
    const { topology, snapshot } = buildDefaultCluster();
    const getMessageForHosts = (...hosts: string[]) => {
      const ids = topology.sentinel.nodes.map(({ id }, index) => [id, hosts[index] ?? ""] as const);
      return evaluateFindings(topology, { ...snapshot, machines: new Map(ids) }).find(
        ({ code }) => code === "SENTINELS_TOGETHER",
      )?.message;
    };
    expect(getMessageForHosts("m1", "m2", "m3")).toBeUndefined();
    expect(getMessageForHosts("m1", "m2", "m2")).toMatch(/redis-sentinel-2 and redis-sentinel-3 are on m2/);
  });

  it("tells of data nodes without which nobody would take writes", () => {
    const { snapshot } = buildDefaultCluster();
    const getMessageForHosts = (durability: string, ...hosts: string[]) => {
      const { topology } = parseTopology(`durability: ${durability}`, "/srv/vedette.yaml", "vedette.yaml");
      const ids = topology.redis.nodes.map(({ id }, index) => [id, hosts[index] ?? ""] as const);
      return evaluateFindings(topology, { ...snapshot, machines: new Map(ids) }).find(
        ({ code }) => code === "NODES_TOGETHER",
      )?.message;
    };
    expect(getMessageForHosts("confirmed", "m1", "m2", "m3", "m1")).toMatch(
      /redis-master and redis-slave-3 are on m1/,
    );
    expect(getMessageForHosts("confirmed", "m1", "m2", "m3", "m4")).toBeUndefined();
    expect(getMessageForHosts("fenced", "m1", "m2", "m3", "m1")).toBeUndefined();
    expect(getMessageForHosts("fenced", "m1", "m2", "m2", "m2")).toMatch(/are on m2/);
    expect(getMessageForHosts("async", "m1", "m2", "m2", "m2")).toMatch(
      /are on m2: when that machine is cut off/,
    );
    expect(getMessageForHosts("async", "m1", "m1", "m2", "m2")).toBeUndefined();
  });

  it("tells errors before warnings before advice", () => {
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

describe("docs/findings.md", () => {
  it("explains every code and no other, in the same order", () => {
    const text = readFileSync(new URL("../../docs/findings.md", import.meta.url), "utf8");
    const documented = [...text.matchAll(/^### ([A-Z_]+)$/gm)].map((match) => match[1]);
    expect(documented).toEqual([...FINDING_CODES, ...DOCTOR_CODES]);
  });
});
