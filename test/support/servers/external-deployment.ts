import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { connect as connectSocket, createServer, type AddressInfo, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ConnectionOptions } from "node:tls";
import { onTestFinished, vi } from "vitest";
import type { Address } from "../../../src/cluster/snapshot.ts";
import { connect, withConnection } from "../../../src/redis/connection.ts";
import { removeTree } from "../../../src/state/state-files.ts";
import { runVedetteInProcess, type CliResult } from "../cli.ts";
import { reserveTestPorts } from "../live-cluster.ts";
import { waitFor } from "../wait-timeout.ts";

const HOST = "127.0.0.1";

/** Waits until the text that `read` returns contains `expected`. Errors count as "not yet". */
export async function waitForText(read: () => unknown, expected: string): Promise<void> {
  const hasText = async () => String(await Promise.resolve(read()).catch(() => "")).includes(expected);
  await waitFor(`"${expected}"`, hasText, { timeoutMs: 30_000, intervalMs: 50, describeState: read });
}

/** Formats addresses for `--sentinels` and `--replicas`. */
export function formatAddressList(addresses: readonly Address[]): string {
  return addresses.map(({ host, port }) => `${host}:${port}`).join(",");
}

/** Runs a CLI command in-process with `--yes`, passing the external master's password in `REDISCLI_AUTH`. */
export async function runCliWithPassword(
  dir: string,
  password: string | null,
  ...args: string[]
): Promise<CliResult> {
  vi.stubEnv("REDISCLI_AUTH", password ?? "");
  return runVedetteInProcess(dir, ...args, "--yes").finally(() => vi.unstubAllEnvs());
}

/** The TLS directives of an external server that has no plaintext port, and the options with which a test connects. */
export interface ExternalTls {
  lines: string[];
  client: ConnectionOptions;
}

/** Returns the directives of a data node that has AOF enabled and accepts `DEBUG REPLICATE`. */
export function listNodeLines(password: string | null): string[] {
  const auth = password === null ? [] : [`masterauth ${password}`];
  const defaults = ["appendonly yes", "repl-diskless-sync-delay 0", "enable-debug-command yes"];
  // Match the default cluster's memory settings, so that adoption does not change how keys are evicted.
  return [...defaults, "maxmemory 256mb", "maxmemory-policy allkeys-lru", ...auth];
}

/**
 * An unmanaged Redis server or Sentinel that runs from a configuration file. It is stopped when the test
 * finishes.
 */
export class ExternalServer implements Address {
  readonly host = HOST;
  private child: ChildProcess | null = null;

  private constructor(
    readonly port: number,
    readonly password: string | null,
    readonly file: string,
    private readonly flags: string[],
    private readonly binary: string,
    private readonly tls: ExternalTls | null,
  ) {}

  static async start(
    password: string | null,
    lines: string[] = [],
    flags: string[] = [],
    binary = "redis-server",
    tls: ExternalTls | null = null,
  ): Promise<ExternalServer> {
    const port = await reserveTestPorts(1);
    const dir = mkdtempSync(join(tmpdir(), "vedette-external-"));
    mkdirSync(join(dir, "conf"));
    const server = new ExternalServer(port, password, join(dir, "conf", "server.conf"), flags, binary, tls);
    const auth = password === null ? [] : [`requirepass ${password}`];
    writeFileSync(
      server.file,
      [
        ...(tls === null ? [`port ${port}`] : ["port 0", `tls-port ${port}`, ...tls.lines]),
        `bind ${HOST}`,
        `dir ${dir}`,
        ...auth,
        ...lines,
        "",
      ].join("\n"),
    );
    onTestFinished(async () => {
      await server.stop();
      await removeTree(dir);
    });
    await server.restart();
    return server;
  }

  /** Starts a data node with the directives of `listNodeLines`. */
  static startNode(password: string | null, ...lines: string[]): Promise<ExternalServer> {
    return ExternalServer.start(password, [...listNodeLines(password), ...lines]);
  }

