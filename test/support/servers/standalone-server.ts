import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { removeTree } from "../../../src/state/state-files.ts";
import type { ConnectionCredentials } from "../../../src/redis/access.ts";
import { connect, type RedisConnection } from "../../../src/redis/connection.ts";
import { reserveTestPorts } from "../live-cluster.ts";
import { waitFor } from "../wait-timeout.ts";

/**
 * A standalone Redis server that belongs to no managed cluster. It represents a user's existing deployment.
 */
export class StandaloneServer {
  private readonly sentinels: ChildProcess[] = [];

  private constructor(
    readonly port: number,
    private readonly password: string | null,
    private readonly child: ChildProcess,
    private readonly dir: string,
  ) {}

  static async start(
    password: string | null = null,
    extraArgs: string[] = [],
    binary = "redis-server",
  ): Promise<StandaloneServer> {
    const port = await reserveTestPorts(1);
    const dir = mkdtempSync(join(tmpdir(), "vedette-old-"));
    const args = ["--port", `${port}`, "--dir", dir, "--save", "", "--repl-diskless-sync-delay", "0"];
    const auth = password === null ? [] : ["--requirepass", password, "--masterauth", password];
    // Match the default cluster's memory settings, so that the preflight check reports no eviction risk.
    const memory = ["--maxmemory", "256mb", "--maxmemory-policy", "allkeys-lru"];
    const child = spawn(binary, [...args, ...memory, ...auth, "--bind", "127.0.0.1", ...extraArgs], {
      stdio: "ignore",
    });
    const server = new StandaloneServer(port, password, child, dir);
    const ping = () => server.call("PING").catch(() => null);
    await waitFor("the old server to start", ping, { timeoutMs: 10_000, intervalMs: 20 });
    return server;
  }

  get name(): string {
    return `127.0.0.1:${this.port}`;
  }

  async call(command: string, ...args: string[]): Promise<unknown> {
    const redis = await this.connect();
    return redis.call(command, ...args).finally(() => redis.close());
  }

  connect(): Promise<RedisConnection> {
    const access: Pick<ConnectionCredentials, "username" | "password"> = {
      username: null,
      password: this.password,
    };
    return connect({ host: "127.0.0.1", port: this.port, ...access, timeoutMs: 2_000 });
  }

  /**
   * Starts two unmanaged Sentinels that monitor this server under the master name `name`. Returns their
   * addresses once both have subscribed to the hello channel.
   */
  async startSentinels(name: string): Promise<{ host: string; port: number }[]> {
    const first = await reserveTestPorts(2);
    const ports = [first, first + 1];
    for (const port of ports) {
      const conf = join(this.dir, `${port}.conf`);
      const lines = [
        `port ${port}`,
        "bind 127.0.0.1",
        `sentinel monitor ${name} 127.0.0.1 ${this.port} 2`,
        `sentinel down-after-milliseconds ${name} 10000`,
        ...(this.password === null
          ? []
          : [
              `requirepass ${this.password}`,
              `sentinel sentinel-pass ${this.password}`,
              `sentinel auth-pass ${name} ${this.password}`,
            ]),
      ];
      writeFileSync(conf, `${lines.join("\n")}\n`);
      this.sentinels.push(spawn("redis-server", [conf, "--sentinel"], { stdio: "ignore" }));
    }
    const areAllSubscribed = async () => {
      const [, subscriberCount] = (await this.call("PUBSUB", "NUMSUB", "__sentinel__:hello")) as [
        string,
        number,
      ];
      return subscriberCount === ports.length;
    };
    await waitFor("the old Sentinels to monitor the old server", areAllSubscribed, {
      timeoutMs: 20_000,
      intervalMs: 50,
    });
    return ports.map((port) => ({ host: "127.0.0.1", port }));
  }

  /** Freezes the server with SIGSTOP while `work` runs. */
  async freezeDuring(work: () => Promise<void>): Promise<void> {
    this.child.kill("SIGSTOP");
    await work().finally(() => this.child.kill("SIGCONT"));
  }

  /** Kills the server and leaves its Sentinels running. */
  async killServer(): Promise<void> {
    await killProcess(this.child);
  }

  async stop(): Promise<void> {
    for (const child of [...this.sentinels, this.child]) await killProcess(child);
    await removeTree(this.dir);
  }
}

async function killProcess(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, "exit");
  child.kill("SIGKILL");
  await exited;
}
