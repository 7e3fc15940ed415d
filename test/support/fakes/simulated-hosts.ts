import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setImmediate as drainMicrotasks } from "node:timers/promises";
import { vi } from "vitest";
import type { Clock } from "../../../src/base/clock.ts";
import { tryParseJson, tryReadDir } from "../../../src/base/file-reads.ts";
import type { Topology } from "../../../src/config/topology.ts";
import type { AgentCall } from "../../../src/runtimes/hosts/agent-methods.ts";
import { HostUnreachableError } from "../../../src/runtimes/hosts/agent-transport.ts";
import {
  compareRevisions,
  type ClusterState,
  type Revision,
} from "../../../src/runtimes/hosts/cluster-state.ts";
import type { HostGroup } from "../../../src/runtimes/hosts/host-group.ts";
import { getStatePaths, type StatePaths } from "../../../src/state/state-paths.ts";
import { openInMemoryGroup, startInMemoryAgent, type InMemoryAgent } from "./in-memory-hosts.ts";
import { parseTestTopology } from "../fixtures/topology-text.ts";

// Hosts with virtual time and a faulty network, on which the real locks and the real cluster state run. Every run with
// the same random numbers is identical.

/** A command, supervisor or agent. Its timers and messages wait while it is paused, and vanish when it exits. */
export interface SimulatedProcess {
  host: SimulatedHost;
  isAlive: boolean;
  /** In virtual ms. */
  pausedUntil: number;
}

export interface SimulatedHost {
  name: string;
  topology: Topology;
  paths: StatePaths;
  /** The speed of its monotonic clock. */
  rate: number;
  wallClockOffsetMs: number;
  /** Null while the agent is down. */
  agent: (InMemoryAgent & { process: SimulatedProcess }) | null;
  processes: SimulatedProcess[];
  /** The files of each directory, as of its last fsync. */
  syncedDirs: Map<string, Map<string, string>>;
}

const topologies = new Map<number, Topology>();

/** Call `close` at the end. */
export class SimulatedHosts {
  readonly hosts: SimulatedHost[];
  /** In virtual ms. */
  now = 0;
  /** The links that drop all messages, as `FROM TO`. */
  readonly cutLinks = new Set<string>();
  private readonly dir = mkdtempSync(join(process.env["TEST_CLUSTERS_IN"] ?? tmpdir(), "vedette-schedule-"));
  private readonly events: { at: number; process: SimulatedProcess | null; run: () => void }[] = [];
  private current: SimulatedProcess | null = null;

  /** @param createParts returns more methods for a host's agent */
  constructor(
    count: number,
    private readonly random: () => number,
    private readonly createParts: (agent: SimulatedProcess) => object,
  ) {
    const names = ["a", "b", "c", "d", "e"].slice(0, count);
    const base = topologies.get(count) ?? parseTestTopology(`hosts: [${names.join(", ")}]\n`).topology;
    topologies.set(count, base);
    this.hosts = names.map((name) => {
      const topology = { ...base, localHost: name, stateDir: join(this.dir, name) };
      const clock = { rate: 0.95 + random() / 10, wallClockOffsetMs: 0 };
      const paths = getStatePaths(topology);
      return { name, topology, paths, ...clock, agent: null, processes: [], syncedDirs: new Map() };
    });
    vi.stubGlobal("setInterval", (run: () => void, ms: number) => this.startInterval(run, ms));
    vi.stubGlobal("clearInterval", (timer: { isActive: boolean }) => (timer.isActive = false));
    for (const host of this.hosts) this.startAgent(host);
  }

  close(): void {
    vi.unstubAllGlobals();
    rmSync(this.dir, { recursive: true, force: true });
  }

  /** Runs `run` after a delay, as part of a process or of the test. */
  schedule(delayMs: number, process: SimulatedProcess | null, run: () => void): void {
    const at = this.now + delayMs;
    this.events.splice(this.events.findLastIndex((event) => event.at <= at) + 1, 0, { at, process, run });
  }

  /** Processes the events of the next `durationMs`. */
  async advance(durationMs: number): Promise<void> {
    const end = this.now + durationMs;
    for (let event = this.events[0]; event !== undefined && event.at <= end; event = this.events[0]) {
      const { at, process, run } = event;
      this.events.shift();
      this.now = at;
      if (process?.isAlive === false) continue;
      if (process !== null && process.pausedUntil > at) {
        this.schedule(process.pausedUntil - at + 0.001, process, run);
        continue;
      }
      this.current = process;
      run();
      await drainMicrotasks();
    }
    this.now = end;
  }

  startProcess(host: SimulatedHost): SimulatedProcess {
    const process = { host, isAlive: true, pausedUntil: -Infinity };
    host.processes.push(process);
    return process;
  }

