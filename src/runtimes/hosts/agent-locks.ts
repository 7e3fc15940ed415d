import { systemClock, type Clock } from "../../base/clock.ts";
import { syncToDisk } from "../../base/disk-sync.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import { EXCLUSIVE_TASKS, type ExclusiveTask } from "../../state/cluster-store.ts";
import {
  getLastLockToken,
  getLockHolder,
  isLockAcquired,
  releaseLock,
  syncLock,
  tryAcquireLock,
  updateLock,
  type LockRecord,
  type RemoteLockRequest,
} from "../../state/file-locks.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { tryLockLease } from "../control-plane/file-store.ts";
import { BUILD } from "../../base/version.ts";
import { FIRST_RELEASED_FORMAT, STATE_FORMAT_VERSION } from "../../state/state-format.ts";

/** How long an agent holds a lock after the last heartbeat, in ms. */
export const LOCK_TTL_MS = 12_000;

/** A request for the lease (`kind`) or for a task's lock (`task`). `format` is the caller's state format. */
export type HostLockRequest = RemoteLockRequest & { name: string; format?: number } & (
    | { kind: OperationKind }
    | { task: ExclusiveTask }
  );

/** `holder` is null if the lock is free, but the requested token has been used. */
export type HostLockReply = { isGranted: true } | { isGranted: false; holder: LockRecord | null };

/** `isRepairRunning` is true if a repair runs next to the waiting operation. */
export type HostLockStatus = { isHeld: true; isRepairRunning: boolean } | { isHeld: false };

interface HeldLock {
  dir: string;
  record: LockRecord;
  /** Monotonic ms. */
  renewedAt: number;
  /** The unfinished calls that need this lock. */
  calls: Set<{ abort: () => void }>;
  /** True once it was released or has expired. It stays on disk until its calls have finished. */
  isEnded: boolean;
}

/**
 * Holds this host's file locks on behalf of processes on any host. A lock outlasts the agent, and an operation's lease
 * also outlasts a power failure. A lock expires unless its holder keeps renewing it, because the agent cannot tell a
 * dead holder from an unreachable one.
 */
export class AgentLocks {
  private readonly held = new Map<string, HeldLock>();

  constructor(
    private readonly paths: StatePaths,
    private readonly clock: Clock = systemClock,
    private readonly sync = syncToDisk,
  ) {
    this.trackLocksOnDisk();
  }

  /** Returns the highest token that this host has granted. An operation must request a higher one. */
  async getLastToken(): Promise<number> {
    return getLastLockToken(this.paths.lockDir("operation"));
  }

  /**
   * Takes a lock without waiting. A request may be repeated.
   * @throws {VedetteError} for an operation with an earlier state format, which would overwrite migrated records
   */
  async acquire(request: HostLockRequest): Promise<HostLockReply> {
    if (request.token !== undefined && (request.format ?? FIRST_RELEASED_FORMAT) < STATE_FORMAT_VERSION)
      throw new VedetteError(
        `host ${request.remoteHolder.hostName} has an earlier Vedette than this one (${BUILD}), and cannot read the cluster's state; upgrade it with the workstation's up command, or run this command on another host`,
      );
    this.releaseExpired();
    if (!this.held.has(request.id)) {
      const dir = this.paths.lockDir("operation");
      if (request.token !== undefined && request.token <= getLastLockToken(dir))
        return { isGranted: false, holder: getLockHolder(dir) };
      const result = this.tryLock(request);
      if (!isLockAcquired(result)) return { isGranted: false, holder: result };
      this.trackLocksOnDisk();
    }
    const lock = this.findActive(request.id);
    if (lock === null) return { isGranted: false, holder: null };
    lock.renewedAt = this.clock.monotonic();
    // A repair or a task can run twice, so only an operation is worth the delay.
    if (request.token !== undefined) await syncLock(lock.dir, lock.record.token, this.sync);
    return { isGranted: true };
  }

  /**
   * Extends a lock. Never takes it again once it has ended.
   * @param phase counts the starts and ends of `Lease.whileWaiting`, so it is odd while the holder waits
   */
  async renew(id: string, phase: number): Promise<HostLockStatus> {
    this.releaseExpired();
    const lock = this.findActive(id);
    if (lock === null) return { isHeld: false };
    lock.renewedAt = this.clock.monotonic();
    if (phase > (lock.record.phase ?? 0)) {
      const record = { ...lock.record, phase, waiting: phase % 2 === 1 };
      updateLock(lock.dir, record);
      lock.record = record;
      await syncLock(lock.dir, record.token, this.sync);
    }
    return { isHeld: true, isRepairRunning: getLockHolder(this.paths.lockDir("repair")) !== null };
  }

  async release(id: string): Promise<void> {
    const lock = this.held.get(id);
    if (lock !== undefined) lock.isEnded = true;
    this.releaseExpired();
  }

  /**
   * Runs a call that needs this host's lease. No other process gets the lease before the call has finished.
   *
   * @param leaseId the ID that the caller has sent
   * @param needs `operation` refuses the lease of a repair
   * @param abort called, possibly repeatedly, if the lease ends before the call does
   * @throws {VedetteError} without running the call, if the caller does not hold the lease
   */
  async runWithLease<T>(
    { method, leaseId }: { method: string; leaseId: string | null },
    needs: "lease" | "operation",
    call: () => T | Promise<T>,
    abort = () => {},
  ): Promise<T> {
    this.releaseExpired();
    const lock = leaseId === null ? null : this.findActive(leaseId);
    const kind = lock?.record.kind;
    if (lock === null || kind === undefined || (needs === "operation" && kind === "repair"))
      throw new VedetteError(`refusing ${method}: the caller does not hold the cluster's lock`, {
        next: advise`run ${vedette`status`}, then run the command again`,
      });
    const running = { abort };
    lock.calls.add(running);
    try {
      return await call();
    } finally {
      lock.calls.delete(running);
      this.releaseExpired();
    }
  }

  /** Releases the locks that have ended, or whose holders have stopped sending heartbeats. Call it every second. */
  releaseExpired(): void {
    for (const [id, lock] of this.held) {
      lock.isEnded ||= this.clock.monotonic() - lock.renewedAt >= LOCK_TTL_MS;
      if (!lock.isEnded) continue;
      for (const { abort } of lock.calls) abort();
      if (lock.calls.size > 0) continue;
      this.held.delete(id);
      releaseLock(lock.dir, lock.record);
    }
  }

  private findActive(id: string): HeldLock | null {
    const lock = this.held.get(id);
    return lock === undefined || lock.isEnded ? null : lock;
  }

  /** A lock of an earlier agent gets a full TTL, because its last heartbeat is unknown. */
  private trackLocksOnDisk(): void {
    for (const name of ["operation", "repair", ...EXCLUSIVE_TASKS] as const) {
      const dir = this.paths.lockDir(name);
      const record = getLockHolder(dir);
      if (record?.id === undefined || this.held.has(record.id)) continue;
      this.held.set(record.id, {
        dir,
        record,
        renewedAt: this.clock.monotonic(),
        calls: new Set(),
        isEnded: false,
      });
    }
  }

  private tryLock({ name, id, token, remoteHolder, ...target }: HostLockRequest) {
    const remote = { id, remoteHolder, ...(token !== undefined && { token }) };
    const now = this.clock.now();
    return "task" in target
      ? tryAcquireLock(this.paths.lockDir(target.task), name, now, undefined, remote)
      : tryLockLease(this.paths, { name, kind: target.kind, remote }, now);
  }
}
