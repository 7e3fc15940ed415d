import { createPrivateKey, X509Certificate } from "node:crypto";
import { orNull } from "../errors.ts";

/** A certificate and its key, as text. */
export interface Pem {
  cert: string;
  key: string;
}

/** The facts that a certificate states about itself. */
export interface CertificateFacts {
  name: string;
  hosts: string[];
  /** ms since the epoch. */
  from: number;
  until: number;
  issuer: string;
}

/** A day before anybody is told that a certificate ends, so that nobody is where renewal works. */
const RENEWED_BEFORE_MS = 31 * 86_400_000;

/** Whether one that we can make anew is to be. */
export function isDue(until: number, now: number): boolean {
  return until - now < RENEWED_BEFORE_MS;
}

/** @throws Error for a text that holds no certificate */
export function certificateFacts(pem: string): CertificateFacts {
  const cert = new X509Certificate(pem);
  return {
    name: commonName(cert.subject),
    hosts: (cert.subjectAltName ?? "")
      .split(", ")
      .flatMap((each) => /^(?:DNS|IP Address):(.*)$/.exec(each)?.[1] ?? []),
    from: Date.parse(cert.validFrom),
    until: Date.parse(cert.validTo),
    issuer: commonName(cert.issuer),
  };
}

/** For what a certificate may be used (extended key usage), by its name in OpenSSL and its number. */
const USES = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2" };

/**
 * Why this pair, which one authority has signed itself, is of no use to a node, or null. A node is a server, and to its master and
 * peers a client.
 *
 * @param client for who is nothing but a client
 * @param now ms since the epoch
 */
export function whyUnfit(ca: string, { cert, key }: Pem, now: number, client = false): string | null {
  const [authority, own] = [new X509Certificate(ca), new X509Certificate(cert)];
  const why = whyNotNow(own, now) ?? whyNotFor(own, client ? ["clientAuth"] : ["clientAuth", "serverAuth"]);
  if (why !== null) return why;
  if (!own.checkPrivateKey(createPrivateKey(key))) return "the key is not that of the certificate";
  return isSignedBy(own, authority) ? null : `it was not signed by ${commonName(authority.subject)}`;
}

/** @param now ms since the epoch */
export function whyNotNow({ validFrom, validTo }: X509Certificate, now: number): string | null {
  if (Date.parse(validTo) <= now) return `it has run out on ${validTo}`;
  return Date.parse(validFrom) > now ? `it is valid from ${validFrom} on` : null;
}

/** Without any use named it may be used for everything. */
export function whyNotFor(cert: X509Certificate, wanted: readonly (keyof typeof USES)[]): string | null {
  const uses: readonly string[] | undefined = cert.keyUsage;
  const lacks = wanted.filter((use) => uses !== undefined && !uses.includes(USES[use]));
  return lacks.length === 0 ? null : `it may not be used for ${lacks.join(" and ")}`;
}

export function isSignedBy(cert: X509Certificate, issuer: X509Certificate): boolean {
  return cert.checkIssued(issuer) && cert.verify(issuer.publicKey);
}

/** Whether whoever has it can pass for a server. */
export function isServers(cert: string): boolean {
  return whyNotFor(new X509Certificate(cert), ["serverAuth"]) === null;
}

/** Null for what is no certificate, which others will tell. */
export function parsed(text: string): X509Certificate | null {
  return orNull(() => new X509Certificate(text));
}

/**
 * Whether both are the same one's: an authority gives a certificate for those names to him alone.
 *
 * @param der the other one
 */
export function isSameOwners({ raw, subjectAltName }: X509Certificate, der: Buffer): boolean {
  const names = subjectAltName ?? "";
  return raw.equals(der) || (names !== "" && names === new X509Certificate(der).subjectAltName);
}

export function commonName(subject: string): string {
  return /(?:^|\n)CN=(.*)/.exec(subject)?.[1] ?? subject.replaceAll("\n", ", ");
}

/** Those of the wanted hosts for which a certificate is not good. */
export function lacking({ hosts }: CertificateFacts, wanted: readonly string[]): string[] {
  const has = new Set(hosts.map(canonical));
  return wanted.filter((host) => !has.has(canonical(host)));
}

/** X509Certificate spells IPv6 addresses out. */
function canonical(host: string): string {
  if (!host.includes(":")) return host.toLowerCase();
  return new URL(`http://[${host}]`).hostname.toLowerCase();
}
