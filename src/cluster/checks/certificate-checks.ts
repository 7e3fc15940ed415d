import { advise, vedette, type Advice } from "../../base/remedy.ts";
import { describeTlsFileLocation, type TlsSettings } from "../../config/settings/security-settings.ts";
import { createFinding, type Finding } from "../finding.ts";
import type { SnapshotWithTopology } from "../cluster-view.ts";
import { DAY_MS } from "../../base/units.ts";

/**
 * How long before its expiry a certificate is reported (ms). Certificates that Vedette generates are valid
 * for one year.
 */
export const CERTIFICATE_EXPIRY_WARNING_MS = 30 * DAY_MS;

/**
 * With less validity left than this (ms), the finding is an error, because renewal cannot wait for the next
 * working day.
 */
const CERTIFICATE_EXPIRY_ERROR_MS = 3 * DAY_MS;

/**
 * Reports certificates that have expired or will soon. After expiry, no client can connect, including
 * replicas and Sentinels.
 */
export function checkCertificateExpiry({ topology, snapshot }: SnapshotWithTopology): Finding[] {
  const { nodes, sentinels, observedAt } = snapshot;
  const { tls } = topology.security;
  if (tls === null) return [];
  return [...nodes, ...sentinels].flatMap(({ node, certificateExpiresAt, cause }): Finding[] => {
    if (cause === "certificate-expired") return [createExpiredFinding(node, tls)];
    const remainingMs = (certificateExpiresAt ?? Infinity) - observedAt;
    if (remainingMs > CERTIFICATE_EXPIRY_WARNING_MS) return [];
    const expiresAt = new Date(observedAt + remainingMs).toISOString();
    return [
      createFinding(
        "CERTIFICATE_EXPIRES",
        remainingMs > CERTIFICATE_EXPIRY_ERROR_MS ? "warning" : "error",
        node,
        {
          message: `the certificate of ${node} expires at ${expiresAt}; after that, all new connections to it will fail`,
          action: advise`${getReplaceCertificateStep(tls)}${vedette`certs renew`}`,
        },
      ),
    ];
  });
}

/**
 * Returns one finding if the certificates of all running nodes and Sentinels have expired. It replaces the
 * per-node findings and their consequences.
 */
export function checkAllCertificatesExpired({ topology, snapshot }: SnapshotWithTopology): Finding | null {
  const { tls } = topology.security;
  const running = [...snapshot.nodes, ...snapshot.sentinels].filter(({ pid }) => pid !== null);
  const areAllExpired = running.every(({ cause }) => cause === "certificate-expired");
  if (tls === null || running.length < 2 || !areAllExpired) return null;
  return {
    ...createExpiredFinding("every node", tls),
    node: null,
    message:
      "the certificates of all nodes and Sentinels have expired: clients cannot connect, and the nodes cannot connect to each other",
  };
}

/**
 * Creates the finding for an expired certificate. The node needs a restart, because Vedette cannot connect to
 * make it reload the certificate.
 */
function createExpiredFinding(node: string, tls: TlsSettings): Finding {
  return createFinding("CERTIFICATE_EXPIRES", "error", node, {
    message: `the certificate of ${node} has expired, so all new connections to it fail`,
    action: advise`${getReplaceCertificateStep(tls)}${vedette`restart --all-at-once`}; this also renews the certificates that Vedette issued`,
  });
}

function getReplaceCertificateStep(tls: TlsSettings): Advice {
  if (tls.providedFiles === null) return "";
  if (tls.secret?.from === "vedette up") return advise`${vedette`up`}, to issue a new certificate; then `;
  return `install a new certificate as ${describeTlsFileLocation(tls, tls.providedFiles.cert)}, then `;
}
