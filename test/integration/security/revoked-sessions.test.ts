import { readFileSync, writeFileSync } from "node:fs";
import { connect as connectSocket } from "node:net";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import type { AclUser } from "../../../src/config/acl-users.ts";
import { getConnectTarget, listAllNodes, type ClusterNode } from "../../../src/config/topology.ts";
import { closeUserConnections } from "../../../src/engine/actions/user-connections.ts";
import type { ConnectionCredentials } from "../../../src/redis/access.ts";
import { encodeRespCommand } from "../../../src/redis/replication-stream.ts";
import { formatPasswordHashRule } from "../../../src/runtimes/shared/node-config/auth-config.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { waitFor } from "../../support/wait-timeout.ts";

async function startCluster(yaml: string): Promise<LiveCluster> {
  const cluster = await LiveCluster.createAndStart(yaml, { supervisor: true });
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  return cluster;
}

async function run({ dir }: LiveCluster, ...args: string[]): Promise<string> {
  const { code, out, err } = await runVedetteAsync(dir, ...args);
  expect(code, out + err).toBe(0);
  return out;
}

interface Session {
  label: string;
  isOpen: () => boolean;
}

/** Authenticates on a connection that never reconnects, and then sends `command`. */
async function openSession(
  node: ClusterNode,
  { username, password }: Pick<ConnectionCredentials, "username" | "password">,
  command = ["CLIENT", "SETNAME", "vedette-observer"],
): Promise<Session> {
  let received = "";
  const socket = connectSocket(getConnectTarget(node))
    .on("error", () => {})
    .on("data", (bytes) => (received += bytes.toString("latin1")));
  onTestFinished(() => void socket.destroy());
  socket.write(encodeRespCommand(["AUTH", username ?? "default", password ?? ""]));
  const waitForReply = (pattern: RegExp) =>
    waitFor(`a reply of ${node.id}`, async () => pattern.test(received), {
      timeoutMs: 30_000,
      intervalMs: 10,
      describeState: () => received,
    });
  await waitForReply(/^\+OK\r\n/);
  socket.write(encodeRespCommand(command));
  await waitForReply(/^\+OK\r\n[^]/);
  return { label: `${username} on ${node.id} after ${command[0]}`, isOpen: () => !socket.closed };
}

const openEverywhere = (cluster: LiveCluster, login: Pick<ConnectionCredentials, "username" | "password">) =>
  Promise.all(listAllNodes(cluster.topology).map((node) => openSession(node, login)));

const listOpen = (sessions: Session[]) => sessions.filter(({ isOpen }) => isOpen()).map(({ label }) => label);

/** Returns what a failover or a full resync would change. */
async function readReplicationState({ dir }: LiveCluster) {
  const current = LiveCluster.open(dir);
  const { epoch, master, nodes } = await current.waitForConvergence().finally(() => current.disconnect());
  const suspicions = await current.countInSentinelLogs("+sdown master");
  return { epoch, master, suspicions, fullResyncs: nodes.map(({ fullResyncs }) => fullResyncs) };
}

it("ends the sessions of all internal users without a failover, a full resync or a rejected write", async () => {
  const cluster = await startCluster("security: { auth: acl }\ndurability: confirmed\n");
  const { nodes } = cluster.topology.redis;
  const getAccess = (user: AclUser) => cluster.ctx.getAccess(user);
  const stolen = [
    ...(await openEverywhere(cluster, getAccess("operator"))),
    ...(await openEverywhere(cluster, getAccess("sentinel"))),
    ...(await openEverywhere(cluster, getAccess("exporter"))),
    await openSession(nodes[0], getAccess("backup")),
    await openSession(nodes[0], getAccess("replication")),
  ];
  for (const node of nodes.slice(0, 2))
    stolen.push(await openSession(node, getAccess("replication"), ["PSYNC", "?", "-1"]));
  await cluster.call(nodes[0].id, "ACL", "SETUSER", "operator", ">planted");
  await cluster.call(nodes[0].id, "ACL", "SETUSER", "default", "on", ">planted");
  stolen.push(await openSession(nodes[0], { username: "default", password: "planted" }));
  const application = await openEverywhere(cluster, getAccess("application"));
  const before = await readReplicationState(cluster);
  const writer = new TrackingWriter(cluster).start();
  await writer.waitForWrite();

  expect(await run(cluster, "rotate", "password")).toContain("their connections are closed");

  await writer.waitForWrite();
  await writer.stop();
  expect(listOpen(stolen)).toEqual([]);
  expect(listOpen(application)).toHaveLength(application.length);
  expect(writer.failureCount).toBe(0);
  expect(await readReplicationState(cluster)).toEqual(before);
  const { out } = await runVedetteAsync(cluster.dir, "doctor");
  expect(out).not.toContain("authentication attempt");
});

it.each([
  ["acl", ["--user", "app"], ["--force"]],
  ["acl", ["--user", "app"], []],
  ["password", [], ["--force"]],
  ["password", [], []],
])(
  "ends the application's sessions with auth: %s %j and the commit options %j",
  async (auth, user, force) => {
    const cluster = await startCluster(`security: { auth: ${auth} }\n`);
    const old = cluster.ctx.getAccess("application");
    const before = await readReplicationState(cluster);
    cluster.disconnect();
    const stolen = force.length > 0 ? await openEverywhere(cluster, old) : [];
    await run(cluster, "rotate", "password", ...user);
    // The old password is still valid, and these connections look like those of updated clients.
    stolen.push(...(await openEverywhere(cluster, old)));

    await run(cluster, "rotate", "--commit", ...force);

    expect(listOpen(stolen)).toEqual([]);
    expect(await readReplicationState(cluster)).toEqual(before);
  },
);

it("ends the sessions of an additional user when an edit removes its password or disables it", async () => {
  const [first, second] = ["first", "second"].map(formatPasswordHashRule);
  const cluster = await startCluster(
    `security: { auth: acl }\nredis: { port: BASE, replicas: 1, config: { user: ["billing on ${first} ~b:* +@default"] } }\n`,
  );
  const edit = (from: string, to: string) => {
    const file = join(cluster.dir, "vedette.yaml");
    writeFileSync(file, readFileSync(file, "utf8").replace(from, to));
    return run(cluster, "up", "--yes");
  };
  const withFirst = await openEverywhere(cluster, { username: "billing", password: "first" });
  await edit(`${first} ~b:*`, `${first} ${second} ~c:*`);
  expect(listOpen(withFirst)).toHaveLength(withFirst.length);

  await edit(`${first} `, "");
  expect(listOpen(withFirst)).toEqual([]);

  const withSecond = await openEverywhere(cluster, { username: "billing", password: "second" });
  await edit("billing on", "billing off");
  expect(listOpen(withSecond)).toEqual([]);
});

it("does not close the replication links together when the master is slow to list its clients", async () => {
  const cluster = await LiveCluster.createAndStart("security: { auth: acl }\n");
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  const [master] = cluster.topology.redis.nodes;
  await cluster.call(master.id, "CLIENT", "PAUSE", "8000", "ALL");

  const links = await closeUserConnections(cluster.ctx, master, "replication", { keepsReplicas: true });

  expect(links).toHaveLength(2);
});
