import { Socket } from "node:net";
import { setImmediate as awaitPendingIo } from "node:timers/promises";
import { TLSSocket } from "node:tls";
import { getHeapStatistics } from "node:v8";
import { Redis } from "ioredis";
import type { CertificateChain } from "../certificates/certificate-expiry.ts";
import { parseInfo, type ParsedInfo } from "./info.ts";
import { LateAttempts } from "./late-attempts.ts";
import {
  classifyRedisError,
  describeRedisFailure,
  extractUnsolicitedError,
  RedisError,
} from "./redis-error.ts";
import { readPeerCertificateChain } from "./peer-certificates.ts";
import { KEEPALIVE_MS, SocketConnector, type ConnectionTarget } from "./socket-connector.ts";
import { assertTrustedSocketOwner } from "./socket-owner.ts";

export type RedisArgument = string | number | Buffer;
export type RedisCommand = readonly [string, ...RedisArgument[]];

export interface ConnectOptions extends ConnectionTarget {
  /** The password to send with `AUTH`, to both Sentinels and data nodes. */
  password?: string | null;
  /** The ACL user name. Requires `password`. */
  username?: string | null;
  /**
   * The UIDs of the local users whose servers may receive passwords. If another user's process listens on the
   * port, no password is sent and the attempt fails with the kind `foreign-listener`. If omitted, the listener is not
   * checked.
   */
  trustedUids?: readonly number[];
  /** Checks the listener's owner even without `password`, for callers that send a password later. */
  alwaysCheckOwner?: boolean;
  /** If true, the connection does not keep the process alive. Intended for subscriptions. */
  background?: boolean;
  /**
   * Aborts a pending connection attempt, which would otherwise keep the process alive even with `background`.
   */
  signal?: AbortSignal;
  /** The names under which the server offers renamed commands, by their uppercase names. */
  commandNames?: Readonly<Record<string, string>>;
  /** The timeout for connecting and the default timeout for each command, in ms. */
  timeoutMs: number;
}

/**
 * A single Redis connection that never reconnects automatically.
 *
 * It has no retries, no offline queue and no ready check, because an operations tool must see the first
 * failure of the node that it queried.
 */
export interface RedisConnection extends Disposable {
  readonly host: string;
  readonly port: number;
  /** Returns the certificate chain that the peer presented during the handshake. Null without TLS, or once closed. */
  getCertificateChain(): CertificateChain | null;
  /**
   * Sends a command and returns its reply. Rejects with a `RedisError` on failure or after the connection's
   * timeout.
   */
  call(command: string, ...args: RedisArgument[]): Promise<unknown>;
  /** Sends a command with a custom timeout, for `WAIT`, blocking reads and other slow commands. */
  callWithTimeout(timeoutMs: number, command: string, ...args: RedisArgument[]): Promise<unknown>;
  /**
   * Sends the commands in one pipeline. An error reply is returned as a value at its command's index. Rejects
   * only if the connection is lost or the batch times out.
   */
  callPipelined(commands: RedisCommand[], timeoutMs?: number): Promise<unknown[]>;
  /** Like `callPipelined`, but returns strings as buffers, for key names and values that need not be UTF-8. */
  callPipelinedBinary(commands: RedisCommand[], timeoutMs: number): Promise<unknown[]>;
  /**
   * Subscribes to a channel and resolves when the server confirms. After that, the connection accepts only
   * subscribe and unsubscribe commands.
   */
  subscribe(channel: string, onMessage: (message: string, channel: string) => void): Promise<void>;
  psubscribe(pattern: string, onMessage: (message: string, channel: string) => void): Promise<void>;
  /**
   * Registers a callback that runs once when the connection closes for any reason, or immediately if it is
   * already closed.
   */
  onClose(callback: () => void): void;
  /** Closes the connection. Pending commands reject. */
  close(): void;
  /**
   * Closes the connection and discards undelivered data with a TCP reset (plaintext connections only).
   * Otherwise, a command could arrive late, after a network partition heals.
   */
  abort(): void;
}

/**
 * The error text for a connection that closes during the TLS handshake. Redis rejects excess clients before
 * the handshake (acceptCommonHandler), so it cannot send a reason. src/cluster/advice/failure-cause.ts matches "max number of clients".
 */
const CLOSED_BEFORE_HANDSHAKE =
  "the server closed the connection before the TLS handshake; it may have reached its max number of clients";

/** How long a closed connection may keep the process alive if the peer does not respond to the FIN, in ms. */
const LINGER_MS = 20;

