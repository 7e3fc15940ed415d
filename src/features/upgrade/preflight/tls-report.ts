/** The names of the CAs that each side of an adoption over TLS must trust in addition to its own. */
export interface TlsPreflight {
  clusterMustTrust: string[];
  sourceMustTrust: string;
  servers: TlsServerCheck[];
}

/** The result of a handshake with an old server or Sentinel. A port without TLS has the certificate `none`. */
export interface TlsServerCheck {
  address: string;
  role: "master" | "replica" | "sentinel";
  certificate: "valid" | "untrusted" | "expired" | "not-yet-valid" | "wrong-address" | "none" | "unknown";
  trustsCluster: boolean | null;
}

/** Formats the TLS part of a preflight report, one line for each side and for each old server. */
export function formatTlsPreflight({ clusterMustTrust, sourceMustTrust, servers }: TlsPreflight): string[] {
  const describeTrust = (trusts: boolean | null) => (trusts === null ? "unknown" : trusts ? "yes" : "NO");
  return [
    ...(clusterMustTrust.length === 0
      ? []
      : [`the cluster must trust ${clusterMustTrust.join(", ")} until the adoption ends`]),
    `the old servers and Sentinels must trust ${sourceMustTrust}`,
    ...servers.map(
      ({ address, role, certificate, trustsCluster }) =>
        `${role} ${address}: certificate: ${certificate}; trusts the cluster: ${describeTrust(trustsCluster)}`,
    ),
  ];
}
