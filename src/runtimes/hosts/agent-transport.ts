import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { Agent, createServer, request, type Server } from "node:https";
import { join } from "node:path";
import { Readable, type Duplex } from "node:stream";
import { json } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import type { ConnectionOptions, TLSSocket } from "node:tls";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { describeError, getErrorCode, tryOrNull, UsageError, VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, shell, vedette } from "../../base/remedy.ts";
import { formatHostPort, parseBindEntry } from "../../config/names-and-addresses.ts";
import { AGENT_KEY_FILE, AGENT_KEY_PATTERN } from "../../config/settings/host-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { readText } from "../../state/state-files.ts";
import type { AgentApi } from "./agent-api.ts";
import type { AgentCall } from "./agent-methods.ts";
import { isPolledMethod, LateCalls } from "./late-calls.ts";
import { restoreError } from "../../base/reported-error.ts";
import { toErrorJson, type ErrorJson } from "../../base/error-json.ts";

// Calls between hosts: `POST /PART/METHOD` over HTTPS, with the arguments and the result as JSON. A last argument or
// a result that is a stream is sent as the body. Both sides authenticate with the cluster's pre-shared key, which
// does not expire and does not depend on `security.tls`. All hosts have the same key, so each call also names the host
// that it is meant for. Otherwise a wrong address, or a relay without the key, could make one agent answer for two hosts.

/** Node.js selects a pre-shared key's cipher reliably only with TLS 1.2. This one has forward secrecy. */
const TLS_OPTIONS = { ciphers: "ECDHE-PSK-CHACHA20-POLY1305", maxVersion: "TLSv1.2" } as const;

/** How often the server shows that it is still working on a call, in ms. Callers time out only on silence. */
const KEEPALIVE_INTERVAL_MS = 250;

/** Carries the other arguments, as URI-encoded JSON, if the body is a stream. */
const ARGS_HEADER = "vedette-args";
const HOST_HEADER = "vedette-host";
const LEASE_HEADER = "vedette-lease";
const STREAM_TYPE = "application/octet-stream";

const MAX_CONNECTIONS = 1024;
/** Limits what unauthenticated clients can occupy. */
export const MAX_PENDING_HANDSHAKES = 256;
const HANDSHAKE_TIMEOUT_MS = 5_000;

/** The address and key of an agent. */
export interface AgentEndpoint {
  hostName: string;
  host: string;
  port: number;
  getKey: () => Buffer;
}

/** A host's agent did not reply. The call may or may not have taken effect. */
export class HostUnreachableError extends VedetteError {
  constructor(
    readonly hostName: string,
    readonly reason: string,
    next = advise`check the host, its network and ${shell`systemctl status 'vedette-agent@*'`} on it`,
  ) {
    super(`host ${hostName} is unreachable: ${reason}`, { code: "UNREACHABLE", next });
  }
}

interface CallReply {
  result?: unknown;
  error?: ErrorJson & { systemCode: string | null };
  /** The agent's own host, if the call was meant for another one. */
  otherHost?: string;
}

/** What an agent's server needs. */
export interface AgentServerOptions {
  hostName: string;
  getKey: () => Buffer;
  /** @param stream the call's last argument, if that is a stream */
  run: (call: AgentCall, stream?: Readable) => Promise<unknown>;
}

/**
 * Reads the cluster's pre-shared key on this host.
 * @throws {UsageError} if the file is missing or malformed
 */
function readAgentKey({ baseDir }: Topology): Buffer {
  const file = join(baseDir, AGENT_KEY_FILE);
  const text = readText(file)?.trim() ?? "";
  if (AGENT_KEY_PATTERN.test(text)) return Buffer.from(text, "hex");
  throw new UsageError(`reading ${file}: the file is missing or does not contain a key`, {
    next: advise`run ${vedette`up`} from a workstation to install it again`,
  });
}

/**
 * Returns a function that reads the current key, which `up` replaces when it removes a host. The function never throws.
 * @throws {UsageError} if the file is missing or malformed now
 */
export function createAgentKeyReader(topology: Topology): () => Buffer {
  let key = readAgentKey(topology);
  return () => (key = tryOrNull(() => readAgentKey(topology)) ?? key);
}