/**
 * Opens a Redis connection, and authenticates if a password is given.
 *
 * @throws `RedisError` on failure, after closing the connection
 */
export function connect(options: ConnectOptions): Promise<RedisConnection> {
  return openConnection(options, null);
}

/**
 * Like `connect`, but keeps an attempt that times out after the server's host has accepted it. The next call with the same
 * address and credentials continues it. An overloaded server would otherwise spend its time on handshakes whose callers
 * have left, and complete none. A kept attempt does not keep the process alive.
 *
 * Use `connect` for a proxy or a Service, where a kept attempt may lead to a previous master.
 */
export function connectOrResume(options: ConnectOptions): Promise<RedisConnection> {
  return openConnection(options, getLateAttempts(options));
}

/** The late attempts by TLS options, and then by all other options that an attempt depends on. */
const lateAttempts = new WeakMap<object, Map<string, LateAttempts<IoredisConnection>>>();
const PLAINTEXT = {};

function getLateAttempts(options: ConnectOptions): LateAttempts<IoredisConnection> {
  const { tls, host, port, via, path, username, password, trustedUids } = options;
  const key = JSON.stringify([host, port, via, path, username, password, trustedUids]);
  const byKey = lateAttempts.getOrInsertComputed(tls ?? PLAINTEXT, () => new Map());
  return byKey.getOrInsertComputed(key, () => new LateAttempts());
}

async function openConnection(
  options: ConnectOptions,
  late: LateAttempts<IoredisConnection> | null,
): Promise<RedisConnection> {
  const connection = late?.take() ?? new IoredisConnection(createClient(options), options);
  const onAbort = () => connection.close();
  options.signal?.addEventListener("abort", onAbort);
  try {
    await connection.open(options);
    return connection;
  } catch (error) {
    const isTimeout = error instanceof RedisError && error.kind === "timeout";
    if (late !== null && isTimeout && (await connection.detach())) late.keep(connection);
    else connection.close();
    throw error;
  } finally {
    options.signal?.removeEventListener("abort", onAbort);
  }
}

function createClient(options: ConnectOptions): Redis {
  return new Redis({
    Connector: class extends SocketConnector {
      constructor() {
        super(options, LINGER_MS);
      }
    },
    ...(options.tls && { tls: options.tls }), // Makes ioredis wait for the TLS handshake.
    lazyConnect: true,
    connectTimeout: 0, // `open` has the timeout
    enableOfflineQueue: false,
    enableReadyCheck: false,
    autoResubscribe: false,
    autoResendUnfulfilledCommands: false,
    retryStrategy: () => null,
    maxRetriesPerRequest: null,
    // Use RESP2 so that Sentinels and old servers return the same flat replies, and disable `CLIENT SETINFO`
    // so that ioredis sends no command of its own. `AUTH` is sent separately, because ioredis prints a
    // warning if the server does not require it.
    protocol: 2,
    disableClientInfo: true,
  });
}

/** Opens a connection with `open`, passes it to `use`, and closes it afterward, even if `use` throws. */
export async function withConnection<T>(
  options: ConnectOptions,
  use: (redis: RedisConnection) => Promise<T>,
  open = connect,
): Promise<T> {
  using redis = await open(options);
  return await use(redis);
}

/**
 * Rethrows an error of `AUTH`, unless the node has no password. Such a node rejects `AUTH` but accepts commands. Whether
 * it should require one is checked elsewhere.
 */
function ignoreUnneededPassword(error: unknown): void {
  const mayBeUnneeded = error instanceof RedisError && error.reply !== "DENIED";
  if (!mayBeUnneeded || !/without any password|no password is set/.test(error.message)) throw error;
}

/** Commands whose subcommand is included in error messages. */
const CONTAINER_COMMANDS = new Set(
  "ACL CLIENT CLUSTER CONFIG DEBUG LATENCY MEMORY SENTINEL SLOWLOG".split(" "),
);

class IoredisConnection implements RedisConnection {
  readonly host: string;
  readonly port: number;
  readonly startedAt = performance.now();
  private readonly redis: Redis;
  private timeoutMs = 0;
  private background = false;
  private readonly commandNames: ConnectOptions["commandNames"];
  /** The two steps of `open`, which a second call continues. */
  private handshake: Promise<void> | null = null;
  private login: Promise<unknown> | null = null;
  /**
   * The last error event. ioredis emits the cause of a connection failure as an event, and rejects only with
   * "Connection is closed."
   */
  private lastError: unknown = null;

  private readonly resetReplySize: () => void;
  private readonly tls: ConnectOptions["tls"];
  /** True until the TLS handshake completes. */
  private isHandshaking: boolean;

