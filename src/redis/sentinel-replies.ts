import { oneLine } from "../errors.ts";
import type { SentinelPeriods } from "../topology/failover-profiles.ts";
import { RedisError } from "./redis-error.ts";
import { toldHost } from "../topology/names.ts";

/**
 * Replies of the SENTINEL command as values. They are flat arrays of names and values; unknown fields are
 * passed over and missing ones are null, because they differ between versions.
 */

export type SentinelMaster = NonNullable<ReturnType<typeof parseMaster>>;
export type SentinelReplica = ReturnType<typeof parseReplicas>[number];

/** SENTINEL MASTER; null for anything that is not such a reply (an error reply, an unknown master). */
export function parseMaster(reply: unknown) {
  const fields = flatFields(reply);
  if (fields === null) return null;
  return {
    name: fields.get("name") ?? null,
    host: toldHost(fields.get("ip")),
    port: integer(fields.get("port")),
    runId: fields.get("runid") || null,
    /** `master`, `s_down`, `o_down`, `failover_in_progress`, … */
    flags: flagsOf(fields),
    configEpoch: integer(fields.get("config-epoch")),
    quorum: integer(fields.get("quorum")),
    /** How many it knows, dead ones included. */
    replicas: integer(fields.get("num-slaves")),
    otherSentinels: integer(fields.get("num-other-sentinels")),
    downAfterMs: integer(fields.get("down-after-milliseconds")),
    failoverTimeoutMs: integer(fields.get("failover-timeout")),
    parallelSyncs: integer(fields.get("parallel-syncs")),
    /** Since the master last answered a PING of this Sentinel: ms. */
    silentMs: integer(fields.get("last-ok-ping-reply")),
    /** Since the PING that it has not answered yet: ms; 0 when there is none. */
    pendingMs: integer(fields.get("last-ping-sent")),
  };
}

/** SENTINEL DEBUG, ms; null where there is none of it (Redis 6.2 answers with an error). */
export function parsePeriods(reply: unknown): SentinelPeriods | null {
  const fields = flatFields(reply);
  if (fields === null) return null;
  // It spells in capitals what it takes in any case.
  const periods = new Map([...fields].map(([name, ms]) => [name.toLowerCase(), integer(ms)]));
  const [ping, info, ask, publish, tilt] = ["ping", "info", "ask", "publish", "tilt"].map(
    (name) => periods.get(`${name}-period`) ?? null,
  );
  if (ping == null || info == null || ask == null || publish == null || tilt == null) return null;
  return { ping, info, ask, publish, tilt };
}

/** SENTINEL REPLICAS (or SLAVES). */
export function parseReplicas(reply: unknown) {
  return entries(reply).map(({ host, port, fields }) => ({
    host,
    port,
    runId: fields.get("runid") || null,
    flags: flagsOf(fields),
    /** Its link to its master, as of the last INFO that the Sentinel read. */
    linkUp: fields.get("master-link-status") === "ok",
    priority: integer(fields.get("slave-priority")),
    offset: integer(fields.get("slave-repl-offset")),
  }));
}

/** SENTINEL SENTINELS: the other Sentinels it knows. */
export function parsePeers(reply: unknown) {
  return entries(reply).map(({ host, port, fields }) => ({
    host,
    port,
    runId: fields.get("runid") || null,
    flags: flagsOf(fields),
    /** Since it last answered a PING of the Sentinel that tells of it: ms. Negative where that one's clock was set back. */
    silentMs: integer(fields.get("last-ok-ping-reply")),
  }));
}

/** SENTINEL GET-MASTER-ADDR-BY-NAME; null when this Sentinel does not know the name. */
export function parseAddress(reply: unknown): { host: string; port: number } | null {
  if (!Array.isArray(reply) || reply.length !== 2) return null;
  const [host, port] = [toldHost(text(reply[0])), integer(text(reply[1]))];
  return host !== null && port !== null ? { host, port } : null;
}

/**
 * SENTINEL CKQUORUM, which says no with an error reply. `ok` is null when the reply is neither its yes nor
 * its no.
 */
export function parseQuorum(reply: unknown): { ok: boolean | null; message: string } {
  if (reply instanceof Error) {
    const said = oneLine(
      reply instanceof RedisError && reply.cause instanceof Error ? reply.cause.message : reply.message,
    );
    return { ok: /^NOQUORUM\b|No such master/.test(said) ? false : null, message: said };
  }
  const message = text(reply) ?? "";
  return { ok: message.startsWith("OK") ? true : null, message };
}

function entries(reply: unknown): { host: string; port: number; fields: Map<string, string> }[] {
  if (!Array.isArray(reply)) return [];
  return reply.flatMap((entry: unknown) => {
    const fields = flatFields(entry);
    const host = toldHost(fields?.get("ip"));
    const port = integer(fields?.get("port"));
    return fields && host !== null && port !== null ? [{ host, port, fields }] : [];
  });
}

function flatFields(reply: unknown): Map<string, string> | null {
  if (!Array.isArray(reply) || reply.length === 0) return null;
  const fields = new Map<string, string>();
  for (let at = 0; at + 1 < reply.length; at += 2) {
    const [name, value] = [text(reply[at]), text(reply[at + 1])];
    if (name !== null && value !== null) fields.set(name, value);
  }
  return fields.size > 0 ? fields : null;
}

function flagsOf(fields: Map<string, string>): string[] {
  return (fields.get("flags") ?? "").split(",").filter((flag) => flag !== "");
}

function text(value: unknown): string | null {
  if (typeof value === "number") return String(value);
  if (Buffer.isBuffer(value)) return text(value.toString("utf8"));
  // At a Sentinel's address somebody else may listen.
  return typeof value === "string" ? oneLine(value) : null;
}

function integer(value: string | null | undefined): number | null {
  if (value === null || value === undefined || !/^-?\d+$/.test(value)) return null;
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : null;
}
