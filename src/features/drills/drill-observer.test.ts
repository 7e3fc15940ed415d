import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { mapNodes } from "../../config/topology.ts";
import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { createContext } from "../../engine/context.ts";
import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type { Runtime } from "../../runtimes/runtime.ts";
import { MasterAddressPoller } from "./drill-observer.ts";

const OLD = { host: "127.0.0.1", port: 6379 };
const NEW = { host: "127.0.0.1", port: 6381 };

function createPoller(): MasterAddressPoller {
  const runtime = {} as Runtime; // The tests record addresses directly, so no Sentinel is queried.
  return new MasterAddressPoller(createContext(buildDefaultCluster().topology, runtime, NO_SECRETS));
}

it("returns no master until a majority reports the same address", () => {
  const poller = createPoller();
  expect(poller.getMajorityAddress()).toBeNull();
  poller.record("redis-sentinel-1", OLD);
  expect(poller.getMajorityAddress()).toBeNull();
  poller.record("redis-sentinel-2", OLD);
  expect(poller.getMajorityAddress()).toEqual(OLD);
});

it("tracks the majority, and lists the most recently reported address first", () => {
  const poller = createPoller();
  for (const sentinel of ["redis-sentinel-1", "redis-sentinel-2", "redis-sentinel-3"])
    poller.record(sentinel, OLD);
  poller.record("redis-sentinel-2", NEW);
  expect(poller.getMajorityAddress()).toEqual(OLD);
  expect(poller.listCandidates()).toEqual([NEW, OLD]);
  poller.record("redis-sentinel-3", NEW);
  expect(poller.getMajorityAddress()).toEqual(NEW);
  poller.record("redis-sentinel-1", OLD); // A repeated address does not change the order.
  expect(poller.listCandidates()).toEqual([NEW, OLD]);
});

it("finds the master although the first reply of every Sentinel is slow", async () => {
  // The first reply is for the pool's CLIENT NO-EVICT.
  const replies = "+OK\r\n*2\r\n$9\r\n127.0.0.1\r\n$4\r\n6379\r\n";
  const server = createServer((socket) => {
    socket.on("error", () => {}).once("data", () => setTimeout(() => socket.end(replies), 400)); // allow-sleep: a slow server
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const connectAddress = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const topology = mapNodes(buildDefaultCluster().topology, (node) => ({ ...node, connectAddress }));
  const poller = new MasterAddressPoller(createContext(topology, {} as Runtime, NO_SECRETS));
  const polling = new AbortController();
  onTestFinished(() => polling.abort());
  void poller.run(polling.signal);
  await expect.poll(() => poller.listCandidates(), { timeout: 10_000 }).toEqual([OLD]);
});
