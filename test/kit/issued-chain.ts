import { webcrypto } from "node:crypto";
import "reflect-metadata";
import * as x509 from "@peculiar/x509";
import type { Pem } from "../../src/certificates/pem.ts";

const DAY_MS = 86_400_000;
const EC = { name: "ECDSA", namedCurve: "P-256" } as const;
const USES = { server: x509.ExtendedKeyUsage.serverAuth, client: x509.ExtendedKeyUsage.clientAuth };

interface Issuer {
  cert: x509.X509Certificate;
  keys: webcrypto.CryptoKeyPair;
}

interface Wish {
  uses?: readonly (keyof typeof USES)[];
  hosts?: readonly string[];
  issuingUntil?: number;
}

/** The chain that an authority with an issuing one below it gives to a customer; each certificate in PEM. */
export interface IssuedChain {
  root: string;
  issuing: string;
  own: Pem;
  /** Another one by the same two. */
  renewed(wish?: Wish): Promise<IssuedChain>;
}

/** As public authorities and those of companies issue: `own` signed by `issuing`, that one by `root`. */
export async function issueChain(wish: Wish = {}): Promise<IssuedChain> {
  x509.cryptoProvider.set(webcrypto as unknown as Parameters<typeof x509.cryptoProvider.set>[0]);
  const authority = [new x509.BasicConstraintsExtension(true, undefined, true)];
  const root = await issue("Example Root", null, authority);
  const issuing = await issue("Example Issuing", root, authority, wish.issuingUntil);
  return issueOwn(root, issuing, wish);
}

async function issueOwn(
  root: Issuer,
  issuing: Issuer,
  { uses = ["server", "client"], hosts = ["127.0.0.1", "localhost"] }: Wish,
): Promise<IssuedChain> {
  const own = await issue("redis.example.com", issuing, [
    new x509.ExtendedKeyUsageExtension(uses.map((use) => USES[use])),
    new x509.SubjectAlternativeNameExtension(
      hosts.map((value) => ({ type: /^[\d.]+$/.test(value) ? "ip" : "dns", value })),
    ),
  ]);
  const der = await webcrypto.subtle.exportKey("pkcs8", own.keys.privateKey);
  const key = `${x509.PemConverter.encode(der, "PRIVATE KEY")}\n`;
  return {
    root: pem(root),
    issuing: pem(issuing),
    own: { cert: pem(own), key },
    renewed: (next = {}) => issueOwn(root, issuing, next),
  };
}

async function issue(
  name: string,
  by: Issuer | null,
  extensions: x509.Extension[],
  until = Date.now() + 90 * DAY_MS,
): Promise<Issuer> {
  const keys = await webcrypto.subtle.generateKey(EC, true, ["sign", "verify"]);
  const cert = await x509.X509CertificateGenerator.create({
    serialNumber: webcrypto.randomUUID().replaceAll("-", "").replace(/^./, "4"),
    subject: `CN=${name}`,
    issuer: by?.cert.subject ?? `CN=${name}`,
    notBefore: new Date(Date.now() - 2 * DAY_MS),
    notAfter: new Date(until),
    signingAlgorithm: { name: "ECDSA", hash: "SHA-256" },
    publicKey: keys.publicKey,
    signingKey: (by?.keys ?? keys).privateKey,
    extensions,
  });
  return { cert, keys };
}

function pem({ cert }: Issuer): string {
  return `${cert.toString("pem")}\n`;
}
