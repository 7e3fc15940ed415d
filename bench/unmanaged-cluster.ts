import { NO_CREDENTIALS } from "../src/redis/access.ts";
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { systemClock, pollUntil } from "../src/base/clock.ts";
import { collectSnapshot } from "../src/cluster/status/collect-snapshot.ts";
import type { NodeProcess, Snapshot } from "../src/cluster/snapshot.ts";
import { listAllNodes, type Topology } from "../src/config/topology.ts";
import { requireBinary } from "../src/runtimes/control-plane/processes/binaries.ts";
import type { CleanupStack } from "./cleanup-stack.ts";

/** A Redis or Sentinel server to start: its working directory and the text of its configuration file. */
export interface UnmanagedServer {
  id: string;
  dir: string;
  conf: string;
  sentinel: boolean;
}

/**
 * A cluster started from plain configuration files, without Vedette. Serves as the baseline in benchmarks.
 */
export class UnmanagedCluster {
  private children = new Map<string, ChildProcess>();

  constructor(
    scratch: CleanupStack,
    private readonly servers: readonly UnmanagedServer[],
  ) {
    for (const { dir, conf } of servers) {
      mkdirSync(dir, { recursive: true });
      writeFileSync(join(dir, "node.conf"), conf);
    }
    scratch.defer(() => this.stop("SIGKILL"));
  }

  /** Starts the servers that have not been started or have been stopped. */
  start(): void {
    const binary = requireBinary("redis-server", process.env);
    for (const { id, dir, sentinel } of this.servers) {
      if (this.children.has(id)) continue;
      const args = [join(dir, "node.conf"), ...(sentinel ? ["--sentinel"] : [])];
      this.children.set(id, spawn(binary, args, { cwd: dir, stdio: "ignore" }));
    }
  }

  /**
   * Stops all servers and resolves once they have exited. Stops the Sentinels first, so that the shutdown
   * does not trigger a failover.
   */
  async stop(signal: "SIGTERM" | "SIGKILL" = "SIGTERM"): Promise<void> {
    for (const isSentinel of [true, false]) {
      const members = this.servers.filter((server) => server.sentinel === isSentinel);
      await Promise.all(members.map((server) => this.stopServer(server.id, signal)));
    }
  }

  /** Collects a cluster snapshot with Vedette's own code, using the child processes as the process list. */
  observe(topology: Topology): Promise<Snapshot> {
    const processes = listAllNodes(topology).map((node): NodeProcess => {
      const pid = this.children.get(node.id)?.pid ?? null;
      const state = pid === null ? "stopped" : "running";
      return {
        node: node.id,
        state,
        pid,
        startedAt: null,
        reason: null,
        shouldRun: true,
        isInBackoff: false,
      };
    });
    const facts = {
      processes,
      supervisor: { running: false, pid: null, startedAt: null },
      operation: null,
      pause: null,
      auxServices: [],
    };
    return collectSnapshot(topology, facts, { access: NO_CREDENTIALS, timeoutMs: 1_000, clock: systemClock });
  }

  /** Stops one server and resolves once it has exited. */
  async stopServer(id: string, signal: NodeJS.Signals): Promise<void> {
    const child = this.children.get(id);
    this.children.delete(id);
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exited = once(child, "exit");
    child.kill(signal);
    const escalate = setTimeout(() => child.kill("SIGKILL"), 30_000); // allow-sleep: timeout for a graceful stop
    await exited;
    clearTimeout(escalate);
  }
}

/**
 * Builds static configuration files as tutorials show them: the same roles and limits as the managed cluster,
 * and Redis defaults for everything else.
 * @param directives lines that override the configuration of the data nodes
 */
export function buildStockServers(
  topology: Topology,
  dir: string,
  directives: readonly string[] = [],
): UnmanagedServer[] {
  const [master] = topology.redis.nodes;
  const redisServers = topology.redis.nodes.map((node): UnmanagedServer => {
    const nodeDir = join(dir, node.id);
    const lines = [
      "bind 127.0.0.1",
      `port ${node.port}`,
      `dir ${nodeDir}`,
      `logfile ${join(nodeDir, "log")}`,
      "appendonly yes",
      "appendfsync everysec",
      "maxmemory 256mb",
      "maxmemory-policy allkeys-lru",
      ...(node === master ? [] : [`replicaof 127.0.0.1 ${master.port}`]),
      ...directives,
    ];
    return { id: node.id, dir: nodeDir, conf: `${lines.join("\n")}\n`, sentinel: false };
  });
  const sentinels = topology.sentinel.nodes.map((node): UnmanagedServer => {
    const nodeDir = join(dir, node.id);
    const lines = [
      "bind 127.0.0.1",
      `port ${node.port}`,
      `dir ${nodeDir}`,
      `logfile ${join(nodeDir, "log")}`,
      `sentinel monitor ${topology.name} 127.0.0.1 ${master.port} 2`,
      `sentinel down-after-milliseconds ${topology.name} 5000`,
      `sentinel failover-timeout ${topology.name} 10000`,
      `sentinel parallel-syncs ${topology.name} 1`,
    ];
    return { id: node.id, dir: nodeDir, conf: `${lines.join("\n")}\n`, sentinel: true };
  });
  return [...redisServers, ...sentinels];
}

/** Returns the product (`Redis` or `Valkey`) and version of the server on `PATH`, which all benchmarks use. */
export function getInstalledServer(): { product: string; version: string } {
  const output = execFileSync(requireBinary("redis-server", process.env), ["--version"], {
    encoding: "utf8",
  });
  const [, product = "unknown", version = "unknown"] = /^(\w+) .*?v=([\d.]+)/.exec(output) ?? [];
  return { product, version };
}

/** Polls until the condition is true. Returns the elapsed time in ms, or null on timeout. */
export async function measureTimeUntil(
  timeoutMs: number,
  condition: () => Promise<boolean>,
): Promise<number | null> {
  const startedAt = performance.now();
  const met = await pollUntil(condition, { timeoutMs, intervalMs: 50 });
  return met === null ? null : performance.now() - startedAt;
}
