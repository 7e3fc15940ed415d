import { getChainExpiry, getChainId, type CertificateChain } from "../../certificates/certificate-expiry.ts";
import { isRenewalDue } from "../../certificates/pem.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { describeError } from "../../base/errors.ts";
import { HOUR_MS } from "../../base/units.ts";
import type { Topology } from "../../config/topology.ts";
import { runDetachedCliCommand } from "../../engine/cli-subprocess.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import type { SupervisableRuntime } from "../../runtimes/runtime.ts";
import type { Reporter } from "../../base/reporter.ts";
import { isConnectedReplica } from "../../cluster/cluster-view.ts";
import type { CertificateRenewalStatus } from "../../cluster/status/maintenance-status.ts";
import { CERTIFICATE_RENEWAL_RECORD } from "../../state/state-records.ts";
import { hasElapsed } from "../../base/time-window.ts";

/** The interval between reads of supplied certificate files, in ms. Their lifetime can be as short as an hour. */
const SUPPLIED_READ_INTERVAL_MS = 30_000;

/** The delay before the second attempt at a renewal, in ms. It doubles up to an hour. */
const FIRST_RETRY_DELAY_MS = 60_000;

const NOT_LOADED_ERROR = "the last attempt did not replace the certificate of every node and Sentinel";

/** The chains of the certificate files, or the reason why they cannot be read. */
type CertificateFiles = { chains: CertificateChain[]; error: string | null };

/**
 * A supervisor task that renews Vedette-issued certificates before the expiry warning appears, so that
 * operators do not have to manage them. For external certificates, it reloads the nodes after a tool such as
 * certbot has replaced the files, because nodes do not notice that on their own.
 *
 * Runs `vedette certs renew` in a separate process, because the command also restarts the supervisor when it
 * finishes. For the same reason, the attempts are counted in a state record.
 */
export class CertificateRenewalTask implements SupervisorTask {
  readonly name = "certificate-renewal";
  readonly timeoutMs = 30 * 60_000;
  private filesReadAt = -Infinity;
  private files: CertificateFiles = { chains: [], error: null };

  constructor(
    private readonly topology: Topology,
    private readonly runtime: Pick<SupervisableRuntime, "certificates" | "paths" | "store">,
    private readonly log: Reporter,
    private readonly runCommand: typeof runDetachedCliCommand = runDetachedCliCommand,
  ) {}

  async run(snapshot: Snapshot): Promise<void> {
    const { tls } = this.topology.security;
    if (tls === null || snapshot.operation !== null) return;
    const { observedAt: now, nodes, sentinels } = snapshot;
    const isSupplied = tls.providedFiles !== null;
    const { chains, error: readError } = this.readFiles(now, isSupplied);
    const served = [...nodes, ...sentinels].flatMap(({ certificateChain: chain }) => (chain ? [chain] : []));
    const target = isSupplied ? getChainId(chains.flat()) : "generated";
    const recorded = await this.runtime.store.read(CERTIFICATE_RENEWAL_RECORD);
    const last = recorded?.target === target ? recorded : null;
    if (isSupplied && readError !== null) {
      if (last?.error !== readError)
        await this.record({ target, attempts: 0, retryAt: now, error: readError });
      return;
    }
    // The generated files are checked too, because clients and the proxy have only files.
    const isDue = isSupplied
      ? served.some((chain) => getChainId(chain) !== target)
      : isRenewalDue(getChainExpiry([...chains, ...served].flat()), now);
    // A renewal that failed after it reloaded the nodes may have missed the proxy.
    if (!isDue && last?.error == null) {
      if (recorded !== null && served.length > 0) await this.record(null);
      return;
    }
    if (last?.error === null) return this.record({ ...last, error: NOT_LOADED_ERROR });
    const isBackingOff = last !== null && !hasElapsed(last.retryAt - HOUR_MS, HOUR_MS, now); // no backoff is longer
    if (isBackingOff || !canRenewSafely(snapshot)) return;
    const attempts = last?.attempts ?? 0;
    const retryAt = now + Math.min(HOUR_MS, FIRST_RETRY_DELAY_MS * 2 ** attempts);
    await this.renew(isSupplied, { target, attempts: attempts + 1, retryAt, error: last?.error ?? null });
  }

  /** Reads the certificate files, or returns the last result if it is recent. */
  private readFiles(now: number, isSupplied: boolean): CertificateFiles {
    if (Math.abs(now - this.filesReadAt) < (isSupplied ? SUPPLIED_READ_INTERVAL_MS : HOUR_MS))
      return this.files;
    this.filesReadAt = now;
    try {
      const leaves = (this.runtime.certificates.read() ?? []).filter(({ owner }) => owner !== "ca");
      const error = leaves.length === 0 ? "the certificate file does not exist" : null;
      this.files = { chains: leaves.map(({ chain }) => chain), error };
    } catch (error) {
      // Continue, because the certificates that the nodes serve may still be due for renewal.
      if (describeError(error) !== this.files.error)
        this.log(`could not read the certificate files: ${describeError(error)}`, {
          level: "warn",
          task: this.name,
          err: error,
        });
      this.files = { chains: [], error: describeError(error) };
    }
    return this.files;
  }

  private async renew(isSupplied: boolean, attempt: CertificateRenewalStatus): Promise<void> {
    await this.record(attempt);
    const message = isSupplied
      ? "reloading the new certificate on the nodes"
      : "renewing the certificates because they expire soon";
    this.log(message, { task: this.name });
    const failure = await this.runCommand(
      this.topology,
      `${this.runtime.paths.logs}/certs-renew.log`,
      "certs",
      "renew",
    );
    this.filesReadAt = -Infinity;
    if (failure === null) return;
    await this.record({ ...attempt, error: failure });
    throw new Error(failure);
  }

  private record(status: CertificateRenewalStatus | null): Promise<void> {
    return this.runtime.store.write(CERTIFICATE_RENEWAL_RECORD, status);
  }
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
