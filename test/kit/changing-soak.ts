import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { findBinary } from "../../src/runtimes/state/binaries.ts";
import type { Topology } from "../../src/topology/model.ts";
import { vedetteRunning } from "./cli.ts";
import { dockerCluster } from "./docker-place.ts";
import { freePorts, LiveCluster } from "./live-cluster.ts";
import { installNextVersion } from "./next-version.ts";
import { OldServer } from "./old-server.ts";
import { generator } from "./random.ts";
import { ServingWatch } from "./serving-watch.ts";
import { ProxiedWriter, Writer } from "./writer.ts";

export interface ChangingSoak {
  /**
   * The changes made, and the longest times meanwhile, ms: without an acknowledged write of a client that asks Sentinels, and through the proxy; and
   * without what `vedette health --serving` asks for.
   */
  changes: { what: string; gapMs: number; proxiedMs: number; redMs: number }[];
  acknowledged: number;
}

interface Change {
  what: string;
  /** Of the topology file, before the command is typed. */
  edit?: (text: string) => string;
  command: string[];
  /** The command that resumes the change where it was cut short; else the same command. */
  resume?: string[];
  /** Done before clients begin, and once they have ended. */
  before?: () => Promise<void>;
  after?: () => Promise<void>;
}

const BASE =
  "redis: { port: BASE, replicas: 2, config: { maxmemory: 200mb } }\nsecurity: { auth: off, tls: off }\nproxy: { writePort: PROXY }\n";
const SETTLED_MS = 120_000;

/**
 * Changes something different of a running cluster in each round, beside clients that know it as it was before, and finds every write
 * that was acknowledged. Some of the commands are killed on their way and typed again.
 */
export async function changingSoak(options: {
  seed: number;
  rounds: number;
  /** Clients write for at least so long in each round: ms. */
  roundMs: number;
  /** The share of commands that are killed on their way: 0 to 1. */
  kills: number;
  say: (line: string) => void;
  runtime: "local" | "docker";
}): Promise<ChangingSoak> {
  const proxy = await freePorts(2);
  const yaml = BASE.replace("PROXY", String(proxy));
  const { runtime } = options;
  const first = await (runtime === "docker"
    ? dockerCluster(yaml)
    : LiveCluster.started(yaml, { steward: true }));
  const open = () => LiveCluster.open(first.dir, runtime);
  const changing = new Changing(first.dir, open, proxy, generator(options.seed), options.kills);
  try {
    while (changing.result.changes.length < options.rounds)
      options.say(await changing.round(options.roundMs));
    return changing.result;
  } catch (error) {
    const done = changing.result.changes.map(({ what }) => what).join("; ");
    throw new Error(
      `replay with SOAK_SEED=${options.seed}; done: ${done}; then ${changing.doing}\n${open().logs()}`,
      {
        cause: error,
      },
    );
  } finally {
    await changing.guest?.stop();
    await open().destroy();
  }
}

class Changing {
  readonly result: ChangingSoak = { changes: [], acknowledged: 0 };
  doing = "nothing yet";
  /** The server that was adopted last. */
  guest: OldServer | null = null;
  private readonly drawn: string[] = [];

  constructor(
    private readonly dir: string,
    private readonly open: () => LiveCluster,
    private readonly proxy: number,
    private readonly random: () => number,
    private readonly kills: number,
  ) {}

  async round(leastMs: number): Promise<string> {
    const over = delay(leastMs); // allow-sleep: what a change leaves behind may show later
    await this.open().settled(SETTLED_MS);
    const change = await this.draw(this.open());
    this.doing = change.what;
    await change.before?.();
    const before = this.open();
    const number = this.result.changes.length;
    const writers = [new Writer(before, `s${number}:`), new ProxiedWriter(before, `p${number}:`, this.proxy)];
    for (const writer of writers) await writer.start().wroteAgain();
    const serving = new ServingWatch(this.dir);
    const from = performance.now();
    if (change.edit !== undefined) this.edit(change.edit);
    const killed = this.random() < this.kills;
    if (killed) await this.typed(change.command, this.random() * 3_000);
    if (killed && change.resume !== undefined) await this.resumed(change.resume);
    else await this.typed(change.command);
    const now = this.open();
    await now.settled(SETTLED_MS);
    serving.everyMs = 500;
    await over;
    await Promise.all(writers.map((writer) => writer.wroteAgain()));
    const redMs = await serving.stop();
    for (const writer of writers) {
      await writer.stop();
      const lost = await writer.lost(true, now);
      if (lost.length > 0)
        throw new Error(`${change.what}: acknowledged writes are lost: ${lost.join(", ")}`);
      this.result.acknowledged += writer.acknowledged.length;
    }
    await change.after?.();
    await this.typed(["up", "--finish"]); // the next clients know the new way
    await this.typed(["health", "--serving", "--wait", "10s"]);
    const [gapMs = 0, proxiedMs = 0] = writers.map((writer) => writer.longestGap(from));
    const what = `${change.what}${before.topology.security.tls === null ? "" : " (with TLS)"}${killed ? ", killed on its way" : ""}`;
    this.result.changes.push({ what, gapMs, proxiedMs, redMs });
    return `${number + 1}. ${what}: no write for ${gapMs} ms, through the proxy ${proxiedMs} ms, not serving for ${redMs} ms`;
  }

