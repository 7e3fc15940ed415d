import { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { Redis } from "ioredis";
import { boundAnswers } from "./bound-answers.ts";
import { kindOf, reasonOf, refusal, RedisError } from "./redis-error.ts";
import { assertOurs } from "./peer.ts";
import { SocketConnector, type Destination } from "./socket-connector.ts";
import { parseInfo, type Info } from "./info.ts";

export type RedisArgument = string | number | Buffer;

export interface ConnectOptions extends Destination {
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
  guarded?: boolean;
  /** Does not keep the process alive: for connections that only listen. */
  background?: boolean;
  /** Ends an attempt to connect that nobody wants any more. It would keep the process alive, background or not. */
  signal?: AbortSignal;
  /** For the connection and, unless a call says otherwise, for each call: ms. */
  deadlineMs: number;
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
  callWithin(deadlineMs: number, command: string, ...args: RedisArgument[]): Promise<unknown>;
  /**
   * Sends all commands at once. Error replies come back as values in their place; only a lost connection or
   * the deadline (of the whole batch) rejects.
   */
  callAll(commands: (readonly [string, ...RedisArgument[]])[], deadlineMs?: number): Promise<unknown[]>;
  /** Resolves once the server has confirmed; afterwards this connection takes (un)subscriptions only. */
  subscribe(channel: string, onMessage: (message: string, channel: string) => void): Promise<void>;
  psubscribe(pattern: string, onMessage: (message: string, channel: string) => void): Promise<void>;
  /** Called once, when the connection has ended for whatever reason; at once if it has ended already. */
  onClose(callback: () => void): void;
  /** Ends the connection; calls under way reject. */
  close(): void;
  /** As `close`, and what was sent and has not arrived yet never will: after a partition it could come too late. */
  abandon(): void;
}

/** Redis turns a client away before it has said a word to it in TLS (acceptCommonHandler). */
const HUNG_UP = "it hung up before the TLS handshake, as with its max number of clients";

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
    connectTimeout: options.deadlineMs,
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
  const giveUp = () => connection.close();
  options.signal?.addEventListener("abort", giveUp);
  try {
    await connection.open();
    if (options.background) redis.stream.unref();
    if (options.password || options.guarded) await assertOurs(redis.stream, options);
    if (options.password) await authenticate(connection, options.password, options.username ?? null);
    return connection;
  } catch (error) {
    connection.close();
    throw error;
  } finally {
    options.signal?.removeEventListener("abort", giveUp);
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
    const needless = error instanceof RedisError && error.reply !== "DENIED";
    if (needless && /without any password|no password is set/.test(error.message)) return;
    throw error;
  }
}

/** Commands whose subcommand is what one wants to read in an error. */
const CONTAINERS = new Set("ACL CLIENT CLUSTER CONFIG DEBUG LATENCY MEMORY SENTINEL SLOWLOG".split(" "));

class IoredisConnection implements RedisConnection {
  readonly host: string;
  readonly port: number;
  private readonly redis: Redis;
  private readonly deadlineMs: number;
  private readonly background: boolean;
  /** ioredis emits why a connection failed and rejects only with "Connection is closed." */
  private lastError: unknown = null;

  private readonly answered: () => void;
  certificateUntil: number | null = null;
  /** The TLS handshake is not over yet. */
  private isGreeting: boolean;

  constructor(redis: Redis, options: ConnectOptions) {
    this.redis = redis;
    this.host = options.host;
    this.port = options.port;
    this.deadlineMs = options.deadlineMs;
    this.background = options.background === true;
    this.isGreeting = options.tls != null;
    this.answered = boundAnswers(redis);
    redis.on("error", (error: unknown) => {
      this.lastError = refusal(error) ?? error;
    });
  }

  async open(): Promise<void> {
    await this.within(this.deadlineMs, "connecting to", this.redis.connect());
    this.isGreeting = false;
    const { stream } = this.redis;
    if (stream instanceof TLSSocket)
      this.certificateUntil = Date.parse(stream.getPeerCertificate().valid_to) || null;
  }

  async call(command: string, ...args: RedisArgument[]): Promise<unknown> {
    return this.callWithin(this.deadlineMs, command, ...args);
  }

