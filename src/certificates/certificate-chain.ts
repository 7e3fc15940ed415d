import { once } from "node:events";
import { duplexPair } from "node:stream";
import { connect, createServer, type SecureContextOptions, type TLSSocket } from "node:tls";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { advise, setting, type Advice } from "../base/remedy.ts";
import type { CertificateChain } from "./certificate-expiry.ts";
import {
  getIssuerName,
  getSubjectName,
  listHosts,
  isSignedBy,
  findKeyUsageProblem,
  findValidityPeriodProblem,
  type PemKeyPair,
} from "./pem.ts";

/** Describes why nodes cannot use an externally issued certificate, and how to fix it. */
export interface CertificateProblem {
  /** The file that must be changed. */
  part: "ca" | "cert" | "key";
  reason: string;
  next: Advice;
}

const REISSUE_HINT =
  "get a new certificate from your CA, and configure the matching CA, certificate and key files";

/**
 * Checks that nodes using this CA file and key pair would accept each other's certificates. Returns the
 * problem, or null if there is none.
 *
 * @param ca one or more trusted certificates, in PEM format
 * @param pair the node's key and certificate chain; the leaf certificate comes first, optionally followed by
 *   its issuers
 * @param now ms since the Unix epoch
 * @param requestClientCert whether nodes also present the certificate as clients
 * @throws Error if the input is not valid PEM
 */
export async function findCertificateChainProblem(
  ca: string,
  pair: PemKeyPair,
  now: number,
  requestClientCert: boolean,
): Promise<CertificateProblem | null> {
  const [trusted, presented] = [parseCertificates(ca), parseCertificates(pair.cert)];
  const [leaf] = presented;
  if (leaf === undefined || trusted.length === 0) throw new Error("no PEM certificate was found");
  const key = createPrivateKey(pair.key);
  if (!leaf.checkPrivateKey(key)) {
    if (!presented.some((candidate) => candidate.checkPrivateKey(key)))
      return { part: "key", reason: "the private key does not match the certificate", next: REISSUE_HINT };
    return {
      part: "cert",
      reason: `the first certificate in the file is ${getSubjectName(leaf)}, but the private key belongs to a later one`,
      next: "put the node certificate first in the file, followed by the certificate of its issuer",
    };
  }
  const validityProblem = findValidityPeriodProblem(leaf, now);
  if (validityProblem !== null) return { part: "cert", reason: validityProblem, next: REISSUE_HINT };
  const usageProblem = findKeyUsageProblem(leaf, ["serverAuth"]);
  if (usageProblem !== null) return { part: "cert", reason: usageProblem, next: REISSUE_HINT };
  const { serverCertError, clientCertError } = await runTestHandshake({ ca, ...pair }, requestClientCert);
  if (serverCertError !== null)
    return findBrokenChainLink(leaf, presented, trusted, now) ?? createRejectedProblem(serverCertError);
  return clientCertError === null ? null : createClientAuthProblem(leaf, clientCertError);
}

/**
 * Returns the certificate in the CA file that is the trust anchor of `cert`. If there is none, returns the
 * entire file, whose first certificate then applies.
 */
export function findTrustAnchor(ca: string, cert: string): string {
  const [trusted, presented] = [parseCertificates(ca), parseCertificates(cert)];
  const last = buildIssuerChain(presented, trusted).at(-1);
  return trusted.find((candidate) => last && candidate.raw.equals(last.raw))?.toString() ?? ca;
}

/**
 * Returns the chain by which a peer verifies a certificate. It omits the certificates that are not needed, such as
 * unrelated CAs in a bundle.
 *
 * @param presented the leaf certificate, optionally followed by issuers
 * @param trusted the certificates of the CA file
 */
export function describeCertificateChain(
  presented: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
): CertificateChain {
  return buildIssuerChain(presented, trusted).map((each) => ({
    name: getSubjectName(each),
    fingerprint: each.fingerprint256,
    hosts: listHosts(each),
    notBefore: Date.parse(each.validFrom),
    notAfter: Date.parse(each.validTo),
  }));
}

/**
 * Builds the problem report for a certificate that is rejected for client authentication, which is typical of
 * certificates from public CAs. Suggests `clientCertificates: off`, which does not lock out any client that
 * could connect with `optional`.
 */
function createClientAuthProblem(leaf: X509Certificate, code: string): CertificateProblem {
  const reason =
    findKeyUsageProblem(leaf, ["clientAuth"]) ?? `the certificate fails TLS client verification (${code})`;
  return {
    part: "cert",
    reason: `${reason}, but the nodes also use it as a client certificate when they connect to each other`,
    next: advise`set ${setting("security.clientCertificates", "off")} to stop requesting client certificates, or get a certificate that allows both clientAuth and serverAuth`,
  };
}

function createRejectedProblem(code: string): CertificateProblem {
  return {
    part: "cert",
    reason: `the nodes would reject this certificate when they connect to each other (${code})`,
    next: REISSUE_HINT,
  };
}

