import { Hono } from "hono";
import { expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
} from "../../test/support/fixtures/cluster-builder.ts";
import type { RedisStatus } from "../cluster/snapshot.ts";
import { registerApiRoutes } from "./api-routes.ts";
import type { ConsolePageModelProvider } from "./cluster-watcher.ts";
import { SseStreamServer } from "./console-limits.ts";
import { buildOpenApiDocument, type OpenApiPath } from "./openapi.ts";

/** Creates the API of a cluster in which two of three Sentinels are frozen. */
function createApi(master: Partial<RedisStatus> = {}, replica: Partial<RedisStatus> = {}) {
  const { topology, snapshot, availability } = createClusterBuilder()
    .master("redis-a", master)
    .replica("redis-b", replica)
    .replica("redis-c")
    .sentinels(1)
    .sentinelDown("redis-sentinel-2", { pid: 801 })
    .sentinelDown("redis-sentinel-3", { pid: 802 });
  const failovers = { error: "reading the logs: permission denied" };
  const watcher = {
    getView: async () => ({ snapshot, findings: [], writes: availability.writes, history: [], failovers }),
    getRefreshedView: async () => ({ failovers }),
  };
  const app = new Hono();
  registerApiRoutes(
    app,
    topology,
    watcher as unknown as ConsolePageModelProvider,
    new SseStreamServer(() => true),
  );
  return app;
}

const getStatuses = (app: Hono, ...paths: string[]) =>
  Promise.all(paths.map(async (path) => (await app.request(path)).status));

it("keeps a master that accepts writes in service when the Sentinels have no majority", async () => {
  const app = createApi();
  expect(await getStatuses(app, "/readiness", "/primary/redis-a", "/primary/redis-b")).toEqual([
    200, 200, 503,
  ]);
  expect(await (await app.request("/api/status")).json()).toMatchObject({
    writes: { ok: true, node: "redis-a" },
    discovery: { ok: true },
    failover: { ok: false },
  });
});

it("fails /primary if an unreachable replica may have been promoted", async () => {
  const app = createApi({}, createUnreachableStatus("unreachable"));
  expect(await getStatuses(app, "/readiness", "/primary/redis-a")).toEqual([200, 503]);
});

it("fails the probes if writes or the lag are unknown", async () => {
  const app = createApi({ ...createUnreachableStatus("unreachable"), authError: true }, { lagBytes: null });
  expect(await getStatuses(app, "/readiness", "/primary/redis-a")).toEqual([503, 503]);
  expect(await getStatuses(app, "/replica/redis-b", "/replica/redis-b?lag=1mb")).toEqual([200, 503]);
});

it("fails /api/history if the failovers could not be loaded", async () => {
  const response = await createApi().request("/api/history");
  expect([response.status, await response.text()]).toEqual([503, "reading the logs: permission denied\n"]);
});

it.each(["/primary/redis-x", "/replica/redis-sentinel-1"])("returns 404 with advice for %s", async (path) => {
  const response = await createApi().request(path);
  expect([response.status, await response.text()]).toEqual([404, expect.stringContaining("/api/status")]);
});

it.each([
  ["/liveness", [200]],
  ["/replica/{node}", [200, 400, 404, 503]],
  ["/api/report", [200, 400, 401, 503]],
])("lists the status codes of %s in the OpenAPI document", (path, codes) => {
  const paths: Record<string, OpenApiPath> = buildOpenApiDocument("shop").paths;
  expect(Object.keys(paths[path]?.get.responses ?? {}).map(Number)).toEqual(codes);
});
