import type { ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { pollUntil } from "../../../src/base/clock.ts";
import { getMinReplicasToWrite } from "../../../src/config/settings/durability.ts";
import type { HostsCluster } from "./hosts-cluster.ts";
import type { AcknowledgedWrite } from "../kubernetes/pod-writer.ts";
import { isHostBusy, spawnOnHost } from "./test-hosts.ts";
import { WaitTimeoutError } from "../wait-timeout.ts";

const RESTART_DELAY_MS = 1_000;
const STOP_TIMEOUT_MS = 10_000;
/** Each run of a client gets a range of this many numbers, so that no two writes are equal. */
const NUMBERS_PER_RUN = 10_000_000;

/** Runs its arguments with the Node.js that Vedette has installed on the host. */
const RUN_NODE_SCRIPT = 'exec "$(find /opt/vedette -maxdepth 3 -type f -name node | head -n 1)" "$@"';

/** An acknowledged write, and the host whose client made it. */
export interface HostWrite extends AcknowledgedWrite {
  client: string;
  /** When a Sentinel first announced this master to the client (Unix ms), if one has. */
  announcedAt?: number;
}

/** The Sentinels that the clients use. */
export interface WriterTarget {
  masterName: string;
  /** The `HOST:PORT` of each Sentinel. */
  sentinels: readonly string[];
  /** A write is confirmed when this many replicas have it. */
  replicas: number;
  /** The directory on the hosts that contains `secrets/` and `tls/`. */
  stateDir: string;
  /** The `HOST:PORT` of a proxy, to which the clients connect instead. */
  proxy?: string;
  /** How long a client waits for a connection or a reply, in ms. */
  timeoutMs?: number;
}

export function getWriterTarget({
  topology: { name, sentinel, redis, stateDir },
}: HostsCluster): WriterTarget {
  return {
    masterName: name,
    sentinels: sentinel.nodes.map(({ host, port }) => `${host}:${port}`),
    replicas: getMinReplicasToWrite("confirmed", redis.nodes.length - 1),
    stateDir,
  };
}

/** The acknowledged writes that are missing on the master, and the longest time without a write by any client. */
export interface HostWriteReport {
  /** Includes the confirmed writes. */
  lost: HostWrite[];
  confirmedLost: HostWrite[];
  longestGapMs: number;
}

/**
 * Runs `sentinel-writer.mjs` on hosts, and records every acknowledged write in this process, so that the record
 * survives a power cut. A client starts again when its host returns.
 */
export class HostWriters {
  readonly writes: HostWrite[] = [];
  private readonly key = `written:${randomUUID()}`;
  private readonly children = new Set<ChildProcess>();
  private readonly loops: Promise<void>[];
  private runCount = 0;
  private isStopped = false;
  private lastError = "";

  constructor(
    private readonly target: WriterTarget,
    hosts: readonly string[],
  ) {
    this.loops = hosts.map((host) => this.keepRunning(host));
  }

  /** Starts a client on each of `hosts`, and waits until all of them have confirmed writes. */
  static async start(cluster: HostsCluster, hosts = cluster.hosts): Promise<HostWriters> {
    const writers = new HostWriters(getWriterTarget(cluster), hosts);
    await Promise.all(
      hosts.map((host) => writers.waitForWrites(({ client, confirmed }) => confirmed && client === host)),
    );
    return writers;
  }

  /** The address of the master that accepted the latest write. */
  get master(): string | undefined {
    return this.writes.at(-1)?.master;
  }

  /**
   * Waits for 20 new writes that match, by default confirmed ones.
   * @throws {WaitTimeoutError} after two minutes; the clients are then stopped
   */
  async waitForWrites(matches = ({ confirmed }: HostWrite) => confirmed): Promise<void> {
    const startIndex = this.writes.length;
    const hasWrites = async () => this.writes.slice(startIndex).filter(matches).length >= 20;
    // allow-poll: a timeout must stop the clients before it fails the test
    if (await pollUntil(hasWrites, { timeoutMs: 120_000 })) return;
    await this.stop();
    const lastWrite = JSON.stringify(this.writes.at(-1));
    throw new WaitTimeoutError(
      `no matching writes for two minutes; last write: ${lastWrite}\n${this.lastError}`,
    );
  }

  /** Waits for confirmed writes on a master other than `master` (`HOST:PORT`). */
  waitForFailover(master: string | undefined): Promise<void> {
    return this.waitForWrites((write) => write.confirmed && write.master !== master);
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    for (const child of this.children) child.stdin?.end();
    // A client on a host that hangs cannot exit.
    await Promise.race([Promise.all(this.loops), delay(STOP_TIMEOUT_MS, null, { ref: false })]);
  }

  /** Returns the longest interval between two acknowledged writes, in ms. */
  getLongestGapMs(): number {
    const times = this.writes.map(({ at }) => at).toSorted((a, b) => a - b);
    return times.reduce((longest, at, i) => Math.max(longest, at - (times[i - 1] ?? at)), 0);
  }

  /** Stops the clients, and checks which of their writes exist on the master. */
  async stopAndVerify(cluster: HostsCluster): Promise<HostWriteReport> {
    await this.stop();
    return this.verify(cluster);
  }

  /** Checks which of the writes so far exist on the master. */
  async verify(cluster: HostsCluster): Promise<HostWriteReport> {
    const writes = [...this.writes];
    const members = await cluster.vedetteOn(cluster.firstHost, "connect-master", "--", "SMEMBERS", this.key);
    const stored = new Set(members.split("\n"));
    const lost = writes.filter(({ n }) => !stored.has(String(n)));
    const confirmedLost = lost.filter(({ confirmed }) => confirmed);
    return { lost, confirmedLost, longestGapMs: this.getLongestGapMs() };
  }

  private async keepRunning(host: string): Promise<void> {
    while (!this.isStopped) {
      if (!isHostBusy(host)) await this.runClient(host);
      if (!this.isStopped) await delay(RESTART_DELAY_MS);
    }
  }

  private async runClient(host: string): Promise<void> {
    const { masterName, sentinels, replicas, stateDir, proxy = "", timeoutMs = 500 } = this.target;
    const env = [
      `PASSWORD_FILE=${stateDir}/secrets/app`,
      `PROXY=${proxy}`,
      `CA_FILE=${stateDir}/tls/ca.crt`,
      `FIRST_NUMBER=${this.runCount++ * NUMBERS_PER_RUN}`,
      `TIMEOUT_MS=${timeoutMs}`,
      "WAIT_MS=200", // a replica may sync the write to disk first
    ];
    const script = [
      "--input-type=module",
      "-e",
      readFileSync("test/support/load/sentinel-writer.mjs", "utf8"),
    ];
    const args = [...script, masterName, this.key, String(replicas), ...sentinels];
    const child = spawnOnHost(host, ["env", ...env, "sh", "-c", RUN_NODE_SCRIPT, "sh", ...args]);
    this.children.add(child);
    child.stdin.on("error", () => {}); // the host may be off
    child.stderr.on("data", (data) => (this.lastError = `${host}: ${String(data)}`));
    createInterface({ input: child.stdout }).on("line", (line) => {
      if (line.endsWith("}")) this.writes.push({ ...(JSON.parse(line) as AcknowledgedWrite), client: host });
    });
    await once(child, "close");
    this.children.delete(child);
  }
}

/** Writes from `hosts` while `work` runs and until the cluster is healthy again, and then checks the writes. */
export async function measureWritesOnHosts(
  cluster: HostsCluster,
  work: (writers: HostWriters) => Promise<unknown>,
  hosts = cluster.hosts,
): Promise<HostWriteReport> {
  const writers = await HostWriters.start(cluster, hosts);
  try {
    await work(writers);
    await cluster.waitUntilHealthy();
    await writers.waitForWrites();
    return await writers.stopAndVerify(cluster);
  } finally {
    await writers.stop();
  }
}
