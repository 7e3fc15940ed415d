import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { until } from "../../src/clock.ts";
import { requireNode, withNode } from "../../src/operations/context.ts";
import { diskDelayMs } from "../../src/operations/drill/workload.ts";
import { keptCommands } from "../../src/operations/lost-writes/kept-commands.ts";
import { connect, type RedisArgument, type RedisConnection } from "../../src/redis/client.ts";
import { readLostWrites, readPartings } from "../../src/runtimes/lost-writes.ts";
import type { NodeId } from "../../src/topology/model.ts";
import { vedette } from "./cli.ts";
import { LiveCluster, SHORT_DOWN_AFTER } from "./live-cluster.ts";
import { generator } from "./random.ts";

export interface KeepingSoak {
  faults: string[];
  acknowledged: number;
  /** Of them: dropped by a failover, and found in `vedette lost-writes`. */
  kept: number;
  /** Of them: in no file yet when their node was killed, see `diskDelayMs`. */
  unwritten: number;
  backups: number;
}

/** However the faults meet, nobody should have to do anything: ms. */
const RECOVERY_MS = 120_000;
/** For some thousand questions at once: ms. */
const PATIENCE_MS = 30_000;
const BACKUPS =
  'backup: { schedule: "* * * * *", jitter: 1ms, keep: { hourly: 3, daily: 2, weekly: 0, monthly: 0 } }\n';
const STORE =
  "redis: { port: BASE, replicas: 2, config: { maxmemory: 2gb, appendfsync: FSYNC } }\nprofile: store\n";
/** Values larger than this are deleted after each round, or they would fill the machine: bytes. */
const KEPT_BYTES = 1_000_000;

/**
 * Makes one fault after the other beside a client that writes values of 1 kB to 100 MB and backups of each minute, and finds after
 * each of them every acknowledged write on the master or among the lost ones, and the last full backup in its place.
 */
export async function keepingSoak(options: {
  seed: number;
  faults: number;
  say: (line: string) => void;
}): Promise<KeepingSoak> {
  const random = generator(options.seed);
  const store = STORE.replace("FSYNC", random() < 0.5 ? "always" : "everysec");
  const soaking = new Keeping(
    await LiveCluster.started(SHORT_DOWN_AFTER + store + BACKUPS, { steward: true }),
    random,
  );
  try {
    while (soaking.result.faults.length < options.faults) options.say(await soaking.round());
    return soaking.result;
  } catch (error) {
    const { faults } = soaking.result;
    throw new Error(
      `replay with SOAK_SEED=${options.seed}; faults so far: ${faults.join("; ")}\n${await soaking.logs()}`,
      {
        cause: error,
      },
    );
  } finally {
    await soaking.end();
  }
}

interface Written {
  bytes: number;
  /** When it was acknowledged: ms. */
  at: number;
}

interface Fault {
  what: string;
  strike: () => Promise<unknown>;
}

class Keeping {
  readonly result: KeepingSoak = { faults: [], acknowledged: 0, kept: 0, unwritten: 0, backups: 0 };
  /** Acknowledged writes that should be there, by their numbers. */
  private readonly expected = new Map<number, Written>();
  private next = 0;
  /** When a master was last killed: ms. */
  private killedAt = -Infinity;
  private flushing: (() => void) | null = null;
  /** The fullest backup, and how many keys it has: it must outlive whatever empties the cluster. */
  private full: { id: string; keys: number } | null = null;

  constructor(
    private cluster: LiveCluster,
    private readonly random: () => number,
  ) {}

  async logs(): Promise<string> {
    const { topology, runtime } = this.cluster;
    const partings = (await readPartings(runtime.store)).map((each) =>
      JSON.stringify({ ...each, ending: each.ending.length }),
    );
    const kept = (await readLostWrites(runtime.store)).map((each) => JSON.stringify(each));
    const collected = join(runtime.paths.logs, "lost-writes.log");
    const said = existsSync(collected) ? readFileSync(collected, "utf8").slice(-3_000) : "";
    const held = topology.redis.nodes.flatMap(({ id, dataDir }) => {
      const dir = join(dataDir, "held/lost-writes");
      return existsSync(dir) ? readdirSync(dir).map((name) => `${id}: ${name}`) : [];
    });
    return [
      this.cluster.logs(),
      "--- partings",
      ...partings,
      "--- kept",
      ...kept,
      "--- held",
      ...held,
      said,
    ].join("\n");
  }

