import { describe, expect, it } from "vitest";
import { createClusterBuilder, buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { RedisError, type RedisErrorKind } from "../../redis/redis-error.ts";
import { assembleSnapshot } from "./assemble-snapshot.ts";
import { buildRedisStatus } from "./redis-status.ts";
import { buildSentinelStatus } from "./sentinel-status.ts";
import type { NodeProcess, RedisStatus, SentinelStatus } from "../snapshot.ts";

const { topology } = buildDefaultCluster();
const [node] = topology.redis.nodes;
const [sentinel] = topology.sentinel.nodes;

const createProcess = (state: NodeProcess["state"], reason: string | null = null): NodeProcess => ({
  node: node.id,
  state,
  pid: state === "stopped" ? null : 42,
  startedAt: null,
  reason,
  shouldRun: true,
  isInBackoff: false,
});

const createErrorReply = (kind: RedisErrorKind) => ({
  error: new RedisError(kind, "INFO 127.0.0.1:6379", `${kind}!`),
});

describe("status of a data node that did not reply", () => {
  const cases: [NodeProcess["state"], RedisErrorKind, RedisStatus["state"]][] = [
    ["stopped", "refused", "down"],
    ["stopped", "timeout", "unreachable"],
    ["stopped", "auth", "unreachable"],
    ["running", "refused", "unreachable"],
    ["running", "timeout", "unreachable"],
    ["running", "loading", "loading"],
    ["waiting", "refused", "waiting"],
    ["waiting", "auth", "unreachable"],
  ];
  it.each(cases)("maps a %s process and a %s error to the state %s", (state, kind, expected) => {
    const status = buildRedisStatus(node, createProcess(state, "why"), createErrorReply(kind));
    expect(status).toMatchObject({ state: expected, authError: kind === "auth", role: null, lagBytes: null });
    const usesProcessReason = expected === "down" || expected === "waiting";
    const isStarting = expected === "unreachable" && kind === "refused";
    expect(status.cause).toBe(isStarting ? "starting" : undefined);
    expect(status.reason).toContain(
      usesProcessReason ? "why" : isStarting ? "not listening yet" : `INFO 127.0.0.1:6379: ${kind}!`,
    );
  });

  it.each<[RedisErrorKind, string, RedisStatus["cause"]]>([
    ["reply", "ERR max number of clients reached", "max-clients"],
    ["tls", "certificate has expired", "certificate-expired"],
  ])("gives the %s error %j the cause %s", (kind, text, cause) => {
    const error = new RedisError(kind, "INFO", text);
    expect(buildRedisStatus(node, createProcess("running", "why"), { error }).cause).toBe(cause);
  });

  it("reports the cause for which the process waits", () => {
    const process = { ...createProcess("waiting", "why"), cause: "empty-data" } as const;
    expect(buildRedisStatus(node, process, createErrorReply("refused")).cause).toBe("empty-data");
  });
});

describe("status of a data node that replied", () => {
  const buildInfo = (...lines: string[]) => lines.join("\r\n");
  const MASTER_INFO = buildInfo(
    "# Server",
    "process_id:77",
    "# Persistence",
    "loading:0",
    "# Replication",
    "role:master",
  );
  const createReplies = (text: string, priority: unknown = ["replica-priority", "100"], minimum = "0") => ({
    replies: [text, priority, ["min-replicas-to-write", minimum]],
  });

  it.each<[string, string[], RedisStatus["progress"]]>([
    ["is idle", ["# Persistence", "loading:0", "rdb_bgsave_in_progress:0"], null],
    [
      "is loading",
      ["# Persistence", "loading:1", "loading_loaded_bytes:5", "loading_total_bytes:9"],
      { work: "load", done: 5, total: 9, unit: "bytes" },
    ],
    [
      "receives a diskless sync of unknown size",
      [
        "# Replication",
        "role:slave",
        "master_sync_in_progress:1",
        "master_sync_read_bytes:5",
        "master_sync_total_bytes:0",
      ],
      { work: "sync", done: 5, total: null, unit: "bytes" },
    ],
    [
      "is saving",
      [
        "# Persistence",
        "rdb_bgsave_in_progress:1",
        "current_save_keys_processed:5",
        "current_save_keys_total:9",
      ],
      { work: "save", done: 5, total: 9, unit: "keys" },
    ],
  ])("reports the progress of a node that %s", (_, lines, progress) => {
    expect(
      buildRedisStatus(node, createProcess("running"), createReplies(buildInfo(...lines))),
    ).toMatchObject({ progress });
  });

  it("reports the node as up with its own PID even if the runtime knows no process", () => {
    expect(buildRedisStatus(node, createProcess("stopped"), createReplies(MASTER_INFO))).toMatchObject({
      state: "up",
      pid: 77,
      role: "master",
    });
    expect(buildRedisStatus(node, createProcess("running"), createReplies(MASTER_INFO)).pid).toBe(77);
  });

  it("reports only a master as fenced, when min-replicas-to-write reaches the fence value", () => {
    const isFenced = (text: string, minimum: string) =>
      buildRedisStatus(node, createProcess("running"), createReplies(text, undefined, minimum)).fenced;
    expect(isFenced(MASTER_INFO, "1000")).toBe(true);
    expect(isFenced(MASTER_INFO, "999")).toBe(false);
    expect(isFenced(MASTER_INFO.replace("role:master", "role:slave"), "1000")).toBe(false);
  });

  it("falls back to INFO when CONFIG GET is denied", () => {
    const text = buildInfo(
      "# Replication",
      "role:slave",
      "slave_priority:7",
      "master_link_status:down",
      "master_link_down_since_seconds:9",
    );
    const status = buildRedisStatus(
      node,
      createProcess("running"),
      createReplies(text, new RedisError("reply", "CONFIG GET", "NOPERM")),
    );
    expect(status).toMatchObject({ state: "up", priority: 7, link: "down", lagSeconds: 9 });
  });
});

describe("status of a Sentinel", () => {
  it("reports the master address that clients receive, not the old address in the master entry", () => {
    const entry = [
      "name",
      "mymaster",
      "ip",
      "127.0.0.1",
      "port",
      "6379",
      "flags",
      "master,o_down",
      "config-epoch",
      "4",
    ];
    const reply = {
      replies: ["# Sentinel\r\nsentinel_tilt:0", ["127.0.0.1", "6380"], entry, [], [], "OK 3 usable"],
    };
    expect(buildSentinelStatus(topology, sentinel, createProcess("running"), reply)).toMatchObject({
      up: true,
      masterNode: "redis-slave-1",
      epoch: 4,
      flags: ["master", "o_down"],
      quorumOk: true,
    });
  });

  it("records the reason when the Sentinel does not reply", () => {
    const hung = buildSentinelStatus(
      topology,
      sentinel,
      createProcess("running"),
      createErrorReply("timeout"),
    );
    expect(hung).toMatchObject({ up: false, reason: "INFO 127.0.0.1:6379: timeout!", quorumOk: null });
    expect(
      buildSentinelStatus(topology, sentinel, createProcess("stopped", "exit 1"), createErrorReply("refused"))
        .reason,
    ).toBe("exit 1");
  });
});

describe("assembling a snapshot", () => {
  const facts = {
    processes: [],
    supervisor: { running: true, pid: 1, startedAt: null },
    operation: null,
    pause: null,
    auxServices: [],
  };
  const buildSnapshot = (nodes: RedisStatus[], sentinels: SentinelStatus[]) =>
    assembleSnapshot(topology, facts, { nodes, sentinels, observedAt: 1 });
  const { nodes, sentinels } = buildDefaultCluster().snapshot;
  const withMasterAt = (port: number, epoch = 0): SentinelStatus => ({
    ...sentinels[0]!,
    master: { host: "127.0.0.1", port },
    epoch,
  });
  const downSentinel = {
    ...sentinels[0]!,
    ...createClusterBuilder().master("a").sentinelDown("s").snapshot.sentinels[0]!,
  };

  it("requires a majority of all Sentinels, not of the reachable ones, to determine the master", () => {
    expect(
      buildSnapshot(nodes, [withMasterAt(6379), withMasterAt(6379), withMasterAt(6380)]).master?.node,
    ).toBe("redis-master");
    expect(buildSnapshot(nodes, [withMasterAt(6379), downSentinel, downSentinel]).master).toBeNull();
    expect(buildSnapshot(nodes, [withMasterAt(6379), withMasterAt(6380), downSentinel]).master).toBeNull();
    expect(buildSnapshot(nodes, [withMasterAt(9999), withMasterAt(9999), downSentinel]).master).toEqual({
      host: "127.0.0.1",
      port: 9999,
      node: null,
    });
  });

  it("uses the highest config epoch of any Sentinel", () => {
    expect(
      buildSnapshot(nodes, [withMasterAt(6379, 3), withMasterAt(6379, 3), withMasterAt(6380, 4)]).epoch,
    ).toBe(4);
    expect(buildSnapshot(nodes, [downSentinel, downSentinel, downSentinel]).epoch).toBeNull();
  });

  it("has a quorum when enough Sentinels are reachable and none fails CKQUORUM", () => {
    expect(buildSnapshot(nodes, [withMasterAt(6379), withMasterAt(6379), downSentinel]).quorum).toEqual({
      ok: true,
      needed: 2,
      reachable: 2,
    });
    expect(buildSnapshot(nodes, [withMasterAt(6379), downSentinel, downSentinel]).quorum.ok).toBe(false);
    expect(
      buildSnapshot(nodes, [
        withMasterAt(6379),
        withMasterAt(6379),
        { ...withMasterAt(6379), quorumOk: false },
      ]).quorum.ok,
    ).toBe(false);
  });

  it("computes a non-negative lag behind the serving master, only for the same replication ID", () => {
    const withOffset = (status: RedisStatus | undefined, offset: number, replId = "h") => ({
      ...status!,
      lagBytes: null,
      offset,
      replId,
    });
    const [master, one, two, three] = nodes;
    const statuses = [
      withOffset(master, 100),
      withOffset(one, 60),
      withOffset(two, 130),
      withOffset(three, 60, "other"),
    ];
    const getLags = (list: SentinelStatus[]) =>
      buildSnapshot(statuses, list).nodes.map(({ lagBytes }) => lagBytes);
    expect(getLags(sentinels)).toEqual([null, 40, 0, null]);
    expect(getLags([downSentinel, downSentinel, downSentinel])).toEqual([null, 40, 0, null]);
  });
});
