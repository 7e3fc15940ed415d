import { getChainExpiry } from "../../certificates/certificate-expiry.ts";
import { isRenewalDue } from "../../certificates/pem.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { describeError } from "../../base/errors.ts";
import type { Topology } from "../../config/topology.ts";
import { runDetachedCliCommand } from "../../engine/cli-subprocess.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import type { SupervisableRuntime } from "../../runtimes/runtime.ts";
import type { Reporter } from "../../base/reporter.ts";
import { isConnectedReplica } from "../../cluster/cluster-view.ts";

/**
 * The interval between reads of the certificate files, and the delay before a failed renewal is retried, in
 * ms.
 */
const CHECK_INTERVAL_MS = 3_600_000;

/**
 * A supervisor task that renews Vedette-issued certificates before the expiry warning appears, so that
 * operators do not have to manage them. For external certificates, it reloads the nodes after a tool such as
 * certbot has replaced the files, because nodes do not notice that on their own.
 *
 * Runs `vedette certs renew` in a separate process, because the command also restarts the supervisor when it
 * finishes.
 */
export class CertificateRenewalTask implements SupervisorTask {
  readonly name = "certificate-renewal";
  readonly timeoutMs = 30 * 60_000;
  private nextAttemptAt = 0;
  private filesReadAt = -Infinity;
  /**
   * The earliest expiry among the certificate files, in ms since the Unix epoch. Infinity until the files
   * have been read.
   */
  private filesExpireAt = Infinity;

  constructor(
    private readonly topology: Topology,
    private readonly runtime: Pick<SupervisableRuntime, "certificates" | "paths">,
    private readonly log: Reporter,
    private readonly runCommand: typeof runDetachedCliCommand = runDetachedCliCommand,
  ) {}

  async run(snapshot: Snapshot): Promise<void> {
    const { tls } = this.topology.security;
    if (tls === null || snapshot.observedAt < this.nextAttemptAt) return;
    const [fileExpiry, servedExpiry] = [this.getFileExpiry(snapshot), getServedExpiry(snapshot)];
    const hasNewerFile = fileExpiry !== Infinity && fileExpiry > servedExpiry;
    const shouldRenew =
      tls.providedFiles === null
        ? isRenewalDue(Math.min(fileExpiry, servedExpiry), snapshot.observedAt)
        : hasNewerFile;
    if (!shouldRenew || !canRenewSafely(snapshot)) return;
    this.nextAttemptAt = snapshot.observedAt + CHECK_INTERVAL_MS;
    const message =
      tls.providedFiles === null
        ? "renewing the certificates because they expire soon"
        : "reloading the new certificate on the nodes";
    await this.renew(message);
  }

  /**
   * Returns the earliest expiry among the certificate files. The files are checked separately because a node
   * may still serve an older certificate, and because clients and the proxy have only files. The CA is
   * excluded: renewing it would require every client to trust the new one.
   */
  private getFileExpiry({ observedAt }: Snapshot): number {
    if (observedAt - this.filesReadAt < CHECK_INTERVAL_MS) return this.filesExpireAt;
    this.filesReadAt = observedAt;
    try {
      const certificates = (this.runtime.certificates.read() ?? []).filter(({ owner }) => owner !== "ca");
      this.filesExpireAt = Math.min(...certificates.map(({ notAfter }) => notAfter));
    } catch (error) {
      // Continue, because the certificates that the nodes serve may still be due for renewal.
      this.log(`could not read the certificate files: ${describeError(error)}`, {
        level: "warn",
        task: this.name,
        err: error,
      });
    }
    return this.filesExpireAt;
  }

  private async renew(message: string): Promise<void> {
    this.log(message, { task: this.name });
    const failure = await this.runCommand(
      this.topology,
      `${this.runtime.paths.logs}/certs-renew.log`,
      "certs",
      "renew",
    );
    if (failure !== null) throw new Error(failure);
  }
}

function getServedExpiry({ nodes, sentinels }: Snapshot): number {
  return Math.min(...[...nodes, ...sentinels].map((server) => getChainExpiry(server.certificateChain ?? [])));
}

/**
 * Returns true if the cluster is healthy and no operation or pause is active. Renewal restarts the Sentinels
 * one at a time, so all of them must be up.
 */
function canRenewSafely({ nodes, sentinels, master, operation, pause }: Snapshot): boolean {
  return (
    operation === null &&
    pause === null &&
    master !== null &&
    nodes.every((node) => (node.state === "up" && node.role === "master") || isConnectedReplica(node)) &&
    sentinels.every(({ up }) => up)
  );
}