  constructor(redis: Redis, options: ConnectOptions) {
    this.redis = redis;
    this.host = options.host;
    this.port = options.port;
    this.tls = options.tls;
    this.commandNames = options.commandNames;
    this.isHandshaking = options.tls != null;
    this.resetReplySize = limitReplySize(redis);
    redis.on("error", (error: unknown) => {
      this.lastError = extractUnsolicitedError(error) ?? error;
    });
  }

  /** Connects and authenticates. It may be called again after a timeout, with the same address and credentials. */
  async open(options: ConnectOptions): Promise<void> {
    const { timeoutMs, username, password } = options;
    this.timeoutMs = timeoutMs;
    this.background = options.background === true;
    await this.awaitWithTimeout(timeoutMs, "connecting to", (this.handshake ??= this.redis.connect()));
    this.isHandshaking = false;
    const { stream } = this.redis;
    if (this.background) stream.unref();
    else stream.ref();
    if (this.login === null && (password || options.alwaysCheckOwner))
      await assertTrustedSocketOwner(stream, options);
    if (!password) return;
    this.login ??= this.redis.call("AUTH", ...(username == null ? [] : [username]), password);
    await this.awaitWithTimeout(timeoutMs, "AUTH", this.login).catch(ignoreUnneededPassword);
  }

  /**
   * Lets an attempt that has timed out continue in the background. Returns false if the server's host has not accepted it. A
   * new attempt then costs the server nothing, and notices sooner than TCP that a partition has ended.
   */
  async detach(): Promise<boolean> {
    await awaitPendingIo(); // after this process has stalled, timers run before sockets are read
    const { stream } = this.redis;
    if (!(stream instanceof Socket) || stream.connecting || stream.destroyed) return false;
    stream.setKeepAlive(true, KEEPALIVE_MS).unref();
    return true;
  }

  isClosed(): boolean {
    return this.redis.stream.destroyed;
  }

  getCertificateChain(): CertificateChain | null {
    const { stream } = this.redis;
    return this.tls && stream instanceof TLSSocket ? readPeerCertificateChain(stream, this.tls) : null;
  }

  async call(command: string, ...args: RedisArgument[]): Promise<unknown> {
    return this.callWithTimeout(this.timeoutMs, command, ...args);
  }

  async callWithTimeout(timeoutMs: number, command: string, ...args: RedisArgument[]): Promise<unknown> {
    return this.awaitWithTimeout(
      timeoutMs,
      formatCommandName(command, args),
      this.redis.call(this.getServerName(command), ...args),
    );
  }

  callPipelined(commands: RedisCommand[], timeoutMs: number = this.timeoutMs): Promise<unknown[]> {
    return this.sendPipeline("call", commands, timeoutMs);
  }

  callPipelinedBinary(commands: RedisCommand[], timeoutMs: number): Promise<unknown[]> {
    return this.sendPipeline("callBuffer", commands, timeoutMs);
  }

  private getServerName(command: string): string {
    return this.commandNames?.[command] ?? command;
  }

  private async sendPipeline(
    method: "call" | "callBuffer",
    commands: RedisCommand[],
    timeoutMs: number,
  ): Promise<unknown[]> {
    const [first] = commands;
    if (first === undefined) return [];
    const [name, ...rest] = first;
    if (commands.length === 1) {
      const reply = this.redis[method](this.getServerName(name), ...rest);
      return [
        await this.awaitWithTimeout(timeoutMs, formatCommandName(name, rest), reply).catch(requireReplyError),
      ];
    }
    const pipeline = this.redis.pipeline();
    for (const [command, ...args] of commands) pipeline[method](this.getServerName(command), ...args);
    const action = `${formatCommandName(name, rest)} and ${commands.length - 1} more commands on`;
    const results = (await this.awaitWithTimeout(timeoutMs, action, pipeline.exec())) ?? [];
    const replies = results.map(([error, value], index) => {
      const [command, ...args] = commands[index] ?? first;
      return error === null ? value : this.toRedisError(formatCommandName(command, args), error);
    });
    const lostIndex = results.findIndex(([error]) => error !== null && error.name !== "ReplyError");
    if (lostIndex === -1) return replies;
    // A server that rejects a client sends the reason and disconnects. That reason arrives as the reply to
    // the first command.
    throw lostIndex === 1 && replies[0] instanceof RedisError ? replies[0] : replies[lostIndex];
  }

