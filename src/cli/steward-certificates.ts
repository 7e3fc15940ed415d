import { isRenewalDue } from "../certificates/pem.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../errors.ts";
import type { Topology } from "../topology/model.ts";
import type { ManagedRuntime } from "./open-runtime.ts";
import { runDetachedCliCommand } from "./steward-child.ts";
import { BackgroundTask, ErrorDeduplicator } from "../steward/chore.ts";

/** Between two looks into the files, and after a renewal that failed: ms. */
const CHECK_INTERVAL_MS = 3_600_000;

/**
 * Renews certificates that Vedette has made before anybody is told that they end, so that no person has to know of them. Those of others
 * it has the nodes read once somebody has put new ones there, as certbot does: they read files when they start or are told to.
 *
 * In a process of its own, as `vedette certs renew` does it: at its end the steward is started anew, too.
 */
export class CertificateRenewalTask {
  private readonly failureLog = new ErrorDeduplicator((reason) =>
    this.log(`could not renew certificates: ${reason}`),
  );
  private readonly renewal = new BackgroundTask((reason) => this.failureLog.reportOnce(reason));
  private nextAttemptAt = 0;
  private filesReadAt = -Infinity;
  /** Wall clock ms; Infinity until they were read. */
  private filesExpireAt = Infinity;

  constructor(
    private readonly topology: Topology,
    private readonly runtime: Pick<ManagedRuntime, "readCertificates" | "paths">,
    private readonly log: (line: string) => void,
    private readonly runCommand: typeof runDetachedCliCommand = runDetachedCliCommand,
  ) {}

  onObservation(snapshot: Snapshot): void {
    const { tls } = this.topology.security;
    if (tls === null || this.renewal.isRunning || snapshot.observedAt < this.nextAttemptAt) return;
    const [fileExpiry, servedExpiry] = [this.getFileExpiry(snapshot), getServedExpiry(snapshot)];
    const hasNewerFile = fileExpiry !== Infinity && fileExpiry > servedExpiry;
    const shouldRenew =
      tls.own === null ? isRenewalDue(Math.min(fileExpiry, servedExpiry), snapshot.observedAt) : hasNewerFile;
    if (!shouldRenew || !canRenewSafely(snapshot)) return;
    this.nextAttemptAt = snapshot.observedAt + CHECK_INTERVAL_MS;
    const message =
      tls.own === null ? "certificates end soon: makes new ones" : "has the nodes read the new certificate";
    void this.renewal.run(() => this.renew(message));
  }

  /**
   * The certificate that a node shows may be older than its file; clients and the proxy have files alone. The authority's own end is no matter of
   * renewal: everybody who trusts it would need the new one.
   */
  private getFileExpiry({ observedAt }: Snapshot): number {
    if (observedAt - this.filesReadAt < CHECK_INTERVAL_MS) return this.filesExpireAt;
    this.filesReadAt = observedAt;
    try {
      const certificates = (this.runtime.readCertificates() ?? []).filter(({ who }) => who !== "authority");
      this.filesExpireAt = Math.min(...certificates.map(({ notAfter }) => notAfter));
    } catch (error) {
      this.failureLog.reportOnce(describeError(error));
    }
    return this.filesExpireAt;
  }

  private async renew(message: string): Promise<void> {
    this.log(message);
    const failure = await this.runCommand(
      this.topology,
      `${this.runtime.paths.logs}/certs-renew.log`,
      "certs",
      "renew",
    );
    if (failure === null) this.failureLog.reset();
    else this.failureLog.reportOnce(failure);
  }
}

function getServedExpiry({ nodes, sentinels }: Snapshot): number {
  return Math.min(...[...nodes, ...sentinels].map((server) => server.certificateUntil ?? Infinity));
}

/** Sentinels are restarted for it, one after the other: not while one is away, or somebody is at work. */
function canRenewSafely({ nodes, sentinels, master, operation, pause }: Snapshot): boolean {
  return (
    operation === null &&
    pause === null &&
    master !== null &&
    nodes.every(({ state, role, link }) => state === "up" && (role === "master" || link === "up")) &&
    sentinels.every(({ up }) => up)
  );
}
