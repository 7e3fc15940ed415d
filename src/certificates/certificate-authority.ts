import { webcrypto } from "node:crypto";
import "reflect-metadata"; // x509 requires this polyfill but does not import it
import * as x509 from "@peculiar/x509";
import type { PemKeyPair } from "./pem.ts";

export interface IssueCertificateOptions {
  /** The subject's common name (CN). */
  name: string;
  /**
   * The host names and IP addresses that the certificate is valid for. Empty for a client-only certificate.
   */
  hosts: readonly string[];
  /** The start and end of the validity period, in ms since the Unix epoch. */
  notBefore: number;
  notAfter: number;
}

const KEY_ALGORITHM = { name: "ECDSA", namedCurve: "P-256" } as const;
const SIGNING_ALGORITHM = { name: "ECDSA", hash: "SHA-256" } as const;

/** Certificates are backdated by this much (ms) so that they stay valid if the clock was ahead by any time zone's offset. */
const CLOCK_SKEW_MS = 86_400_000;

/** Creates a self-signed CA that can sign node and client certificates but no intermediate CAs. */
export async function createCertificateAuthority({
  name,
  notBefore,
  notAfter,
}: Omit<IssueCertificateOptions, "hosts">): Promise<PemKeyPair> {
  const keys = await generateKeyPair();
  const cert = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: generateSerialNumber(),
    name: buildSubject(name),
    notBefore: new Date(notBefore - CLOCK_SKEW_MS),
    notAfter: new Date(notAfter),
    signingAlgorithm: SIGNING_ALGORITHM,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { cert: `${cert.toString("pem")}\n`, key: await exportKey(keys.privateKey) };
}

/**
 * Issues a certificate signed by the CA. A node certificate allows serverAuth and clientAuth, because a node
 * is also a client of its master and peers.
 *
 * A certificate without hosts allows only clientAuth. Redis, Sentinel and redis-cli verify the CA but not the
 * host name, so an application could otherwise impersonate a node that is down and receive passwords.
 */
export async function issueCertificate(
  ca: PemKeyPair,
  { name, hosts, notBefore, notAfter }: IssueCertificateOptions,
): Promise<PemKeyPair> {
  const issuer = new x509.X509Certificate(ca.cert);
  const keys = await generateKeyPair();
  const altNames = hosts.map(toSubjectAltName);
  const cert = await x509.X509CertificateGenerator.create({
    serialNumber: generateSerialNumber(),
    subject: buildSubject(name),
    issuer: issuer.subjectName.toJSON(),
    notBefore: new Date(notBefore - CLOCK_SKEW_MS),
    notAfter: new Date(Math.min(notAfter, issuer.notAfter.getTime())),
    signingAlgorithm: SIGNING_ALGORITHM,
    publicKey: keys.publicKey,
    signingKey: await importKey(ca.key),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([
        ...(altNames.length === 0 ? [] : [x509.ExtendedKeyUsage.serverAuth]),
        x509.ExtendedKeyUsage.clientAuth,
      ]),
      ...(altNames.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(altNames)]),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
    ],
  });
  return { cert: `${cert.toString("pem")}\n`, key: await exportKey(keys.privateKey) };
}

function toSubjectAltName(host: string): { type: "ip" | "dns"; value: string } {
  return { type: /^[\d.]+$|:/.test(host) ? "ip" : "dns", value: host };
}

function buildSubject(name: string): x509.JsonName {
  return [{ O: ["Vedette"] }, { CN: [name] }];
}

function generateSerialNumber(): string {
  // Clear the leading bit, because the serial number must not be negative.
  const bytes = webcrypto.getRandomValues(new Uint8Array(16));
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x40;
  return Buffer.from(bytes).toString("hex");
}

async function generateKeyPair(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(KEY_ALGORITHM, true, ["sign", "verify"]);
}

async function exportKey(key: webcrypto.CryptoKey): Promise<string> {
  const der = await webcrypto.subtle.exportKey("pkcs8", key);
  return `${x509.PemConverter.encode(der, "PRIVATE KEY")}\n`;
}

async function importKey(pem: string): Promise<webcrypto.CryptoKey> {
  const [der] = x509.PemConverter.decode(pem);
  if (der === undefined) throw new Error("the CA key file contains no PEM-encoded key");
  return webcrypto.subtle.importKey("pkcs8", der, KEY_ALGORITHM, false, ["sign"]);
}
