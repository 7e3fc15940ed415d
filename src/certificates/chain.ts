import { once } from "node:events";
import { duplexPair } from "node:stream";
import { connect, createServer, type SecureContextOptions, type TLSSocket } from "node:tls";
import { createPrivateKey, X509Certificate } from "node:crypto";
import {
  getCommonName,
  isSignedBy,
  findKeyUsageProblem,
  findValidityProblem,
  type PemKeyPair,
} from "./pem.ts";

/** Why nodes could not use certificates that somebody else has issued, and what to do. */
export interface CertificateProblem {
  /** The file to change. */
  part: "ca" | "cert" | "key";
  reason: string;
  next: string;
}

const REISSUE_HINT = "have one made by your authority, and name the three files that belong together";

/**
 * The problem with the certificate that a node would show, or with the authorities by which it judges others; null when nodes get on with one
 * another.
 *
 * @param ca one certificate or more
 * @param pair its certificate begins with the node's own; those that have issued it may follow
 * @param now ms since the epoch
 * @param asked whether nodes show theirs as clients, too
 * @throws Error for what is no PEM
 */
export async function findChainProblem(
  ca: string,
  pair: PemKeyPair,
  now: number,
  requestClientCert: boolean,
): Promise<CertificateProblem | null> {
  const [trusted, presented] = [parseCertificates(ca), parseCertificates(pair.cert)];
  const [leaf] = presented;
  if (leaf === undefined || trusted.length === 0) throw new Error("there is no certificate in it");
  const key = createPrivateKey(pair.key);
  if (!leaf.checkPrivateKey(key)) {
    if (!presented.some((candidate) => candidate.checkPrivateKey(key)))
      return { part: "key", reason: "it is not the key of the certificate", next: REISSUE_HINT };
    return {
      part: "cert",
      reason: `it begins with the certificate of ${getSubjectName(leaf)}, and the key belongs to a later one`,
      next: "put the nodes' own certificate first, and behind it the one that has issued it",
    };
  }
  const validityProblem = findValidityProblem(leaf, now);
  if (validityProblem !== null) return { part: "cert", reason: validityProblem, next: REISSUE_HINT };
  const usageProblem = findKeyUsageProblem(leaf, ["serverAuth"]);
  if (usageProblem !== null) return { part: "cert", reason: usageProblem, next: REISSUE_HINT };
  const { ofServer, ofClient } = await runTestHandshake({ ca, ...pair }, requestClientCert);
  if (ofServer !== null)
    return findBrokenChainLink(leaf, presented, trusted, now) ?? createRejectedProblem(ofServer);
  return ofClient === null ? null : createClientAuthProblem(leaf, ofClient);
}

/** That one of the authorities in a file on which a certificate rests; the first where it rests on none. */
export function findTrustAnchor(ca: string, cert: string): string {
  const [trusted, presented] = [parseCertificates(ca), parseCertificates(cert)];
  const [leaf] = presented;
  const last = leaf && buildIssuerChain(leaf, [...trusted, ...presented]).at(-1);
  return trusted.find((candidate) => last && candidate.raw.equals(last.raw))?.toString() ?? ca;
}

/** Public authorities issue no others. Nobody asks for one with `off`, which keeps nobody out who came in before with `optional`. */
function createClientAuthProblem(leaf: X509Certificate, code: string): CertificateProblem {
  const reason =
    findKeyUsageProblem(leaf, ["clientAuth"]) ?? `nodes would refuse it from one another (${code})`;
  return {
    part: "cert",
    reason: `${reason}, and nodes show it to one another`,
    next: "set security.clientCertificates: off, and nobody is asked for one; or have one made for clientAuth and serverAuth",
  };
}

function createRejectedProblem(code: string): CertificateProblem {
  return { part: "cert", reason: `nodes would refuse it from one another (${code})`, next: REISSUE_HINT };
}

/** Where the way from a certificate to an authority that signs itself, and is trusted, ends or is out of date. */
function findBrokenChainLink(
  leaf: X509Certificate,
  presented: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
  now: number,
): CertificateProblem | null {
  const path = buildIssuerChain(leaf, [...trusted, ...presented]);
  const last = path.at(-1) ?? leaf;
  const outOfDate = path.find((candidate) => findValidityProblem(candidate, now) !== null);
  if (outOfDate !== undefined)
    return {
      part: trusted.includes(outOfDate) ? "ca" : "cert",
      reason: `${getSubjectName(outOfDate)} has signed what nodes show, and its own certificate: ${findValidityProblem(outOfDate, now)}`,
      next: "get the present one from your authority, and put it in the place of the old one",
    };
  if (isRoot(last)) {
    if (trusted.some((candidate) => candidate.raw.equals(last.raw))) return null;
    return {
      part: "ca",
      reason: `it lacks ${getSubjectName(last)}, which stands behind what nodes show`,
      next: `put the certificate of ${getSubjectName(last)} into it`,
    };
  }
  const missing = getCommonName(last.issuer);
  const reason = `${getSubjectName(last)} was signed by ${missing}, whose certificate is in neither file`;
  if (trusted.some(isRoot))
    return {
      part: "cert",
      reason,
      next: `put the certificate of ${missing} into it, behind the nodes' own; or name that authority in security.certificates.ca`,
    };
  return {
    part: "ca",
    reason: `${reason}: no node would believe another`,
    next: `put the certificate of ${missing} into it: the authority that has signed itself must be there, not only one that it has signed`,
  };
}

/** From a certificate to the last that is there of those that have signed it. */
function buildIssuerChain(leaf: X509Certificate, candidates: readonly X509Certificate[]): X509Certificate[] {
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

function getSubjectName({ subject }: X509Certificate): string {
  return getCommonName(subject);
}

function parseCertificates(text: string): X509Certificate[] {
  const blocks = text.match(/-----BEGIN ((?:X509 |TRUSTED )?CERTIFICATE)-----[^]+?-----END \1-----/g) ?? [];
  return blocks.map((block) => new X509Certificate(block));
}

/** Each end's verdict on the other's certificate: null, or why not, as OpenSSL calls it (`CERT_HAS_EXPIRED`). */
interface HandshakeResult {
  ofServer: string | null;
  /** Null, too, where nobody asks a client for one. */
  ofClient: string | null;
}

/**
 * Has two ends with the same files greet each other within this process, as two nodes do. So the judgement is OpenSSL's own, which
 * Redis has as well: a second one of ours would differ from it in some corner. Names are nothing to nodes.
 *
 * @throws Error for files that no server takes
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
      ofServer: getVerificationError(client),
      ofClient: requestCert ? getVerificationError(serverSocket) : null,
    };
  } finally {
    client.destroy();
    serverStream.destroy();
  }
}

/** Declared as an Error, and a code in truth. */
function getVerificationError({ authorizationError: reason }: TLSSocket): string | null {
  const error: unknown = reason;
  if (error instanceof Error) return error.message;
  return typeof error === "string" ? error : null;
}
