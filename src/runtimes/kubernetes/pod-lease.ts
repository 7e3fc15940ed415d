import type { Lease } from "kubernetes-types/coordination/v1.d.ts";
import type { ObjectMeta } from "kubernetes-types/meta/v1.d.ts";
import type { Clock } from "../../base/clock.ts";
import { VedetteError } from "../../base/errors.ts";
import { nullOnHttpStatus, type KubernetesApi } from "./kubernetes-api.ts";

/**
 * The Lease timings, in ms. They are twice the defaults of client-go's leader election, because the holder's
 * exit also aborts a running backup. The holder gives up well before another pod takes over, and clocks of
 * different hosts are never compared.
 */
const LEASE_DURATION_MS = 30_000;
const RENEW_TIMEOUT_MS = 20_000;
const RETRY_INTERVAL_MS = 4_000;

/** The time in ms within which a new pod acquires the Lease, unless another holder is still alive. */
export const LEASE_TAKEOVER_TIMEOUT_MS = LEASE_DURATION_MS + 2 * RETRY_INTERVAL_MS;

const LEASE_API_GROUP = "coordination.k8s.io/v1";

/**
 * The Kubernetes Lease that determines which pod may change the cluster. A StatefulSet starts a second
 * supervisor if the first is force-deleted, which operators do when its host is unreachable. Two concurrent
 * failover requests could then give two masters the same config epoch (`sentinelStartFailover`).
 */
export class SupervisorPodLease {
  /** The Lease as this pod last wrote it, and when that write started (monotonic ms). */
  private lastWritten: { lease: Lease; at: number } | null = null;

  /** @param podUid this pod's UID, which is used because its successor has the same name */
  constructor(
    private readonly api: Pick<KubernetesApi, "json">,
    private readonly name: string,
    private readonly podUid: string,
    private readonly clock: Clock,
  ) {}

  async isHolder(): Promise<boolean> {
    return (await this.read())?.spec?.holderIdentity === this.podUid;
  }

  /**
   * Acquires the Lease: immediately if it is free, otherwise after its holder has not renewed it for the
   * Lease duration.
   *
   * @param metadata the metadata to use if the Lease must be created
   */
  async acquire(metadata: ObjectMeta, report: (line: string) => void): Promise<void> {
    let observed: { renewed: string | undefined; at: number } | null = null;
    for (;;) {
      const lease = (await this.read()) ?? { apiVersion: LEASE_API_GROUP, kind: "Lease", metadata };
      const { holderIdentity = "", renewTime: renewed } = lease.spec ?? {};
      const isFree = ["", this.podUid].includes(holderIdentity);
      if (!isFree && observed === null)
        report(`waiting for the Lease ${this.name}, which the previous pod still holds`);
      const now = this.clock.monotonic();
      if (observed === null || observed.renewed !== renewed) observed = { renewed, at: now };
      if ((isFree || now - observed.at >= LEASE_DURATION_MS) && (await this.write(lease, this.podUid)))
        return;
      await this.clock.sleep(RETRY_INTERVAL_MS / 4);
    }
  }

  /**
   * Renews the Lease until `signal` aborts, and then releases it.
   *
   * @throws {VedetteError} if the Lease is lost or about to expire; this pod must then stop changing the
   *   cluster
   */
  async keepRenewed(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.clock.sleep(RETRY_INTERVAL_MS, signal);
      let isStillHolder = true;
      try {
        isStillHolder = await this.renew(signal.aborted ? "" : this.podUid);
      } catch (cause) {
        if (
          this.clock.monotonic() - (this.lastWritten?.at ?? -Infinity) + RETRY_INTERVAL_MS >
          RENEW_TIMEOUT_MS
        )
          throw new VedetteError(
            `could not renew the Lease ${this.name} in time, so another pod may take over`,
            { cause },
          );
      }
      if (signal.aborted) return;
      if (!isStillHolder) throw new VedetteError(`this pod no longer holds the Lease ${this.name}`);
    }
  }

  /**
   * Renews the Lease, and returns false if it is lost. A conflict alone does not show that: an earlier write
   * may have succeeded although its response was lost.
   */
  private async renew(holder: string): Promise<boolean> {
    if (this.lastWritten !== null && (await this.write(this.lastWritten.lease, holder))) return true;
    const lease = await this.read();
    return lease?.spec?.holderIdentity === this.podUid && this.write(lease, holder);
  }

  private async read(): Promise<Lease | null> {
    return (await this.request("reading").catch(nullOnHttpStatus(404))) as Lease | null;
  }

  /**
   * Writes the Lease, and returns false if it has changed since `before` was read. The Lease is also created
   * with PUT, because that only needs permission for its name.
   */
  private async write(before: Lease, holderIdentity: string): Promise<boolean> {
    const at = this.clock.monotonic();
    const renewTime = new Date(this.clock.now()).toISOString().replace("Z", "000Z");
    const body = {
      ...before,
      spec: { holderIdentity, renewTime, leaseDurationSeconds: LEASE_DURATION_MS / 1000 },
    };
    // Status 422 means that the Lease was to be created but now exists.
    const lease = await this.request("writing", { method: "PUT", body }).catch(nullOnHttpStatus(409, 422));
    if (lease !== null) this.lastWritten = { lease: lease as Lease, at };
    return lease !== null;
  }

  private request(verb: string, options?: { method: "PUT"; body: Lease }): Promise<unknown> {
    const action = `${verb} the Lease ${this.name}`;
    return this.api.json(`leases/${this.name}`, {
      action,
      group: LEASE_API_GROUP,
      signal: AbortSignal.timeout(RETRY_INTERVAL_MS),
      ...options,
    });
  }
}
