import { once } from "node:events";
import { connect, createServer, type AddressInfo } from "node:net";
import { expect, it } from "vitest";
import { seedCluster } from "../../test/kit/cluster.ts";
import { memoryStore } from "../../test/kit/memory-store.ts";
import { until } from "../clock.ts";
import { context } from "../operations/context.ts";
import { OldAddresses } from "../operations/doors.ts";
import { OLD_CLIENTS } from "../runtimes/old-way.ts";
import type { Runtime } from "../runtimes/runtime.ts";
import { NO_SECRETS } from "../runtimes/secrets.ts";
import { parseTopology } from "../topology/load.ts";
import { OldDoors } from "./old-doors.ts";

const { topology } = parseTopology("redis: { port: 17000 }", "/srv/app/vedette.yaml", "vedette.yaml");
const doors = [{ node: "redis-master", host: "127.0.0.1", port: 6379, plain: true }];
const text = (...words: string[]) => words.map((word) => `$${word.length}\r\n${word}\r\n`).join("");

it("tells the old port wherever a Sentinel names the node, however its answer is cut into pieces", () => {
  const told = (port: string) =>
    [
      `*2\r\n${text("127.0.0.1", port)}`,
      `*6\r\n${text("name", `127.0.0.1:${port}`, "ip", "127.0.0.1", "port", port)}`,
      `*3\r\n${text("message", "+switch-master", `mymaster 127.0.0.1 17001 127.0.0.1 ${port}`)}`,
      ":17000\r\n+PONG\r\n*-1\r\n",
    ].join("");
  const answer = Buffer.from(told("17000"));
  for (const size of [1, 7, answer.length]) {
    const stream = new OldAddresses(topology, doors);
    const heard: Buffer[] = [];
    stream.on("data", (chunk: Buffer) => heard.push(chunk));
    for (let at = 0; at < answer.length; at += size) stream.write(answer.subarray(at, at + size));
    expect(Buffer.concat(heard).toString()).toBe(told("6379"));
  }
});

it("forwards a large Sentinel reply without buffering it, and translates the next one", () => {
  const stream = new OldAddresses(topology, doors);
  const large = text("x".repeat(50_000) + "\r\n$5\r\n");
  stream.write(large.slice(0, 30_000));
  expect(stream.read()).toHaveLength(30_000);
  stream.write(large.slice(30_000) + text("127.0.0.1", "17000"));
  expect(String(stream.read())).toBe(large.slice(30_000) + text("127.0.0.1", "6379"));
});

it("tells of who came and went between two looks, and turns away who would take the steward its last sockets", async () => {
  const node = createServer().listen(0, "127.0.0.1");
  const free = createServer().listen(0, "127.0.0.1");
  await Promise.all([once(node, "listening"), once(free, "listening")]);
  const [there, port] = [node, free].map((each) => (each.address() as AddressInfo).port);
  free.close();
  await once(free, "close");

  const moved = `redis: { nodes: { redis-master: { port: ${there} } } }`;
  const now = parseTopology(moved, "/srv/app/vedette.yaml", "vedette.yaml").topology;
  const store = memoryStore();
  const said: string[] = [];
  const ctx = context(now, { store } as Runtime, NO_SECRETS, (line) => said.push(line));
  const doors = new OldDoors(ctx, 2);
  const way = { since: 1, clients: [], last: 1, hasUsers: false, hasAnonymousUser: false, isClosing: false };
  const door = { node: "redis-master", host: "127.0.0.1", port: port ?? 0, plain: false };
  const { snapshot } = seedCluster();
  const look = () => doors.looked({ ...snapshot, oldWay: { ...way, doors: [door] } });
  const told = async () => (await store.read(OLD_CLIENTS))?.clients;
  const come = async () => {
    const client = connect({ host: "127.0.0.1", port: door.port });
    await once(client, "connect");
    return client;
  };
  await look();
  const comes = async () => come().catch(() => null);
  const first = await until(comes, { deadlineMs: 5_000, everyMs: 5 });
  const second = await come();
  const third = await come();
  await once(third.resume(), "close");
  expect(said).toEqual(["leads 2 clients on from old addresses, and turns others away"]);
  for (const client of [first, second]) client?.destroy();
  const left = () => new Promise<number>((resolve) => node.getConnections((_, count) => resolve(count)));
  await until(async () => (await left()) === 0, { deadlineMs: 5_000, everyMs: 5 });
  await look();
  expect(await told()).toEqual(["127.0.0.1 at redis-master"]);
  await until(async () => (await look(), (await told())?.length === 0), { deadlineMs: 5_000, everyMs: 5 });
  expect(await told()).toEqual([]);
  await doors.looked({ ...snapshot, oldWay: null });
  node.close();
});
