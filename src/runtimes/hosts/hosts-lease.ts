import { randomUUID } from "node:crypto";
import { pollUntil } from "../../base/clock.ts";
import { createRefusalError, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { formatHostNames } from "../../cluster/status/host-status.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import type { Lease } from "../../state/cluster-store.ts";
import type { LockRecord } from "../../state/file-locks.ts";
import { REPAIR_WAIT_TIMEOUT_MS } from "../control-plane/file-store.ts";
import { HostUnreachableError } from "./agent-transport.ts";
import { decideStateSource, type StateSourceDecision } from "./cluster-state-decision.ts";
import { clusterStateSchema, type ClusterState } from "./cluster-state.ts";
import {
  describeHostErrors,
  listHostValues,
  settleHostCall,
  type HostAgent,
  type HostGroup,
  type HostResult,
} from "./host-group.ts";
import { HostLockError, HostsLock, type LockEnvironment } from "./hosts-lock.ts";

const RETRY_INTERVAL_MS = 100;

/**
 * The lease on plain hosts. An operation locks every host that is not excluded, and only it writes the cluster state.
 * A repair locks only its own host. See docs/decisions/lock-every-host.md.
 */
export class HostsLease implements Lease {
  /** The last state that was sent. Null for a repair. */
  private state: ClusterState | null = null;
  private lastWrite: Promise<unknown> = Promise.resolve();

  /** @param token higher than that of every earlier operation; 0 for a repair */
  private constructor(
    private readonly environment: LockEnvironment,
    private readonly lock: HostsLock,
    private readonly name: string,
    readonly kind: OperationKind,
    readonly token: number,
  ) {}

  /**
   * Takes the lease without waiting. An operation then gives every locked host the newest cluster state.
   *
   * @returns the lease, or its current holder; that is null if another process has just released it
   * @throws {VedetteError} if a host is unreachable, or the hosts' state is missing or foreign
   */
  static async tryAcquire(
    environment: LockEnvironment,
    { name, kind }: { name: string; kind: OperationKind },
  ): Promise<HostsLease | { holder: LockRecord | null }> {
    const { group } = environment;
    const token = kind === "repair" ? 0 : (await readLastToken(group, name)) + 1;
    const lock =
      kind === "repair"
        ? new HostsLock(environment, { name, kind }, [group.local])
        : new HostsLock(environment, { name, kind, token }, group.members);
    const reply = await lock.tryAcquire().catch((error: unknown) => {
      if (!(error instanceof HostLockError)) throw error;
      throw createUnavailableError(group, name, [error.failure]);
    });
    if (!reply.isGranted) return { holder: reply.holder };
    const lease = new HostsLease(environment, lock, name, kind, token);
    group.leaseId = lock.id;
    try {
      if (kind !== "repair") await lease.copyNewestState();
      return lease;
    } catch (error) {
      await lease.release();
      throw error;
    }
  }

  /** True until the lease is released. */
  get isHeld(): boolean {
    return this.environment.group.leaseId === this.lock.id;
  }

  /** The paths of the files in the cluster state. */
  get paths(): string[] {
    return Object.keys(this.state?.files ?? {});
  }

  /**
   * Changes files of the cluster state, and resolves once every locked host has them on disk.
   *
   * @param files the content by path in the state directory; null deletes a file
   * @throws {VedetteError} if a host fails; the write may still take effect, but never replaces a later one
   */
  writeFiles(files: Record<string, string | null>): Promise<void> {
    return this.writeState((state) => {
      const entries = Object.entries({ ...state.files, ...files });
      return {
        files: Object.fromEntries(entries.filter((entry): entry is [string, string] => entry[1] !== null)),
      };
    });
  }

  async whileWaiting<T>(work: () => Promise<T>): Promise<T> {
    this.lock.toggleWaiting();
    void this.lock.renew();
    try {
      return await work();
    } finally {
      // Also after an error, because the caller may then roll back.
      this.lock.toggleWaiting();
      await this.waitForRepairs();
    }
  }

  async release(): Promise<void> {
    if (this.isHeld) this.environment.group.leaseId = null;
    await this.lock.release();
  }

  private async waitForRepairs(): Promise<void> {
    const haveRepairsEnded = async () => {
      const replies = await this.lock.renew();
      if (this.lock.lostError !== null) throw this.lock.lostError;
      return replies.every((reply) => reply?.isHeld === true && !reply.isRepairRunning);
    };
    const { clock } = this.environment;
    if (await pollUntil(haveRepairsEnded, { timeoutMs: REPAIR_WAIT_TIMEOUT_MS, clock })) return;
    throw new VedetteError(`continuing ${this.name}: a repair by a supervisor has not finished`, {
      next: advise`run ${vedette`status`}, then run the command again`,
    });
  }

  /** Writes before the operation acts, so that no later operation can go back to a state that this one did not see. */
  private async copyNewestState(): Promise<void> {
    const { group } = this.environment;
    const summaries = await group.callAll((api) => api.state.getSummary());
    const locked = group.members.map(({ name }, index) => ({
      hostName: name,
      summary: summaries[index] ?? null,
    }));
    const decision = decideStateSource(locked, group.members.length + group.excluded.length);
    if (decision.do === "refuse") throw createStateError(group, this.name, decision);
    if (decision.do === "create") await assertNoDamagedState(group, this.name);
    const newest =
      decision.do === "create"
        ? { id: randomUUID(), excluded: [], files: {} }
        : clusterStateSchema.parse(await group.get(decision.hostName).api.state.read());
    this.state = { ...newest, revision: { token: this.token, write: 0 } };
    // A host that was excluded stays on the list until it has the state.
    const excluded = [...new Set([...newest.excluded, ...group.excluded])];
    await this.writeState(() => ({ excluded }));
    if (excluded.length > group.excluded.length)
      await this.writeState(() => ({ excluded: [...group.excluded] }));
  }

  private writeState(change: (state: ClusterState) => Partial<ClusterState>): Promise<void> {
    const writing = this.lastWrite.then(async () => {
      if (this.state === null || !this.isHeld)
        throw new Error(`${this.name} wrote the cluster state without the lease of an operation`);
      const revision = { token: this.token, write: this.state.revision.write + 1 };
      const state = clusterStateSchema.parse({ ...this.state, ...change(this.state), revision });
      this.state = state;
      const sendTo = (host: HostAgent) => settleHostCall(host.name, this.sendState(host, state));
      const results = await Promise.all(this.environment.group.members.map(sendTo));
      if (listHostValues(results).length === results.length) return;
      throw new VedetteError(`saving the cluster state: ${describeHostErrors(results)}`, {
        next: advise`run ${vedette`status`}, then run the command again`,
      });
    });
    this.lastWrite = writing.catch(() => {});
    return writing;
  }

  /** Retries until the lease is lost, because the host's agent may be restarting. */
  private async sendState(host: HostAgent, state: ClusterState): Promise<void> {
    for (;;) {
      if (this.lock.lostError !== null) throw this.lock.lostError;
      try {
        return await host.api.state.write(state);
      } catch (error) {
        if (!(error instanceof HostUnreachableError) || !this.isHeld) throw error;
      }
      await this.environment.clock.sleep(RETRY_INTERVAL_MS);
    }
  }
}

/** Asks all hosts at once, so that an error names every unreachable one and no lock is taken in vain. */
async function readLastToken(group: HostGroup, operation: string): Promise<number> {
  const results = await Promise.all(
    group.members.map(({ name, api }) => settleHostCall(name, api.locks.getLastToken())),
  );
  const tokens = listHostValues(results);
  if (tokens.length < results.length) throw createUnavailableError(group, operation, results);
  return Math.max(...tokens);
}

/** An empty state would hide an unfinished restore or rotation, and a wiped host would publish new passwords. */
async function assertNoDamagedState(group: HostGroup, operation: string): Promise<void> {
  const areDamaged = await group.callAll((api) => api.state.isDamaged());
  const hostNames = group.members.filter((_, index) => areDamaged[index]).map(({ name }) => name);
  if (hostNames.length === 0) return;
  throw createRefusalError(
    `starting ${operation}: the cluster state on ${formatHostNames(hostNames)} is damaged, and no host has an intact copy`,
    advise`delete cluster-state/state.json from the state directory there; then run ${vedette`up`} on such a host, which gives its passwords and certificates to the others`,
  );
}

function createUnavailableError(
  group: HostGroup,
  operation: string,
  results: readonly HostResult<unknown>[],
): VedetteError {
  const failed = results.filter((result) => "error" in result).map(({ hostName }) => hostName);
  const flags = failed.map((name) => `--exclude-host ${name}`).join(" ");
  const message = `starting ${operation}: ${describeHostErrors(results)}`;
  if (group.members.length - failed.length < group.majority)
    return createRefusalError(message, `bring back at least ${group.majority} hosts, which are a majority`);
  const place = failed.includes(group.local.name) ? "run the command on another host, and " : "";
  return createRefusalError(message, `bring the host back, or continue without it: ${place}add ${flags}`);
}

function createStateError(
  { excluded, majority }: HostGroup,
  operation: string,
  { cause, hostNames }: StateSourceDecision & { do: "refuse" },
): VedetteError {
  const hosts = formatHostNames(hostNames);
  if (cause === "foreign-state")
    return createRefusalError(
      `starting ${operation}: the cluster state on ${hosts} belongs to another cluster than that on other hosts`,
      advise`check the entries in \`hosts\`; to use such a host for this cluster, copy the data and backups that you need from it, reinstall it, and run ${vedette`up`} from a workstation`,
    );
  return createRefusalError(
    `starting ${operation}: there is no cluster state on ${hosts}, so fewer than ${majority} hosts with state remain, and the newest may be only on ${formatHostNames(excluded)}`,
    advise`bring every host back, or rebuild a lost one under its old name and address; then run ${vedette`up`} without --exclude-host`,
  );
}
