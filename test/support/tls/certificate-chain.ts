import { KeyObject, webcrypto } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import "reflect-metadata";
import * as x509 from "@peculiar/x509";
import type { PemKeyPair } from "../../../src/certificates/pem.ts";

const DAY_MS = 86_400_000;
const KEY_ALGORITHMS = {
  ecdsa: { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" },
  rsa: {
    name: "RSASSA-PKCS1-v1_5",
    modulusLength: 2048,
    publicExponent: new Uint8Array([1, 0, 1]),
    hash: "SHA-256",
  },
};
const KEY_USAGES = { server: x509.ExtendedKeyUsage.serverAuth, client: x509.ExtendedKeyUsage.clientAuth };

interface CertificateWithKeys {
  cert: x509.X509Certificate;
  keys: webcrypto.CryptoKeyPair;
}

/** Describes the leaf certificate and its issuer. Times are in Unix ms. */
export interface ChainOptions {
  /** An empty subject makes the subject alternative names critical, as RFC 5280 requires. */
  subject?: string;
  /** An empty list omits the extended key usage, which allows every usage. */
  usages?: readonly (keyof typeof KEY_USAGES)[];
  hosts?: readonly string[];
  key?: `rsa ${"pkcs1" | "pkcs8"}` | `ecdsa ${"sec1" | "pkcs8"}`;
  notBefore?: number;
  notAfter?: number;
  rootName?: string;
  /** In a renewal, this replaces the intermediate CA. */
  intermediateExpiresAt?: number;
}

/** The defaults of cert-manager for a Certificate without `commonName`. */
export const CERT_MANAGER_DEFAULTS = { subject: "", usages: [], key: "rsa pkcs1" } satisfies ChainOptions;

/** A certificate chain with a root CA, an intermediate CA and a leaf certificate, all in PEM format. */
export interface CertificateChain {
  root: string;
  intermediate: string;
  leaf: PemKeyPair;
  /** Issues a new leaf certificate from the same CAs. */
  renew(options?: ChainOptions): Promise<CertificateChain>;
}

/**
 * Issues a certificate chain as a public or corporate CA would: the root signs the intermediate, which signs
 * the leaf.
 */
export async function issueCertificateChain(options: ChainOptions = {}): Promise<CertificateChain> {
  return issueLeaf(
    await issueCa(`CN=${options.rootName ?? "Example Root"}`, null, Date.now() + 3650 * DAY_MS),
    null,
    options,
  );
}

/** The settings for the files that `writeCertificateFiles` writes. */
export const SUPPLIED_CERTIFICATE_YAML =
  "security: { auth: acl, tls: on, certificates: { ca: ca.crt, cert: redis.crt, key: redis.key } }";

/** Writes a chain to a cluster's directory, with the intermediate CA in the certificate file. */
export function writeCertificateFiles(dir: string, { root, intermediate, leaf }: CertificateChain): void {
  writeFileSync(join(dir, "ca.crt"), root);
  writeFileSync(join(dir, "redis.key"), leaf.key);
  writeFileSync(join(dir, "redis.crt"), leaf.cert + intermediate);
}

function issueCa(subject: string, issuer: CertificateWithKeys | null, notAfter: number) {
  const extensions = [new x509.BasicConstraintsExtension(true, undefined, true)];
  return issueCertificate(subject, issuer, extensions, { notAfter });
}

async function issueLeaf(
  root: CertificateWithKeys,
  previousIntermediate: CertificateWithKeys | null,
  options: ChainOptions,
): Promise<CertificateChain> {
  const { subject = "CN=redis.example.com", usages = ["server", "client"], intermediateExpiresAt } = options;
  const { hosts = ["127.0.0.1", "localhost"], key = "ecdsa pkcs8" } = options;
  const intermediate =
    (intermediateExpiresAt === undefined ? previousIntermediate : null) ??
    (await issueCa("CN=Example Issuing", root, intermediateExpiresAt ?? Date.now() + 1825 * DAY_MS));
  const { digitalSignature, keyEncipherment } = x509.KeyUsageFlags;
  const extensions = [
    new x509.KeyUsagesExtension(digitalSignature | keyEncipherment, true),
    ...(usages.length === 0
      ? []
      : [new x509.ExtendedKeyUsageExtension(usages.map((each) => KEY_USAGES[each]))]),
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.SubjectAlternativeNameExtension(
      hosts.map((value) => ({ type: /^[\d.]+$/.test(value) ? "ip" : "dns", value }) as const),
      subject === "",
    ),
  ];
  const leaf = await issueCertificate(subject, intermediate, extensions, options);
  const type = key.split(" ")[1] as "pkcs1" | "pkcs8" | "sec1";
  return {
    root: toPem(root),
    intermediate: toPem(intermediate),
    leaf: {
      cert: toPem(leaf),
      key: KeyObject.from(leaf.keys.privateKey).export({ type, format: "pem" }),
    },
    renew: (next = {}) => issueLeaf(root, intermediate, next),
  };
}

async function issueCertificate(
  subject: string,
  issuer: CertificateWithKeys | null,
  extensions: x509.Extension[],
  { key, notBefore = Date.now() - 2 * DAY_MS, notAfter = Date.now() + 90 * DAY_MS }: ChainOptions,
): Promise<CertificateWithKeys> {
  const algorithm = KEY_ALGORITHMS[key?.startsWith("rsa") ? "rsa" : "ecdsa"];
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const cert = await x509.X509CertificateGenerator.create({
    serialNumber: webcrypto.randomUUID().replaceAll("-", "").replace(/^./, "4"),
    subject,
    issuer: issuer?.cert.subject ?? subject,
    notBefore: new Date(notBefore),
    notAfter: new Date(notAfter),
    signingAlgorithm: KEY_ALGORITHMS.ecdsa,
    publicKey: keys.publicKey,
    signingKey: (issuer?.keys ?? keys).privateKey,
    extensions,
  });
  return { cert, keys };
}

function toPem({ cert }: CertificateWithKeys): string {
  return `${cert.toString("pem")}\n`;
}