  getClock(process: SimulatedProcess): Clock {
    const { host } = process;
    return {
      now: () => Math.round(this.now) + host.wallClockOffsetMs,
      monotonic: () => this.now * host.rate,
      sleep: (ms) => new Promise((resolve) => this.schedule(ms / host.rate, process, resolve)),
    };
  }

  openGroup(process: SimulatedProcess, excluded: readonly string[]): HostGroup {
    return openInMemoryGroup(process.host.topology, excluded, (...args) => this.send(process, ...args));
  }

  /** Starts a host's agent from its disk, unless it is running. */
  startAgent(host: SimulatedHost): void {
    if (host.agent !== null) return;
    const process = this.startProcess(host);
    const agent = startInMemoryAgent(host.topology, this.getClock(process), this.openGroup(process, []), {
      moreParts: this.createParts(process),
      sync: (path) => this.sync(process, path),
    });
    host.agent = { ...agent, process };
    this.startInterval(() => agent.locks.releaseExpired(), 1_000, process);
  }

  killAgent(host: SimulatedHost): void {
    if (host.agent !== null) host.agent.process.isAlive = false;
    host.agent = null;
  }

  /** Ends all processes of a host, and discards everything that was not synced. */
  cutPower(host: SimulatedHost): void {
    for (const process of host.processes.splice(0)) process.isAlive = false;
    host.agent = null;
    rmSync(host.paths.root, { recursive: true, force: true });
    for (const [dir, files] of host.syncedDirs) {
      mkdirSync(dir, { recursive: true });
      for (const [name, content] of files) writeFileSync(join(dir, name), content);
    }
  }

  /** Destroys a host's disk, unless it has the only copy of the newest state. No design could survive that. */
  tryWipe(host: SimulatedHost): boolean {
    const own = this.getSyncedRevision(host);
    const others = this.hosts.filter((each) => each !== host).map((each) => this.getSyncedRevision(each));
    if (others.every((revision) => compareRevisions(revision, own) < 0)) return false;
    host.syncedDirs.clear();
    this.cutPower(host);
    return true;
  }

  /** Stands for an fsync. A directory's files are durable once it has been synced. */
  private sync(process: SimulatedProcess, path: string): Promise<void> {
    const { paths, syncedDirs } = process.host;
    return new Promise((resolve) =>
      this.schedule(this.drawDelay(), process, () => {
        const names = path === paths.root ? [] : tryReadDir(path);
        if (names.length > 0)
          syncedDirs.set(path, new Map(names.map((name) => [name, readFileSync(join(path, name), "utf8")])));
        resolve();
      }),
    );
  }

  private getSyncedRevision({ paths, syncedDirs }: SimulatedHost): Revision {
    const text = syncedDirs.get(dirname(paths.clusterState))?.get("state.json") ?? null;
    return (tryParseJson(text) as { state: ClusterState } | null)?.state.revision ?? { token: 0, write: 0 };
  }

  private startInterval(run: () => void, ms: number, process = this.current) {
    const timer = { isActive: true, unref: () => timer };
    const repeat = () =>
      this.schedule(ms / (process?.host.rate ?? 1), process, () => {
        if (!timer.isActive) return;
        repeat();
        run();
      });
    repeat();
    return timer;
  }

  /** Most messages are fast. A few take longer than a lock's TTL, and arrive after later ones. */
  private drawDelay(): number {
    const draw = this.random();
    return this.random() * (draw < 0.004 ? 15_000 : draw < 0.1 ? 300 : 5);
  }

  private send(caller: SimulatedProcess, to: string, call: AgentCall, timeoutMs: number): Promise<unknown> {
    const [from, target] = [caller.host.name, this.hosts.find(({ name }) => name === to)];
    const copy = <T>(value: T) => structuredClone(value);
    const sent = copy(call);
    return new Promise((resolve, reject) => {
      let isSettled = false;
      this.schedule(timeoutMs, caller, () => isSettled || reject(new HostUnreachableError(to, "timeout")));
      const reply = (settle: () => void) => {
        if (this.cutLinks.has(`${to} ${from}`)) return;
        this.schedule(this.drawDelay(), caller, () => {
          isSettled = true;
          settle();
        });
      };
      this.schedule(this.drawDelay(), null, () => {
        const agent = target?.agent ?? null;
        if (this.cutLinks.has(`${from} ${to}`)) return;
        if (agent === null) return reply(() => reject(new HostUnreachableError(to, "refused")));
        const run = () =>
          agent.run(sent).then(
            (result) => reply(resolve.bind(null, copy(result))),
            (error: unknown) => reply(() => reject(error)),
          );
        this.schedule(0, agent.process, () => void run());
      });
    });
  }
}
