import type { Lease } from "kubernetes-types/coordination/v1.d.ts";
import type { ObjectMeta } from "kubernetes-types/meta/v1.d.ts";
import type { Clock } from "../../clock.ts";
import { VedetteError } from "../../errors.ts";
import { nullOnStatus, type KubernetesApi } from "./api.ts";

/**
 * Twice the times of client-go's leader election, for the holder's end takes a backup with it: ms. It gives up well before anybody takes
 * over, and no two machines' clocks are compared.
 */
const LEASE_DURATION_MS = 30_000;
const RENEW_TIMEOUT_MS = 20_000;
const RETRY_INTERVAL_MS = 4_000;

/** A pod that has begun is the holder by then, unless another one lives: ms. */
export const LEASE_TAKEOVER_TIMEOUT_MS = LEASE_DURATION_MS + 2 * RETRY_INTERVAL_MS;

const LEASE_API_GROUP = "coordination.k8s.io/v1";

/**
 * The Lease that says which pod may change the cluster. A StatefulSet makes a second steward when the first is deleted by force, which
 * people do when its machine is silent; and two failovers that are asked for at once may give two masters one config epoch
 * (sentinelStartFailover).
 */
export class PodLease {
  /** As we have written it last, and when we began to: monotonic ms. */
  private lastWritten: { lease: Lease; at: number } | null = null;

  /** @param pod the uid of ours: its name is that of the next one, too */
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
   * Resolves once it is ours: at once where nobody has it, else when its holder has been silent for its duration.
   *
   * @param metadata of one that has to be made
   */
  async acquire(metadata: ObjectMeta, report: (line: string) => void): Promise<void> {
    let observed: { renewed: string | undefined; at: number } | null = null;
    for (;;) {
      const lease = (await this.read()) ?? { apiVersion: LEASE_API_GROUP, kind: "Lease", metadata };
      const { holderIdentity = "", renewTime: renewed } = lease.spec ?? {};
      const isFree = ["", this.podUid].includes(holderIdentity);
      if (!isFree && observed === null)
        report(`waits for the Lease ${this.name}, which the pod before it has`);
      const now = this.clock.monotonic();
      if (observed === null || observed.renewed !== renewed) observed = { renewed, at: now };
      if ((isFree || now - observed.at >= LEASE_DURATION_MS) && (await this.write(lease, this.podUid)))
        return;
      await this.clock.sleep(RETRY_INTERVAL_MS / 4);
    }
  }

  /**
   * Renews it until `signal` aborts, and gives it up then.
   *
   * @throws VedetteError when it is another pod's, or may be soon: nothing may be changed from here any more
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
          throw new VedetteError(`the Lease ${this.name} runs out, and another pod may take over`, { cause });
      }
      if (signal.aborted) return;
      if (!isStillHolder) throw new VedetteError(`the Lease ${this.name} is no longer this pod's`);
    }
  }

  /** One whose answer was lost has been written all the same, so a conflict alone says nothing. */
  private async renew(holder: string): Promise<boolean> {
    if (this.lastWritten !== null && (await this.write(this.lastWritten.lease, holder))) return true;
    const lease = await this.read();
    return lease?.spec?.holderIdentity === this.podUid && this.write(lease, holder);
  }

  private async read(): Promise<Lease | null> {
    return (await this.request("reading").catch(nullOnStatus(404))) as Lease | null;
  }

  /** False when somebody else has written it since `before`. A Lease is made by PUT as well, for which a right to its name is enough. */
  private async write(before: Lease, holderIdentity: string): Promise<boolean> {
    const at = this.clock.monotonic();
    const renewTime = new Date(this.clock.now()).toISOString().replace("Z", "000Z");
    const body = {
      ...before,
      spec: { holderIdentity, renewTime, leaseDurationSeconds: LEASE_DURATION_MS / 1000 },
    };
    // 422: it was to be made, and is there by now.
    const lease = await this.request("writing", { method: "PUT", body }).catch(nullOnStatus(409, 422));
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