  async end(): Promise<void> {
    await this.cluster.destroy();
  }

  async round(): Promise<string> {
    await this.cluster.settled(RECOVERY_MS);
    const master = await this.cluster.master();
    const fault = this.draw(master);
    this.result.faults.push(fault.what);
    const over = new AbortController();
    const writing = this.write(over.signal);
    await delay(500 + this.random() * 1_500);
    await fault.strike();
    await this.cluster.settled(RECOVERY_MS);
    over.abort();
    await writing;
    const kept = await this.audit();
    await this.seeBackups();
    const { faults, acknowledged } = this.result;
    return `${faults.length}. ${fault.what}: ${acknowledged} writes acknowledged, ${this.expected.size} there, ${kept} dropped and kept, fullest backup has ${this.full?.keys ?? 0} keys`;
  }

  private draw(master: NodeId): Fault {
    const { cluster, random } = this;
    const faults: [Fault, ...Fault[]] = [
      { what: `kill ${master}`, strike: () => this.kill([master]) },
      { what: `hang ${master}`, strike: () => this.hang(master) },
      { what: `hang ${master}`, strike: () => this.hang(master) },
      { what: `kill ${master} and all replicas`, strike: () => this.kill(cluster.redis()) },
      { what: "FLUSHALL", strike: () => this.flush() },
      { what: "appendonly no, an edit, a restart", strike: () => this.restart(master) },
    ];
    return faults[Math.floor(random() * faults.length)] ?? faults[0];
  }

  private async hang(master: NodeId): Promise<void> {
    await this.cluster.runtime.fault(master, "hang");
    await this.cluster.movedFrom(master);
    await delay(this.random() * 3_000);
    await this.cluster.runtime.fault(master, "continue");
  }

  private async kill(nodes: readonly NodeId[]): Promise<void> {
    await Promise.all(nodes.map((node) => this.cluster.runtime.fault(node, "kill")));
    this.killedAt = Date.now();
  }

