import { X509Certificate } from "node:crypto";
import { checkServerIdentity, type ConnectionOptions } from "node:tls";
import { tryOrNull } from "../../../base/errors.ts";
import { hasSameCertificateOwner, tryParseCertificate } from "../../../certificates/pem.ts";
import type { Topology } from "../../../config/topology.ts";
import { readText, replaceFileIfChanged } from "../../../state/state-files.ts";
import { getStatePaths } from "../../../state/state-paths.ts";

/** More than the previous certificate is remembered, because the nodes may have missed a renewal. */
const MAX_KNOWN_CERTIFICATES = 10;

/**
 * Returns the identity check for a server whose certificate the CA has signed. A supplied certificate need not
 * list the nodes' addresses, and during a renewal the nodes serve an older or a newer one than this process has
 * loaded. The check therefore accepts a certificate that matches the host, has the same owner as the loaded or
 * the current certificate, or is one of the cluster's earlier certificates.
 *
 * @param loaded null if the file was missing or invalid
 * @param file the file from which `loaded` was read
 * @param knownFile the file that `rememberSuppliedCertificate` writes, or null if this process has none
 */
export function createServerIdentityCheck(
  loaded: X509Certificate | null,
  file: string,
  knownFile: string | null,
): ConnectionOptions["checkServerIdentity"] {
  return (host, peer) => {
    const mismatch = loaded?.raw.equals(peer.raw) ? undefined : checkServerIdentity(host, peer);
    if (mismatch === undefined) return undefined;
    const served = new X509Certificate(peer.raw);
    const isOwn = [loaded, readCertificate(file)].some((own) => own && hasSameCertificateOwner(own, served));
    const isKnown = knownFile !== null && readFingerprints(knownFile).includes(served.fingerprint256);
    return isOwn || isKnown ? undefined : mismatch;
  };
}

/**
 * Records the fingerprint of the supplied certificate, so that Vedette still recognizes the nodes that serve it
 * after the file is replaced. Does nothing if the certificates are generated or the file is invalid.
 */
export function rememberSuppliedCertificate(topology: Topology): void {
  const file = topology.security.tls?.providedFiles?.cert;
  const certificate = file === undefined ? null : readCertificate(file);
  if (certificate === null) return;
  const { knownCertificates } = getStatePaths(topology);
  const fingerprints = new Set([certificate.fingerprint256, ...readFingerprints(knownCertificates)]);
  const kept = [...fingerprints].slice(0, MAX_KNOWN_CERTIFICATES);
  replaceFileIfChanged(knownCertificates, `${kept.join("\n")}\n`);
}

// The readers do not throw, because an exception in an identity check would end the process.
function readCertificate(file: string): X509Certificate | null {
  return tryParseCertificate(tryOrNull(() => readText(file)) ?? "");
}

function readFingerprints(file: string): string[] {
  return (tryOrNull(() => readText(file)) ?? "").split("\n").filter((line) => line !== "");
}
