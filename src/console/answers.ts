import type { Context as Request, Hono } from "hono";
import { statusJson } from "../cluster/status-json.ts";
import { isMove } from "../operations/history/failover-sources.ts";
import { happenings, historyJson } from "../operations/history/happenings.ts";
import { monthJson } from "../operations/history/month.ts";
import { servingChecks, writesJson } from "../operations/inspect/writes.ts";
import type { Topology } from "../topology/model.ts";
import { parseSize } from "../topology/units.ts";
import { openApi } from "./openapi.ts";
import { valueOf } from "./beside.ts";
import type { Streams } from "./limits.ts";
import type { Seen, Watch } from "./watch.ts";

const BEING_READ = "it is being read: ask again\n";
export const NO_MONTH = "a month is written ?month=2026-12\n";

/** For programs: what the pages show as JSON, and for load balancers and probes codes as Patroni has them. */
export function answers(app: Hono, topology: Topology, watch: Omit<Watch, "close">, streams: Streams): void {
  const coded = (isSo: boolean, words: string, request: Request) =>
    request.text(`${words}\n`, isSo ? 200 : 503);
  const nodeOf = ({ snapshot }: Seen, id: string) => snapshot.nodes.find(({ node }) => node === id);
  app.get("/api/status", async (request) => {
    const { snapshot, findings, writes } = await watch.now(true);
    return request.json({ ...statusJson(topology, snapshot, findings), writes: writesJson(writes) });
  });
  app.get("/api/history", async (request) => {
    const { history, failovers } = await watch.now();
    if (failovers === null) return request.text(BEING_READ, 503);
    const events = history.filter((event) => !isMove(event));
    const json = historyJson(topology.name, happenings(valueOf(failovers) ?? [], events, 0));
    return request.body(json, 200, { "content-type": "application/json" });
  });
  app.get("/api/report", async (request) => {
    const month = await watch.month(request.req.query("month"));
    return month === null ? request.text(NO_MONTH, 400) : request.json(monthJson(month));
  });
  app.get("/api/memory", async (request) => request.json({ schema: 1, ...(await watch.prefixes()) }));
  for (const name of ["clients", "backups", "figures"] as const)
    app.get(`/api/${name}`, async (request) => {
      const seen = await watch.now();
      const latest = name === "figures" ? seen.figures() : seen[name];
      if (latest !== null && "value" in latest) return request.json({ schema: 1, ...latest.value });
      return request.text(latest === null ? BEING_READ : `${latest.failed}\n`, 503);
    });
  app.get("/api/events", (request) =>
    streams.serve(request, async function* (left) {
      for await (const data of watch.events(left)) yield { data };
    }),
  );
  app.get("/openapi.json", (request) => request.json(openApi(topology.name)));
  app.get("/liveness", (request) => request.text("here\n"));
  app.get("/readiness", async (request) => {
    const { snapshot, writes } = await watch.now();
    const failed = servingChecks(snapshot, writes).filter(({ ok }) => !ok);
    return coded(
      failed.length === 0,
      failed.map(({ check, detail }) => `${check}: ${detail}`).join("\n") || "serves",
      request,
    );
  });
  app.get("/primary/:node", async (request) => {
    const seen = await watch.now();
    const { node } = request.req.param();
    const isMaster = seen.snapshot.master?.node === node && seen.writes.ok === true;
    return coded(isMaster, isMaster ? "takes writes" : "is not the master, or takes no writes", request);
  });
  app.get("/replica/:node", async (request) => {
    const node = nodeOf(await watch.now(), request.req.param("node"));
    const asked = request.req.query("lag");
    const most = asked === undefined ? Infinity : parseSize(asked);
    if (most === null) return request.text(`lag=${asked} is no size such as 1mb\n`, 400);
    const isFit = node?.role === "replica" && node.link === "up" && (node.lagBytes ?? 0) <= most;
    return coded(isFit, isFit ? "follows" : "does not follow the master closely enough", request);
  });
}
