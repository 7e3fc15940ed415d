import { X509Certificate } from "node:crypto";
import { checkServerIdentity } from "node:tls";
import {
  findCertificateChainProblem,
  type CertificateProblem,
} from "../../certificates/certificate-chain.ts";
import { describeError, UsageError } from "../../base/errors.ts";
import { listAllNodes, type Topology } from "../../config/topology.ts";
import { describeTlsFileLocation, type TlsFiles } from "../../config/settings/security-settings.ts";
import { readText } from "../../state/state-files.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { readStateDirMarker } from "../../state/state-marker.ts";

/** A problem with the user-supplied certificates. */
export interface UserCertificateProblem extends CertificateProblem {
  file: string;
  /** True if the problem prevents the cluster from starting. */
  blocksStart: boolean;
}

/**
 * Validates the user-supplied certificates. Returns the first problem that prevents connections between
 * nodes, or else all missing host names, which affect clients.
 */
export async function checkUserCertificates(
  topology: Topology,
  now: number,
): Promise<UserCertificateProblem[]> {
  const { tls } = topology.security;
  if (tls?.providedFiles == null) return [];
  const { providedFiles } = tls;
  const toBlockingProblem = (fault: CertificateProblem) => [
    { ...fault, file: providedFiles[fault.part], blocksStart: true },
  ];
  const texts = { ca: "", cert: "", key: "" };
  for (const part of ["ca", "cert", "key"] as const) {
    try {
      const text = readText(providedFiles[part]);
      if (text === null)
        return toBlockingProblem({
          part,
          reason: "the file does not exist",
          next: "provide the file, or remove security.certificates to use generated certificates",
        });
      texts[part] = text;
    } catch (error) {
      return toBlockingProblem({
        part,
        reason: describeError(error),
        next: "make the file readable by your user",
      });
    }
  }
  try {
    const fault = await findCertificateChainProblem(texts.ca, texts, now, tls.clients !== "off");
    if (fault !== null) return toBlockingProblem(fault);
  } catch (error) {
    const next = "provide the CA, certificate and key as PEM files, and the key without a passphrase";
    return toBlockingProblem({ part: "cert", reason: describeError(error), next });
  }
  return findMissingHostNames(topology, texts.cert, providedFiles).map((fault) => ({
    ...fault,
    part: "cert",
    file: providedFiles.cert,
  }));
}

/**
 * Validates the user-supplied certificates before a start.
 * @param onWarning receives warnings that do not prevent the start
 * @throws {UsageError} if a problem prevents the start
 */
export async function assertUserCertificatesValid(
  topology: Topology,
  now: number,
  onWarning: (line: string) => void,
): Promise<void> {
  const { tls } = topology.security;
  const action = `reading security.certificates of ${topology.name}`;
  for (const { file, reason, next, blocksStart } of await checkUserCertificates(topology, now)) {
    const location = tls === null ? file : describeTlsFileLocation(tls, file);
    if (blocksStart) throw new UsageError(`${action}: ${location}: ${reason}`, { next });
    onWarning(`${location}: ${reason}, so clients that verify hostnames will reject it; ${next}`);
  }
}

/**
 * Finds node addresses that the certificate does not cover, matching as clients do (including wildcards such
 * as `*.example.com`).
 *
 * Nodes do not verify host names, so a name lost in a renewal does not block a node that already ran with
 * these files.
 */
function findMissingHostNames(
  topology: Topology,
  text: string,
  { cert }: TlsFiles,
): Pick<UserCertificateProblem, "reason" | "next" | "blocksStart">[] {
  const certificate = new X509Certificate(text).toLegacyObject();
  const marker = readStateDirMarker(getStatePaths(topology));
  const key = topology.runtime === "kubernetes" ? "kubernetes.tlsSecret" : "security.certificates";
  const previousNodes = marker?.tls?.cert === cert ? marker.nodes : [];
  return listAllNodes(topology).flatMap(({ id, host, connectAddress }) => {
    const missing = [...new Set([host, connectAddress.host])].filter(
      (name) => checkServerIdentity(name, certificate) !== undefined,
    );
    if (missing.length === 0) return [];
    return {
      reason: `the certificate is not valid for ${missing.join(" and ")}, where clients reach ${id}`,
      next: `issue a certificate that covers all node names and addresses, or remove ${key}`,
      blocksStart: !previousNodes.some((node) => node.id === id && node.host === host),
    };
  });
}
