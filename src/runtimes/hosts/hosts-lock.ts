import { randomUUID } from "node:crypto";
import type { Clock } from "../../base/clock.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import type { ExclusiveTask } from "../../state/cluster-store.ts";
import { LOCK_TTL_MS, type HostLockReply, type HostLockRequest, type HostLockStatus } from "./agent-locks.ts";
import { settleHostCall, type HostAgent, type HostGroup, type HostResult } from "./host-group.ts";
import { STATE_FORMAT_VERSION } from "../../state/state-format.ts";

const HEARTBEAT_INTERVAL_MS = 1_000;
/** How long a holder may act after a host's last confirmation, in ms. It must stop before the lock expires there. */
const VALIDITY_MS = LOCK_TTL_MS - 3 * HEARTBEAT_INTERVAL_MS;

/** What to lock: the lease, or the lock of a task. Only an operation has a token; see `HostsLease`. */
export type HostsLockTarget = { name: string } & (
  | { kind: OperationKind; token?: number }
  | { task: ExclusiveTask }
);

/** What a lock needs from its process. */
export interface LockEnvironment {
  group: HostGroup;
  clock: Clock;
  /** Called if another process may get the lock. It must stop the holder's work. */
  onLost: (error: VedetteError) => void;
}

/** A required host did not grant a lock, and did not name another holder either. */
export class HostLockError extends VedetteError {
  constructor(readonly failure: HostResult<unknown> & { error: unknown }) {
    super(describeError(failure.error), { cause: failure.error });
  }
}

/** A lock that agents hold for this process. It never decides which node is master. */
export class HostsLock {
  readonly id = randomUUID();
  /** The reason why the holder must stop, or null while it may act. */
  lostError: VedetteError | null = null;
  /** When the last call that each required host confirmed was sent (monotonic ms). */
  private readonly confirmedAt = new Map<HostAgent, number>();
  private readonly lastErrors = new Map<HostAgent, unknown>();
  private readonly contacted: HostAgent[] = [];
  private heartbeat: NodeJS.Timeout | null = null;
  private phase = 0;

  /**
   * @param required the hosts that must hold the lock throughout
   * @param optional the hosts that also hold it while they reply
   */
  constructor(
    private readonly environment: LockEnvironment,
    private readonly target: HostsLockTarget,
    private readonly required: readonly HostAgent[],
    private readonly optional: readonly HostAgent[] = [],
  ) {}

  /**
   * Takes the lock on one host after the other. The fixed order lets one of two contenders win. Leaves no lock behind
   * unless it succeeds.
   *
   * @throws {HostLockError} if a required host fails
   */
  async tryAcquire(): Promise<HostLockReply> {
    const { group, clock } = this.environment;
    const remoteHolder = { hostName: group.local.name, pid: process.pid };
    const request: HostLockRequest = {
      ...this.target,
      id: this.id,
      remoteHolder,
      format: STATE_FORMAT_VERSION,
    };
    const sentAt = new Map<HostAgent, number>();
    for (const host of group.members) {
      const isRequired = this.required.includes(host);
      if (!isRequired && !this.optional.includes(host)) continue;
      this.contacted.push(host);
      if (isRequired) sentAt.set(host, clock.monotonic());
      const result = await settleHostCall(
        host.name,
        isRequired ? host.api.locks.acquire(request) : host.callQuickly((api) => api.locks.acquire(request)),
      );
      if ("value" in result ? result.value.isGranted : !isRequired) continue;
      await this.release();
      if ("value" in result) return result.value;
      throw new HostLockError(result);
    }
    // On slow hosts, the first locks may already have expired.
    if ([...sentAt.values()].some((at) => clock.monotonic() - at >= VALIDITY_MS - HEARTBEAT_INTERVAL_MS)) {
      await this.release();
      return { isGranted: false, holder: null };
    }
    for (const [host, at] of sentAt) this.confirmedAt.set(host, at);
    this.heartbeat = setInterval(() => void this.renew(), HEARTBEAT_INTERVAL_MS).unref();
    return { isGranted: true };
  }

  /** Marks the start or the end of a wait. The hosts learn of it with the next renewal. */
  toggleWaiting(): void {
    this.phase += 1;
  }

  /**
   * Renews the lock, or stops the holder if it is too late for that. Never rejects.
   * @returns the reply of each required host, or null for one that failed
   */
  async renew(): Promise<(HostLockStatus | null)[]> {
    const { group, clock } = this.environment;
    const sentAt = clock.monotonic();
    for (const [host, at] of this.confirmedAt) {
      if (sentAt - at < VALIDITY_MS) continue;
      const cause = this.lastErrors.has(host) ? ` (${describeError(this.lastErrors.get(host))})` : "";
      this.stopHolder(`host ${host.name} has not confirmed its lock for ${VALIDITY_MS / 1000} s${cause}`);
    }
    if (this.heartbeat === null) return this.required.map(() => null);
    void group.observe((api) => api.locks.renew(this.id, this.phase), this.optional);
    const renewOn = async (host: HostAgent) => {
      const result = await settleHostCall(host.name, host.api.locks.renew(this.id, this.phase));
      if (this.heartbeat === null) return null;
      if ("error" in result) {
        this.lastErrors.set(host, result.error);
        return null;
      }
      this.lastErrors.delete(host);
      if (!result.value.isHeld) this.stopHolder(`its lock on host ${host.name} has expired`);
      else this.confirmedAt.set(host, Math.max(sentAt, this.confirmedAt.get(host) ?? sentAt));
      return result.value;
    };
    return Promise.all(this.required.map(renewOn));
  }

  /** Releases the lock on the hosts that reply. It expires on the others. */
  async release(): Promise<void> {
    this.stopHeartbeat();
    const releaseOn = (host: HostAgent) =>
      this.required.includes(host)
        ? host.quickApi.locks.release(this.id)
        : host.callQuickly((api) => api.locks.release(this.id));
    await Promise.allSettled(this.contacted.splice(0).map(releaseOn));
  }

  private stopHolder(reason: string): void {
    if (this.heartbeat === null) return;
    this.stopHeartbeat();
    this.lostError = new VedetteError(`stopping ${this.target.name}: ${reason}`, {
      next: advise`run ${vedette`status`}, then run the command again`,
    });
    this.environment.onLost(this.lostError);
  }

  private stopHeartbeat(): void {
    if (this.heartbeat !== null) clearInterval(this.heartbeat);
    this.heartbeat = null;
  }
}
