import { webcrypto } from "node:crypto";
import "reflect-metadata";
import * as x509 from "@peculiar/x509";
import type { PemKeyPair } from "../../src/certificates/pem.ts";

const DAY_MS = 86_400_000;
const KEY_ALGORITHM = { name: "ECDSA", namedCurve: "P-256" } as const;
const KEY_USAGES = { server: x509.ExtendedKeyUsage.serverAuth, client: x509.ExtendedKeyUsage.clientAuth };

interface CertificateWithKeys {
  cert: x509.X509Certificate;
  keys: webcrypto.CryptoKeyPair;
}

interface ChainOptions {
  usages?: readonly (keyof typeof KEY_USAGES)[];
  hosts?: readonly string[];
  intermediateExpiresAt?: number;
}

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
  x509.cryptoProvider.set(webcrypto as unknown as Parameters<typeof x509.cryptoProvider.set>[0]);
  const caExtensions = [new x509.BasicConstraintsExtension(true, undefined, true)];
  const root = await issueCertificate("Example Root", null, caExtensions);
  const intermediate = await issueCertificate(
    "Example Issuing",
    root,
    caExtensions,
    options.intermediateExpiresAt,
  );
  return issueLeaf(root, intermediate, options);
}

async function issueLeaf(
  root: CertificateWithKeys,
  intermediate: CertificateWithKeys,
  { usages = ["server", "client"], hosts = ["127.0.0.1", "localhost"] }: ChainOptions,
): Promise<CertificateChain> {
  const leaf = await issueCertificate("redis.example.com", intermediate, [
    new x509.ExtendedKeyUsageExtension(usages.map((usage) => KEY_USAGES[usage])),
    new x509.SubjectAlternativeNameExtension(
      hosts.map((value) => ({ type: /^[\d.]+$/.test(value) ? "ip" : "dns", value })),
    ),
  ]);
  const der = await webcrypto.subtle.exportKey("pkcs8", leaf.keys.privateKey);
  const key = `${x509.PemConverter.encode(der, "PRIVATE KEY")}\n`;
  return {
    root: toPem(root),
    intermediate: toPem(intermediate),
    leaf: { cert: toPem(leaf), key },
    renew: (next = {}) => issueLeaf(root, intermediate, next),
  };
}

async function issueCertificate(
  name: string,
  issuer: CertificateWithKeys | null,
  extensions: x509.Extension[],
  expiresAt = Date.now() + 90 * DAY_MS,
): Promise<CertificateWithKeys> {
  const keys = await webcrypto.subtle.generateKey(KEY_ALGORITHM, true, ["sign", "verify"]);
  const cert = await x509.X509CertificateGenerator.create({
    serialNumber: webcrypto.randomUUID().replaceAll("-", "").replace(/^./, "4"),
    subject: `CN=${name}`,
    issuer: issuer?.cert.subject ?? `CN=${name}`,
    notBefore: new Date(Date.now() - 2 * DAY_MS),
    notAfter: new Date(expiresAt),
    signingAlgorithm: { name: "ECDSA", hash: "SHA-256" },
    publicKey: keys.publicKey,
    signingKey: (issuer?.keys ?? keys).privateKey,
    extensions,
  });
  return { cert, keys };
}

function toPem({ cert }: CertificateWithKeys): string {
  return `${cert.toString("pem")}\n`;
}
