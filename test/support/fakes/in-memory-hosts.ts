import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { onTestFinished } from "vitest";
import { systemClock, type Clock } from "../../../src/base/clock.ts";
import type { VedetteError } from "../../../src/base/errors.ts";
import type { Topology } from "../../../src/config/topology.ts";
import { FileClusterStore } from "../../../src/runtimes/control-plane/file-store.ts";
import type { AgentApi } from "../../../src/runtimes/hosts/agent-api.ts";
import { AgentLocks } from "../../../src/runtimes/hosts/agent-locks.ts";
import { runAgentCall, type AgentCall } from "../../../src/runtimes/hosts/agent-methods.ts";
import { createAgentProxy, HostUnreachableError } from "../../../src/runtimes/hosts/agent-transport.ts";
import { ClusterStateFile } from "../../../src/runtimes/hosts/cluster-state-file.ts";
import { HostGroup } from "../../../src/runtimes/hosts/host-group.ts";
import { HostsClusterStore } from "../../../src/runtimes/hosts/hosts-store.ts";
import { RecordExchange } from "../../../src/runtimes/hosts/records/record-exchange.ts";
import { getStatePaths, type StatePaths } from "../../../src/state/state-paths.ts";
import { parseTestTopology } from "../fixtures/topology-text.ts";

/** The parts of an agent that need no servers. */
export interface InMemoryAgent {
  locks: AgentLocks;
  /** Runs a call like the agent's server does, including the check of the lease. */
  run: (call: AgentCall) => Promise<unknown>;
}

/**
 * Starts an agent's locks, cluster state, records and blobs from the host's disk. Nothing else survives from an earlier
 * agent.
 *
 * @param group the agent's connections to its peers
 */
export function startInMemoryAgent(
  topology: Topology,
  clock: Clock,
  group: HostGroup,
  {
    moreParts = {},
    sync = async (_path: string) => {},
    onError = (_action: string, _error: unknown) => {},
  } = {},
): InMemoryAgent {
  const paths = getStatePaths(topology);
  const [locks, state] = [new AgentLocks(paths, clock, sync), new ClusterStateFile(paths, sync)];
  const store = new FileClusterStore(topology, paths, clock);
  state.restoreFiles();
  const parts: Pick<AgentApi, "locks" | "state" | "records" | "blobs"> = {
    records: new RecordExchange(topology, group, clock, onError).api,
    locks: {
      getLastToken: () => locks.getLastToken(),
      acquire: (request) => locks.acquire(request),
      renew: (id, phase) => locks.renew(id, phase),
      release: (id) => locks.release(id),
    },
    state: {
      getSummary: () => state.getSummary(),
      isDamaged: () => state.isDamaged(),
      read: () => state.read(),
      write: (next) => state.write(next),
    },
    blobs: {
      exists: (name) => store.getBlob(name).exists(),
      read: async (name) => Readable.from(store.getBlob(name).read()),
      delete: (name) => store.getBlob(name).delete(),
    },
  };
  return { locks, run: (call) => runAgentCall({ ...parts, ...moreParts }, locks, call) };
}

/** Creates a group whose calls go to `send` instead of the network. */
export function openInMemoryGroup(
  topology: Topology,
  excluded: readonly string[],
  send: (to: string, call: AgentCall, silenceTimeoutMs: number) => Promise<unknown>,
): HostGroup {
  return new HostGroup(topology, excluded, (to, getLeaseId) => ({
    createProxy: (timeoutMs) =>
      createAgentProxy((method, args) => send(to, { method, args, leaseId: getLeaseId() }, timeoutMs)),
  }));
}

/**
 * The agents of the hosts `a`, `b` and `c` in one process, with a network that a test can partition and a clock that
 * it can advance. Create it inside a test.
 */
export class InMemoryHosts {
  /** The errors with which lock holders were told to stop. */
  readonly lostLocks: VedetteError[] = [];
  /** The actions that agents have logged as failed. */
  readonly agentErrors: string[] = [];
  /** Wraps every call, so that a test can count it, delay it or change its result. */
  intercept: (
    call: AgentCall & { from: string; to: string },
    send: () => Promise<unknown>,
  ) => Promise<unknown> = (_, send) => send();
  readonly clock: Clock = {
    now: () => Date.now() + this.skippedMs,
    monotonic: () => performance.now() + this.skippedMs,
    sleep: async (ms) => {
      this.advance(ms);
      await systemClock.sleep(0);
    },
  };
  private readonly dir = mkdtempSync(join(process.env["TEST_CLUSTERS_IN"] ?? tmpdir(), "vedette-agents-"));
  private topology = parseTestTopology("hosts: [a, b, c]\n").topology;
  private readonly agents = new Map<string, InMemoryAgent>();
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
    const onError = (action: string) => void this.agentErrors.push(action);
    this.agents.set(
      name,
      startInMemoryAgent(this.getTopology(name), this.clock, this.openGroup(name), { onError }),
    );
  }

  /** Deletes everything on a host, and starts its agent again. */
  wipe(name: string): void {
    rmSync(this.getPaths(name).root, { recursive: true, force: true });
    this.restartAgent(name);
  }

  /** Deploys another list of hosts, which restarts every agent. */
  setHosts(...names: string[]): void {
    this.topology = parseTestTopology(`hosts: [${names.join(", ")}]\n`).topology;
    for (const name of names) this.restartAgent(name);
  }

  getAgent(name: string): InMemoryAgent {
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

  getTopology(name: string): Topology {
    return { ...this.topology, localHost: name, stateDir: join(this.dir, name) };
  }

  /** Connects to the agents as a process on the host `from` would. */
  openGroup(from: string, excluded: readonly string[] = []): HostGroup {
    return openInMemoryGroup(this.getTopology(from), excluded, async (to, call) => {
      if (from !== to && (this.isolated.has(from) || this.isolated.has(to)))
        throw new HostUnreachableError(to, "cut off");
      return this.intercept({ ...call, from, to }, () => this.getAgent(to).run(call));
    });
  }
}
