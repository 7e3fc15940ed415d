import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { PassThrough } from "node:stream";
import { afterEach, expect, it, vi } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import { KubernetesApi } from "./kubernetes-api.ts";
import { ClusterPods } from "./cluster-pods.ts";

afterEach(() => vi.restoreAllMocks());

it("reports each watch event and caches the pod list only until the next one", async () => {
  const { topology } = parseTopology("name: cache\nruntime: kubernetes", "/srv/vedette.yaml", "vedette.yaml");
  const events = new PassThrough();
  let image = "redis:7";
  vi.spyOn(KubernetesApi.prototype, "stream").mockResolvedValue(events as unknown as IncomingMessage);
  vi.spyOn(KubernetesApi.prototype, "json").mockImplementation(async () => ({
    items: [{ metadata: { name: "cache-redis-0" }, spec: { containers: [{ name: "redis", image }] } }],
  }));
  const pods = new ClusterPods(topology, "data");
  let onChange = () => {};
  const watching = pods.watch(new AbortController().signal, () => onChange());
  const emitChange = () =>
    new Promise<void>((resolve) => {
      onChange = resolve;
      events.write("{}\n");
    });

  await emitChange();
  expect(await pods.getImage("redis-0")).toBe("redis:7");
  image = "redis:8";
  expect(await pods.getImage("redis-0")).toBe("redis:7");
  await emitChange();
  expect(await pods.getImage("redis-0")).toBe("redis:8");

  events.end();
  await watching;
  image = "redis:9";
  expect(await pods.getImage("redis-0")).toBe("redis:9");
});

it("probes a running server on one connection, and notices its exit", async () => {
  const { topology } = parseTopology("name: cache\nruntime: kubernetes", "/srv/vedette.yaml", "vedette.yaml");
  const sockets: Socket[] = [];
  const server = createServer((socket) => sockets.push(socket.resume())).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const pods = new ClusterPods(topology, "data", {});

  for (let probe = 0; probe < 5; probe++)
    expect(await pods.isConnectionRefused("127.0.0.1", port)).toBe(false);
  await expect.poll(() => sockets.length).toBeGreaterThan(0);
  server.close();
  for (const socket of sockets) socket.destroy();

  await expect.poll(() => pods.isConnectionRefused("127.0.0.1", port)).toBe(true);
  expect(sockets).toHaveLength(1);
});