/** Creates an agent's server, which does not listen yet. */
export function createAgentServer({ hostName, getKey, run }: AgentServerOptions): Server {
  const options = {
    ...TLS_OPTIONS,
    pskCallback: getKey,
    handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
    requestTimeout: 0,
  };
  const server = createServer(options, (call, response) => {
    if (call.headers[HOST_HEADER] !== hostName) response.end(JSON.stringify({ otherHost: hostName }));
    else handleCall(run, call, response).catch(() => response.destroy());
  });
  server.maxConnections = MAX_CONNECTIONS;
  server.keepAliveTimeout = 60_000;
  limitPendingHandshakes(server);
  return server;
}

/** Listens on an entry of `bind`. Like Redis, it skips an unavailable address that starts with a dash. */
export async function listenOnBindEntry(server: Server, entry: string, port: number): Promise<void> {
  const address = parseBindEntry(entry);
  const host = { "*": "0.0.0.0", "::*": "::" }[address] ?? address;
  try {
    await once(server.listen({ host, port, ipv6Only: true }), "listening");
  } catch (error) {
    const isUnavailable = ["EADDRNOTAVAIL", "EAFNOSUPPORT"].includes(getErrorCode(error) ?? "");
    if (!isUnavailable || !entry.startsWith("-")) throw error;
  }
}

/** Closes the oldest unauthenticated connection at the limit, so that idle ones cannot lock the other hosts out. */
function limitPendingHandshakes(server: Server): void {
  const pending = new Map<string, Duplex>();
  const getPeer = (socket: Duplex) => {
    const { remoteAddress, remotePort } = socket as TLSSocket;
    return `${remoteAddress} ${remotePort}`;
  };
  server.on("secureConnection", (socket) => pending.delete(getPeer(socket)));
  server.on("connection", (socket) => {
    const peer = getPeer(socket);
    pending.set(peer, socket);
    socket.once("close", () => pending.delete(peer));
    for (const [oldestPeer, oldest] of pending) {
      if (pending.size <= MAX_PENDING_HANDSHAKES) break;
      pending.delete(oldestPeer);
      oldest.destroy();
    }
  });
}

async function handleCall(
  run: AgentServerOptions["run"],
  call: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const keepalive = setInterval(() => response.writeProcessing(), KEEPALIVE_INTERVAL_MS);
  const reply = await invokeMethod(run, call).then(
    (result): CallReply => ({ result }),
    (error: unknown): CallReply => ({
      error: { ...toErrorJson(error), systemCode: getErrorCode(error) },
    }),
  );
  clearInterval(keepalive);
  if (!(reply.result instanceof Readable)) return void response.end(JSON.stringify(reply));
  await pipeline(reply.result, response.setHeader("content-type", STREAM_TYPE));
}

async function invokeMethod(run: AgentServerOptions["run"], call: IncomingMessage): Promise<unknown> {
  const header = call.headers[ARGS_HEADER];
  const hasStream = typeof header === "string";
  const args = (hasStream ? JSON.parse(decodeURIComponent(header)) : await json(call)) as unknown[];
  const method = (call.url ?? "").slice(1).replace("/", ".");
  const leaseId = call.headers[LEASE_HEADER];
  return run(
    { method, args, leaseId: typeof leaseId === "string" ? leaseId : null },
    hasStream ? call : undefined,
  );
}

/** Returns an object whose `part.method(...args)` calls `send("part.method", args)`. */
export function createAgentProxy(send: (method: string, args: unknown[]) => Promise<unknown>): AgentApi {
  const createPart = (part: string) =>
    new Proxy(
      {},
      {
        get:
          (_, method) =>
          (...args: unknown[]) =>
            send(`${part}.${String(method)}`, args),
      },
    );
  return new Proxy({}, { get: (_, part) => createPart(String(part)) }) as AgentApi;
}

/** Sends calls to one agent, and reuses its connections. */
export class AgentConnection {
  private readonly pool: Agent;
  private readonly lateCalls = new LateCalls(() => {
    // After a partition, each idle connection would time out in turn.
    for (const socket of Object.values(this.pool.freeSockets).flat()) socket?.destroy();
  });

  /** @param getLeaseId returns the ID of the lease that this process holds, which every call carries */
  constructor(
    private readonly endpoint: AgentEndpoint,
    private readonly getLeaseId: () => string | null = () => null,
  ) {
    const tls: ConnectionOptions = {
      ...TLS_OPTIONS,
      pskCallback: () => ({ psk: endpoint.getKey(), identity: "vedette" }),
      checkServerIdentity: () => undefined, // there is no certificate: the key authenticates the server
    };
    // Close idle connections before the server does, so that no call is sent on a closing one.
    this.pool = new Agent({ ...tls, keepAlive: true, timeout: 30_000 });
  }

