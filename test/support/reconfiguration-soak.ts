import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { requireBinary } from "../../src/runtimes/control-plane/processes/binaries.ts";
import type { Topology } from "../../src/config/topology.ts";
import { spawnVedette } from "./cli.ts";
import { startDockerCluster } from "./docker-setup.ts";
import { reserveTestPorts, LiveCluster } from "./live-cluster.ts";
import { installFakeNextVersion } from "./fake-next-version.ts";
import { StandaloneServer } from "./standalone-server.ts";
import { createSeededRandom } from "./seeded-random.ts";
import { AvailabilityMonitor } from "./availability-monitor.ts";
import { ProxiedWriter, TrackingWriter } from "./tracking-writer.ts";

/** The result of a reconfiguration soak test. */
export interface ReconfigSoakResult {
  /**
   * The applied changes, each with the longest outages that it caused, in ms: the gap between acknowledged
   * writes for a Sentinel-aware client and for a client of the proxy, and the time for which
   * `vedette health --serving` would have failed.
   */
  changes: { description: string; gapMs: number; proxyGapMs: number; notServingMs: number }[];
  acknowledged: number;
}

interface SoakChange {
  description: string;
  /** Edits the text of `vedette.yaml` before the command runs. */
  edit?: (text: string) => string;
  command: string[];
  /** The command that resumes the change after an interruption. By default, `command` runs again. */
  resume?: string[];
  /** Setup that runs before the clients start; `after` is the teardown that runs after they stop. */
  before?: () => Promise<void>;
  after?: () => Promise<void>;
}

const BASE_YAML =
  "redis: { port: BASE, replicas: 2, config: { maxmemory: 200mb } }\nsecurity: { auth: acl }\nproxy: { writePort: PROXY }\n";
const CONVERGENCE_TIMEOUT_MS = 120_000;

/**
 * Runs a soak test that applies a different change to a running cluster in each round, and verifies that no
 * acknowledged write is lost.
 *
 * Some commands are killed partway and then run again.
 */
export async function runReconfigSoak(options: {
  seed: number;
  rounds: number;
  /** Minimum time for which the clients write in each round, in ms. */
  roundMs: number;
  /** The fraction of commands that are killed partway, from 0 to 1. */
  killRate: number;
  log: (line: string) => void;
  runtime: "local" | "docker";
}): Promise<ReconfigSoakResult> {
  const proxyPort = await reserveTestPorts(2);
  const yaml = BASE_YAML.replace("PROXY", String(proxyPort));
  const { runtime } = options;
  const initialCluster = await (runtime === "docker"
    ? startDockerCluster(yaml)
    : LiveCluster.createAndStart(yaml, { supervisor: true }));
  const reopenCluster = () => LiveCluster.open(initialCluster.dir, runtime);
  const soak = new ReconfigSoak(
    initialCluster.dir,
    reopenCluster,
    proxyPort,
    createSeededRandom(options.seed),
    options.killRate,
  );
  try {
    while (soak.result.changes.length < options.rounds) options.log(await soak.runRound(options.roundMs));
    return soak.result;
  } catch (error) {
    const completed = soak.result.changes.map(({ description }) => description).join("; ");
    throw new Error(
      `replay with SOAK_SEED=${options.seed}; completed changes: ${completed}; current change: ${soak.currentChange}\n${reopenCluster().collectLogs()}`,
      {
        cause: error,
      },
    );
  } finally {
    await soak.externalMaster?.stop();
    await reopenCluster().destroy();
  }
}

class ReconfigSoak {
  readonly result: ReconfigSoakResult = { changes: [], acknowledged: 0 };
  currentChange = "none";
  /** The most recently adopted external master. */
  externalMaster: StandaloneServer | null = null;
  private readonly pickedChanges: string[] = [];

  constructor(
    private readonly dir: string,
    private readonly reopenCluster: () => LiveCluster,
    private readonly proxyPort: number,
    private readonly random: () => number,
    private readonly killRate: number,
  ) {}

  async runRound(minDurationMs: number): Promise<string> {
    const minDuration = delay(minDurationMs); // allow-sleep: side effects of a change can appear later
    await this.reopenCluster().waitForConvergence(CONVERGENCE_TIMEOUT_MS);
    const change = await this.pickChange(this.reopenCluster());
    this.currentChange = change.description;
    await change.before?.();
    const before = this.reopenCluster();
    const roundIndex = this.result.changes.length;
    const writers = [
      new TrackingWriter(before, `s${roundIndex}:`),
      new ProxiedWriter(before, `p${roundIndex}:`, this.proxyPort),
    ];
    for (const writer of writers) await writer.start().waitForWrite();
    const serving = new AvailabilityMonitor(this.dir);
    const startedAt = performance.now();
    if (change.edit !== undefined) this.editConfig(change.edit);
    const killed = this.random() < this.killRate;
    if (killed) await this.runCommand(change.command, this.random() * 3_000);
    if (killed && change.resume !== undefined) await this.resumeChange(change.resume);
    else await this.runCommand(change.command);
    const current = this.reopenCluster();
    await current.waitForConvergence(CONVERGENCE_TIMEOUT_MS);
    serving.intervalMs = 500;
    await minDuration;
    await Promise.all(writers.map((writer) => writer.waitForWrite()));
    const notServingMs = await serving.stop();
    for (const writer of writers) {
      await writer.stop();
      const lost = await writer.findLostWrites(true, current);
      if (lost.length > 0)
        throw new Error(`${change.description}: acknowledged writes were lost: ${lost.join(", ")}`);
      this.result.acknowledged += writer.acknowledged.length;
    }
    await change.after?.();
    await this.runCommand(["up"]);
    await this.runCommand(["health", "--serving", "--wait", "10s"]);
    const [gapMs = 0, proxyGapMs = 0] = writers.map((writer) => writer.getLongestGapMs(startedAt));
    const description = `${change.description}${killed ? ", killed midway" : ""}`;
    this.result.changes.push({ description, gapMs, proxyGapMs, notServingMs });
    return `${roundIndex + 1}. ${description}: write gap ${gapMs} ms (${proxyGapMs} ms through the proxy), not serving for ${notServingMs} ms`;
  }

