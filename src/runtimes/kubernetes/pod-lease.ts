import type { Lease } from "kubernetes-types/coordination/v1.d.ts";
import type { ObjectMeta } from "kubernetes-types/meta/v1.d.ts";
import type { Clock } from "../../clock.ts";
import { VedetteError } from "../../errors.ts";
import { orNull, type KubernetesApi } from "./api.ts";

/**
 * Twice the times of client-go's leader election, for the holder's end takes a backup with it: ms. It gives up well before anybody takes
 * over, and no two machines' clocks are compared.
 */
const DURATION_MS = 30_000;
const RENEW_DEADLINE_MS = 20_000;
const RETRY_MS = 4_000;

/** A pod that has begun is the holder by then, unless another one lives: ms. */
export const TAKEN_WITHIN_MS = DURATION_MS + 2 * RETRY_MS;

const GROUP = "coordination.k8s.io/v1";

/**
 * The Lease that says which pod may change the cluster. A StatefulSet makes a second steward when the first is deleted by force, which
 * people do when its machine is silent; and two failovers that are asked for at once may give two masters one config epoch
 * (sentinelStartFailover).
 */
export class PodLease {
  /** As we have written it last, and when we began to: monotonic ms. */
  private held: { lease: Lease; at: number } | null = null;

  /** @param pod the uid of ours: its name is that of the next one, too */
  constructor(
    private readonly api: Pick<KubernetesApi, "json">,
    private readonly name: string,
    private readonly pod: string,
    private readonly clock: Clock,
  ) {}

  async isOurs(): Promise<boolean> {
    return (await this.read())?.spec?.holderIdentity === this.pod;
  }

  /**
   * Resolves once it is ours: at once where nobody has it, else when its holder has been silent for its duration.
   *
   * @param metadata of one that has to be made
   */
  async take(metadata: ObjectMeta, report: (line: string) => void): Promise<void> {
    let seen: { renewed: string | undefined; at: number } | null = null;
    for (;;) {
      const lease = (await this.read()) ?? { apiVersion: GROUP, kind: "Lease", metadata };
      const { holderIdentity = "", renewTime: renewed } = lease.spec ?? {};
      const isFree = ["", this.pod].includes(holderIdentity);
      if (!isFree && seen === null) report(`waits for the Lease ${this.name}, which the pod before it has`);
      const now = this.clock.monotonic();
      if (seen === null || seen.renewed !== renewed) seen = { renewed, at: now };
      if ((isFree || now - seen.at >= DURATION_MS) && (await this.write(lease, this.pod))) return;
      await this.clock.sleep(RETRY_MS / 4);
    }
  }

  /**
   * Renews it until `signal` aborts, and gives it up then.
   *
   * @throws VedetteError when it is another pod's, or may be soon: nothing may be changed from here any more
   */
  async keep(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.clock.sleep(RETRY_MS, signal);
      let isOurs = true;
      try {
        isOurs = await this.renew(signal.aborted ? "" : this.pod);
      } catch (cause) {
        if (this.clock.monotonic() - (this.held?.at ?? -Infinity) + RETRY_MS > RENEW_DEADLINE_MS)
          throw new VedetteError(`the Lease ${this.name} runs out, and another pod may take over`, { cause });
      }
      if (signal.aborted) return;
      if (!isOurs) throw new VedetteError(`the Lease ${this.name} is no longer this pod's`);
    }
  }

  /** One whose answer was lost has been written all the same, so a conflict alone says nothing. */
  private async renew(holder: string): Promise<boolean> {
    if (this.held !== null && (await this.write(this.held.lease, holder))) return true;
    const lease = await this.read();
    return lease?.spec?.holderIdentity === this.pod && this.write(lease, holder);
  }

  private async read(): Promise<Lease | null> {
    return (await this.ask("reading").catch(orNull(404))) as Lease | null;
  }

  /** False when somebody else has written it since `before`. A Lease is made by PUT as well, for which a right to its name is enough. */
  private async write(before: Lease, holderIdentity: string): Promise<boolean> {
    const at = this.clock.monotonic();
    const renewTime = new Date(this.clock.now()).toISOString().replace("Z", "000Z");
    const change = {
      ...before,
      spec: { holderIdentity, renewTime, leaseDurationSeconds: DURATION_MS / 1000 },
    };
    // 422: it was to be made, and is there by now.
    const lease = await this.ask("writing", { method: "PUT", change }).catch(orNull(409, 422));
    if (lease !== null) this.held = { lease: lease as Lease, at };
    return lease !== null;
  }

  private ask(verb: string, how?: { method: "PUT"; change: Lease }): Promise<unknown> {
    const doing = `${verb} the Lease ${this.name}`;
    return this.api.json(`leases/${this.name}`, {
      doing,
      group: GROUP,
      signal: AbortSignal.timeout(RETRY_MS),
      ...how,
    });
  }
}
