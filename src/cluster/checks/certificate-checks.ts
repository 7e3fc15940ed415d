import { advise, vedette, type Advice } from "../../base/remedy.ts";
import {
  describeTlsFileLocation,
  getTlsFiles,
  type TlsSettings,
} from "../../config/settings/security-settings.ts";
import { createFinding, type Finding } from "../finding.ts";
import { formatList, type SnapshotWithTopology } from "../cluster-view.ts";
import { findExpiringCertificate, type ExpiringCertificate } from "../../certificates/certificate-expiry.ts";

/**
 * Reports the servers whose certificate, or one of its issuers, has expired or will soon. After expiry, no client
 * can connect, including replicas and Sentinels.
 */
export function checkCertificateExpiry({ topology, snapshot }: SnapshotWithTopology): Finding[] {
  const { nodes, sentinels, observedAt } = snapshot;
  const { tls } = topology.security;
  if (tls === null) return [];
  return [...nodes, ...sentinels].flatMap(({ node, certificateChain, cause }): Finding[] => {
    const expiring = findExpiringCertificate(certificateChain ?? [], observedAt);
    // A connection that was opened before the expiry keeps working.
    if (cause === "certificate-expired" || (expiring !== null && expiring.notAfter <= observedAt))
      return [createExpiredFinding(node, tls)];
    if (expiring === null) return [];
    const subject = expiring.isIssuer ? `${node} depends on the CA ${expiring.name}, which` : node;
    return [
      createFinding("CERTIFICATE_EXPIRES", expiring.severity, node, {
        message: `the certificate of ${subject} expires at ${new Date(expiring.notAfter).toISOString()}; after that, all new connections to ${expiring.isIssuer ? node : "it"} will fail`,
        action: adviseRenewal(tls, expiring),
      }),
    ];
  });
}

function adviseRenewal(tls: TlsSettings, { isIssuer }: ExpiringCertificate): Advice {
  if (!isIssuer) return advise`${getReplaceCertificateStep(tls)}${vedette`certs renew`}`;
  if (tls.providedFiles === null || tls.secret?.from === "vedette up")
    return "replace the CA that Vedette generated; see docs/guides/security.md#replace-the-ca";
  const { ca, cert } = tls.providedFiles;
  return advise`install a current chain as ${describeTlsFileLocation(tls, cert)} and ${describeTlsFileLocation(tls, ca)}, then ${vedette`certs renew`}`;
}

/** Reports that the supervisor cannot renew the certificates, or load the ones that the user has replaced. */
export function checkCertificateRenewal({ topology, snapshot }: SnapshotWithTopology): Finding | null {
  const error = snapshot.certificateRenewal?.error ?? null;
  if (topology.security.tls === null || error === null) return null;
  return createFinding("CERTIFICATE_RENEWAL_FAILED", "warning", null, {
    message: `the supervisor could not renew the certificates: ${error}`,
    action: advise`correct the cause, then run ${vedette`certs renew`}`,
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
      "the certificates of all nodes and Sentinels have expired, or a CA in their chain has: clients cannot connect, and the nodes cannot connect to each other",
  };
}

/**
 * Reports the servers that have loaded another root CA than Vedette. Returns null if there are none.
 *
 * `isClusterWide` is true unless the master and enough Sentinels for a failover share Vedette's root. The files have then
 * changed under a cluster that may be healthy, and a server that restarts alone could no longer reach the others.
 */
export function checkRootCa({
  topology,
  snapshot: { nodes, sentinels, master, quorum },
}: SnapshotWithTopology): { finding: Finding; affected: string[]; isClusterWide: boolean } | null {
  const { tls } = topology.security;
  const affected = [...nodes, ...sentinels].flatMap(({ node, cause }) =>
    cause === "other-root-ca" ? node : [],
  );
  const [first] = affected;
  if (tls === null || first === undefined) return null;
  const isClusterWide = !quorum.ok || master?.node == null || affected.includes(master.node);
  const caFile = describeTlsFileLocation(tls, getTlsFiles(tls, "client").ca);
  const finding = createFinding("ROOT_CA_CHANGED", "error", null, {
    message: `${formatList(affected)} ${affected.length === 1 ? "uses" : "use"} another root CA than Vedette has loaded from ${caFile}; servers with different roots cannot connect to each other`,
    action: isClusterWide
      ? advise`do not restart single servers. Restore the previous CA, certificate and key, which needs no downtime. Or give the new CA to all clients, and run ${vedette`restart --all-at-once`}`
      : advise`${vedette`restart ${first}`}${affected.length > 1 ? ", and then the others" : ""}`,
  });
  return { finding, affected, isClusterWide };
}

/**
 * Creates the finding for an expired certificate. The node needs a restart, because Vedette cannot connect to
 * make it reload the certificate.
 */
function createExpiredFinding(node: string, tls: TlsSettings): Finding {
  return createFinding("CERTIFICATE_EXPIRES", "error", node, {
    message: `the certificate of ${node} has expired, or a CA in its chain has, so all new connections to the node fail`,
    action: advise`${getReplaceCertificateStep(tls)}${vedette`restart --all-at-once`}; this also renews the certificates that Vedette issued`,
  });
}

function getReplaceCertificateStep(tls: TlsSettings): Advice {
  if (tls.providedFiles === null) return "";
  if (tls.secret?.from === "vedette up") return advise`${vedette`up`}, to issue a new certificate; then `;
  return `install a new certificate as ${describeTlsFileLocation(tls, tls.providedFiles.cert)}, then `;
}
