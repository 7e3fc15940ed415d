import { toSingleLine } from "../errors.ts";
import type { SentinelPeriods } from "../topology/failover-profiles.ts";
import { RedisError } from "./redis-error.ts";
import { parseReportedHost } from "../topology/names.ts";

/**
 * Replies of the SENTINEL command as values. They are flat arrays of names and values; unknown fields are
 * passed over and missing ones are null, because they differ between versions.
 */

export type SentinelMaster = NonNullable<ReturnType<typeof parseSentinelMaster>>;
export type SentinelReplica = ReturnType<typeof parseSentinelReplicas>[number];

/** SENTINEL MASTER; null for anything that is not such a reply (an error reply, an unknown master). */
export function parseSentinelMaster(reply: unknown) {
  const fields = parseFlatFields(reply);
  if (fields === null) return null;
  return {
    name: fields.get("name") ?? null,
    host: parseReportedHost(fields.get("ip")),
    port: parseInteger(fields.get("port")),
    runId: fields.get("runid") || null,
    /** `master`, `s_down`, `o_down`, `failover_in_progress`, … */
    flags: parseFlags(fields),
    configEpoch: parseInteger(fields.get("config-epoch")),
    quorum: parseInteger(fields.get("quorum")),
    /** How many it knows, dead ones included. */
    replicas: parseInteger(fields.get("num-slaves")),
    otherSentinels: parseInteger(fields.get("num-other-sentinels")),
    downAfterMs: parseInteger(fields.get("down-after-milliseconds")),
    failoverTimeoutMs: parseInteger(fields.get("failover-timeout")),
    parallelSyncs: parseInteger(fields.get("parallel-syncs")),
    /** Since the master last answered a PING of this Sentinel: ms. */
    lastPingReplyMs: parseInteger(fields.get("last-ok-ping-reply")),
    /** Since the PING that it has not answered yet: ms; 0 when there is none. */
    pendingPingMs: parseInteger(fields.get("last-ping-sent")),
  };
}

/** SENTINEL DEBUG, ms; null where there is none of it (Redis 6.2 answers with an error). */
export function parseSentinelPeriods(reply: unknown): SentinelPeriods | null {
  const fields = parseFlatFields(reply);
  if (fields === null) return null;
  // It spells in capitals what it takes in any case.
  const periods = new Map([...fields].map(([name, ms]) => [name.toLowerCase(), parseInteger(ms)]));
  const [ping, info, ask, publish, tilt] = ["ping", "info", "ask", "publish", "tilt"].map(
    (name) => periods.get(`${name}-period`) ?? null,
  );
  if (ping == null || info == null || ask == null || publish == null || tilt == null) return null;
  return { ping, info, ask, publish, tilt };
}

/** SENTINEL REPLICAS (or SLAVES). */
export function parseSentinelReplicas(reply: unknown) {
  return parseInstanceList(reply).map(({ host, port, fields }) => ({
    host,
    port,
    runId: fields.get("runid") || null,
    flags: parseFlags(fields),
    /** Its link to its master, as of the last INFO that the Sentinel read. */
    linkUp: fields.get("master-link-status") === "ok",
    priority: parseInteger(fields.get("slave-priority")),
    offset: parseInteger(fields.get("slave-repl-offset")),
  }));
}

/** SENTINEL SENTINELS: the other Sentinels it knows. */
export function parseSentinelPeers(reply: unknown) {
  return parseInstanceList(reply).map(({ host, port, fields }) => ({
    host,
    port,
    runId: fields.get("runid") || null,
    flags: parseFlags(fields),
    /** Since it last answered a PING of the Sentinel that tells of it: ms. Negative where that one's clock was set back. */
    lastPingReplyMs: parseInteger(fields.get("last-ok-ping-reply")),
  }));
}

/** SENTINEL GET-MASTER-ADDR-BY-NAME; null when this Sentinel does not know the name. */
export function parseMasterAddress(reply: unknown): { host: string; port: number } | null {
  if (!Array.isArray(reply) || reply.length !== 2) return null;
  const [host, port] = [parseReportedHost(toText(reply[0])), parseInteger(toText(reply[1]))];
  return host !== null && port !== null ? { host, port } : null;
}

/**
 * SENTINEL CKQUORUM, which says no with an error reply. `ok` is null when the reply is neither its yes nor
 * its no.
 */
export function parseQuorumCheck(reply: unknown): { ok: boolean | null; message: string } {
  if (reply instanceof Error) {
    const errorText = toSingleLine(
      reply instanceof RedisError && reply.cause instanceof Error ? reply.cause.message : reply.message,
    );
    return { ok: /^NOQUORUM\b|No such master/.test(errorText) ? false : null, message: errorText };
  }
  const message = toText(reply) ?? "";
  return { ok: message.startsWith("OK") ? true : null, message };
}

function parseInstanceList(reply: unknown): { host: string; port: number; fields: Map<string, string> }[] {
  if (!Array.isArray(reply)) return [];
  return reply.flatMap((entry: unknown) => {
    const fields = parseFlatFields(entry);
    const host = parseReportedHost(fields?.get("ip"));
    const port = parseInteger(fields?.get("port"));
    return fields && host !== null && port !== null ? [{ host, port, fields }] : [];
  });
}

function parseFlatFields(reply: unknown): Map<string, string> | null {
  if (!Array.isArray(reply) || reply.length === 0) return null;
  const fields = new Map<string, string>();
  for (let index = 0; index + 1 < reply.length; index += 2) {
    const [name, value] = [toText(reply[index]), toText(reply[index + 1])];
    if (name !== null && value !== null) fields.set(name, value);
  }
  return fields.size > 0 ? fields : null;
}

function parseFlags(fields: Map<string, string>): string[] {
  return (fields.get("flags") ?? "").split(",").filter((flag) => flag !== "");
}

function toText(value: unknown): string | null {
  if (typeof value === "number") return String(value);
  if (Buffer.isBuffer(value)) return toText(value.toString("utf8"));
  // At a Sentinel's address somebody else may listen.
  return typeof value === "string" ? toSingleLine(value) : null;
}

function parseInteger(value: string | null | undefined): number | null {
  if (value === null || value === undefined || !/^-?\d+$/.test(value)) return null;
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : null;
}
