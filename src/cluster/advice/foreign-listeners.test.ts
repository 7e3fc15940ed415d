import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
  buildDefaultCluster,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { RedisError, type RedisErrorKind } from "../../redis/redis-error.ts";
import { checkPreconditions, type OperationToCheck } from "../preconditions/check-preconditions.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import { describeForeignListeners } from "./foreign-listeners.ts";
import { isForeignListener } from "../status/collect-snapshot.ts";
import { buildHealthChecks } from "../../features/diagnostics/status/health-checks.ts";
import type { NodeProcess } from "../snapshot.ts";

const createProcess = (serverPid?: number | null): NodeProcess => ({
  node: "redis-master",
  state: "running",
  pid: 7,
  startedAt: null,
  reason: null,
  shouldRun: true,
  isInBackoff: false,
  ...(serverPid !== undefined && { serverPid }),
});

const createInfoReply = (pid: number | null) => ({
  replies: [pid === null ? "# Server\r\n" : `# Server\r\nprocess_id:${pid}\r\n`],
});
const createErrorReply = (kind: RedisErrorKind) => ({ error: new RedisError(kind, "INFO", "no") });

describe("detecting a foreign listener on a node's address", () => {
  it.each([
    ["accepts a reply from the node's own process", createProcess(7), createInfoReply(7), false],
    ["detects a reply from another process", createProcess(7), createInfoReply(9), true],
    ["detects a reply while the node has no process", createProcess(null), createInfoReply(9), true],
    [
      "accepts a reply from another managed node whose port has changed",
      createProcess(null),
      createInfoReply(8),
      false,
    ],
    ["accepts a reply without a process ID", createProcess(7), createInfoReply(null), false],
    [
      "accepts any reply when the runtime does not know the server's PID",
      createProcess(),
      createInfoReply(9),
      false,
    ],
    [
      "detects an authentication error while the node has no process",
      createProcess(null),
      createErrorReply("auth"),
      true,
    ],
    [
      "accepts an authentication error while the node is running",
      createProcess(7),
      createErrorReply("auth"),
      false,
    ],
    [
      "detects another OS user's server even while the node is running",
      createProcess(7),
      createErrorReply("foreign-listener"),
      true,
    ],
    [
      "does not treat a refused connection as a foreign listener",
      createProcess(null),
      createErrorReply("refused"),
      false,
    ],
    [
      "does not treat a timeout as a foreign listener",
      createProcess(null),
      createErrorReply("timeout"),
      false,
    ],
  ])("%s", (_, nodeProcess, reply, expected) => {
    expect(isForeignListener(nodeProcess, reply, new Set([7, 8]))).toBe(expected);
  });
});

const foreignProcess = "redis-server (pid 9) of cluster mymaster in /srv/one";
const displaced = { ...createUnreachableStatus("down"), foreignListener: foreignProcess };

describe("a cluster whose addresses are used by another cluster", () => {
  const builder = createClusterBuilder()
    .master("redis-master", displaced)
    .sentinelDown("redis-sentinel-1", { foreignListener: foreignProcess, pid: null });

  it("reports one finding that includes the other cluster's directory", () => {
    const [first] = evaluateFindings(builder.topology, builder.snapshot);
    expect(first).toMatchObject({ code: "FOREIGN_LISTENER", severity: "error", node: null });
    expect(first?.message).toMatch(/127.0.0.1:6379 and 1 more address are in use by .* in \/srv\/one/);
  });

  it("suggests the Docker runtime when docker-proxy holds the ports", () => {
    const proxy = {
      ...createUnreachableStatus("down"),
      foreignListener: "X",
      foreignListenerKind: "docker-proxy" as const,
    };
    const { topology, snapshot } = createClusterBuilder().master("redis-master", proxy).sentinels(1);
    expect(evaluateFindings(topology, snapshot)[0]?.action).toContain("use --runtime docker");
  });

  it("advises rotating passwords when another OS user's process may have received them", () => {
    const otherUsersProcess = {
      ...createUnreachableStatus("down"),
      foreignListener: "nc (pid 9) of another user (uid 1001)",
      foreignListenerKind: "other-user" as const,
    };
    const { topology, snapshot } = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", otherUsersProcess)
      .sentinels(1);
    const security = { ...topology.security, auth: "acl" } as const;
    expect(evaluateFindings({ ...topology, security }, snapshot)[0]).toMatchObject({
      message: expect.stringContaining("send their passwords to it"),
      action: expect.stringContaining("vedette rotate password"),
    });
    expect(evaluateFindings(topology, snapshot)[0]?.action).not.toContain("rotate");
  });

  it("refuses every operation", () => {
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

it("refuses only failover and switchover when a foreign process uses a dead replica's address", () => {
  const { topology, snapshot } = createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1", displaced)
    .replica("redis-slave-2")
    .sentinels(3);
  const isRefused = (intent: OperationToCheck) => checkPreconditions(topology, snapshot, intent) !== null;
  expect(isRefused({ operation: "backup" })).toBe(false);
  expect(isRefused({ operation: "pause" })).toBe(false);
  expect(isRefused({ operation: "testFailover" })).toBe(true);
  expect(isRefused({ operation: "switchover", to: "redis-slave-2", lastMoveAt: null })).toBe(true);
});

it("refuses a pause when a Sentinel address belongs to another cluster, even if the master is up", () => {
  const { topology, snapshot } = createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1")
    .sentinels(2)
    .sentinelDown("redis-sentinel-3", { foreignListener: foreignProcess, pid: null });
  expect(checkPreconditions(topology, snapshot, { operation: "pause" })?.reason).toContain("in /srv/one");
});

it("attributes a single address conflict to the affected node", () => {
  const { topology, snapshot } = createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1", displaced)
    .sentinels(3);
  const reported = evaluateFindings(topology, snapshot);
  expect(reported[0]).toMatchObject({ code: "FOREIGN_LISTENER", node: "redis-slave-1" });
  expect(reported[0]?.message).toContain("the Sentinels mistake it for a replica");
  const failed = buildHealthChecks(topology, snapshot, reported, buildDefaultCluster().availability).filter(
    ({ ok }) => !ok,
  );
  expect(failed.map(({ check }) => check)).toEqual(["redis-slave-1"]);
});

it("describes one or several address conflicts with the correct plural", () => {
  const [one, two, three] = buildDefaultCluster().snapshot.nodes.map((status) => ({
    ...status,
    foreignListener: "X",
  }));
  if (!one || !two || !three) throw new Error("too few nodes");
  expect(describeForeignListeners([one])).toBe("127.0.0.1:6379 is in use by X");
  expect(describeForeignListeners([one, two, three])).toBe(
    "127.0.0.1:6379 and 2 more addresses are in use by X",
  );
});
