import { describeError, UsageError, VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE } from "../../base/remedy.ts";
import { getLocalConnectHost } from "../../config/names-and-addresses.ts";
import { getMajority, type Topology } from "../../config/topology.ts";
import type { AgentApi } from "./agent-api.ts";
import { AgentConnection, createAgentKeyReader, HostUnreachableError } from "./agent-transport.ts";

/** How long an agent may be silent during a call that changes something, in ms. */
const CALL_TIMEOUT_MS = 10_000;
/** How long an agent may be silent during an observation, in ms, before its host counts as unreachable. */
const OBSERVE_TIMEOUT_MS = 1_000;

/** The result of a call to one host. */
export type HostResult<T> = { hostName: string; value: T } | { hostName: string; error: unknown };

/** One host's agent, and what this process has learned about its reachability. */
export class HostAgent {
  /** Waits up to 10 s for a silent agent. */
  readonly api: AgentApi;
  /** Waits up to 1 s for a silent agent. */
  readonly quickApi: AgentApi;
  /** The timeout of the last quick call. Null after a reply, or after an error that took no time. */
  private lastTimeout: HostUnreachableError | null = null;
  private isProbing = false;

  constructor(
    readonly name: string,
    connection: Pick<AgentConnection, "createProxy">,
  ) {
    this.api = connection.createProxy(CALL_TIMEOUT_MS);
    this.quickApi = connection.createProxy(OBSERVE_TIMEOUT_MS);
  }

  /**
   * Makes a call with a short timeout. After a timeout, calls fail immediately until a background probe succeeds,
   * so that a lost host does not delay every observation.
   */
  async callQuickly<T>(call: (api: AgentApi) => Promise<T>): Promise<T> {
    if (this.lastTimeout === null) return this.callAndTrack(call);
    if (!this.isProbing) {
      this.isProbing = true;
      void this.callAndTrack((api) => api.locks.getLastToken())
        .catch(() => {})
        .finally(() => (this.isProbing = false));
    }
    throw this.lastTimeout;
  }

  private async callAndTrack<T>(call: (api: AgentApi) => Promise<T>): Promise<T> {
    const startedAt = performance.now();
    try {
      const result = await call(this.quickApi);
      this.lastTimeout = null;
      return result;
    } catch (error) {
      const wasSlow = performance.now() - startedAt >= OBSERVE_TIMEOUT_MS / 2;
      this.lastTimeout = error instanceof HostUnreachableError && wasSlow ? error : null;
      throw error;
    }
  }
}

/** The agents of a cluster's hosts, as seen from one of those hosts. */
export class HostGroup {
  /** The hosts that are not excluded, sorted by name. Locks are acquired in this order. */
  readonly members: readonly HostAgent[];
  readonly local: HostAgent;
  /** A majority of all hosts, including the excluded ones. At least this many must remain. */
  readonly majority: number;
  readonly excluded: readonly string[];
  /** The ID of the lease that this process holds. Every call carries it. */
  leaseId: string | null = null;

  /**
   * @param excluded the names of hosts that the operator has told this command to ignore
   * @throws {UsageError} if a name is unknown, this host is excluded, or no majority remains
   */
  constructor(
    topology: Topology,
    excluded: readonly string[] = [],
    connect = (name: string, getLeaseId: () => string | null) => connectToAgent(topology, name, getLeaseId),
  ) {
    const names = topology.hosts.map(({ name }) => name);
    const unknown = excluded.find((name) => !names.includes(name));
    if (unknown !== undefined)
      throw new UsageError(`excluding host ${unknown}: cluster ${topology.name} has no host with that name`, {
        next: `use one of these hosts: ${names.join(", ")}`,
      });
    this.majority = getMajority(names.length);
    this.excluded = names.filter((name) => excluded.includes(name));
    this.members = names
      .filter((name) => !excluded.includes(name))
      .toSorted()
      .map(
        (name) =>
          new HostAgent(
            name,
            connect(name, () => this.leaseId),
          ),
      );
    if (this.members.length < this.majority)
      throw new UsageError(
        `excluding ${excluded.join(", ")}: only ${this.members.length} of ${names.length} hosts would remain, and ${this.majority} are required`,
        { next: "bring a majority of the hosts back first" },
      );
    const local = this.members.find(({ name }) => name === topology.localHost);
    if (local === undefined)
      throw new UsageError(
        `opening cluster ${topology.name}: this host (${topology.localHost}) is excluded or is not in \`hosts\``,
        {
          next: "run the command on another host",
        },
      );
    this.local = local;
  }

  get peers(): HostAgent[] {
    return this.members.filter((member) => member !== this.local);
  }

  /** Returns the agent of a host. Throws if the host is excluded. */
  get(hostName: string): HostAgent {
    const member = this.members.find(({ name }) => name === hostName);
    if (member !== undefined) return member;
    throw new VedetteError(`this step needs host ${hostName}, which is excluded`, {
      next: advise`run the command again without --exclude-host once the host is back, or remove the host from ${CONFIG_FILE}`,
    });
  }

  /** Makes a quick call to each host concurrently, and returns every result or error. */
  observe<T>(
    call: (api: AgentApi) => Promise<T>,
    hosts: readonly HostAgent[] = this.members,
  ): Promise<HostResult<T>[]> {
    return Promise.all(hosts.map((host) => settleHostCall(host.name, host.callQuickly(call))));
  }

  /** Makes a call to each host concurrently. Waits for all of them, and then throws the first error. */
  async callAll<T>(call: (api: AgentApi) => Promise<T>): Promise<T[]> {
    const results = await Promise.all(this.members.map(({ name, api }) => settleHostCall(name, call(api))));
    return results.map((result) => {
      if ("error" in result) throw result.error;
      return result.value;
    });
  }
}

/** Converts the outcome of a call to a value. Never rejects. */
export function settleHostCall<T>(hostName: string, pending: Promise<T>): Promise<HostResult<T>> {
  return pending.then(
    (value) => ({ hostName, value }),
    (error: unknown) => ({ hostName, error }),
  );
}

/** Returns the values of the calls that succeeded. */
export function listHostValues<T>(results: readonly HostResult<T>[]): T[] {
  return results.flatMap((result) => ("value" in result ? [result.value] : []));
}

/** Joins the errors of the calls that failed. Each one names its host. */
export function describeHostErrors(results: readonly HostResult<unknown>[]): string {
  return results.flatMap((result) => ("error" in result ? [describeError(result.error)] : [])).join("; ");
}

function connectToAgent(
  topology: Topology,
  hostName: string,
  getLeaseId: () => string | null,
): Pick<AgentConnection, "createProxy"> {
  const { address = "", bind = [] } = topology.hosts.find(({ name }) => name === hostName) ?? {};
  // A host behind NAT may be unable to reach its own public address.
  const host = hostName === topology.localHost ? getLocalConnectHost(bind[0] ?? address) : address;
  return new AgentConnection(
    {
      hostName,
      host,
      port: topology.agentPort,
      getKey: createAgentKeyReader(topology),
    },
    getLeaseId,
  );
}
