import type { IncomingMessage } from "node:http";
import { PassThrough } from "node:stream";
import { afterEach, expect, it, vi } from "vitest";
import { parseTopology } from "../../topology/load.ts";
import { KubernetesApi } from "./api.ts";
import { Pods } from "./pods.ts";

afterEach(() => vi.restoreAllMocks());

it("tells of each change that its watch hears, and trusts a list of pods only until the next one", async () => {
  const { topology } = parseTopology("name: cache\nruntime: kubernetes", "/srv/vedette.yaml", "vedette.yaml");
  const events = new PassThrough();
  let image = "redis:7";
  vi.spyOn(KubernetesApi.prototype, "stream").mockResolvedValue(events as unknown as IncomingMessage);
  vi.spyOn(KubernetesApi.prototype, "json").mockImplementation(async () => ({
    items: [{ metadata: { name: "cache-redis-0" }, spec: { containers: [{ name: "redis", image }] } }],
  }));
  const pods = new Pods(topology, "data");
  let changed = () => {};
  const watching = pods.watch(new AbortController().signal, () => changed());
  const change = () =>
    new Promise<void>((resolve) => {
      changed = resolve;
      events.write("{}\n");
    });

  await change();
  expect(await pods.imageOf("redis-0")).toBe("redis:7");
  image = "redis:8";
  expect(await pods.imageOf("redis-0")).toBe("redis:7");
  await change();
  expect(await pods.imageOf("redis-0")).toBe("redis:8");

  events.end();
  await watching;
  image = "redis:9";
  expect(await pods.imageOf("redis-0")).toBe("redis:9");
});
