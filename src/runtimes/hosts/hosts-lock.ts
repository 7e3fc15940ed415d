import { randomUUID } from "node:crypto";
import { pollUntil, type Clock } from "../../base/clock.ts";
import { createRefusalError, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import type { Lease } from "../../state/cluster-store.ts";
import type { LockRecord } from "../../state/file-locks.ts";
import { REPAIR_WAIT_TIMEOUT_MS } from "../control-plane/file-store.ts";
import { LOCK_TTL_MS, type HostLockReply, type HostLockRequest, type HostLockTask } from "./agent-locks.ts";
import {
  describeHostErrors,
  listHostValues,
  settleHostCall,
  type HostAgent,
  type HostGroup,
  type HostResult,
} from "./host-group.ts";

const HEARTBEAT_INTERVAL_MS = 1_000;
/** How long a holder may act after its last renewal by a majority, in ms. It must stop before the locks expire. */
const VALIDITY_MS = LOCK_TTL_MS - 3 * HEARTBEAT_INTERVAL_MS;

/** What to lock: the operation lease, or the lock of a task. */
export type HostsLockTarget = { name: string } & ({ kind: OperationKind } | { task: HostLockTask });

/**
 * A lock that is held on every host, or on a majority. Any two majorities share a host, so two processes cannot hold
 * it at once. It never decides which node is master. See docs/decisions/plain-hosts.md.
 */
export class HostsLock implements Lease {
  token = 0;
  private readonly request: HostLockRequest;
  /** When the last renewal that each host confirmed was sent (monotonic ms). */
  private readonly confirmedAt = new Map<HostAgent, number>();
  private readonly renewing = new Map<HostAgent, Promise<unknown>>();
  private heartbeat: NodeJS.Timeout | null = null;

  /** @param onLost called if a majority may have released the lock; it must stop the holder's work */
  constructor(
    private readonly group: HostGroup,
    target: HostsLockTarget,
    private readonly clock: Clock,
    private readonly onLost: (error: VedetteError) => void,
  ) {
    const remoteHolder = { hostName: group.local.name, pid: process.pid };
    this.request = { ...target, id: randomUUID(), remoteHolder, isWaiting: false };
  }

  /**
   * Takes the lock on one host after the other. The fixed order lets one of two contenders win.
   *
   * @param needs `all` requires every host that is not excluded
   * @returns null on success, or the record of the current holder
   * @throws {VedetteError} if too few hosts are available
   */
  async tryAcquire(needs: "all" | "majority"): Promise<LockRecord | null> {
    const results: HostResult<HostLockReply>[] = [];
    for (const host of this.group.members) {
      const result = await this.acquireOn(host, needs === "majority");
      results.push(result);
      if ("value" in result && "holder" in result.value) {
        await this.release();
        return result.value.holder;
      }
    }
    const granted = listHostValues(results);
    if (granted.length < (needs === "all" ? results.length : this.group.majority)) {
      await this.release();
      throw this.createUnavailableError(results, granted.length);
    }
    this.token = Math.max(...granted.map((reply) => ("token" in reply ? reply.token : 0)));
    this.heartbeat = setInterval(() => this.renew(), HEARTBEAT_INTERVAL_MS).unref();
    return null;
  }

  async whileWaiting<T>(work: () => Promise<T>): Promise<T> {
    await this.setWaiting(true);
    let result: T;
    try {
      result = await work();
    } finally {
      await this.setWaiting(false);
    }
    // A repair holds a majority, so a majority without one proves that there is none.
    const isRepairDone = async () => {
      const replies = listHostValues(await this.group.observe((api) => api.locks.isRepairRunning()));
      return replies.length >= this.group.majority && !replies.includes(true);
    };
    if (await pollUntil(isRepairDone, { timeoutMs: REPAIR_WAIT_TIMEOUT_MS, clock: this.clock }))
      return result;
    throw new VedetteError(`continuing ${this.request.name}: a repair by a supervisor has not finished`, {
      next: advise`run ${vedette`status`}, then run the command again`,
    });
  }

  /** Releases the lock on the reachable hosts. It expires on the others. */
  async release(): Promise<void> {
    if (this.heartbeat !== null) clearInterval(this.heartbeat);
    this.heartbeat = null;
    const releaseOn = async (host: HostAgent) => {
      await host.callQuickly((api) => api.locks.release(this.request.id));
      // A renewal that was in flight may have taken the lock again.
      await this.renewing.get(host)?.then(() => releaseOn(host));
    };
    await Promise.allSettled(this.group.members.map(releaseOn));
    this.confirmedAt.clear();
  }

  private async acquireOn(host: HostAgent, isQuick: boolean): Promise<HostResult<HostLockReply>> {
    const sentAt = this.clock.monotonic();
    const pending = isQuick
      ? host.callQuickly((api) => api.locks.acquire(this.request))
      : host.api.locks.acquire(this.request);
    const result = await settleHostCall(host.name, pending);
    if ("value" in result && "token" in result.value) this.confirmedAt.set(host, sentAt);
    else if ("value" in result) this.confirmedAt.delete(host);
    return result;
  }

  /** Renews the lock, which also takes it on a host that has returned or whose agent has restarted. */
  private renew(): void {
    const now = this.clock.monotonic();
    const confirmed = [...this.confirmedAt.values()].filter((at) => now - at < VALIDITY_MS);
    if (confirmed.length < this.group.majority) {
      if (this.heartbeat !== null) clearInterval(this.heartbeat);
      return this.onLost(
        new VedetteError(
          `stopping ${this.request.name}: it lost the cluster lock, because fewer than ${this.group.majority} hosts confirmed it within ${VALIDITY_MS / 1000} s`,
          { next: advise`run ${vedette`status`}, then run the command again` },
        ),
      );
    }
    for (const host of this.group.members.filter((each) => !this.renewing.has(each)))
      this.renewing.set(
        host,
        this.acquireOn(host, true).finally(() => this.renewing.delete(host)),
      );
  }

  private async setWaiting(isWaiting: boolean): Promise<void> {
    this.request.isWaiting = isWaiting;
    const results = await this.group.observe((api) => api.locks.setWaiting(this.request.id, isWaiting));
    if (!isWaiting && listHostValues(results).length < this.group.majority)
      throw new VedetteError(`continuing ${this.request.name}: ${describeHostErrors(results)}`, {
        next: advise`run ${vedette`status`}, then run the command again`,
      });
  }

  private createUnavailableError(results: readonly HostResult<unknown>[], available: number): VedetteError {
    const flags = results.flatMap((result) =>
      "error" in result ? [`--exclude-host ${result.hostName}`] : [],
    );
    return createRefusalError(
      `starting ${this.request.name}: ${describeHostErrors(results)}`,
      available >= this.group.majority
        ? `bring the host back, or continue without it: add ${flags.join(" ")}`
        : `bring back at least ${this.group.majority} hosts, which are a majority`,
    );
  }
}
