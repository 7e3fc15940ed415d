import { connect as connectPlain, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { withConnection } from "../../redis/connection.ts";
import type { SentinelEventAddress } from "../../redis/sentinel-events.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { NodeConnectSettings } from "./connector-settings.ts";
import { RequestCoalescer } from "./request-coalescer.ts";

/**
 * The role that a node reports. `hidden` means that it denied the query (an ACL without `ROLE`, or a wrong
 * password). The connector then relies on the Sentinels, and ioredis reports any credential error.
 */
export type ReportedRole = "master" | "replica" | "hidden";

interface RoleQuery {
  address: SentinelEventAddress;
  access: NodeConnectSettings;
  timeoutMs: number;
}

/**
 * Shared within the process, because every client polls the selected replica every few milliseconds until it
 * is master.
 */
const roleQueries = new RequestCoalescer(fetchRole, "in-flight");

/**
 * Queries a node's role. Concurrent identical queries share one request.
 * @throws `RedisError` if the node is unreachable
 */
export function queryNodeRole(
  address: SentinelEventAddress,
  access: NodeConnectSettings,
  timeoutMs: number,
): Promise<ReportedRole> {
  return roleQueries.request({ address, access, timeoutMs });
}

async function fetchRole({ address, access, timeoutMs }: RoleQuery): Promise<ReportedRole> {
  const { username, password, tls } = access;
  try {
    const options = { ...address, username, password, tls, timeoutMs, background: true };
    const reply = await withConnection(options, (node) => node.call("ROLE"));
    return Array.isArray(reply) && String(reply[0]) === "master" ? "master" : "replica";
  } catch (error) {
    if (!(error instanceof RedisError)) throw error;
    if (error.kind === "auth" || error.reply === "NOPERM") return "hidden";
    throw error;
  }
}

/**
 * Opens a TCP or TLS socket to a node and resolves when it is connected. Rejects on a socket error or
 * timeout.
 */
export function openNodeSocket(
  address: SentinelEventAddress,
  access: NodeConnectSettings,
  timeoutMs: number,
): Promise<Socket> {
  const { host, port } = address;
  const socket =
    access.tls === null ? connectPlain({ host, port }) : connectTls({ ...access.tls, host, port });
  return new Promise((resolve, reject) => {
    // Never remove this listener: an error that occurs before ioredis adds its own would be uncaught.
    socket.on("error", reject);
    socket.setTimeout(timeoutMs, () => {
      socket.destroy(new Error(`connecting to ${host}:${port} timed out after ${timeoutMs} ms`));
    });
    socket.once(access.tls === null ? "connect" : "secureConnect", () => {
      socket.setTimeout(0);
      socket.removeAllListeners("timeout");
      resolve(socket);
    });
  });
}
