import { createReadStream, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { pollUntil } from "../../src/base/clock.ts";
import { requireNode, withNodeConnection } from "../../src/engine/context.ts";
import { getMaxPersistenceDelayMs } from "../../src/features/drills/drill-workload.ts";
import { parseWriteCommands, readLostWriteCommands } from "../../src/features/lost-writes/stored-commands.ts";
import { connect, type RedisArgument, type RedisConnection } from "../../src/redis/connection.ts";
import { readFailoverLog } from "../../src/state/failover-log.ts";
import { readLostWrites } from "../../src/state/lost-writes-store.ts";
import type { NodeId } from "../../src/config/topology.ts";
import { runVedetteSync } from "./cli.ts";
import { LiveCluster, SHORT_DOWN_AFTER_YAML } from "./live-cluster.ts";
import { createSeededRandom } from "./seeded-random.ts";

/** The result of a durability soak test. */
export interface DurabilitySoakResult {
  faults: string[];
  acknowledged: number;
  /** The number of acknowledged writes that a failover dropped and that `vedette lost-writes` captured. */
  captured: number;
  /**
   * The number of acknowledged writes that were not yet on disk when their node was killed; see
   * `getMaxPersistenceDelayMs`.
   */
  unpersisted: number;
  backups: number;
}

/** The cluster must recover from any combination of faults within this time, without intervention. */
const RECOVERY_TIMEOUT_MS = 120_000;
/** Timeout for a pipeline of several thousand commands. */
const PIPELINE_TIMEOUT_MS = 30_000;
const BACKUP_YAML =
  'backup: { schedule: "* * * * *", jitter: 1ms, keep: { hourly: 3, daily: 2, weekly: 0, monthly: 0 } }\n';
const STORE_YAML =
  "redis: { port: BASE, replicas: 2, config: { maxmemory: 2gb, appendfsync: FSYNC } }\nprofile: store\n";
/** Values larger than this are deleted after each round, so that they do not fill up the host. */
const MAX_RETAINED_VALUE_BYTES = 1_000_000;

/**
 * Runs a soak test that injects faults one at a time, while a client writes values of 1 kB to 100 MB and a
 * backup runs every minute.
 *
 * After each fault, verifies that every acknowledged write is on the master or among the captured lost
 * writes, and that the backup with the most keys has not been pruned.
 */
export async function runDurabilitySoak(options: {
  seed: number;
  faults: number;
  log: (line: string) => void;
}): Promise<DurabilitySoakResult> {
  const random = createSeededRandom(options.seed);
  const store = STORE_YAML.replace("FSYNC", random() < 0.5 ? "always" : "everysec");
  const soak = new DurabilitySoak(
    await LiveCluster.createAndStart(SHORT_DOWN_AFTER_YAML + store + BACKUP_YAML, { supervisor: true }),
    random,
  );
  try {
    while (soak.result.faults.length < options.faults) options.log(await soak.runRound());
    return soak.result;
  } catch (error) {
    const { faults } = soak.result;
    throw new Error(
      `replay with SOAK_SEED=${options.seed}; faults so far: ${faults.join("; ")}\n${await soak.collectLogs()}`,
      {
        cause: error,
      },
    );
  } finally {
    await soak.destroy();
  }
}

interface AcknowledgedWrite {
  bytes: number;
  /** The time of the acknowledgment, in Unix ms. */
  acknowledgedAt: number;
}

interface DurabilityFault {
  description: string;
  inject: () => Promise<unknown>;
}

class DurabilitySoak {
  readonly result: DurabilitySoakResult = {
    faults: [],
    acknowledged: 0,
    captured: 0,
    unpersisted: 0,
    backups: 0,
  };
  /** The acknowledged writes that must be on the master, by sequence number. */
  private readonly expected = new Map<number, AcknowledgedWrite>();
  private nextSequence = 0;
  /** The time at which a master was last killed, in Unix ms. */
  private killedAt = -Infinity;
  private onFlushed: (() => void) | null = null;
  /** The backup with the most keys. It must survive any fault that empties the cluster. */
  private largestBackup: { id: string; keys: number } | null = null;

  constructor(
    private cluster: LiveCluster,
    private readonly random: () => number,
  ) {}

  async collectLogs(): Promise<string> {
    const { topology, runtime } = this.cluster;
    const failovers = (await readFailoverLog(runtime.store)).map((entry) => JSON.stringify(entry));
    const lostWrites = (await readLostWrites(runtime.store)).map((entry) => JSON.stringify(entry));
    const logFile = join(runtime.paths.logs, "lost-writes.log");
    const logTail = existsSync(logFile) ? readFileSync(logFile, "utf8").slice(-3_000) : "";
    const heldFiles = topology.redis.nodes.flatMap(({ id, dataDir }) => {
      const dir = join(dataDir, "held/lost-writes");
      return existsSync(dir) ? readdirSync(dir).map((name) => `${id}: ${name}`) : [];
    });
    return [
      this.cluster.collectLogs(),
      "--- failovers",
      ...failovers,
      "--- kept",
      ...lostWrites,
      "--- held",
      ...heldFiles,
      logTail,
    ].join("\n");
  }

  async destroy(): Promise<void> {
    await this.cluster.destroy();
  }

  async runRound(): Promise<string> {
    await this.cluster.waitForConvergence(RECOVERY_TIMEOUT_MS);
    const master = await this.cluster.getMaster();
    const fault = this.pickFault(master);
    this.result.faults.push(fault.description);
    const controller = new AbortController();
    const writing = this.runWriteLoop(controller.signal);
    await delay(500 + this.random() * 1_500);
    await fault.inject();
    await this.cluster.waitForConvergence(RECOVERY_TIMEOUT_MS);
    controller.abort();
    await writing;
    const dropped = await this.verifyWrites();
    await this.verifyBackups();
    const { faults, acknowledged } = this.result;
    return `${faults.length}. ${fault.description}: ${acknowledged} writes acknowledged, ${this.expected.size} present, ${dropped} lost and saved for replay, largest backup has ${this.largestBackup?.keys ?? 0} keys`;
  }

  private pickFault(master: NodeId): DurabilityFault {
    const { cluster, random } = this;
    const faults: [DurabilityFault, ...DurabilityFault[]] = [
      { description: `kill ${master}`, inject: () => this.kill([master]) },
      { description: `hang ${master}`, inject: () => this.hang(master) },
      { description: `hang ${master}`, inject: () => this.hang(master) },
      { description: `kill ${master} and all replicas`, inject: () => this.kill(cluster.listDataNodeIds()) },
      { description: "FLUSHALL", inject: () => this.flush() },
      {
        description: "disable appendonly, edit the configuration and restart",
        inject: () => this.restart(master),
      },
    ];
    return faults[Math.floor(random() * faults.length)] ?? faults[0];
  }

  private async hang(master: NodeId): Promise<void> {
    await this.cluster.runtime.control.injectFault(master, "hang");
    await this.cluster.waitForNewMaster(master);
    await delay(this.random() * 3_000);
    await this.cluster.runtime.control.injectFault(master, "continue");
  }

  private async kill(nodes: readonly NodeId[]): Promise<void> {
    await Promise.all(nodes.map((node) => this.cluster.runtime.control.injectFault(node, "kill")));
    this.killedAt = Date.now();
  }

  /**
   * Sends FLUSHALL as an application would, bypassing Vedette. The write loop sends it, because only that
   * loop knows which writes came before the flush.
   */
  private async flush(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.onFlushed = resolve;
    });
  }

  private async restart(master: NodeId): Promise<void> {
    const file = join(this.cluster.dir, "vedette.yaml");
    await this.cluster.call(master, "CONFIG", "SET", "appendonly", "no");
    const before = this.result.acknowledged;
    await pollUntil(async () => this.result.acknowledged > before + 5, {
      timeoutMs: RECOVERY_TIMEOUT_MS,
      intervalMs: 20,
    });
    const text = readFileSync(file, "utf8");
    const hz = `hz: ${10 + Math.floor(this.random() * 10)}`;
    writeFileSync(
      file,
      text.includes("hz: ")
        ? text.replace(/hz: \d+/, hz)
        : text.replace("maxmemory: 2gb", `maxmemory: 2gb, ${hz}`),
    );
    const result = runVedetteSync(this.cluster.dir, "restart", "--all-at-once", "--yes");
    if (result.code !== 0) throw new Error(`restart failed: ${result.err}`);
    this.cluster = LiveCluster.open(this.cluster.dir);
  }

  /** Writes keys sequentially to the master that the Sentinels report, until `signal` aborts. */
  private async runWriteLoop(signal: AbortSignal): Promise<void> {
    let redis: RedisConnection | null = null;
    while (!signal.aborted) {
      const bytes = Math.round(1_000 * 10 ** (5 * this.random() ** 15));
      try {
        redis ??= await this.connectToMaster();
        if (this.onFlushed !== null) {
          if ((await redis.callWithTimeout(20_000, "FLUSHALL")) !== "OK") throw new Error("not OK");
          this.expected.clear();
          this.onFlushed();
          this.onFlushed = null;
        }
        const sequence = this.nextSequence++;
        const value = `${sequence}:`.padEnd(bytes, "x");
        if ((await redis.callWithTimeout(20_000, "SET", `k:${sequence}`, value)) !== "OK")
          throw new Error("not OK");
        this.expected.set(sequence, { bytes, acknowledgedAt: Date.now() });
        this.result.acknowledged += 1;
        await delay(5);
      } catch {
        redis?.close();
        redis = null;
        await delay(20);
      }
    }
    redis?.close();
  }

  private async connectToMaster(): Promise<RedisConnection> {
    const address = await Promise.any(
      this.cluster
        .listSentinelIds()
        .map((id) =>
          this.cluster.call(id, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", this.cluster.topology.name),
        ),
    );
    const [host, port] = address as string[];
    return connect({
      host: host ?? "",
      port: Number(port),
      ...this.cluster.ctx.getAccess("application"),
      timeoutMs: 500,
    });
  }

  /**
   * Verifies that every acknowledged write is on the master or among the captured lost writes, unless it
   * could not have reached the disk before a kill. Returns the number of writes missing from the master.
   */
  private async verifyWrites(): Promise<number> {
    const missing = await this.findMissingWrites();
    const areAllCaptured = async () => {
      const capturedSoFar = await this.readCapturedSequences();
      return missing.every((sequence) => capturedSoFar.has(sequence));
    };
    await pollUntil(areAllCaptured, { timeoutMs: 60_000, intervalMs: 500 });
    const captured = await this.readCapturedSequences();
    const notCaptured = missing.filter((sequence) => !captured.has(sequence));
    const lost = notCaptured.filter((sequence) => !this.isPossiblyUnpersisted(sequence));
    if (lost.length > 0)
      throw new Error(
        `${lost.length} acknowledged writes are neither in the data set nor saved for replay: ${lost.slice(0, 20).join(", ")}`,
      );
    for (const sequence of missing) this.expected.delete(sequence);
    this.result.captured += missing.length - notCaptured.length;
    this.result.unpersisted += notCaptured.length;
    const large = [...this.expected]
      .filter(([, { bytes }]) => bytes > MAX_RETAINED_VALUE_BYTES)
      .map(([sequence]) => sequence);
    await this.queryMaster(large.map((sequence) => ["UNLINK", `k:${sequence}`]));
    for (const sequence of large) this.expected.delete(sequence);
    return missing.length;
  }

  /** Returns true if the write may have existed only in memory when its node was killed. */
  private isPossiblyUnpersisted(sequence: number): boolean {
    const ageAtKillMs = this.killedAt - (this.expected.get(sequence)?.acknowledgedAt ?? 0);
    return ageAtKillMs >= 0 && ageAtKillMs <= getMaxPersistenceDelayMs(this.cluster.topology);
  }

  private async findMissingWrites(): Promise<number[]> {
    const sequences = [...this.expected.keys()];
    const prefixes = await this.queryMaster(
      sequences.map((sequence) => ["GETRANGE", `k:${sequence}`, 0, `${sequence}`.length]),
    );
    return sequences.filter((sequence, index) => prefixes[index] !== `${sequence}:`);
  }

  /**
   * Sends the commands to the current master as a pipeline. Retries on errors, because a busy host can cause
   * a failover even without an injected fault.
   */
  private async queryMaster(commands: [string, ...RedisArgument[]][]): Promise<readonly unknown[]> {
    let lastError: unknown;
    const replies = await pollUntil(
      async () => {
        const { master } = await this.cluster.waitForConvergence(RECOVERY_TIMEOUT_MS);
        const node = requireNode(this.cluster.topology, master?.node ?? "");
        return withNodeConnection(
          this.cluster.ctx,
          node,
          (redis) => redis.callPipelined(commands),
          PIPELINE_TIMEOUT_MS,
        ).catch((error: unknown) => void (lastError = error));
      },
      { timeoutMs: RECOVERY_TIMEOUT_MS, intervalMs: 500 },
    );
    if (!replies) throw new Error("could not query the master", { cause: lastError });
    return replies;
  }

  private async readCapturedSequences(): Promise<Set<number>> {
    const { store } = this.cluster.runtime;
    const captured = new Set<number>();
    for (const entry of await readLostWrites(store))
      for await (const { argv } of readLostWriteCommands(store, entry, 64))
        captured.add(Number(String(argv[1]).slice(2)));
    // If the answer is unknown, the writes must be in the files that are kept.
    for (const { id, answer, files } of await readFailoverLog(store)) {
      if (answer !== "unknown" || files.length === 0) continue;
      const file = join(this.cluster.dir, `${id}.resp`);
      if (!existsSync(file)) runVedetteSync(this.cluster.dir, "lost-writes", id, "--export", file);
      for await (const { argv } of parseWriteCommands(createReadStream(file), 64))
        captured.add(Number(String(argv[1]).slice(2)));
    }
    return captured;
  }

  private async verifyBackups(): Promise<void> {
    const listed = runVedetteSync(this.cluster.dir, "backup", "list", "--json");
    const { backups } = JSON.parse(listed.out) as { backups: { id: string; keys: number | null }[] };
    if (
      this.largestBackup !== null &&
      !backups.some(({ id }) => id === this.largestBackup?.id) &&
      !backups.some(({ keys }) => (keys ?? 0) >= (this.largestBackup?.keys ?? 0))
    )
      throw new Error(
        `the largest backup was deleted: ${this.largestBackup.id} with ${this.largestBackup.keys} keys`,
      );
    this.result.backups = Math.max(this.result.backups, backups.length);
    for (const { id, keys } of backups)
      if ((keys ?? 0) > (this.largestBackup?.keys ?? 0)) this.largestBackup = { id, keys: keys ?? 0 };
  }
}
