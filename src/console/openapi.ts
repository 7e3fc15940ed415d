import * as z from "zod";
import type { StatusJson } from "../cluster/status-json.ts";
import { FINDING_CODES } from "../cluster/finding.ts";
import type { writesJson } from "../operations/inspect/writes.ts";
import { COMPANION_KINDS } from "../topology/companions.ts";

const text = z.string();
const count = z.number().nullable();
const time = z.iso.datetime();
const named = z.strictObject({ node: text.nullable(), host: text, port: z.number() }).nullable();

const progress = z.strictObject({
  work: z.enum(["load", "copy", "load-copy", "save"]),
  done: z.number(),
  total: count,
  unit: z.enum(["bytes", "keys"]),
});

const node = z.strictObject({
  node: text,
  host: text,
  port: z.number(),
  state: z.enum(["up", "waiting", "loading", "unreachable", "down"]),
  role: z.enum(["master", "replica"]).nullable(),
  hidden: z.boolean(),
  link: z.enum(["up", "sync", "down"]).nullable(),
  offset: count,
  lagBytes: count,
  lagSeconds: count,
  memoryBytes: count,
  clients: count,
  opsPerSecond: count,
  version: text.nullable(),
  uptimeSeconds: count,
  progress: progress.nullable(),
});

const sentinel = z.strictObject({
  node: text,
  host: text,
  port: z.number(),
  up: z.boolean(),
  master: named,
  epoch: count,
  flags: z.array(text),
});

const finding = z.strictObject({
  code: z.enum(FINDING_CODES),
  severity: z.enum(["error", "warning", "info"]),
  node: text.nullable(),
  message: text,
  action: text,
});

const companion = z.strictObject({
  name: text,
  kind: z.enum(COMPANION_KINDS),
  state: z.enum(["up", "down", "missing"]),
  url: text,
});

/** `/api/status`. The compiler compares it with what is sent, and a test what is sent with it. */
export const Status = z.strictObject({
  schema: z.literal(1),
  cluster: text,
  observedAt: time,
  master: named,
  epoch: count,
  quorum: z.strictObject({ ok: z.boolean(), needed: z.number(), reachable: z.number() }),
  nodes: z.array(node),
  sentinels: z.array(sentinel),
  pause: z.strictObject({ by: text, reason: text, since: time, until: time }).nullable(),
  monitoring: z.array(companion),
  findings: z.array(finding),
  writes: z.strictObject({
    ok: z.boolean().nullable(),
    reason: text.nullable(),
    since: time.nullable(),
    tookMs: z.number().nullable(),
  }),
}) satisfies z.ZodType<StatusJson & { writes: ReturnType<typeof writesJson> }>;

const plain = { "text/plain": { schema: { type: "string" } } };

const get = (summary: string, responses: object, parameters?: object[]) => ({
  get: { summary, ...(parameters && { parameters }), responses },
});

const current = (schema: object) => ({
  description: "As it is now",
  content: { "application/json": { schema } },
});

const CODES = {
  200: { description: "It is so", content: plain },
  503: { description: "It is not, and why", content: plain },
};

const coded = (summary: string, parameters: object[] = []) => get(summary, CODES, parameters);

const inPath = { name: "node", in: "path", required: true, schema: { type: "string" } };
const lag = {
  name: "lag",
  in: "query",
  description: "How far behind it may be, as 1mb",
  schema: { type: "string" },
};

/** As `schema: 1` or 2 with the fields that docs/json-output.md tells; more may come. */
const AS_JSON = {
  "/api/history": "The last month: failovers, and what else happened, as `vedette history --json` has it",
  "/api/report": "A month in figures, as `vedette report --json` has it",
  "/api/clients":
    "Refusals by nodes in the last hour (`refused`), and clients that write to a replica (`astray`)",
  "/api/backups": "How far back one can go; times are wall clock ms",
  "/api/figures":
    "The last hour: `graphs` of lines with points of wall clock ms and a value, and `slow` commands",
  "/api/memory": "Memory use, by how keys' names begin, from a sample",
};

const month = { name: "month", in: "query", description: "Such as 2026-12", schema: { type: "string" } };

const SENT = {
  200: current({ type: "object" }),
  503: { description: "It cannot be read, or not yet", content: plain },
};

const sent = (path: string, summary: string) => get(summary, SENT, path === "/api/report" ? [month] : []);

/** The description of the requests that programs may send the console, for whoever makes a client of it. */
export function openApi(cluster: string) {
  const stream = { "text/event-stream": { schema: { type: "string" } } };
  const status = z.toJSONSchema(Status, { target: "draft-2020-12" });
  return {
    openapi: "3.1.0",
    info: { title: `Vedette's console of ${cluster}`, version: "1" },
    paths: {
      "/api/status": get("The whole cluster, as `vedette status --json` has it", { 200: current(status) }),
      ...Object.fromEntries(Object.entries(AS_JSON).map(([path, summary]) => [path, sent(path, summary)])),
      "/api/events": get(
        "Events from now on, as `vedette events --follow --json` has them: each `data` is one such object",
        { 200: { description: "Server-sent events", content: stream } },
      ),
      "/readiness": coded("Clients can write, a majority of the Sentinels answers and a replica is in sync"),
      "/liveness": coded("The console runs"),
      "/primary/{node}": coded("That node is the master and takes writes", [inPath]),
      "/replica/{node}": coded("That node follows the master closely enough", [inPath, lag]),
    },
  };
}
