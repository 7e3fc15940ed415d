import { connect as connectPlain, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { withConnection } from "../client.ts";
import type { EventAddress } from "../events.ts";
import { RedisError } from "../redis-error.ts";
import type { NodeConnectSettings } from "./settings.ts";
import { RequestCoalescer } from "./shared-questions.ts";

/**
 * The role that a node reports for itself. `hidden` when it answers but may not tell (an ACL without ROLE, a wrong password): then
 * only the Sentinels' word is left, and ioredis reports what is wrong with the credentials.
 */
export type ReportedRole = "master" | "replica" | "hidden";

interface RoleQuery {
  address: EventAddress;
  access: NodeConnectSettings;
  timeoutMs: number;
}

/** Clients look again every few milliseconds until the chosen replica is master. */
const roleQueries = new RequestCoalescer(fetchRole, "under-way");

/** Throws RedisError when the node does not answer. */
export function queryNodeRole(
  address: EventAddress,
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

/** A socket that is connected, through TLS if there is any. Rejects with the system's error or after the deadline. */
export function openNodeSocket(
  address: EventAddress,
  access: NodeConnectSettings,
  timeoutMs: number,
): Promise<Socket> {
  const { host, port } = address;
  const socket =
    access.tls === null ? connectPlain({ host, port }) : connectTls({ ...access.tls, host, port });
  return new Promise((resolve, reject) => {
    // Stays for good: an error between now and the moment in which ioredis listens must not be uncaught.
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
