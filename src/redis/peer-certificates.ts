import { X509Certificate } from "node:crypto";
import type { ConnectionOptions, DetailedPeerCertificate, TLSSocket } from "node:tls";
import { tryOrNull } from "../base/errors.ts";
import { describeCertificateChain, parseCertificates } from "../certificates/certificate-chain.ts";
import type { CertificateChain } from "../certificates/certificate-expiry.ts";

/** The chains that each set of TLS options has seen, by the peer's fingerprints. Building one takes milliseconds. */
const chainCache = new WeakMap<ConnectionOptions, Map<string, CertificateChain>>();

/**
 * Returns the certificate chain that the peer presented in the handshake, completed from the CA file. Returns null
 * if the socket is closed.
 */
export function readPeerCertificateChain(socket: TLSSocket, tls: ConnectionOptions): CertificateChain | null {
  const peers: DetailedPeerCertificate[] = [];
  let peer: DetailedPeerCertificate | null | undefined = socket.getPeerCertificate(true);
  // A root CA is its own issuer.
  for (; peer?.raw !== undefined && !peers.includes(peer); peer = peer.issuerCertificate) peers.push(peer);
  if (peers.length === 0) return null;
  const chains = chainCache.get(tls) ?? new Map<string, CertificateChain>();
  const key = peers.map(({ fingerprint256 }) => fingerprint256).join(" ");
  const chain =
    chains.get(key) ??
    describeCertificateChain(
      peers.map(({ raw }) => new X509Certificate(raw)),
      tryOrNull(() => parseCertificates([tls.ca ?? ""].flat().join("\n"))) ?? [],
    );
  chainCache.set(tls, chains.set(key, chain));
  return chain;
}
