import { afterEach, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { CONSOLE } from "../../src/topology/console.ts";
import { closeAll, connectMany, countOpen, formatGet, type RawClient } from "../kit/http-flood.ts";
import { freePorts, LiveCluster } from "../kit/live-cluster.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";

// Authentication is off so that the attacker reaches every route. No supervisor runs, so a crashed console stays down.
const shared = sharedCluster(async () =>
  LiveCluster.started(`security: { auth: off }\nconsole: { port: ${await freePorts(1)} }\n`),
);

const SOON = { deadlineMs: 20_000, everyMs: 50 };
const port = () => shared().topology.console?.port ?? 0;

let clients: RawClient[] = [];
afterEach(() => closeAll(clients));

async function expectConsoleToServe(): Promise<void> {
  const probe = await fetch(`http://127.0.0.1:${port()}/primary/${await shared().master()}`);
  expect(probe.status).toBe(200);
  const companions = await shared().runtime.companions.inspect();
  expect(companions.find(({ node }) => node === CONSOLE)?.pid).toBeTypeOf("number");
}

it("shares one subscription per Sentinel among all event streams, and refuses streams over the limit", async () => {
  const cluster = shared();
  await cluster.settled();
  const countSubscribers = async () => {
    const list = await cluster.call(cluster.sentinels()[0] ?? "", "CLIENT", "LIST", "TYPE", "pubsub");
    return String(list).match(/^id=/gm)?.length ?? 0;
  };
  const before = await countSubscribers();
  clients = await connectMany(port(), 100);
  for (const { socket } of clients) socket.write(formatGet("/api/events"));
  const countStatus = (code: number) =>
    clients.filter(({ received }) => received.startsWith(`HTTP/1.1 ${code}`)).length;
  await until(async () => countStatus(200) + countStatus(503) === clients.length, SOON);
  expect([countStatus(200), countStatus(503)]).toEqual([64, 36]);
  await until(async () => (await countSubscribers()) > before, SOON);
  await expectConsoleToServe();
  expect(await countSubscribers()).toBe(before + 1);
  closeAll(clients);
  expect(await until(async () => (await countSubscribers()) === before, SOON)).toBe(true);
});

it("answers probes while an attacker holds 1,000 idle connections", async () => {
  await shared().settled();
  clients = await connectMany(port(), 1_000);
  await expectConsoleToServe();
  expect(await until(async () => countOpen(clients) <= 256, SOON)).toBe(true);
});

it.each([
  { connections: 7, path: "/api/events" },
  { connections: 250, path: "/live/all" },
  { connections: 250, path: "/report" },
])("survives $connections connections with 1,400 pipelined requests for $path", async (flood) => {
  await shared().settled();
  clients = await connectMany(port(), flood.connections);
  for (const { socket } of clients) socket.write(formatGet(flood.path).repeat(1_400));
  expect(await until(async () => countOpen(clients) === 0, SOON)).toBe(true);
  await expectConsoleToServe();
});
