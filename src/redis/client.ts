import { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { Redis } from "ioredis";
import { limitReplySize } from "./bound-answers.ts";
import {
  classifyRedisError,
  describeRedisFailure,
  extractUnsolicitedError,
  RedisError,
} from "./redis-error.ts";
import { assertTrustedListener } from "./peer.ts";
import { SocketConnector, type ConnectionTarget } from "./socket-connector.ts";
import { parseInfo, type ParsedInfo } from "./info.ts";

export type RedisArgument = string | number | Buffer;

export interface ConnectOptions extends ConnectionTarget {
  /** Sent with AUTH, to Sentinels as to data nodes. */
  password?: string | null;
  /** An ACL user; needs `password`. */
  username?: string | null;
  /**
   * Users of this machine whose servers may be told passwords. Whoever else listens here on the port of a node that is down is
   * told none, and the attempt fails as `stranger`. Absent: nobody looks.
   */
  owners?: readonly number[];
  /** Looks without a password, too: it is said later. */
  alwaysCheckOwner?: boolean;
  /** Does not keep the process alive: for connections that only listen. */
  background?: boolean;
  /** Ends an attempt to connect that nobody wants any more. It would keep the process alive, background or not. */
  signal?: AbortSignal;
  /** For the connection and, unless a call says otherwise, for each call: ms. */
  timeoutMs: number;
}

/**
 * One connection that is never silently remade.
 *
 * It has no retries, no offline queue and no ready check: an operator's tool must see a failure the first
 * time, at the node it asked.
 */
export interface RedisConnection {
  readonly host: string;
  readonly port: number;
  /** Until when the peer's certificate is valid, as it showed it when this connection was made: wall clock ms; null without TLS. */
  readonly certificateUntil: number | null;
  /** Rejects with a RedisError, at the latest after the connection's deadline. */
  call(command: string, ...args: RedisArgument[]): Promise<unknown>;
  /** As `call`, with its own deadline: for WAIT, blocking reads and other slow commands. */
  callWithTimeout(timeoutMs: number, command: string, ...args: RedisArgument[]): Promise<unknown>;
  /**
   * Sends all commands at once. Error replies come back as values in their place; only a lost connection or
   * the deadline (of the whole batch) rejects.
   */
  callPipelined(commands: (readonly [string, ...RedisArgument[]])[], timeoutMs?: number): Promise<unknown[]>;
  /** Resolves once the server has confirmed; afterwards this connection takes (un)subscriptions only. */
  subscribe(channel: string, onMessage: (message: string, channel: string) => void): Promise<void>;
  psubscribe(pattern: string, onMessage: (message: string, channel: string) => void): Promise<void>;
  /** Called once, when the connection has ended for whatever reason; at once if it has ended already. */
  onClose(callback: () => void): void;
  /** Ends the connection; calls under way reject. */
  close(): void;
  /** As `close`, and what was sent and has not arrived yet never will: after a partition it could come too late. */
  abort(): void;
}

/** Redis turns a client away before it has said a word to it in TLS (acceptCommonHandler). */
const CLOSED_BEFORE_HANDSHAKE = "it hung up before the TLS handshake, as with its max number of clients";

/** How long a peer that does not answer our FIN may keep the process alive: ms. */
const LINGER_MS = 20;

/**
 * Connects, and authenticates if there is a password.
 *
 * Throws RedisError; no connection is left open then.
 */
export async function connect(options: ConnectOptions): Promise<RedisConnection> {
  const redis = new Redis({
    Connector: class extends SocketConnector {
      constructor() {
        super(options, LINGER_MS);
      }
    },
    ...(options.tls && { tls: options.tls }), // has it wait for the handshake
    lazyConnect: true,
    connectTimeout: options.timeoutMs,
    enableOfflineQueue: false,
    enableReadyCheck: false,
    autoResubscribe: false,
    autoResendUnfulfilledCommands: false,
    retryStrategy: () => null,
    maxRetriesPerRequest: null,
    // RESP2 and no CLIENT SETINFO: Sentinels and old servers answer the same flat replies, and the first
    // command is ours. AUTH is ours too: ioredis writes warnings to the console when it is not needed.
    protocol: 2,
    disableClientInfo: true,
  });
  const connection = new IoredisConnection(redis, options);
  const onAbort = () => connection.close();
  options.signal?.addEventListener("abort", onAbort);
  try {
    await connection.open();
    if (options.background) redis.stream.unref();
    if (options.password || options.alwaysCheckOwner) await assertTrustedListener(redis.stream, options);
    if (options.password) await authenticate(connection, options.password, options.username ?? null);
    return connection;
  } catch (error) {
    connection.close();
    throw error;
  } finally {
    options.signal?.removeEventListener("abort", onAbort);
  }
}

/** Connects, hands the connection to `use`, and closes it whatever happens. */
export async function withConnection<T>(
  options: ConnectOptions,
  use: (redis: RedisConnection) => Promise<T>,
): Promise<T> {
  const redis = await connect(options);
  try {
    return await use(redis);
  } finally {
    redis.close();
  }
}

async function authenticate(
  connection: RedisConnection,
  password: string,
  username: string | null,
): Promise<void> {
  try {
    await connection.call("AUTH", ...(username === null ? [] : [username]), password);
  } catch (error) {
    // A node that runs without a password lets us in anyway; whether that is right is not the wire's business.
    const mayBeUnneeded = error instanceof RedisError && error.reply !== "DENIED";
    if (mayBeUnneeded && /without any password|no password is set/.test(error.message)) return;
    throw error;
  }
}

/** Commands whose subcommand is what one wants to read in an error. */
const CONTAINER_COMMANDS = new Set(
  "ACL CLIENT CLUSTER CONFIG DEBUG LATENCY MEMORY SENTINEL SLOWLOG".split(" "),
);

class IoredisConnection implements RedisConnection {
  readonly host: string;
  readonly port: number;
  private readonly redis: Redis;
  private readonly timeoutMs: number;
  private readonly background: boolean;
  /** ioredis emits why a connection failed and rejects only with "Connection is closed." */
  private lastError: unknown = null;

  private readonly resetReplySize: () => void;
  certificateUntil: number | null = null;
  /** The TLS handshake is not over yet. */
  private isHandshaking: boolean;

  constructor(redis: Redis, options: ConnectOptions) {
    this.redis = redis;
    this.host = options.host;
    this.port = options.port;
    this.timeoutMs = options.timeoutMs;
    this.background = options.background === true;
    this.isHandshaking = options.tls != null;
    this.resetReplySize = limitReplySize(redis);
    redis.on("error", (error: unknown) => {
      this.lastError = extractUnsolicitedError(error) ?? error;
    });
  }

  async open(): Promise<void> {
    await this.awaitWithTimeout(this.timeoutMs, "connecting to", this.redis.connect());
    this.isHandshaking = false;
    const { stream } = this.redis;
    if (stream instanceof TLSSocket)
      this.certificateUntil = Date.parse(stream.getPeerCertificate().valid_to) || null;
  }

  async call(command: string, ...args: RedisArgument[]): Promise<unknown> {
    return this.callWithTimeout(this.timeoutMs, command, ...args);
  }

  async callWithTimeout(timeoutMs: number, command: string, ...args: RedisArgument[]): Promise<unknown> {
    return this.awaitWithTimeout(
      timeoutMs,
      formatCommandName(command, args),
      this.redis.call(command, ...args),
    );
  }

  async callPipelined(
    commands: (readonly [string, ...RedisArgument[]])[],
    timeoutMs: number = this.timeoutMs,
  ): Promise<unknown[]> {
    const [first] = commands;
    if (first === undefined) return [];
    if (commands.length === 1)
      return [await this.callWithTimeout(timeoutMs, ...first).catch(requireReplyError)];
    const pipeline = this.redis.pipeline();
    for (const [command, ...args] of commands) pipeline.call(command, ...args);
    const [name, ...rest] = first;
    const action = `${formatCommandName(name, rest)} and ${commands.length - 1} more at`;
    const results = (await this.awaitWithTimeout(timeoutMs, action, pipeline.exec())) ?? [];
    const replies = results.map(([error, value], index) => {
      const [command, ...args] = commands[index] ?? first;
      return error === null ? value : this.toRedisError(formatCommandName(command, args), error);
    });
    const lostIndex = results.findIndex(([error]) => error !== null && error.name !== "ReplyError");
    if (lostIndex === -1) return replies;
    // A server that turns a client away says why, as if it were the answer to the first command, and hangs up.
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

  abort(): void {
    const { stream } = this.redis;
    // Only a plain socket can be reset; one that never connected has none.
    if (stream instanceof Socket && !(stream instanceof TLSSocket) && !stream.destroyed)
      stream.resetAndDestroy();
    this.close();
  }

  private async awaitWithTimeout<T>(timeoutMs: number, action: string, reply: Promise<T>): Promise<T> {
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<never>((_, reject) => {
      // Also when the answer has arrived while this process was held up: it is old by then, and nobody may act on it.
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

/** An error that the server gave as its answer. */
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

/** `INFO`, by section and field; without a section those that a server tells by default. */
export async function queryInfo(redis: RedisConnection, ...section: [] | [string]): Promise<ParsedInfo> {
  return parseInfo(String(await redis.call("INFO", ...section)));
}
