import * as z from "zod";
import { ENDPOINT_FAILURE_CAUSES, ENDPOINT_KINDS } from "../cluster/availability/endpoint-availability.ts";
import { REMEDY_SCHEMA } from "../base/remedy-schema.ts";
import type { StatusJson } from "../cluster/status/status-json.ts";
import { FINDING_CODES } from "../cluster/finding-codes/finding-table.ts";
import { WRITE_FAILURE_CAUSES } from "../cluster/availability/availability.ts";
import { AUX_SERVICE_KINDS } from "../config/aux-services.ts";
import { INCIDENT_KINDS } from "../cluster/incident.ts";

const stringSchema = z.string();
const nullableNumberSchema = z.number().nullable();
const timestampSchema = z.iso.datetime();
const namedAddressSchema = z
  .strictObject({ node: stringSchema.nullable(), host: stringSchema, port: z.number() })
  .nullable();

const answerSchema = z.strictObject({ ok: z.boolean().nullable(), reason: stringSchema.nullable() });

const progressSchema = z.strictObject({
  work: z.enum(["load", "sync", "load-sync", "save"]),
  done: z.number(),
  total: nullableNumberSchema,
  unit: z.enum(["bytes", "keys"]),
});

const hostSchema = z.strictObject({
  name: stringSchema,
  address: stringSchema,
  state: z.enum(["up", "agent-down", "unreachable"]),
  reason: stringSchema.nullable(),
  supervisor: z.enum(["running", "stopped", "hung", "unknown"]),
});

const PROCESS_FIELDS = {
  pid: nullableNumberSchema,
  shouldRun: z.boolean(),
  uptimeSeconds: nullableNumberSchema,
};

const nodeSchema = z.strictObject({
  node: stringSchema,
  hostName: stringSchema.nullable(),
  host: stringSchema,
  port: z.number(),
  state: z.enum(["up", "waiting", "loading", "unreachable", "down"]),
  role: z.enum(["master", "replica"]).nullable(),
  hidden: z.boolean(),
  link: z.enum(["up", "sync", "down"]).nullable(),
  offset: nullableNumberSchema,
  lagBytes: nullableNumberSchema,
  lagSeconds: nullableNumberSchema,
  memoryBytes: nullableNumberSchema,
  clients: nullableNumberSchema,
  opsPerSecond: nullableNumberSchema,
  version: stringSchema.nullable(),
  ...PROCESS_FIELDS,
  progress: progressSchema.nullable(),
});

const sentinelSchema = z.strictObject({
  node: stringSchema,
  hostName: stringSchema.nullable(),
  host: stringSchema,
  port: z.number(),
  up: z.boolean(),
  master: namedAddressSchema,
  epoch: nullableNumberSchema,
  flags: z.array(stringSchema),
  ...PROCESS_FIELDS,
});

const findingSchema = z.strictObject({
  code: z.enum(FINDING_CODES),
  severity: z.enum(["error", "warning", "info"]),
  node: stringSchema.nullable(),
  message: stringSchema,
  action: stringSchema,
  remedy: REMEDY_SCHEMA.describe(
    "The action as prose, commands and settings; see Remedies in docs/reference/json-output.md",
  ),
});

const incidentSchema = findingSchema.pick({ node: true, message: true, action: true, remedy: true }).extend({
  id: stringSchema,
  kind: z.enum(INCIDENT_KINDS),
  time: timestampSchema,
  amount: stringSchema.nullable(),
  safetyCopy: stringSchema.nullable(),
});

const switchoverScheduleSchema = z.strictObject({
  at: timestampSchema,
  from: stringSchema,
  to: stringSchema.nullable(),
  reason: stringSchema.nullable(),
  by: stringSchema,
  state: z.enum(["pending", "running", "dropped", "failed"]),
  error: stringSchema.nullable(),
});

const auxServiceSchema = z.strictObject({
  name: stringSchema,
  kind: z.enum(AUX_SERVICE_KINDS),
  state: z.enum(["up", "down", "missing"]),
  url: stringSchema,
});

/**
 * The response schema of `/api/status`. The compiler checks it against the response type, and a test
 * validates an actual response against it.
 */
export const statusResponseSchema = z.strictObject({
  schema: z.literal(1),
  cluster: stringSchema,
  observedAt: timestampSchema,
  writes: answerSchema.extend({
    node: stringSchema.nullable(),
    cause: z.enum(WRITE_FAILURE_CAUSES).nullable(),
    since: timestampSchema.nullable(),
    latencyMs: nullableNumberSchema,
    endpoints: z.array(
      answerSchema.extend({
        kind: z.enum(ENDPOINT_KINDS),
        address: stringSchema,
        cause: z.enum(ENDPOINT_FAILURE_CAUSES).nullable(),
      }),
    ),
  }),
  discovery: answerSchema,
  failover: answerSchema,
  standby: z
    .strictObject({
      source: stringSchema,
      completeUntil: timestampSchema.nullable(),
      sourceArchiving: z.boolean().nullable(),
    })
    .nullable(),
  master: namedAddressSchema,
  epoch: nullableNumberSchema,
  quorum: z.strictObject({ ok: z.boolean(), needed: z.number(), reachable: z.number() }),
  hosts: z.array(hostSchema),
  nodes: z.array(nodeSchema),
  sentinels: z.array(sentinelSchema),
  pause: z
    .strictObject({ by: stringSchema, reason: stringSchema, since: timestampSchema, until: timestampSchema })
    .nullable(),
  scheduledSwitchover: switchoverScheduleSchema.nullable(),
  monitoring: z.array(auxServiceSchema),
  findings: z.array(findingSchema),
  incidents: z.array(incidentSchema),
}) satisfies z.ZodType<StatusJson>;

