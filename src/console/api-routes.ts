import type { Context as Request, Hono } from "hono";
import { toStatusJson } from "../cluster/status-json.ts";
import { isMasterChange } from "../features/history/failover-correlation.ts";
import { mergeHistoryEntries, formatHistoryJson } from "../features/history/history-entries.ts";
import { toMonthlyAvailabilityReportJson } from "../features/history/monthly-report.ts";
import { evaluateClientFacingChecks } from "../features/diagnostics/status/health-checks.ts";
import { toWriteAvailabilityJson } from "../cluster/availability.ts";
import type { Topology } from "../config/topology.ts";
import { parseSize } from "../base/units.ts";
import { buildOpenApiDocument } from "./openapi.ts";
import { getLoadedValue } from "./background-data.ts";
import type { SseStreamServer } from "./console-limits.ts";
import type { ConsolePageModel, ConsolePageModelProvider } from "./cluster-watcher.ts";

const NOT_LOADED_MESSAGE = "the data is still loading; try again\n";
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
  const respondToProbe = (isOk: boolean, message: string, request: Request) =>
    request.text(`${message}\n`, isOk ? 200 : 503);
  const findNodeStatus = ({ snapshot }: ConsolePageModel, id: string) =>
    snapshot.nodes.find(({ node }) => node === id);
  app.get("/api/status", async (request) => {
    const { snapshot, findings, writes } = await watcher.getView(true);
    return request.json({
      ...toStatusJson(topology, snapshot, findings),
      writes: toWriteAvailabilityJson(writes),
    });
  });
  app.get("/api/history", async (request) => {
    const { history, failovers } = await watcher.getView();
    if (failovers === null) return request.text(NOT_LOADED_MESSAGE, 503);
    const events = history.filter((event) => !isMasterChange(event));
    const json = formatHistoryJson(
      topology.name,
      mergeHistoryEntries(getLoadedValue(failovers) ?? [], events, 0),
    );
    return request.body(json, 200, { "content-type": "application/json" });
  });
  app.get("/api/report", async (request) => {
    const month = await watcher.getMonthReport(request.req.query("month"));
    return month === null
      ? request.text(INVALID_MONTH_MESSAGE, 400)
      : request.json(toMonthlyAvailabilityReportJson(month));
  });
  app.get("/api/memory", async (request) => request.json({ schema: 1, ...(await watcher.getKeyPrefixes()) }));
  for (const name of ["clients", "backups", "metrics"] as const)
    app.get(`/api/${name}`, async (request) => {
      const view = await watcher.getView();
      const latest = name === "metrics" ? view.getMetrics() : view[name];
      if (latest !== null && "value" in latest) return request.json({ schema: 1, ...latest.value });
      return request.text(latest === null ? NOT_LOADED_MESSAGE : `${latest.error}\n`, 503);
    });
  app.get("/api/events", (request) =>
    streams.serve(request, async function* (signal) {
      for await (const data of watcher.events(signal)) yield { data };
    }),
  );
  app.get("/openapi.json", (request) => request.json(buildOpenApiDocument(topology.name)));
  app.get("/liveness", (request) => request.text("ok\n"));
  app.get("/readiness", async (request) => {
    const { snapshot, writes } = await watcher.getView();
    const failed = evaluateClientFacingChecks(snapshot, writes).filter(({ ok }) => !ok);
    return respondToProbe(
      failed.length === 0,
      failed.map(({ check, detail }) => `${check}: ${detail}`).join("\n") || "ready",
      request,
    );
  });
  app.get("/primary/:node", async (request) => {
    const view = await watcher.getView();
    const { node } = request.req.param();
    const isMaster = view.snapshot.master?.node === node && view.writes.ok === true;
    return respondToProbe(
      isMaster,
      isMaster ? "master, accepts writes" : "not the master, or does not accept writes",
      request,
    );
  });
  app.get("/replica/:node", async (request) => {
    const node = findNodeStatus(await watcher.getView(), request.req.param("node"));
    const lagParam = request.req.query("lag");
    const maxLagBytes = lagParam === undefined ? Infinity : parseSize(lagParam);
    if (maxLagBytes === null)
      return request.text(`lag=${lagParam} is not a valid size; use a value such as 1mb\n`, 400);
    const isHealthyReplica =
      node?.role === "replica" && node.link === "up" && (node.lagBytes ?? 0) <= maxLagBytes;
    return respondToProbe(
      isHealthyReplica,
      isHealthyReplica ? "replica, in sync" : "not a connected replica, or lags too far behind the master",
      request,
    );
  });
}