  /** Where nothing was begun yet there is nothing to go on with. */
  private async resumed(command: string[]): Promise<void> {
    await this.typed(command).catch((error: unknown) => {
      if (!/none is under way/.test(String(error))) throw error;
    });
  }

  /** Fails unless it ends well; one that is to be killed may end as it likes. */
  private async typed(command: string[], killAfterMs: number | null = null): Promise<void> {
    const child = vedetteRunning(this.dir, ...command, ...(command[0] === "health" ? [] : ["--yes"]));
    let said = "";
    for (const stream of [child.stdout, child.stderr])
      stream?.on("data", (chunk: Buffer) => (said += chunk.toString()));
    const ended = once(child, "exit");
    if (killAfterMs !== null) {
      await Promise.race([ended, delay(killAfterMs)]);
      child.kill("SIGKILL");
    }
    const [code] = (await ended) as [number | null];
    if (killAfterMs === null && code !== 0) throw new Error(`vedette ${command.join(" ")}: ${code}\n${said}`);
  }

  private async draw(cluster: LiveCluster): Promise<Change> {
    const { random } = this;
    const { topology } = cluster;
    const master = await cluster.master();
    const any = <T>(items: readonly T[]) => items[Math.floor(random() * items.length)] as T;
    const base = await freePorts(10);
    const elsewhere = (text: string) =>
      text.replaceAll(/port: \d+(\d)\b/g, (_, last) => `port: ${base + Number(last)}`);
    const toggled = (key: string, one: string, other: string) => (text: string) => {
      const [from, to] = text.includes(`${key}: ${one}`) ? [one, other] : [other, one];
      return text.replace(`${key}: ${from}`, `${key}: ${to}`);
    };
    const node = any(topology.redis.nodes).id;
    const changes: Change[] = [
      { what: "restart", command: ["restart"] },
      { what: "restart of one node", command: ["restart", node] },
      { what: "switchover", command: ["switchover"] },
      { what: "users on or off", edit: toggled("auth", "off", "acl"), command: ["up"] },
      { what: "memory", edit: toggled("maxmemory", "200mb", "300mb"), command: ["up"] },
      // The last one goes, and a master cannot.
      ...(master === "redis-slave-3"
        ? []
        : [{ what: "a replica more or less", edit: toggled("replicas", "2", "3"), command: ["up"] }]),
      ...(topology.security.auth === "acl"
        ? [{ what: "passwords", command: ["rotate", "password"], resume: ["rotate", "finish"] }]
        : []),
    ];
    // Containers cannot change ports live, and a TLS migration needs new ports to keep existing clients working.
    if (topology.runtime === "local")
      changes.push(
        { what: "other ports", edit: elsewhere, command: ["up"] },
        {
          what: "TLS on or off",
          edit: (text) => elsewhere(toggled("tls", "off", "on")(text)),
          command: ["up"],
        },
        this.upgrade(topology),
        this.adoption(),
      );
    // Each gets its turn before any comes again.
    const times = ({ what }: Change) => this.drawn.filter((each) => each === what).length;
    const least = Math.min(...changes.map(times));
    const change = any(changes.filter((each) => times(each) === least));
    this.drawn.push(change.what);
    return change;
  }

  private upgrade({ programs }: Topology): Change {
    const next = join(this.dir, "next");
    if (!existsSync(next)) installNextVersion(next);
    const to = programs === next ? dirname(findBinary("redis-server", process.env)) : next;
    return { what: "another version", command: ["upgrade", "--to", to] };
  }

  /** Only a cluster without keys adopts, so that clients begin at the old server, to which the Sentinels lead them. */
  private adoption(): Change {
    const before = async () => {
      await this.withoutTls();
      this.guest = await OldServer.start();
      await this.typed(["flush-all"]);
      await this.typed(["adopt", this.guest.name, "--accept", "maxmemory"]);
    };
    const after = async () => {
      await this.guest?.stop();
      await this.typed(["adopt", "--finish"]);
    };
    return { what: "from an adopted server", before, command: ["switchover"], after };
  }

  /** The old server speaks none. */
  private async withoutTls(): Promise<void> {
    this.edit((text) => text.replace("tls: on", "tls: off"));
    await this.typed(["up", "--finish"]);
  }

  private edit(change: (text: string) => string): void {
    const file = join(this.dir, "vedette.yaml");
    writeFileSync(file, change(readFileSync(file, "utf8")));
  }
}