const PLAIN_TEXT_CONTENT = { "text/plain": { schema: { type: "string" } } };

interface OpenApiParameter {
  name: string;
  in: string;
  description: string;
}

/** An OpenAPI path item. The API is read-only, so each path has only a GET operation. */
export interface OpenApiPath {
  get: {
    summary: string;
    parameters?: OpenApiParameter[];
    responses: Record<number, { description: string }>;
  };
}

const createGetPath = (
  summary: string,
  responses: Record<number, { description: string; content: object }>,
  parameters?: OpenApiParameter[],
): OpenApiPath => ({
  get: { summary, ...(parameters && { parameters }), responses },
});

const createJsonResponse = (schema: object) => ({
  description: "The current state",
  content: { "application/json": { schema } },
});

const HEALTH_CHECK_RESPONSES = {
  200: { description: "The check passed", content: PLAIN_TEXT_CONTENT },
  503: { description: "The check failed; the body contains the reason", content: PLAIN_TEXT_CONTENT },
};

const createTextResponse = (description: string) => ({ description, content: PLAIN_TEXT_CONTENT });

const NODE_CHECK_RESPONSES = {
  ...HEALTH_CHECK_RESPONSES,
  404: createTextResponse("The cluster has no data node with this name"),
};

/** The errors that every endpoint under `/api` can return. */
const API_ERROR_RESPONSES = {
  401: createTextResponse("A login is required, and the request has no valid session"),
  503: createTextResponse("The data is unavailable, or the console is handling too many requests"),
};

const nodeParameter = {
  name: "node",
  in: "path",
  required: true,
  description: "The name of a data node, such as redis-master",
  schema: { type: "string" },
};
const lagParameter = {
  name: "lag",
  in: "query",
  description: "The maximum allowed replication lag, such as 1mb (default: no limit)",
  schema: { type: "string" },
};

/**
 * Summaries of the other JSON endpoints. Their responses have `schema: 1` or `schema: 2` and the fields in
 * `docs/reference/json-output.md`. Fields may be added later.
 */
const JSON_ENDPOINT_SUMMARIES = {
  "/api/history": "Failovers and other events of the last month, in the format of `vedette history --json`",
  "/api/report": "The monthly report, in the format of `vedette report --json`",
  "/api/clients":
    "Commands that nodes rejected recently (`rejections`, counted from the Unix time in ms `since`), and clients that write to a replica (`misdirected`)",
  "/api/backups":
    "The available recovery points: `backups`, and all time ranges of the archive in `recoveryWindows`; times are Unix time in ms",
  "/api/metrics":
    "Metrics for the last hour: `graphs` (series of points, each a Unix time in ms and a value) and `slowCommands`",
  "/api/memory": "The output of `vedette top --json`",
};

const monthParameter = {
  name: "month",
  in: "query",
  description: "The month, such as 2026-12 (default: the current month)",
  schema: { type: "string" },
};

const JSON_ENDPOINT_RESPONSES = {
  ...API_ERROR_RESPONSES,
  200: createJsonResponse({ type: "object" }),
  503: createTextResponse(
    "The data is unavailable or still loading, or the console is handling too many requests",
  ),
};

const createJsonPath = (path: string, summary: string) =>
  path === "/api/report"
    ? createGetPath(
        summary,
        { ...JSON_ENDPOINT_RESPONSES, 400: createTextResponse("The month is invalid") },
        [monthParameter],
      )
    : createGetPath(summary, JSON_ENDPOINT_RESPONSES);

/** Builds the OpenAPI 3.1 document that describes the console's HTTP API. */
export function buildOpenApiDocument(cluster: string) {
  const stream = { "text/event-stream": { schema: { type: "string" } } };
  const status = z.toJSONSchema(statusResponseSchema, { target: "draft-2020-12" });
  return {
    openapi: "3.1.0",
    info: { title: `Vedette console API for ${cluster}`, version: "1" },
    paths: {
      "/api/status": createGetPath(
        "The cluster status and the open incidents, in the format of `vedette status --json`",
        {
          ...API_ERROR_RESPONSES,
          200: createJsonResponse(status),
        },
      ),
      ...Object.fromEntries(
        Object.entries(JSON_ENDPOINT_SUMMARIES).map(([path, summary]) => [
          path,
          createJsonPath(path, summary),
        ]),
      ),
      "/api/events": createGetPath(
        "A stream of new events; each `data` field is one object in the format of `vedette history --follow --json`",
        { ...API_ERROR_RESPONSES, 200: { description: "Server-sent events", content: stream } },
      ),
      "/readiness": createGetPath(
        "Check that the master accepts writes; a standby fails this check",
        HEALTH_CHECK_RESPONSES,
      ),
      "/liveness": createGetPath("Check that the console is running", { 200: HEALTH_CHECK_RESPONSES[200] }),
      "/primary/{node}": createGetPath(
        "Check that the node is the master, accepts writes and cannot have been replaced",
        NODE_CHECK_RESPONSES,
        [nodeParameter],
      ),
      "/replica/{node}": createGetPath(
        "Check that the node replicates from the master within the allowed lag",
        { ...NODE_CHECK_RESPONSES, 400: createTextResponse("The lag is not a valid size") },
        [nodeParameter, lagParameter],
      ),
    },
  };
}
