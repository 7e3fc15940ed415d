import { createPrivateKey, X509Certificate } from "node:crypto";
import { tryOrNull } from "../errors.ts";

/** A certificate and its key, as text. */
export interface PemKeyPair {
  cert: string;
  key: string;
}

/** The facts that a certificate states about itself. */
export interface CertificateInfo {
  name: string;
  hosts: string[];
  /** ms since the epoch. */
  notBefore: number;
  notAfter: number;
  issuer: string;
}

/** A day before anybody is told that a certificate ends, so that nobody is where renewal works. */
const RENEWAL_WINDOW_MS = 31 * 86_400_000;

/** Whether one that we can make anew is to be. */
export function isRenewalDue(notAfter: number, now: number): boolean {
  return notAfter - now < RENEWAL_WINDOW_MS;
}

/** @throws Error for a text that holds no certificate */
export function parseCertificateInfo(pem: string): CertificateInfo {
  const cert = new X509Certificate(pem);
  return {
    name: getCommonName(cert.subject),
    hosts: (cert.subjectAltName ?? "")
      .split(", ")
      .flatMap((altName) => /^(?:DNS|IP Address):(.*)$/.exec(altName)?.[1] ?? []),
    notBefore: Date.parse(cert.validFrom),
    notAfter: Date.parse(cert.validTo),
    issuer: getCommonName(cert.issuer),
  };
}

/** For what a certificate may be used (extended key usage), by its name in OpenSSL and its number. */
const KEY_USAGE_OIDS = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2" };

/**
 * Why this pair, which one authority has signed itself, is of no use to a node, or null. A node is a server, and to its master and
 * peers a client.
 *
 * @param client for who is nothing but a client
 * @param now ms since the epoch
 */
export function findKeyPairProblem(
  ca: string,
  { cert, key }: PemKeyPair,
  now: number,
  clientOnly = false,
): string | null {
  const [caCert, leaf] = [new X509Certificate(ca), new X509Certificate(cert)];
  const reason =
    findValidityProblem(leaf, now) ??
    findKeyUsageProblem(leaf, clientOnly ? ["clientAuth"] : ["clientAuth", "serverAuth"]);
  if (reason !== null) return reason;
  if (!leaf.checkPrivateKey(createPrivateKey(key))) return "the key is not that of the certificate";
  return isSignedBy(leaf, caCert) ? null : `it was not signed by ${getCommonName(caCert.subject)}`;
}

/** @param now ms since the epoch */
export function findValidityProblem({ validFrom, validTo }: X509Certificate, now: number): string | null {
  if (Date.parse(validTo) <= now) return `it has run out on ${validTo}`;
  return Date.parse(validFrom) > now ? `it is valid from ${validFrom} on` : null;
}

/** Without any use named it may be used for everything. */
export function findKeyUsageProblem(
  cert: X509Certificate,
  required: readonly (keyof typeof KEY_USAGE_OIDS)[],
): string | null {
  const usages: readonly string[] | undefined = cert.keyUsage;
  const missing = required.filter((usage) => usages !== undefined && !usages.includes(KEY_USAGE_OIDS[usage]));
  return missing.length === 0 ? null : `it may not be used for ${missing.join(" and ")}`;
}

export function isSignedBy(cert: X509Certificate, issuer: X509Certificate): boolean {
  return cert.checkIssued(issuer) && cert.verify(issuer.publicKey);
}

/** Whether whoever has it can pass for a server. */
export function canActAsServer(cert: string): boolean {
  return findKeyUsageProblem(new X509Certificate(cert), ["serverAuth"]) === null;
}

/** Null for what is no certificate, which others will tell. */
export function tryParseCertificate(text: string): X509Certificate | null {
  return tryOrNull(() => new X509Certificate(text));
}

/**
 * Whether both are the same one's: an authority gives a certificate for those names to him alone.
 *
 * @param der the other one
 */
export function hasSameCertificateOwner({ raw, subjectAltName }: X509Certificate, der: Buffer): boolean {
  const names = subjectAltName ?? "";
  return raw.equals(der) || (names !== "" && names === new X509Certificate(der).subjectAltName);
}

export function getCommonName(subject: string): string {
  return /(?:^|\n)CN=(.*)/.exec(subject)?.[1] ?? subject.replaceAll("\n", ", ");
}

/** Those of the wanted hosts for which a certificate is not good. */
export function findUncoveredHosts({ hosts }: CertificateInfo, required: readonly string[]): string[] {
  const covered = new Set(hosts.map(normalizeHost));
  return required.filter((host) => !covered.has(normalizeHost(host)));
}

/** X509Certificate spells IPv6 addresses out. */
function normalizeHost(host: string): string {
  if (!host.includes(":")) return host.toLowerCase();
  return new URL(`http://[${host}]`).hostname.toLowerCase();
}