  /** As an application may: nobody asked us. The writer does it, who alone knows what it had written by then. */
  private async flush(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.flushing = resolve;
    });
  }

  private async restart(master: NodeId): Promise<void> {
    const file = join(this.cluster.dir, "vedette.yaml");
    await this.cluster.call(master, "CONFIG", "SET", "appendonly", "no");
    const before = this.result.acknowledged;
    await until(async () => this.result.acknowledged > before + 5, { deadlineMs: RECOVERY_MS, everyMs: 20 });
    const text = readFileSync(file, "utf8");
    const hz = `hz: ${10 + Math.floor(this.random() * 10)}`;
    writeFileSync(
      file,
      text.includes("hz: ")
        ? text.replace(/hz: \d+/, hz)
        : text.replace("maxmemory: 2gb", `maxmemory: 2gb, ${hz}`),
    );
    const done = vedette(this.cluster.dir, "restart", "--all-at-once", "--yes");
    if (done.code !== 0) throw new Error(`restart: ${done.err}`);
    this.cluster = LiveCluster.open(this.cluster.dir);
  }

  /** One after the other, wherever the Sentinels say that the master is. */
  private async write(signal: AbortSignal): Promise<void> {
    let redis: RedisConnection | null = null;
    while (!signal.aborted) {
      const bytes = Math.round(1_000 * 10 ** (5 * this.random() ** 15));
      try {
        redis ??= await this.connectToMaster();
        if (this.flushing !== null) {
          if ((await redis.callWithin(20_000, "FLUSHALL")) !== "OK") throw new Error("not OK");
          this.expected.clear();
          this.flushing();
          this.flushing = null;
        }
        const number = this.next++;
        const value = `${number}:`.padEnd(bytes, "x");
        if ((await redis.callWithin(20_000, "SET", `k:${number}`, value)) !== "OK") throw new Error("not OK");
        this.expected.set(number, { bytes, at: Date.now() });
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
    const named = await Promise.any(
      this.cluster
        .sentinels()
        .map((id) =>
          this.cluster.call(id, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", this.cluster.topology.name),
        ),
    );
    const [host, port] = named as string[];
    return connect({
      host: host ?? "",
      port: Number(port),
      ...this.cluster.ctx.accessOf("application"),
      deadlineMs: 500,
    });
  }

  /** Every acknowledged write is there, or kept. Returns how many are kept. */
  private async audit(): Promise<number> {
    const absent = await this.absent();
    const found = async () => {
      const kept = await this.keptNumbers();
      return absent.every((number) => kept.has(number));
    };
    await until(found, { deadlineMs: 60_000, everyMs: 500 });
    const kept = await this.keptNumbers();
    const nowhere = absent.filter((number) => !kept.has(number));
    const lost = nowhere.filter((number) => !this.wasUnwritten(number));
    if (lost.length > 0)
      throw new Error(`${lost.length} acknowledged writes are nowhere: ${lost.slice(0, 20).join(", ")}`);
    for (const number of absent) this.expected.delete(number);
    this.result.kept += absent.length - nowhere.length;
    this.result.unwritten += nowhere.length;
    const large = [...this.expected].filter(([, { bytes }]) => bytes > KEPT_BYTES).map(([number]) => number);
    await this.askMaster(large.map((number) => ["UNLINK", `k:${number}`]));
    for (const number of large) this.expected.delete(number);
    return absent.length;
  }

  /** Whether it may have been in the memory of a node alone that was killed then. */
  private wasUnwritten(number: number): boolean {
    const before = this.killedAt - (this.expected.get(number)?.at ?? 0);
    return before >= 0 && before <= diskDelayMs(this.cluster.topology);
  }

  private async absent(): Promise<number[]> {
    const numbers = [...this.expected.keys()];
    const heads = await this.askMaster(
      numbers.map((number) => ["GETRANGE", `k:${number}`, 0, `${number}`.length]),
    );
    return numbers.filter((number, at) => heads[at] !== `${number}:`);
  }

  /** The master may be replaced meanwhile, too: on a busy machine it misses a beat by itself. */
  private async askMaster(questions: [string, ...RedisArgument[]][]): Promise<readonly unknown[]> {
    let last: unknown;
    const answers = await until(
      async () => {
        const { master } = await this.cluster.settled(RECOVERY_MS);
        const node = requireNode(this.cluster.topology, master?.node ?? "");
        return withNode(this.cluster.ctx, node, (redis) => redis.callAll(questions), PATIENCE_MS).catch(
          (error: unknown) => void (last = error),
        );
      },
      { deadlineMs: RECOVERY_MS, everyMs: 500 },
    );
    if (!answers) throw new Error("asking the master", { cause: last });
    return answers;
  }

  private async keptNumbers(): Promise<Set<number>> {
    const { store } = this.cluster.runtime;
    const kept = new Set<number>();
    for (const entry of await readLostWrites(store))
      for await (const { words } of keptCommands(store, entry, 64))
        kept.add(Number(String(words[1]).slice(2)));
    return kept;
  }

  private async seeBackups(): Promise<void> {
    const listed = vedette(this.cluster.dir, "backup", "list", "--json");
    const { backups } = JSON.parse(listed.out) as { backups: { id: string; keys: number | null }[] };
    if (
      this.full !== null &&
      !backups.some(({ id }) => id === this.full?.id) &&
      !backups.some(({ keys }) => (keys ?? 0) >= (this.full?.keys ?? 0))
    )
      throw new Error(`the fullest backup is gone: ${this.full.id} with ${this.full.keys} keys`);
    this.result.backups = Math.max(this.result.backups, backups.length);
    for (const { id, keys } of backups)
      if ((keys ?? 0) > (this.full?.keys ?? 0)) this.full = { id, keys: keys ?? 0 };
  }
}
