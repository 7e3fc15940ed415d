import { once } from "node:events";
import { duplexPair } from "node:stream";
import { connect, createServer, type SecureContextOptions, type TLSSocket } from "node:tls";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { commonName, isSignedBy, whyNotFor, whyNotNow, type Pem } from "./pem.ts";

/** Why nodes could not use certificates that somebody else has issued, and what to do. */
export interface Fault {
  /** The file to change. */
  part: "ca" | "cert" | "key";
  why: string;
  next: string;
}

const ANOTHER = "have one made by your authority, and name the three files that belong together";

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
export async function chainFault(ca: string, pair: Pem, now: number, asked: boolean): Promise<Fault | null> {
  const [trusted, shown] = [certificatesIn(ca), certificatesIn(pair.cert)];
  const [own] = shown;
  if (own === undefined || trusted.length === 0) throw new Error("there is no certificate in it");
  const key = createPrivateKey(pair.key);
  if (!own.checkPrivateKey(key)) {
    if (!shown.some((each) => each.checkPrivateKey(key)))
      return { part: "key", why: "it is not the key of the certificate", next: ANOTHER };
    return {
      part: "cert",
      why: `it begins with the certificate of ${nameOf(own)}, and the key belongs to a later one`,
      next: "put the nodes' own certificate first, and behind it the one that has issued it",
    };
  }
  const early = whyNotNow(own, now);
  if (early !== null) return { part: "cert", why: early, next: ANOTHER };
  const useless = whyNotFor(own, ["serverAuth"]);
  if (useless !== null) return { part: "cert", why: useless, next: ANOTHER };
  const { ofServer, ofClient } = await shakeHands({ ca, ...pair }, asked);
  if (ofServer !== null) return brokenChain(own, shown, trusted, now) ?? refused(ofServer);
  return ofClient === null ? null : notForClients(own, ofClient);
}

/** That one of the authorities in a file on which a certificate rests; the first where it rests on none. */
export function authorityIn(ca: string, cert: string): string {
  const [trusted, shown] = [certificatesIn(ca), certificatesIn(cert)];
  const [own] = shown;
  const last = own && wayUp(own, [...trusted, ...shown]).at(-1);
  return trusted.find((each) => last && each.raw.equals(last.raw))?.toString() ?? ca;
}

/** Public authorities issue no others. Nobody asks for one with `off`, which keeps nobody out who came in before with `optional`. */
function notForClients(own: X509Certificate, code: string): Fault {
  const why = whyNotFor(own, ["clientAuth"]) ?? `nodes would refuse it from one another (${code})`;
  return {
    part: "cert",
    why: `${why}, and nodes show it to one another`,
    next: "set security.clientCertificates: off, and nobody is asked for one; or have one made for clientAuth and serverAuth",
  };
}

function refused(code: string): Fault {
  return { part: "cert", why: `nodes would refuse it from one another (${code})`, next: ANOTHER };
}

/** Where the way from a certificate to an authority that signs itself, and is trusted, ends or is out of date. */
function brokenChain(
  own: X509Certificate,
  shown: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
  now: number,
): Fault | null {
  const path = wayUp(own, [...trusted, ...shown]);
  const last = path.at(-1) ?? own;
  const late = path.find((each) => whyNotNow(each, now) !== null);
  if (late !== undefined)
    return {
      part: trusted.includes(late) ? "ca" : "cert",
      why: `${nameOf(late)} has signed what nodes show, and its own certificate: ${whyNotNow(late, now)}`,
      next: "get the present one from your authority, and put it in the place of the old one",
    };
  if (isRoot(last)) {
    if (trusted.some((each) => each.raw.equals(last.raw))) return null;
    return {
      part: "ca",
      why: `it lacks ${nameOf(last)}, which stands behind what nodes show`,
      next: `put the certificate of ${nameOf(last)} into it`,
    };
  }
  const missing = commonName(last.issuer);
  const why = `${nameOf(last)} was signed by ${missing}, whose certificate is in neither file`;
  if (trusted.some(isRoot))
    return {
      part: "cert",
      why,
      next: `put the certificate of ${missing} into it, behind the nodes' own; or name that authority in security.certificates.ca`,
    };
  return {
    part: "ca",
    why: `${why}: no node would believe another`,
    next: `put the certificate of ${missing} into it: the authority that has signed itself must be there, not only one that it has signed`,
  };
}

/** From a certificate to the last that is there of those that have signed it. */
function wayUp(own: X509Certificate, others: readonly X509Certificate[]): X509Certificate[] {
  const path = [own];
  for (let last = own; !isRoot(last);) {
    const above = others.find((each) => !path.includes(each) && isSignedBy(last, each));
    if (above === undefined) break;
    path.push(above);
    last = above;
  }
  return path;
}

function isRoot(cert: X509Certificate): boolean {
  return isSignedBy(cert, cert);
}

function nameOf({ subject }: X509Certificate): string {
  return commonName(subject);
}

function certificatesIn(text: string): X509Certificate[] {
  const found = text.match(/-----BEGIN ((?:X509 |TRUSTED )?CERTIFICATE)-----[^]+?-----END \1-----/g) ?? [];
  return found.map((each) => new X509Certificate(each));
}

/** Each end's verdict on the other's certificate: null, or why not, as OpenSSL calls it (`CERT_HAS_EXPIRED`). */
interface Opinions {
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
async function shakeHands(files: SecureContextOptions, requestCert: boolean): Promise<Opinions> {
  const [near, far] = duplexPair();
  const server = createServer({ ...files, requestCert, rejectUnauthorized: false });
  const greeted = once(server, "secureConnection") as Promise<[TLSSocket]>;
  const refused = once(server, "tlsClientError").then(([error]) => Promise.reject(error as Error));
  server.emit("connection", far);
  const client = connect({
    ...files,
    socket: near,
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  });
  try {
    const [[other]] = await Promise.all([Promise.race([greeted, refused]), once(client, "secureConnect")]);
    return { ofServer: opinion(client), ofClient: requestCert ? opinion(other) : null };
  } finally {
    client.destroy();
    far.destroy();
  }
}

/** Declared as an Error, and a code in truth. */
function opinion({ authorizationError: why }: TLSSocket): string | null {
  const said: unknown = why;
  if (said instanceof Error) return said.message;
  return typeof said === "string" ? said : null;
}
