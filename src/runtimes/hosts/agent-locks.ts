import { systemClock, type Clock } from "../../base/clock.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import type { ExclusiveTask } from "../../state/cluster-store.ts";
import {
  getLockHolder,
  isLockAcquired,
  tryAcquireLock,
  type FileLock,
  type LockRecord,
  type RemoteLockHolder,
} from "../../state/file-locks.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { tryLockLease } from "../control-plane/file-store.ts";

/** How long an agent holds a lock after the last heartbeat, in ms. */
export const LOCK_TTL_MS = 12_000;

/** The locks besides the operation lease. `records` serializes the updates of state records. */
export type HostLockTask = ExclusiveTask | "records";

/** A request for the operation lease (`kind`) or for a task's lock (`task`). */
export type HostLockRequest = ({ kind: OperationKind } | { task: HostLockTask }) & {
  /** Identifies one acquisition on all hosts. */
  id: string;
  name: string;
  remoteHolder: RemoteLockHolder;
  /** True while the holder only waits; see `Lease.whileWaiting`. */
  isWaiting: boolean;
};

export type HostLockReply = { token: number } | { holder: LockRecord };

/**
 * Holds this host's file locks on behalf of processes on any host. A lock expires unless its holder keeps
 * renewing it, because the agent cannot tell a dead holder from an unreachable one.
 */
export class AgentLocks {
  private readonly held = new Map<string, { lock: FileLock; renewedAt: number }>();

  constructor(
    private readonly paths: StatePaths,
    private readonly clock: Clock = systemClock,
  ) {}

  /** Acquires a lock, or renews it if this request already holds it. Does not wait. */
  async acquire(request: HostLockRequest): Promise<HostLockReply> {
    this.releaseExpired();
    const known = this.held.get(request.id);
    const lock = known?.lock ?? this.tryLock(request);
    if (!isLockAcquired(lock)) return { holder: lock };
    this.held.set(request.id, { lock, renewedAt: this.clock.monotonic() });
    if (known === undefined && request.isWaiting) lock.setWaiting(true);
    return { token: lock.token };
  }

  async setWaiting(id: string, isWaiting: boolean): Promise<void> {
    this.held.get(id)?.lock.setWaiting(isWaiting);
  }

  /** Returns true if a repair runs next to a waiting operation. */
  async isRepairRunning(): Promise<boolean> {
    return getLockHolder(this.paths.lockDir("repair")) !== null;
  }

  async release(id: string): Promise<void> {
    this.held.get(id)?.lock.release();
    this.held.delete(id);
  }

  /** Releases the locks whose holders have stopped sending heartbeats. Call it every second. */
  releaseExpired(): void {
    for (const [id, { lock, renewedAt }] of this.held) {
      if (this.clock.monotonic() - renewedAt < LOCK_TTL_MS) continue;
      this.held.delete(id);
      lock.release();
    }
  }

  private tryLock(request: HostLockRequest): FileLock | LockRecord {
    const now = this.clock.now();
    return "task" in request
      ? tryAcquireLock(this.paths.lockDir(request.task), request.name, now, undefined, request.remoteHolder)
      : tryLockLease(this.paths, request, now);
  }
}
