import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { StickyClients } from "../../src/operations/drill/sticky-clients.ts";
import { secondMasterWrites, type Switched } from "../../src/operations/drill/figures.ts";
import { nodeAt, type NodeId } from "../../src/topology/model.ts";
import { FEW_CLIENTS, freePorts, LiveCluster, THREE_REPLICAS } from "./live-cluster.ts";
import { Prober } from "./prober.ts";
import { canShiftClocks, ShiftedClock } from "./shifted-clock.ts";
import { generator } from "./random.ts";
import { hardFault, kill, randomKill, type Fault } from "./soak-faults.ts";
import { upkeepFault } from "./soak-upkeep.ts";
import { lacks } from "./watched-cluster.ts";
import { clockJump, foreignReplica, fullSentinels } from "./soak-surroundings.ts";
import { Writer } from "./writer.ts";
import { watchSentinels } from "./watch-sentinels.ts";

export interface SoakResult {
  faults: string[];
  acknowledged: number;
  confirmed: number;
  /** Acknowledged but unconfirmed writes that are gone: what asynchronous replication may lose. */
  lostUnconfirmed: number;
  /** Writes that a master took after its replacement, and how long it went on at most: ms. */
  second: { writes: number; ms: number };
  /** The longest time without an acknowledged write: ms. */
  longestGapMs: number;
}

export interface SoakOptions {
  seed: number;
  until: { minutes: number } | { faults: number };
  /** `any`: one process after the other is killed; `masters`: the master each time; `hard`: see `hardFault`, too. */
  faults: "any" | "masters" | "hard";
  say: (line: string) => void;
}

/** How long a master that comes back may go on before it gives way: ms. */
const GIVES_WAY_MS = 10;
/** However the faults meet, nobody should have to do anything: ms. */
const WRITES_WITHIN_MS = 90_000;
const STICKY_CLIENTS = 4;

/**
 * Makes one fault after the other, each on a cluster that is whole again, and audits after each.
 *
 * The same seed draws the same faults in the same order. Throws at the first confirmed write that is lost, at a second
 * master that goes on taking writes, and when writes or a whole cluster do not come back by themselves.
 */
export async function soak(options: SoakOptions): Promise<SoakResult> {
  const limit = options.until;
  const end = Date.now() + ("minutes" in limit ? limit.minutes * 60_000 : Infinity);
  const most = "faults" in limit ? limit.faults : Infinity;
  const port = await freePorts(2);
  const proxy = lacks("proxy") ? "" : `proxy: { writePort: ${port}, readPort: ${port + 1} }\n`;
  const few = THREE_REPLICAS.replace("port: BASE", "port: BASE, config: { maxclients: 200 }");
  const yaml = `${few}${FEW_CLIENTS}${proxy}supervise: { restarts: 50, window: 60s }\n`;
  const start = () => LiveCluster.started(yaml, { steward: true });
  const dir = mkdtempSync(join(tmpdir(), "vedette-soak-"));
  const clock = canShiftClocks() ? new ShiftedClock(dir) : null;
  const cluster = clock === null ? await start() : await clock.for(start);
  const soaking = new Soak(cluster, clock, options);
  try {
    while (Date.now() < end && soaking.faults.length < most) await soaking.round();
    return await soaking.result();
  } catch (error) {
    const kept = mkdtempSync(join(tmpdir(), `vedette-soak-${options.seed}-`));
    cpSync(cluster.runtime.paths.logs, kept, { recursive: true });
    throw new Error(
      `replay with SOAK_SEED=${options.seed}; whole logs: ${kept}; faults so far: ${soaking.faults.join("; ") || "none"}\n${cluster.logs()}`,
      { cause: error },
    );
  } finally {
    await cluster.destroy();
    rmSync(dir, { recursive: true, force: true });
  }
}

class Soak {
  readonly faults: string[] = [];
  private readonly random: () => number;
  private readonly writer: Writer;
  private readonly second = { writes: 0, ms: 0 };
  private longestGapMs = 0;

