import { toSingleLine } from "../base/errors.ts";
import type { SentinelPeriods } from "../config/settings/failover-profiles.ts";
import { RedisError } from "./redis-error.ts";
import { parseReportedHost } from "../config/names-and-addresses.ts";

/**
 * Parsers for `SENTINEL` replies, which are flat arrays of names and values. Fields differ between versions,
 * so unknown fields are ignored and missing ones are null.
 */

export type SentinelMaster = NonNullable<ReturnType<typeof parseSentinelMaster>>;
export type SentinelReplica = ReturnType<typeof parseSentinelReplicas>[number];

/**
 * Parses a `SENTINEL MASTER` reply. Returns null for anything else, such as the error reply for an unknown
 * master.
 */
export function parseSentinelMaster(reply: unknown) {
  const fields = parseFlatFields(reply);
  if (fields === null) return null;
  return {
    name: fields.get("name") ?? null,
    host: parseReportedHost(fields.get("ip")),
    port: parseInteger(fields.get("port")),
    runId: fields.get("runid") || null,
    /** Flags such as `master`, `s_down`, `o_down` and `failover_in_progress`. */
    flags: parseFlags(fields),
    configEpoch: parseInteger(fields.get("config-epoch")),
    quorum: parseInteger(fields.get("quorum")),
    /** The number of replicas that the Sentinel knows, including those that are down. */
    replicas: parseInteger(fields.get("num-slaves")),
    otherSentinels: parseInteger(fields.get("num-other-sentinels")),
    downAfterMs: parseInteger(fields.get("down-after-milliseconds")),
    failoverTimeoutMs: parseInteger(fields.get("failover-timeout")),
    parallelSyncs: parseInteger(fields.get("parallel-syncs")),
    /** The time since the master last replied to this Sentinel's `PING`, in ms. */
    lastPingReplyMs: parseInteger(fields.get("last-ok-ping-reply")),
  };
}

/**
 * Parses the timer periods (ms) in a `SENTINEL DEBUG` reply. Returns null if any is missing, as on Redis 6.2,
 * which replies with an error.
 */
export function parseSentinelPeriods(reply: unknown): SentinelPeriods | null {
  const fields = parseFlatFields(reply);
  if (fields === null) return null;
  // Sentinel reports the names in uppercase, although it accepts them in any case.
  const periods = new Map([...fields].map(([name, ms]) => [name.toLowerCase(), parseInteger(ms)]));
  const [ping, info, ask, publish, tilt] = ["ping", "info", "ask", "publish", "tilt"].map(
    (name) => periods.get(`${name}-period`) ?? null,
  );
  if (ping == null || info == null || ask == null || publish == null || tilt == null) return null;
  return { ping, info, ask, publish, tilt };
}

/** Parses a `SENTINEL REPLICAS` (or `SLAVES`) reply. Skips entries without a valid address. */
export function parseSentinelReplicas(reply: unknown) {
  return parseInstanceList(reply).map(({ host, port, fields }) => ({
    host,
    port,
    runId: fields.get("runid") || null,
    flags: parseFlags(fields),
    /** Whether the replica's link to its master was up in the last `INFO` that the Sentinel read. */
    linkUp: fields.get("master-link-status") === "ok",
    priority: parseInteger(fields.get("slave-priority")),
    offset: parseInteger(fields.get("slave-repl-offset")),
  }));
}

/** Parses a `SENTINEL SENTINELS` reply, which lists the other Sentinels that the queried one knows. */
export function parseSentinelPeers(reply: unknown) {
  return parseInstanceList(reply).map(({ host, port, fields }) => ({
    host,
    port,
    runId: fields.get("runid") || null,
    flags: parseFlags(fields),
    /**
     * The time since the peer last replied to the queried Sentinel's `PING`, in ms. Negative if that
     * Sentinel's clock was set back.
     */
    lastPingReplyMs: parseInteger(fields.get("last-ok-ping-reply")),
  }));
}

/**
 * Parses a `SENTINEL GET-MASTER-ADDR-BY-NAME` reply. Returns null if the Sentinel does not know the master or
 * the address is invalid.
 */
export function parseMasterAddress(reply: unknown): { host: string; port: number } | null {
  if (!Array.isArray(reply) || reply.length !== 2) return null;
  const [host, port] = [parseReportedHost(toText(reply[0])), parseInteger(toText(reply[1]))];
  return host !== null && port !== null ? { host, port } : null;
}

/**
 * Parses a `SENTINEL CKQUORUM` reply. Sentinel reports a missing quorum as an error reply. `ok` is null if
 * the reply is inconclusive, such as a permission error.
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
  // The reply is untrusted, because another process may listen at a Sentinel's address.
  return typeof value === "string" ? toSingleLine(value) : null;
}

function parseInteger(value: string | null | undefined): number | null {
  if (value === null || value === undefined || !/^-?\d+$/.test(value)) return null;
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : null;
}
