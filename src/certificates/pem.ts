import { createPrivateKey, X509Certificate } from "node:crypto";
import { tryOrNull } from "../base/errors.ts";
import { formatUtcTime } from "../base/units.ts";

/** A certificate and its private key, in PEM format. */
export interface PemKeyPair {
  cert: string;
  key: string;
}

/** The subject, hosts, validity period and issuer of a certificate. */
export interface CertificateInfo {
  name: string;
  hosts: string[];
  /** The start and end of the validity period, in ms since the Unix epoch. */
  notBefore: number;
  notAfter: number;
  issuer: string;
}

/**
 * How long before expiry a certificate is renewed, in ms. One day before the expiry warning, so that no
 * warning appears while renewal works.
 */
const RENEWAL_WINDOW_MS = 31 * 86_400_000;

/** Returns true if a Vedette-issued certificate with this expiry time should be renewed now. */
export function isRenewalDue(notAfter: number, now: number): boolean {
  return notAfter - now < RENEWAL_WINDOW_MS;
}

/**
 * Parses the first certificate in a PEM string.
 * @throws Error if the text contains no certificate
 */
export function parseCertificateInfo(pem: string): CertificateInfo {
  const cert = new X509Certificate(pem);
  return {
    name: getSubjectName(cert),
    hosts: listHosts(cert),
    notBefore: Date.parse(cert.validFrom),
    notAfter: Date.parse(cert.validTo),
    issuer: getIssuerName(cert),
  };
}

/** Returns the DNS names and IP addresses of a certificate. Node.js escapes the commas within a name. */
export function listHosts({ subjectAltName }: X509Certificate): string[] {
  return (subjectAltName ?? "")
    .split(", ")
    .flatMap((altName) => /^(?:DNS|IP Address):(.*)$/.exec(altName)?.[1] ?? []);
}

/** Maps the OpenSSL names of extended key usages to their OIDs. */
const KEY_USAGE_OIDS = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2" };

/**
 * Returns why a node cannot use this key pair, which must be signed directly by the CA, or null if it can. A
 * node needs both serverAuth and clientAuth, because it is also a client of its master and peers.
 *
 * @param clientOnly true for a client-only certificate, which does not need serverAuth
 * @param now ms since the Unix epoch
 */
export function findKeyPairProblem(
  ca: string,
  { cert, key }: PemKeyPair,
  now: number,
  clientOnly = false,
): string | null {
  const [caCert, leaf] = [new X509Certificate(ca), new X509Certificate(cert)];
  const reason =
    findValidityPeriodProblem(leaf, now) ??
    findKeyUsageProblem(leaf, clientOnly ? ["clientAuth"] : ["clientAuth", "serverAuth"]);
  if (reason !== null) return reason;
  if (!leaf.checkPrivateKey(createPrivateKey(key))) return "the private key does not match the certificate";
  return isSignedBy(leaf, caCert) ? null : `the certificate was not signed by ${getSubjectName(caCert)}`;
}

/**
 * Returns a message if the certificate has expired or is not yet valid, otherwise null.
 * @param now ms since the Unix epoch
 */
export function findValidityPeriodProblem(
  { validFrom, validTo }: X509Certificate,
  now: number,
): string | null {
  if (Date.parse(validTo) <= now) return `the certificate expired on ${formatUtcTime(Date.parse(validTo))}`;
  return Date.parse(validFrom) > now
    ? `the certificate is not valid before ${formatUtcTime(Date.parse(validFrom))}`
    : null;
}

/**
 * Returns a message if the certificate lacks any of the required extended key usages, otherwise null. A
 * certificate without that extension allows every usage.
 */
export function findKeyUsageProblem(
  cert: X509Certificate,
  required: readonly (keyof typeof KEY_USAGE_OIDS)[],
): string | null {
  const usages: readonly string[] | undefined = cert.keyUsage;
  const missing = required.filter((usage) => usages !== undefined && !usages.includes(KEY_USAGE_OIDS[usage]));
  return missing.length === 0
    ? null
    : `the certificate's extended key usage does not allow ${missing.join(" and ")}`;
}

/** Returns true if `issuer` issued `cert` and the signature is valid. */
export function isSignedBy(cert: X509Certificate, issuer: X509Certificate): boolean {
  return cert.checkIssued(issuer) && cert.verify(issuer.publicKey);
}

/** Returns true if the certificate allows serverAuth, so that its holder can act as a server. */
export function canActAsServer(cert: string): boolean {
  return findKeyUsageProblem(new X509Certificate(cert), ["serverAuth"]) === null;
}

/** Parses a PEM certificate. Returns null for invalid input, which other checks report. */
export function tryParseCertificate(text: string): X509Certificate | null {
  return tryOrNull(() => new X509Certificate(text));
}

/** Matches the loopback names, which certificates of unrelated owners have in common. */
const LOOPBACK_HOST = /^(?:(?:.*\.)?localhost(?:\.localdomain)?|127(?:\.\d+){3}|\[::1\])$/;

/**
 * Returns true if two certificates are identical, have the same subject alternative names, or share a host
 * other than a loopback name. A CA issues certificates for a name only to its owner.
 */
export function hasSameCertificateOwner(one: X509Certificate, other: X509Certificate): boolean {
  const names = one.subjectAltName ?? "";
  if (one.raw.equals(other.raw) || (names !== "" && names === other.subjectAltName)) return true;
  const otherHosts = new Set(listHosts(other).map(normalizeHost));
  return listHosts(one)
    .map(normalizeHost)
    .some((host) => otherHosts.has(host) && !LOOPBACK_HOST.test(host));
}

/**
 * Returns a certificate's name for messages. If its subject is empty, as in cert-manager's certificates, this is
 * its first host.
 */
export function getSubjectName(cert: X509Certificate): string {
  return getCommonName(cert.subject) ?? listHosts(cert)[0] ?? "a certificate without a name";
}

/** Returns the name of a certificate's issuer for messages. */
export function getIssuerName({ issuer }: X509Certificate): string {
  return getCommonName(issuer) ?? "a CA without a name";
}

/**
 * Returns the CN of a distinguished name, or the entire name on one line if it has no CN. Despite its types,
 * Node.js reports an empty name as undefined, for which this returns null.
 */
function getCommonName(name: string | undefined): string | null {
  if (name === undefined || name === "") return null;
  return /(?:^|\n)CN=(.*)/.exec(name)?.[1] ?? name.replaceAll("\n", ", ");
}

/** Returns the required hosts that the certificate does not cover. A wildcard covers one label of a name. */
export function findHostsMissingFromCertificate(
  { hosts }: { hosts: readonly string[] },
  required: readonly string[],
): string[] {
  const covered = new Set(hosts.map(normalizeHost));
  return required.filter((host) => {
    const name = normalizeHost(host);
    return !covered.has(name) && !covered.has(name.replace(/^[^.]+/, "*"));
  });
}

/** Normalizes a host for comparison. `X509Certificate` reports IPv6 addresses in uncompressed form. */
function normalizeHost(host: string): string {
  const ipv6 = host.includes(":") ? tryOrNull(() => new URL(`http://[${host}]`).hostname) : null;
  return (ipv6 ?? host).toLowerCase();
}