  constructor(
    private readonly cluster: LiveCluster,
    private readonly clock: ShiftedClock | null,
    private readonly options: SoakOptions,
  ) {
    this.random = generator(options.seed);
    this.writer = new Writer(cluster).start();
  }

  async round(): Promise<void> {
    const { cluster, writer } = this;
    await writer.wroteAgain();
    const master = (await cluster.settled()).master?.node ?? "";
    const movesBefore = await cluster.moves();
    const fault = this.draw(master);
    this.faults.push(fault.what);
    const begun = performance.now();
    const { writes, ms } = await this.watched(master, async () => {
      await fault.strike();
      await writer.wroteAgain(WRITES_WITHIN_MS);
      await fault.heal();
      await cluster.settled(120_000);
    });
    const gapMs = writer.longestGap(begun);
    const moves = (await cluster.moves()) - movesBefore;
    const story = [
      `writes after ${gapMs} ms`,
      `whole after ${Math.round(performance.now() - begun)} ms`,
      moves === 0 ? "" : `the master moved ${moves} times`,
      writes === 0 ? "" : `${writes} writes by a second master within ${ms} ms`,
    ];
    this.options.say(`${this.faults.length}. ${[fault.what, ...story.filter(Boolean)].join(", ")}`);
    const lost = await writer.lost();
    if (lost.length > 0) throw new Error(`${lost.length} confirmed writes are lost, first ${lost[0]}`);
    if (moves !== 0 && !fault.what.includes(master)) throw new Error(`${fault.what} moved the master`);
    if (ms > GIVES_WAY_MS) throw new Error(`a second master took ${writes} writes within ${ms} ms`);
    this.second.writes += writes;
    this.second.ms = Math.max(this.second.ms, ms);
    this.longestGapMs = Math.max(this.longestGapMs, gapMs);
  }

  async result(): Promise<SoakResult> {
    const { writer, faults, second, longestGapMs } = this;
    await writer.stop();
    const { acknowledged, confirmed } = writer;
    const lostUnconfirmed = (await writer.lost(true)).length;
    return {
      faults,
      acknowledged: acknowledged.length,
      confirmed: confirmed.length,
      lostUnconfirmed,
      second,
      longestGapMs,
    };
  }

  private draw(master: NodeId): Fault {
    const { cluster, clock, random, options } = this;
    if (options.faults === "masters") return kill(cluster, master, master);
    const dice = options.faults === "hard" ? random() : 1;
    if (dice < 1 / 8 && clock !== null) return clockJump(cluster, clock, master, random);
    // Where there is a password nobody else can copy the master.
    if (dice < 2 / 8 && cluster.topology.security.auth === "off") return foreignReplica(cluster, master);
    if (dice < 3 / 8) return fullSentinels(cluster, master, random);
    if (dice < 4 / 8) return upkeepFault(cluster, master, random);
    if (dice < 3 / 4) return hardFault(cluster, master, random);
    return randomKill(cluster, master, random);
  }

  /** The writes made on nodes that had been replaced, by clients that keep their connections and by new ones. */
  private async watched(master: NodeId, work: () => Promise<void>) {
    const { ctx, topology } = this.cluster;
    const node = topology.redis.nodes.find(({ id }) => id === master) ?? topology.redis.nodes[0];
    const switches: Switched[] = [];
    const stop = await watchSentinels(ctx, ({ sentinel, at, event }) => {
      if (event.kind === "switch-master")
        switches.push({ sentinel, at, to: nodeAt(topology, event.to.host, event.to.port)?.id ?? "" });
    });
    const sticky = new StickyClients(ctx, node, "sticky", STICKY_CLIENTS);
    const over = new AbortController();
    const writing = sticky.run(over.signal);
    const prober = new Prober(this.cluster).start();
    try {
      await work();
    } finally {
      over.abort();
      await Promise.all([writing, prober.stop()]);
      stop();
    }
    return secondMasterWrites([...sticky.accepted, ...prober.taken], switches);
  }
}