/**
 * Follows the chain from the leaf to a trusted root CA, and reports a missing, untrusted or out-of-date
 * certificate. Returns null if the chain is intact.
 */
function findBrokenChainLink(
  leaf: X509Certificate,
  presented: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
  now: number,
): CertificateProblem | null {
  const path = buildIssuerChain(presented, trusted);
  const last = path.at(-1) ?? leaf;
  const outOfDate = path.find((candidate) => findValidityPeriodProblem(candidate, now) !== null);
  if (outOfDate !== undefined)
    return {
      part: trusted.includes(outOfDate) ? "ca" : "cert",
      reason: `${getSubjectName(outOfDate)}, an issuer of the node certificate, is not valid: ${findValidityPeriodProblem(outOfDate, now)}`,
      next: "replace that certificate with the current one from your CA",
    };
  if (isRoot(last)) {
    if (trusted.some((candidate) => candidate.raw.equals(last.raw))) return null;
    return {
      part: "ca",
      reason: `the file does not contain ${getSubjectName(last)}, the root CA of the node certificate`,
      next: `add the certificate of ${getSubjectName(last)} to the CA file`,
    };
  }
  const missing = getIssuerName(last);
  const reason = `${getSubjectName(last)} was signed by ${missing}, whose certificate is in neither the CA file nor the certificate file`;
  if (trusted.some(isRoot))
    return {
      part: "cert",
      reason,
      next: advise`add the certificate of ${missing} to the certificate file, after the node certificate; or set ${setting("security.certificates.ca")} to that CA`,
    };
  return {
    part: "ca",
    reason: `${reason}, so the nodes would not trust each other`,
    next: `add the certificate of ${missing} to the CA file; it must contain the self-signed root CA, not only an intermediate CA`,
  };
}

/**
 * Returns the chain from the first presented certificate up through its issuers, as far as they are found. Like
 * OpenSSL, it prefers a trusted issuer to a presented one, and a renewed issuer to its predecessor.
 */
function buildIssuerChain(
  presented: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
): X509Certificate[] {
  const [leaf] = presented;
  if (leaf === undefined) return [];
  const candidates = [trusted, presented].flatMap((group) =>
    group.toSorted((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo)),
  );
  const path = [leaf];
  for (let last = leaf; !isRoot(last);) {
    const issuer = candidates.find((candidate) => !path.includes(candidate) && isSignedBy(last, candidate));
    if (issuer === undefined) break;
    path.push(issuer);
    last = issuer;
  }
  return path;
}

function isRoot(cert: X509Certificate): boolean {
  return isSignedBy(cert, cert);
}

/**
 * Parses all certificates in a PEM string.
 * @throws Error if one of them is malformed
 */
export function parseCertificates(text: string): X509Certificate[] {
  const blocks = text.match(/-----BEGIN ((?:X509 |TRUSTED )?CERTIFICATE)-----[^]+?-----END \1-----/g) ?? [];
  return blocks.map((block) => new X509Certificate(block));
}

/**
 * The result of each side's verification of its peer: null if the certificate was accepted, otherwise the
 * OpenSSL error code, such as `CERT_HAS_EXPIRED`.
 */
interface HandshakeResult {
  serverCertError: string | null;
  /** Also null if no client certificate was requested. */
  clientCertError: string | null;
}

/**
 * Runs an in-process TLS handshake between two endpoints that use the same files, as two nodes would. This
 * relies on OpenSSL's verification, like Redis; a separate implementation would differ in edge cases. Host
 * names are not verified, because nodes do not verify them.
 *
 * @throws Error if a TLS server cannot load the files
 */
async function runTestHandshake(files: SecureContextOptions, requestCert: boolean): Promise<HandshakeResult> {
  const [clientStream, serverStream] = duplexPair();
  const server = createServer({ ...files, requestCert, rejectUnauthorized: false });
  const connected = once(server, "secureConnection") as Promise<[TLSSocket]>;
  const rejected = once(server, "tlsClientError").then(([error]) => Promise.reject(error as Error));
  server.emit("connection", serverStream);
  const client = connect({
    ...files,
    socket: clientStream,
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  });
  try {
    const [[serverSocket]] = await Promise.all([
      Promise.race([connected, rejected]),
      once(client, "secureConnect"),
    ]);
    return {
      serverCertError: getVerificationError(client),
      clientCertError: requestCert ? getVerificationError(serverSocket) : null,
    };
  } finally {
    client.destroy();
    serverStream.destroy();
  }
}

/**
 * Returns the socket's certificate verification error, or null. Node.js types `authorizationError` as an
 * Error, but at runtime it is a code string.
 */
function getVerificationError({ authorizationError: reason }: TLSSocket): string | null {
  const error: unknown = reason;
  if (error instanceof Error) return error.message;
  return typeof error === "string" ? error : null;
}
