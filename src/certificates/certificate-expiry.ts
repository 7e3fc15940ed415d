import { DAY_MS } from "../base/units.ts";

/** One certificate of a chain. Times are in Unix ms. */
export interface ChainCertificate {
  name: string;
  /** The SHA-256 fingerprint. */
  fingerprint: string;
  /** Its DNS names and IP addresses. */
  hosts?: string[];
  notBefore: number;
  notAfter: number;
}

/** A certificate and its issuers up to the root CA, the leaf first. It fails when any of them expires. */
export type CertificateChain = readonly ChainCertificate[];

/** The certificate of a chain that needs a renewal. */
export interface ExpiringCertificate extends ChainCertificate {
  severity: "warning" | "error";
  /** True for an intermediate or root CA. */
  isIssuer: boolean;
}

/**
 * How much time may be left before an expiry is reported: a share of the lifetime, up to a limit. The shares are
 * small so that automatic renewal comes first; cert-manager and certbot renew when a third is left.
 */
const THRESHOLDS = [
  { severity: "error", share: 1 / 20, maxMs: 3 * DAY_MS },
  { severity: "warning", share: 1 / 10, maxMs: 30 * DAY_MS },
] as const;

/** Returns the earliest expiry in a chain, in Unix ms. */
export function getChainExpiry(chain: CertificateChain): number {
  return Math.min(...chain.map(({ notAfter }) => notAfter));
}

/**
 * Returns the most urgent certificate of a chain that expires soon or has expired, or null if there is none.
 *
 * Each certificate's thresholds follow its own lifetime, so a root CA is reported weeks ahead even if the leaf
 * lasts a day. An issuer that is shorter-lived than the leaf gets the leaf's thresholds.
 */
export function findExpiringCertificate(chain: CertificateChain, now: number): ExpiringCertificate | null {
  const [leaf] = chain;
  if (leaf === undefined) return null;
  const getLifetime = ({ notBefore, notAfter }: ChainCertificate) =>
    Math.max(notAfter - notBefore, leaf.notAfter - leaf.notBefore);
  // CAs end a certificate no later than their own. In such a tie, only a new issuer helps.
  const byExpiry = chain.toReversed().toSorted((a, b) => a.notAfter - b.notAfter);
  for (const { severity, share, maxMs } of THRESHOLDS) {
    const found = byExpiry.find((each) => each.notAfter - now <= Math.min(maxMs, getLifetime(each) * share));
    if (found !== undefined) return { ...found, severity, isIssuer: found !== leaf };
  }
  return null;
}

/** Returns a value that is equal for two chains only if they consist of the same certificates. */
export function getChainId(chain: CertificateChain): string {
  return chain.map(({ fingerprint }) => fingerprint).join(" ");
}