  async callWithin(deadlineMs: number, command: string, ...args: RedisArgument[]): Promise<unknown> {
    return this.within(deadlineMs, label(command, args), this.redis.call(command, ...args));
  }

  async callAll(
    commands: (readonly [string, ...RedisArgument[]])[],
    deadlineMs: number = this.deadlineMs,
  ): Promise<unknown[]> {
    const [first] = commands;
    if (first === undefined) return [];
    if (commands.length === 1) return [await this.callWithin(deadlineMs, ...first).catch(saidBy)];
    const pipeline = this.redis.pipeline();
    for (const [command, ...args] of commands) pipeline.call(command, ...args);
    const [name, ...rest] = first;
    const what = `${label(name, rest)} and ${commands.length - 1} more at`;
    const results = (await this.within(deadlineMs, what, pipeline.exec())) ?? [];
    const replies = results.map(([error, value], index) => {
      const [command, ...args] = commands[index] ?? first;
      return error === null ? value : this.failure(label(command, args), error);
    });
    const lost = results.findIndex(([error]) => error !== null && error.name !== "ReplyError");
    if (lost === -1) return replies;
    // A server that turns a client away says why, as if it were the answer to the first command, and hangs up.
    throw lost === 1 && replies[0] instanceof RedisError ? replies[0] : replies[lost];
  }

  async subscribe(channel: string, onMessage: (message: string, channel: string) => void): Promise<void> {
    this.redis.on("message", (from: string, message: string) => {
      if (from === channel) onMessage(message, from);
    });
    await this.within(this.deadlineMs, "SUBSCRIBE", this.redis.subscribe(channel));
  }

  async psubscribe(pattern: string, onMessage: (message: string, channel: string) => void): Promise<void> {
    this.redis.on("pmessage", (matched: string, from: string, message: string) => {
      if (matched === pattern) onMessage(message, from);
    });
    await this.within(this.deadlineMs, "PSUBSCRIBE", this.redis.psubscribe(pattern));
  }

  onClose(callback: () => void): void {
    if (this.redis.status === "end") callback();
    else this.redis.once("end", callback);
  }

  close(): void {
    if (this.redis.status !== "end") this.redis.disconnect();
  }

  abandon(): void {
    const { stream } = this.redis;
    // Only a plain socket can be reset; one that never connected has none.
    if (stream instanceof Socket && !(stream instanceof TLSSocket) && !stream.destroyed)
      stream.resetAndDestroy();
    this.close();
  }

  private async within<T>(deadlineMs: number, what: string, answer: Promise<T>): Promise<T> {
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<never>((_, reject) => {
      // Also when the answer has arrived while this process was held up: it is old by then, and nobody may act on it.
      timer = setTimeout(() => {
        reject(new RedisError("timeout", this.where(what), `timed out after ${deadlineMs} ms`));
      }, deadlineMs);
      if (this.background) timer.unref();
    });
    try {
      return await Promise.race([answer, late]);
    } catch (error) {
      throw error instanceof RedisError ? error : this.failure(what, error);
    } finally {
      clearTimeout(timer);
      this.answered();
    }
  }

  private where(what: string): string {
    return `${what} ${this.host}:${this.port}`;
  }

  private failure(what: string, error: unknown): RedisError {
    const closed =
      error instanceof Error && /Connection is closed|isn't writeable|Command aborted/.test(error.message);
    const cause = closed && this.lastError !== null ? this.lastError : error;
    const kind = closed && cause === error ? "closed" : kindOf(cause);
    const ended = this.isGreeting ? HUNG_UP : "the connection was closed";
    const why = kind === "closed" ? ended : reasonOf(kind, cause, this.deadlineMs);
    return new RedisError(kind, this.where(what), why, cause);
  }
}

/** An error that the server gave as its answer. */
function saidBy(error: unknown): RedisError {
  if (error instanceof RedisError && error.reply !== null) return error;
  throw error;
}

function label(command: string, args: readonly RedisArgument[]): string {
  const name = command.toUpperCase();
  const [sub] = args;
  return CONTAINERS.has(name) && typeof sub === "string" ? `${name} ${sub.toUpperCase()}` : name;
}

/** `INFO`, by section and field; without a section those that a server tells by default. */
export async function askInfo(redis: RedisConnection, ...section: [] | [string]): Promise<Info> {
  return parseInfo(String(await redis.call("INFO", ...section)));
}
