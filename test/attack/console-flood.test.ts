import { afterEach, expect, it } from "vitest";
import { CONSOLE_ID } from "../../src/config/settings/console-settings.ts";
import {
  closeRawClients,
  connectRawClients,
  countOpenClients,
  formatGetRequest,
  type RawClient,
} from "../support/attacks/http-flood.ts";
import { reserveTestPorts, LiveCluster } from "../support/live-cluster.ts";
import { useSharedCluster } from "../support/shared-cluster.ts";
import { inspectAuxServices } from "../../src/runtimes/interface/aux-service-host.ts";
import { waitFor } from "../support/wait-timeout.ts";

// Authentication is off so that the attacker reaches every route. No supervisor runs, so a crashed console stays down.
const shared = useSharedCluster(async () =>
  LiveCluster.createAndStart(`security: { auth: off }\nconsole: { port: ${await reserveTestPorts(1)} }\n`),
);

const POLL_OPTIONS = { timeoutMs: 20_000, intervalMs: 50 };
const getConsolePort = () => shared().topology.console?.port ?? 0;

let clients: RawClient[] = [];
afterEach(() => closeRawClients(clients));

async function expectConsoleToServe(): Promise<void> {
  const probe = await fetch(`http://127.0.0.1:${getConsolePort()}/primary/${await shared().getMaster()}`);
  expect(probe.status).toBe(200);
  const auxServices = await inspectAuxServices(shared().runtime.auxServices);
  expect(auxServices.find(({ node }) => node === CONSOLE_ID)?.pid).toBeTypeOf("number");
}

it("shares one subscription per Sentinel among all event streams, and refuses streams over the limit", async () => {
  const cluster = shared();
  await cluster.waitForConvergence();
  const countSubscribers = async () => {
    const list = await cluster.call(cluster.listSentinelIds()[0] ?? "", "CLIENT", "LIST", "TYPE", "pubsub");
    return String(list).match(/^id=/gm)?.length ?? 0;
  };
  const before = await countSubscribers();
  clients = await connectRawClients(getConsolePort(), 100);
  for (const { socket } of clients) socket.write(formatGetRequest("/api/events"));
  const countStatus = (code: number) =>
    clients.filter(({ received }) => received.startsWith(`HTTP/1.1 ${code}`)).length;
  await waitFor(
    "a reply to every client",
    async () => countStatus(200) + countStatus(503) === clients.length,
    { ...POLL_OPTIONS, describeState: () => ({ accepted: countStatus(200), refused: countStatus(503) }) },
  );
  expect([countStatus(200), countStatus(503)]).toEqual([64, 36]);
  await waitFor("the console to subscribe to the events", async () => (await countSubscribers()) > before, {
    ...POLL_OPTIONS,
    describeState: countSubscribers,
  });
  await expectConsoleToServe();
  expect(await countSubscribers()).toBe(before + 1);
  closeRawClients(clients);
  await waitFor("the console to end its subscription", async () => (await countSubscribers()) === before, {
    ...POLL_OPTIONS,
    describeState: countSubscribers,
  });
});

it("answers probes while an attacker holds 1,000 idle connections", async () => {
  await shared().waitForConvergence();
  clients = await connectRawClients(getConsolePort(), 1_000);
  await expectConsoleToServe();
  await waitFor(
    "the console to close all but 256 connections",
    async () => countOpenClients(clients) <= 256,
    { ...POLL_OPTIONS, describeState: () => countOpenClients(clients) },
  );
});

it.each([
  { connections: 7, path: "/api/events" },
  { connections: 250, path: "/live/all" },
  { connections: 250, path: "/report" },
])("survives $connections connections with 1,400 pipelined requests for $path", async (flood) => {
  await shared().waitForConvergence();
  clients = await connectRawClients(getConsolePort(), flood.connections);
  for (const { socket } of clients) socket.write(formatGetRequest(flood.path).repeat(1_400));
  await waitFor("the console to close all connections", async () => countOpenClients(clients) === 0, {
    ...POLL_OPTIONS,
    describeState: () => countOpenClients(clients),
  });
  await expectConsoleToServe();
});