  /**
   * Runs the resume command. Ignores the error that occurs if the original command was killed before it
   * started the change.
   */
  private async resumeChange(command: string[]): Promise<void> {
    await this.runCommand(command).catch((error: unknown) => {
      if (!/no rotation is in progress/.test(String(error))) throw error;
    });
  }

  /**
   * Runs a Vedette command and throws if it fails. With `killAfterMs`, kills the command after that time and
   * ignores its exit code.
   */
  private async runCommand(command: string[], killAfterMs: number | null = null): Promise<void> {
    const child = spawnVedette(this.dir, ...command, ...(command[0] === "health" ? [] : ["--yes"]));
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream?.on("data", (chunk: Buffer) => (output += chunk.toString()));
    const exited = once(child, "exit");
    if (killAfterMs !== null) {
      await Promise.race([exited, delay(killAfterMs)]);
      child.kill("SIGKILL");
    }
    const [code] = (await exited) as [number | null];
    if (killAfterMs === null && code !== 0)
      throw new Error(`vedette ${command.join(" ")}: ${code}\n${output}`);
  }

  private async pickChange(cluster: LiveCluster): Promise<SoakChange> {
    const { random } = this;
    const { topology } = cluster;
    const master = await cluster.getMaster();
    const pickRandom = <T>(items: readonly T[]) => items[Math.floor(random() * items.length)] as T;
    const createToggle = (key: string, one: string, other: string) => (text: string) => {
      const [from, to] = text.includes(`${key}: ${one}`) ? [one, other] : [other, one];
      return text.replace(`${key}: ${from}`, `${key}: ${to}`);
    };
    const node = pickRandom(topology.redis.nodes).id;
    const changes: SoakChange[] = [
      { description: "restart", command: ["restart"] },
      { description: "restart of one node", command: ["restart", node] },
      { description: "switchover", command: ["switchover"] },
      { description: "maxmemory change", edit: createToggle("maxmemory", "200mb", "300mb"), command: ["up"] },
      // Scaling down removes the last node, which is not allowed while that node is the master.
      ...(master === "redis-slave-3"
        ? []
        : [
            {
              description: "add or remove a replica",
              edit: createToggle("replicas", "2", "3"),
              command: ["up"],
            },
          ]),
      { description: "password rotation", command: ["rotate", "password"], resume: ["rotate", "--commit"] },
    ];
    if (topology.runtime === "local")
      changes.push(this.createUpgradeChange(topology), this.createAdoptionChange());
    // Pick among the least-used changes, so that each runs once before any repeats.
    const countPicks = ({ description }: SoakChange) =>
      this.pickedChanges.filter((each) => each === description).length;
    const minPicks = Math.min(...changes.map(countPicks));
    const change = pickRandom(changes.filter((each) => countPicks(each) === minPicks));
    this.pickedChanges.push(change.description);
    return change;
  }

  private createUpgradeChange({ binaries }: Topology): SoakChange {
    const next = join(this.dir, "next");
    if (!existsSync(next)) installFakeNextVersion(next);
    const to = binaries === next ? dirname(requireBinary("redis-server", process.env)) : next;
    return { description: "upgrade", command: ["upgrade", "--target", to] };
  }

  /**
   * Returns a change that switches over from an adopted server. Only an empty cluster can adopt, so the
   * adoption happens before the clients start; the Sentinels then direct them to the external master.
   */
  private createAdoptionChange(): SoakChange {
    const before = async () => {
      this.externalMaster = await StandaloneServer.start();
      await this.runCommand(["flush-all"]);
      await this.runCommand(["adopt", this.externalMaster.name, "--accept", "maxmemory"]);
    };
    const after = async () => {
      await this.externalMaster?.stop();
      await this.runCommand(["adopt", "--commit"]);
    };
    return { description: "switchover from an adopted server", before, command: ["switchover"], after };
  }

  private editConfig(transform: (text: string) => string): void {
    const file = join(this.dir, "vedette.yaml");
    writeFileSync(file, transform(readFileSync(file, "utf8")));
  }
}