  async subscribe(channel: string, onMessage: (message: string, channel: string) => void): Promise<void> {
    this.redis.on("message", (sourceChannel: string, message: string) => {
      if (sourceChannel === channel) onMessage(message, sourceChannel);
    });
    await this.awaitWithTimeout(this.timeoutMs, "SUBSCRIBE", this.redis.subscribe(channel));
  }

  async psubscribe(pattern: string, onMessage: (message: string, channel: string) => void): Promise<void> {
    this.redis.on("pmessage", (matched: string, sourceChannel: string, message: string) => {
      if (matched === pattern) onMessage(message, sourceChannel);
    });
    await this.awaitWithTimeout(this.timeoutMs, "PSUBSCRIBE", this.redis.psubscribe(pattern));
  }

  onClose(callback: () => void): void {
    if (this.redis.status === "end") callback();
    else this.redis.once("end", callback);
  }

  close(): void {
    if (this.redis.status !== "end") this.redis.disconnect();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  abort(): void {
    const { stream } = this.redis;
    // Only a plain TCP socket can be reset. There is no socket if the connection was never opened.
    if (stream instanceof Socket && !(stream instanceof TLSSocket) && !stream.destroyed)
      stream.resetAndDestroy();
    this.close();
  }

  private async awaitWithTimeout<T>(timeoutMs: number, action: string, reply: Promise<T>): Promise<T> {
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<never>((_, reject) => {
      // Time out even if the reply arrived while this process was stalled: the reply is stale, and the caller
      // must not act on it.
      timer = setTimeout(() => {
        reject(new RedisError("timeout", this.describeCall(action), `timed out after ${timeoutMs} ms`));
      }, timeoutMs);
      if (this.background) timer.unref();
    });
    try {
      return await Promise.race([reply, timeout]);
    } catch (error) {
      throw error instanceof RedisError ? error : this.toRedisError(action, error);
    } finally {
      clearTimeout(timer);
      this.resetReplySize();
    }
  }

  private describeCall(action: string): string {
    return `${action} ${this.host}:${this.port}`;
  }

  private toRedisError(action: string, error: unknown): RedisError {
    const closed =
      error instanceof Error && /Connection is closed|isn't writeable|Command aborted/.test(error.message);
    const cause = closed && this.lastError !== null ? this.lastError : error;
    const kind = closed && cause === error ? "closed" : classifyRedisError(cause);
    const closedReason = this.isHandshaking ? CLOSED_BEFORE_HANDSHAKE : "the connection was closed";
    const reason = kind === "closed" ? closedReason : describeRedisFailure(kind, cause, this.timeoutMs);
    return new RedisError(kind, this.describeCall(action), reason, cause);
  }
}

/** Returns `error` if it is an error reply from the server, and rethrows any other error. */
function requireReplyError(error: unknown): RedisError {
  if (error instanceof RedisError && error.reply !== null) return error;
  throw error;
}

function formatCommandName(command: string, args: readonly RedisArgument[]): string {
  const name = command.toUpperCase();
  const [subcommand] = args;
  return CONTAINER_COMMANDS.has(name) && typeof subcommand === "string"
    ? `${name} ${subcommand.toUpperCase()}`
    : name;
}

/**
 * Runs `INFO` and parses the reply by section and field. Without a section, returns the server's default
 * sections.
 */
export async function queryInfo(redis: RedisConnection, ...section: [] | [string]): Promise<ParsedInfo> {
  return parseInfo(String(await redis.call("INFO", ...section)));
}

/** The maximum size of a reply, in bytes. It is lower in the supervisor and the console, which have small heaps. */
const MAX_REPLY_BYTES = Math.min(128 * 1024 * 1024, getHeapStatistics().heap_size_limit / 4);

/**
 * Closes the connection if a reply exceeds `MAX_REPLY_BYTES`. Replies are buffered in memory. An attacker
 * could listen at the address of a node that is down and send an endless one, and `CLIENT LIST`, `SLOWLOG GET` and
 * `ACL LOG` contain client names, which have no length limit.
 * @returns a function that resets the byte count; call it after every command completes
 */
function limitReplySize(redis: Redis): () => void {
  let replyStart = 0;
  let bytesRead = 0;
  const resetCount = () => void (replyStart = bytesRead);
  for (const event of ["message", "pmessage"]) redis.on(event, resetCount);
  redis.once("connect", () => {
    const { stream } = redis;
    stream.on("data", () => {
      bytesRead = stream.bytesRead;
      if (bytesRead - replyStart > MAX_REPLY_BYTES)
        stream.destroy(new Error("the reply exceeds the size limit"));
    });
  });
  return resetCount;
}
