import type { Context as Request, Hono } from "hono";
import { toStatusJson } from "../cluster/status/status-json.ts";
import { isMasterChange } from "../features/history/failover-correlation.ts";
import { mergeHistoryEntries, formatHistoryJson } from "../features/history/history-entries.ts";
import { toMonthlyAvailabilityReportJson } from "../features/history/monthly-report.ts";
import { toTopJson } from "../features/resource-usage/top-report.ts";
import { buildWritesCheck } from "../features/diagnostics/status/health-checks.ts";
import { evaluateAvailability, isConfirmedMaster } from "../cluster/availability/availability.ts";
import type { Topology } from "../config/topology.ts";
import { parseSize } from "../base/units.ts";
import { buildOpenApiDocument } from "./openapi.ts";
import type { SseStreamServer } from "./console-limits.ts";
import type { ConsolePageModelProvider } from "./cluster-watcher.ts";
import { isConnectedReplica } from "../cluster/cluster-view.ts";

/** Returns true for the path of a health check that depends on the cluster's state. */
export function isClusterProbePath(path: string): boolean {
  return /^\/(?:readiness$|primary\/|replica\/)/.test(path);
}

const NOT_LOADED_MESSAGE = "the data is still loading; try again\n";
// The probes need no login, so the message does not list the nodes.
const UNKNOWN_NODE_MESSAGE = "the cluster has no data node with this name; /api/status lists them\n";
export const INVALID_MONTH_MESSAGE = "use the format YYYY-MM, for example ?month=2026-12\n";

/**
 * Registers the console's JSON API, and Patroni-style health check endpoints for load balancers and probes.
 */
export function registerApiRoutes(
  app: Hono,
  topology: Topology,
  watcher: Omit<ConsolePageModelProvider, "close">,
  streams: SseStreamServer,
): void {
  app.get("/api/status", async (request) => {
    const { snapshot, findings, writes } = await watcher.getView(true);
    const availability = evaluateAvailability(topology, snapshot, writes);
    return request.json(toStatusJson(topology, snapshot, findings, availability));
  });
  app.get("/api/history", async (request) => {
    const { history = [], failovers = null } = (await watcher.getRefreshedView("failovers")) ?? {};
    if (failovers === null) return request.text(NOT_LOADED_MESSAGE, 503);
    if ("error" in failovers) return request.text(`${failovers.error}\n`, 503);
    const events = history.filter((event) => !isMasterChange(event));
    const json = formatHistoryJson(topology.name, mergeHistoryEntries(failovers.value, events, 0));
    return request.body(json, 200, { "content-type": "application/json" });
  });
  app.get("/api/report", async (request) => {
    const month = await watcher.getMonthReport(request.req.query("month"));
    return month === null
      ? request.text(INVALID_MONTH_MESSAGE, 400)
      : request.json(toMonthlyAvailabilityReportJson(month));
  });
  app.get("/api/memory", async (request) => {
    const latest = (await watcher.getRefreshedView("top"))?.getTop() ?? null;
    if (latest !== null && "value" in latest) return request.json(toTopJson(topology.name, latest.value));
    return request.text(latest === null ? NOT_LOADED_MESSAGE : `${latest.error}\n`, 503);
  });
  for (const name of ["clients", "backups", "metrics"] as const)
    app.get(`/api/${name}`, async (request) => {
      const view = await watcher.getRefreshedView(name);
      if (view === null) return request.text(NOT_LOADED_MESSAGE, 503);
      const latest =
        name === "clients" ? view.clients : name === "backups" ? view.getBackups() : view.getMetrics();
      if (latest !== null && "value" in latest) return request.json({ schema: 1, ...latest.value });
      return request.text(latest === null ? NOT_LOADED_MESSAGE : `${latest.error}\n`, 503);
    });
  app.get("/api/events", (request) =>
    streams.serve(request, async function* (signal) {
      for await (const data of watcher.events(signal)) yield { data };
    }),
  );
  app.get("/openapi.json", (request) => request.json(buildOpenApiDocument(topology.name)));
  registerProbeRoutes(app, topology, watcher);
}

function registerProbeRoutes(
  app: Hono,
  topology: Topology,
  watcher: Pick<ConsolePageModelProvider, "getView">,
): void {
  const pass = (request: Request, message: string) => request.text(`${message}\n`);
  const fail = (request: Request, message: string) => request.text(`${message}\n`, 503);
  const isDataNode = (id: string) => topology.redis.nodes.some((node) => node.id === id);
  app.get("/liveness", (request) => pass(request, "ok"));
  app.get("/readiness", async (request) => {
    const { ok, detail } = buildWritesCheck((await watcher.getView()).writes);
    return ok ? pass(request, "ready") : fail(request, `writes ${detail}`);
  });
  app.get("/primary/:node", async (request) => {
    const id = request.req.param("node");
    if (!isDataNode(id)) return request.text(UNKNOWN_NODE_MESSAGE, 404);
    const { snapshot, writes } = await watcher.getView();
    const { ok, detail } = buildWritesCheck(writes);
    if (!ok) return fail(request, `writes ${detail}`);
    if (writes.node !== id) return fail(request, "not the master");
    return isConfirmedMaster(snapshot, id)
      ? pass(request, "master, accepts writes")
      : fail(request, "accepts writes, but a failover may have replaced it");
  });
  app.get("/replica/:node", async (request) => {
    const id = request.req.param("node");
    if (!isDataNode(id)) return request.text(UNKNOWN_NODE_MESSAGE, 404);
    const lagParam = request.req.query("lag");
    const maxLagBytes = lagParam === undefined ? Infinity : parseSize(lagParam);
    if (maxLagBytes === null)
      return request.text(`lag=${lagParam} is not a valid size; use a value such as 1mb\n`, 400);
    const node = (await watcher.getView()).snapshot.nodes.find((each) => each.node === id);
    if (node === undefined || !isConnectedReplica(node)) return fail(request, "not a connected replica");
    return (node.lagBytes ?? Infinity) <= maxLagBytes
      ? pass(request, "replica, in sync")
      : fail(
          request,
          `the replication lag is ${node.lagBytes === null ? "unknown" : `${node.lagBytes} bytes`}`,
        );
  });
}
