import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
  buildDefaultCluster,
} from "../../test/kit/cluster.ts";
import { RedisError, type RedisErrorKind } from "../redis/redis-error.ts";
import { checkPreconditions, type OperationIntent } from "./can.ts";
import { evaluateFindings } from "./findings.ts";
import { describeForeignListeners } from "./foreign.ts";
import { isForeignListener } from "./observe.ts";
import { buildHealthChecks } from "./health.ts";
import type { NodeProcess } from "./snapshot.ts";

const createProcess = (serverPid?: number | null): NodeProcess => ({
  node: "redis-master",
  state: "running",
  pid: 7,
  startedAt: null,
  reason: null,
  wanted: true,
  gaveUp: false,
  ...(serverPid !== undefined && { serves: serverPid }),
});

const createInfoReply = (pid: number | null) => ({
  replies: [pid === null ? "# Server\r\n" : `# Server\r\nprocess_id:${pid}\r\n`],
});
const createErrorReply = (kind: RedisErrorKind) => ({ error: new RedisError(kind, "INFO", "no") });

describe("whoever answers at a node's address", () => {
  it.each([
    ["is the node when its process does", createProcess(7), createInfoReply(7), false],
    ["is foreign when another process does", createProcess(7), createInfoReply(9), true],
    ["is foreign when the node has no process", createProcess(null), createInfoReply(9), true],
    [
      "is one of ours when another node does, whose port has changed",
      createProcess(null),
      createInfoReply(8),
      false,
    ],
    [
      "is taken for the node when it does not tell its process",
      createProcess(7),
      createInfoReply(null),
      false,
    ],
    ["is taken for the node where processes are not known", createProcess(), createInfoReply(9), false],
    [
      "is foreign when it wants a password and the node has no process",
      createProcess(null),
      createErrorReply("auth"),
      true,
    ],
    ["may be the node when it wants a password", createProcess(7), createErrorReply("auth"), false],
    [
      "is foreign when it is another user's server, whatever runs",
      createProcess(7),
      createErrorReply("stranger"),
      true,
    ],
    ["is nobody when nothing listens", createProcess(null), createErrorReply("refused"), false],
    [
      "is nobody that we know when it does not answer",
      createProcess(null),
      createErrorReply("timeout"),
      false,
    ],
  ])("%s", (_, nodeProcess, reply, expected) => {
    expect(isForeignListener(nodeProcess, reply, new Set([7, 8]))).toBe(expected);
  });
});

const foreignProcess = "redis-server (pid 9) of cluster mymaster in /srv/one";
const displaced = { ...createUnreachableStatus("down"), foreign: foreignProcess };

describe("a cluster whose addresses another one has", () => {
  const builder = createClusterBuilder()
    .master("redis-master", displaced)
    .sentinelDown("redis-sentinel-1", { foreign: foreignProcess, pid: null });

  it("is told in one finding, with where the other one is at home", () => {
    const [first] = evaluateFindings(builder.topology, builder.snapshot);
    expect(first).toMatchObject({ code: "NOT_OURS", severity: "error", node: null });
    expect(first?.message).toMatch(/127.0.0.1:6379 and 1 more address are answered by .* in \/srv\/one/);
  });

  it("is shown the way to itself where Compose alone has started it", () => {
    const proxy = { ...createUnreachableStatus("down"), foreign: "/usr/sbin/docker-proxy (pid 9)" };
    const { topology, snapshot } = createClusterBuilder().master("redis-master", proxy).sentinels(1);
    expect(evaluateFindings(topology, snapshot)[0]?.action).toContain("add --runtime docker");
  });

  it("tells when another user's server may have been told passwords, which takes new ones", () => {
    const otherUsersProcess = {
      ...createUnreachableStatus("down"),
      foreign: "nc (pid 9) of another user (uid 1001)",
    };
    const { topology, snapshot } = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", otherUsersProcess)
      .sentinels(1);
    const security = { ...topology.security, auth: "acl" } as const;
    expect(evaluateFindings({ ...topology, security }, snapshot)[0]).toMatchObject({
      message: expect.stringContaining("tell it their passwords"),
      action: expect.stringContaining("vedette rotate password"),
    });
    expect(evaluateFindings(topology, snapshot)[0]?.action).not.toContain("rotate");
  });

  it("lets no operation begin", () => {
    const simple = [
      "testFailover",
      "testReplication",
      "backup",
      "flushAll",
      "benchmark",
      "pause",
      "reset",
    ] as const;
    const intents = [
      ...simple.map((operation) => ({ operation })),
      { operation: "switchover", to: null, lastMoveAt: null } as const,
      { operation: "reinit", node: "redis-master" } as const,
    ];
    for (const intent of intents)
      expect(checkPreconditions(builder.topology, builder.snapshot, intent)?.reason).toContain("in /srv/one");
  });
});

it("a stranger in the place of a dead replica stops nothing but what has a Sentinel choose", () => {
  const { topology, snapshot } = createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1", displaced)
    .replica("redis-slave-2")
    .sentinels(3);
  const isRefused = (intent: OperationIntent) => checkPreconditions(topology, snapshot, intent) !== null;
  expect(isRefused({ operation: "backup" })).toBe(false);
  expect(isRefused({ operation: "pause" })).toBe(false);
  expect(isRefused({ operation: "testFailover" })).toBe(true);
  expect(isRefused({ operation: "switchover", to: "redis-slave-2", lastMoveAt: null })).toBe(true);
});

it("a Sentinel of another cluster is not told of a pause, though our master lives", () => {
  const { topology, snapshot } = createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1")
    .sentinels(2)
    .sentinelDown("redis-sentinel-3", { foreign: foreignProcess, pid: null });
  expect(checkPreconditions(topology, snapshot, { operation: "pause" })?.reason).toContain("in /srv/one");
});

it("a single address that somebody else has is told at its node", () => {
  const { topology, snapshot } = createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1", displaced)
    .sentinels(3);
  const reported = evaluateFindings(topology, snapshot);
  expect(reported[0]).toMatchObject({ code: "NOT_OURS", node: "redis-slave-1" });
  expect(reported[0]?.message).toContain("the Sentinels take it for a replica");
  const failed = buildHealthChecks(topology, snapshot, reported).filter(({ ok }) => !ok);
  expect(failed.map(({ check }) => check)).toEqual(["redis-slave-1"]);
});

it("how many addresses are somebody else's is told in words", () => {
  const [one, two, three] = buildDefaultCluster().snapshot.nodes.map((status) => ({
    ...status,
    foreign: "X",
  }));
  if (!one || !two || !three) throw new Error("too few nodes");
  expect(describeForeignListeners([one])).toBe("127.0.0.1:6379 is answered by X");
  expect(describeForeignListeners([one, two, three])).toBe(
    "127.0.0.1:6379 and 2 more addresses are answered by X",
  );
});
