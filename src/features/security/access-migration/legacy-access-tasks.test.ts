import { once } from "node:events";
import { connect, createServer, type AddressInfo } from "node:net";
import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/cluster-builder.ts";
import { createMemoryStore } from "../../../../test/support/memory-store.ts";
import { pollUntil } from "../../../base/clock.ts";
import { createContext } from "../../../engine/context.ts";
import { LegacyAddressRewriter } from "./port-forwarders.ts";
import { LEGACY_ACCESS_CLIENTS_RECORD } from "../../../state/legacy-access-record.ts";
import type { Runtime } from "../../../runtimes/runtime.ts";
import { NO_SECRETS } from "../../../runtimes/interface/credentials.ts";
import { parseTopology } from "../../../config/load-topology.ts";
import { LegacyAccessTracker } from "./legacy-access-tasks.ts";
import { runTasks } from "../../../../test/support/supervisor-tasks.ts";

const { topology } = parseTopology("redis: { port: 17000 }", "/srv/app/vedette.yaml", "vedette.yaml");
const forwarders = [{ node: "redis-master", host: "127.0.0.1", port: 6379, isPlaintext: true }];
const bulkStrings = (...values: string[]) =>
  values.map((value) => `$${value.length}\r\n${value}\r\n`).join("");

it("rewrites a node's port to the old one in Sentinel replies, for any chunk size", () => {
  const buildReplies = (port: string) =>
    [
      `*2\r\n${bulkStrings("127.0.0.1", port)}`,
      `*6\r\n${bulkStrings("name", `127.0.0.1:${port}`, "ip", "127.0.0.1", "port", port)}`,
      `*3\r\n${bulkStrings("message", "+switch-master", `mymaster 127.0.0.1 17001 127.0.0.1 ${port}`)}`,
      ":17000\r\n+PONG\r\n*-1\r\n",
    ].join("");
  const replies = Buffer.from(buildReplies("17000"));
  for (const size of [1, 7, replies.length]) {
    const stream = new LegacyAddressRewriter(topology, forwarders);
    const received: Buffer[] = [];
    stream.on("data", (chunk: Buffer) => received.push(chunk));
    for (let offset = 0; offset < replies.length; offset += size)
      stream.write(replies.subarray(offset, offset + size));
    expect(Buffer.concat(received).toString()).toBe(buildReplies("6379"));
  }
});

it("forwards a large Sentinel reply without buffering it, and translates the next one", () => {
  const stream = new LegacyAddressRewriter(topology, forwarders);
  const large = bulkStrings("x".repeat(50_000) + "\r\n$5\r\n");
  stream.write(large.slice(0, 30_000));
  expect(stream.read()).toHaveLength(30_000);
  stream.write(large.slice(30_000) + bulkStrings("127.0.0.1", "17000"));
  expect(String(stream.read())).toBe(large.slice(30_000) + bulkStrings("127.0.0.1", "6379"));
});

it("records clients that connect between two observations, and rejects connections above the limit", async () => {
  const node = createServer().listen(0, "127.0.0.1");
  const free = createServer().listen(0, "127.0.0.1");
  await Promise.all([once(node, "listening"), once(free, "listening")]);
  const [nodePort, port] = [node, free].map((each) => (each.address() as AddressInfo).port);
  free.close();
  await once(free, "close");

  const moved = `redis: { nodes: { redis-master: { port: ${nodePort} } } }`;
  const movedTopology = parseTopology(moved, "/srv/app/vedette.yaml", "vedette.yaml").topology;
  const store = createMemoryStore();
  const messages: string[] = [];
  const ctx = createContext(movedTopology, { store } as Runtime, NO_SECRETS, (line) => messages.push(line));
  const tracker = new LegacyAccessTracker(ctx, 2);
  const legacyAccess = {
    since: 1,
    clients: [],
    lastUsedAt: 1,
    hasUsers: false,
    hasAnonymousUser: false,
    isClosing: false,
  };
  const forwarder = { node: "redis-master", host: "127.0.0.1", port: port ?? 0, isPlaintext: false };
  const { snapshot } = buildDefaultCluster();
  const observe = () =>
    runTasks(tracker.tasks, { ...snapshot, legacyAccess: { ...legacyAccess, endpoints: [forwarder] } });
  const readClients = async () => (await store.read(LEGACY_ACCESS_CLIENTS_RECORD))?.clients;
  const connectClient = async () => {
    const client = connect({ host: "127.0.0.1", port: forwarder.port });
    await once(client, "connect");
    return client;
  };
  await observe();
  const tryConnect = async () => connectClient().catch(() => null);
  const first = await pollUntil(tryConnect, { timeoutMs: 5_000, intervalMs: 5 });
  const second = await connectClient();
  const third = await connectClient();
  await once(third.resume(), "close");
  expect(messages).toEqual([
    "reached the limit of 2 connections forwarded from previous addresses; rejecting new ones",
  ]);
  for (const client of [first, second]) client?.destroy();
  const countConnections = () =>
    new Promise<number>((resolve) => node.getConnections((_, count) => resolve(count)));
  await pollUntil(async () => (await countConnections()) === 0, { timeoutMs: 5_000, intervalMs: 5 });
  await observe();
  expect(await readClients()).toEqual(["127.0.0.1 on redis-master"]);
  await pollUntil(async () => (await observe(), (await readClients())?.length === 0), {
    timeoutMs: 5_000,
    intervalMs: 5,
  });
  expect(await readClients()).toEqual([]);
  await runTasks(tracker.tasks, { ...snapshot, legacyAccess: null });
  node.close();
});