  /** Starts a replica of this server and waits until its replication link is up. */
  async startReplica(...lines: string[]): Promise<ExternalServer> {
    const all = [...listNodeLines(this.password), `replicaof ${HOST} ${this.port}`, ...lines];
    const replica = await ExternalServer.start(this.password, all, [], this.binary, this.tls);
    await waitForText(() => replica.call("INFO", "replication"), "master_link_status:up");
    return replica;
  }

  /**
   * Starts a Sentinel that monitors this server, and waits until it has subscribed to the server's hello
   * channel.
   */
  async startSentinel(name: string): Promise<ExternalServer> {
    const auth = this.password === null ? [] : [`sentinel auth-pass ${name} ${this.password}`];
    const lines = [`sentinel monitor ${name} ${HOST} ${this.port} 2`, ...auth];
    const sentinel = await ExternalServer.start(this.password, lines, ["--sentinel"], this.binary, this.tls);
    const id = String(await sentinel.call("SENTINEL", "MYID")).slice(0, 8);
    await waitForText(() => this.call("CLIENT", "LIST", "TYPE", "pubsub"), id);
    return sentinel;
  }

  get name(): string {
    return `${HOST}:${this.port}`;
  }

  call(command: string, ...args: string[]): Promise<unknown> {
    const { port, password } = this;
    const options = { host: HOST, port, password, tls: this.tls?.client ?? null, timeoutMs: 3_000 };
    return withConnection(options, (redis) => redis.call(command, ...args));
  }

  readConfig(): string {
    return readFileSync(this.file, "utf8");
  }

  async restart(): Promise<void> {
    await this.stop();
    this.child = spawn(this.binary, [this.file, ...this.flags], { stdio: "ignore" });
    await waitForText(() => this.call("PING"), "PONG");
  }

  /** Freezes or resumes the process. */
  signal(signal: "SIGSTOP" | "SIGCONT"): void {
    this.child?.kill(signal);
  }

  /** Freezes the process and fills its accept queue, so that new connections time out as if its host were off. */
  async dropConnections(): Promise<void> {
    this.signal("SIGSTOP");
    for (let isAccepted = true; isAccepted;) {
      const socket = connectSocket(this.port, HOST).on("error", () => {});
      onTestFinished(() => void socket.destroy());
      isAccepted = await once(socket, "connect", { signal: AbortSignal.timeout(900) }).then(
        () => true,
        () => false,
      );
    }
  }

  async stop(): Promise<void> {
    const { child } = this;
    if (child === null || child.exitCode !== null || child.signalCode !== null) return;
    const exited = once(child, "exit");
    child.kill("SIGKILL");
    await exited;
  }
}

/**
 * Announces a fake Sentinel on the server's hello channel until the test finishes.
 * @returns the fake Sentinel's address, and `received()`, which returns all text sent to that address
 */
export async function startFakeSentinel(
  server: ExternalServer,
  masterName: string,
): Promise<Address & { received: () => string }> {
  let received = "";
  const sockets = new Set<Socket>();
  const listener = createServer((socket) => {
    sockets.add(socket.on("error", () => {}));
    socket.on("data", (bytes) => {
      const text = bytes.toString("latin1");
      received += text;
      // Reply once per command, so that the client continues and sends its next secret.
      for (const command of text.split(/^\*\d+\r\n/m).slice(1))
        socket.write(/\r\nUSERS\r\n/.test(command) ? "*0\r\n" : "+OK\r\n");
    });
  }).listen(0, HOST);
  await once(listener, "listening");
  const { port } = listener.address() as AddressInfo;
  const options = { host: HOST, port: server.port, password: server.password, timeoutMs: 3_000 };
  const hello = [HOST, port, "f".repeat(40), 0, masterName, HOST, server.port, 0].join(",");
  const subscriber = await connect(options);
  await subscriber.subscribe("__sentinel__:hello", () => {});
  const timer = setInterval(
    () => void server.call("PUBLISH", "__sentinel__:hello", hello).catch(() => {}),
    100,
  );
  onTestFinished(() => {
    clearInterval(timer);
    subscriber.close();
    listener.close();
    for (const socket of sockets) socket.destroy();
  });
  return { host: HOST, port, received: () => received };
}
