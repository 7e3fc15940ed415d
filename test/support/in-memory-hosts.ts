import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { onTestFinished } from "vitest";
import { systemClock, type Clock } from "../../src/base/clock.ts";
import type { VedetteError } from "../../src/base/errors.ts";
import type { Topology } from "../../src/config/topology.ts";
import { FileClusterStore } from "../../src/runtimes/control-plane/file-store.ts";
import type { AgentApi } from "../../src/runtimes/hosts/agent-api.ts";
import { AgentLocks } from "../../src/runtimes/hosts/agent-locks.ts";
import { HostUnreachableError } from "../../src/runtimes/hosts/agent-transport.ts";
import { HostGroup } from "../../src/runtimes/hosts/host-group.ts";
import { HostsClusterStore } from "../../src/runtimes/hosts/hosts-store.ts";
import { StateReplica } from "../../src/runtimes/hosts/state-replica.ts";
import { getStatePaths, type StatePaths } from "../../src/state/state-paths.ts";
import { parseTestTopology } from "./topology-text.ts";

/**
 * The locks, state replicas and blobs of the hosts `a`, `b` and `c` in one process, with a network that a test can
 * partition and a clock that it can advance. Create it inside a test.
 */
export class InMemoryHosts {
  /** The errors with which lock holders were told to stop. */
  readonly lostLocks: VedetteError[] = [];
  readonly clock: Clock = {
    now: () => Date.now() + this.skippedMs,
    monotonic: () => performance.now() + this.skippedMs,
    sleep: async (ms) => {
      this.advance(ms);
      await systemClock.sleep(0);
    },
  };
  private readonly dir = mkdtempSync(join(process.env["TEST_CLUSTERS_IN"] ?? tmpdir(), "vedette-agents-"));
  private readonly topology = parseTestTopology("hosts: [a, b, c]\n").topology;
  private readonly agents = new Map<string, { locks: AgentLocks; replica: StateReplica }>();
  private readonly isolated = new Set<string>();
  private skippedMs = 0;

  constructor() {
    for (const name of ["a", "b", "c"]) this.restartAgent(name);
    onTestFinished(() => rmSync(this.dir, { recursive: true, force: true }));
  }

  advance(ms: number): void {
    this.skippedMs += ms;
  }

  /** Cuts these hosts off from all others, and reconnects the rest. */
  isolate(...names: string[]): void {
    this.isolated.clear();
    for (const name of names) this.isolated.add(name);
  }

  /** Replaces a host's agent, which then reads its state from disk. */
  restartAgent(name: string): void {
    const paths = this.getPaths(name);
    const replica = new StateReplica(paths, this.openGroup(name), this.clock);
    this.agents.set(name, { locks: new AgentLocks(paths, this.clock), replica });
  }

  getAgent(name: string): { locks: AgentLocks; replica: StateReplica } {
    const agent = this.agents.get(name);
    if (agent === undefined) throw new Error(`there is no host ${name}`);
    return agent;
  }

  getPaths(name: string): StatePaths {
    return getStatePaths(this.getTopology(name));
  }

  /** Opens the store as a process on that host would. */
  openStore(name: string, excluded: readonly string[] = []): HostsClusterStore {
    const group = this.openGroup(name, excluded);
    const onLockLost = (error: VedetteError) => void this.lostLocks.push(error);
    return new HostsClusterStore(this.getTopology(name), this.getPaths(name), this.clock, group, onLockLost);
  }

  private getTopology(name: string): Topology {
    return { ...this.topology, localHost: name, stateDir: join(this.dir, name) };
  }

  private getBlobs(hostName: string): AgentApi["blobs"] {
    const store = new FileClusterStore(this.getTopology(hostName), this.getPaths(hostName), this.clock);
    return {
      exists: (name) => store.getBlob(name).exists(),
      read: async (name) => Readable.from(store.getBlob(name).read()),
      delete: (name) => store.getBlob(name).delete(),
    };
  }

  private openGroup(from: string, excluded: readonly string[] = []): HostGroup {
    const connect = (to: string) => {
      const getPart = (_: object, part: "locks" | "replica" | "blobs") => {
        if (from !== to && (this.isolated.has(from) || this.isolated.has(to)))
          return new Proxy({}, { get: () => () => Promise.reject(new HostUnreachableError(to, "cut off")) });
        return part === "blobs" ? this.getBlobs(to) : this.getAgent(to)[part];
      };
      return { createProxy: () => new Proxy({}, { get: getPart }) as AgentApi };
    };
    return new HostGroup(this.getTopology(from), excluded, connect);
  }
}