  /**
   * Returns an object whose `part.method(...args)` calls that method of the agent. A call rejects with the method's
   * error, or with a `HostUnreachableError`.
   *
   * @param silenceTimeoutMs how long the agent may be silent; a call may take any time while the agent responds
   */
  createProxy(silenceTimeoutMs: number): AgentApi {
    return createAgentProxy((method, args) => this.call(method, args, stretchTimeout(silenceTimeoutMs)));
  }

  private async call(method: string, args: unknown[], silenceTimeoutMs: number): Promise<unknown> {
    const { hostName, host, port } = this.endpoint;
    const leaseId = this.getLeaseId();
    const headers = { [HOST_HEADER]: hostName, ...(leaseId !== null && { [LEASE_HEADER]: leaseId }) };
    const send = () => this.send(method, headers, args, silenceTimeoutMs);
    let reply: CallReply;
    try {
      if (isPolledMethod(method) && !(await this.lateCalls.waitForEnd(silenceTimeoutMs)))
        throw createTimeoutError(silenceTimeoutMs);
      const response = await send().catch((error: unknown) => {
        if (!(error instanceof StaleConnectionError)) throw error;
        this.pool.destroy(); // the other idle connections are as old
        return send();
      });
      if (response.headers["content-type"] === STREAM_TYPE) return response;
      reply = (await json(response)) as CallReply;
    } catch (error) {
      const reason = `no reply from its agent at ${formatHostPort({ host, port })} (${getErrorCode(error) ?? describeError(error)})`;
      throw new HostUnreachableError(hostName, reason);
    }
    if (reply.otherHost !== undefined)
      throw new HostUnreachableError(
        hostName,
        `the agent at ${formatHostPort({ host, port })} belongs to host ${JSON.stringify(reply.otherHost)}, so the address or its route is wrong`,
        advise`correct the address of ${hostName} in ${CONFIG_FILE} or its route, then run ${vedette`up`} from a workstation`,
      );
    if (reply.error === undefined) return reply.result;
    const suffix = ` (on host ${hostName})`;
    const error = restoreError(reply.error, suffix) ?? new VedetteError(`the call failed${suffix}`);
    error.systemCode = reply.error.systemCode;
    throw error;
  }

  private send(
    method: string,
    callHeaders: Record<string, string>,
    args: unknown[],
    silenceTimeoutMs: number,
  ): Promise<IncomingMessage> {
    const { host, port } = this.endpoint;
    const upload = args.at(-1) instanceof Readable ? (args.at(-1) as Readable) : null;
    // JSON would turn an omitted last argument into null.
    const text = JSON.stringify(
      args.slice(0, args.findLastIndex((arg) => arg !== undefined && !(arg instanceof Readable)) + 1),
    );
    const headers = { ...callHeaders, ...(upload !== null && { [ARGS_HEADER]: encodeURIComponent(text) }) };
    return new Promise((resolve, reject) => {
      const call = request({
        agent: this.pool,
        host,
        port,
        path: `/${method.replace(".", "/")}`,
        headers,
        method: "POST",
        timeout: silenceTimeoutMs,
      });
      let hasReplied = false;
      let isWaiting = true;
      call.once("information", () => (hasReplied = true));
      call.once("response", (response) => {
        if (isWaiting) resolve(response);
        else response.resume();
        isWaiting = false;
      });
      call.on("timeout", () => {
        const error = createTimeoutError(silenceTimeoutMs);
        if (!isWaiting || !isPolledMethod(method)) return void call.destroy(error);
        isWaiting = false;
        this.lateCalls.keep(call);
        reject(error);
      });
      call.on("error", (error) => {
        const isStale =
          call.reusedSocket && !hasReplied && upload === null && getErrorCode(error) === "ECONNRESET";
        reject(isStale ? new StaleConnectionError("connection reset") : error);
      });
      if (upload === null) call.end(text);
      else pipeline(upload, call).catch(reject);
    });
  }
}

/** An idle connection was reset on its first use, because the agent or its host has restarted since. */
class StaleConnectionError extends Error {}

function createTimeoutError(timeoutMs: number): Error {
  return new Error(`timeout after ${timeoutMs / 1000} s`);
}
