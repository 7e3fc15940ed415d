import { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { checkServerIdentity } from "node:tls";
import { describeError, VedetteError, UsageError } from "../../../base/errors.ts";
import { formatAdvice } from "../../../base/program-name.ts";
import { advise, setting, vedette } from "../../../base/remedy.ts";
import { DAY_MS } from "../../../base/units.ts";
import { readUserBytes } from "../../../base/user-files.ts";
import { UserTextError } from "../../../base/user-text.ts";
import {
  describeCertificateChain,
  parseCertificates,
  findTrustAnchor,
  findCertificateChainProblem,
  type CertificateProblem,
} from "../../../certificates/certificate-chain.ts";
import { getChainExpiry } from "../../../certificates/certificate-expiry.ts";
import {
  parseCertificateInfo,
  isRenewalDue,
  findHostsMissingFromCertificate,
  canActAsServer,
  findKeyPairProblem,
  type PemKeyPair,
} from "../../../certificates/pem.ts";
import {
  listNodeCertificateNames,
  listConsoleCertificateNames,
  listProxyCertificateNames,
} from "../../../config/certificate-names.ts";
import { formatList } from "../../../cluster/cluster-view.ts";
import { CONSOLE_ID, isConsoleOnLoopback } from "../../../config/settings/console-settings.ts";
import { PROXY_ID } from "../../../config/settings/proxy-settings.ts";
import {
  getCaFiles,
  getTlsFiles,
  type TlsFiles,
  type TlsSettings,
  describeTlsFileLocation,
} from "../../../config/settings/security-settings.ts";
import { listAllNodes, type Topology } from "../../../config/topology.ts";
import { createPrivateDir, readText, replaceFile } from "../../../state/state-files.ts";
import { readStateDirMarker } from "../../../state/state-marker.ts";
import { getStatePaths } from "../../../state/state-paths.ts";
import { listHostAddresses } from "../../shared/os/host-addresses.ts";
import { rememberSuppliedCertificate } from "./server-identity.ts";
import type { CertificateStatus } from "../../runtime.ts";
import { findPemFileProblem } from "../../../certificates/pem-file.ts";

const CA_VALIDITY_DAYS = 3650;
const CERTIFICATE_VALIDITY_DAYS = 365;

/** Reads the CA, client and server certificates of a cluster. Returns null if TLS is disabled. */
export function readCertificates(topology: Topology): CertificateStatus[] | null {
  const { tls } = topology.security;
  if (tls === null) return null;
  const files = listCertificateOwners(topology).map(({ owner }) => ({
    who: owner,
    file: getTlsFiles(tls, owner).cert,
  }));
  const caFile = getTlsFiles(tls, "client").ca;
  const ca = readText(caFile);
  const trusted = parseCertificateFile(caFile, () => parseCertificates(ca ?? ""));
  const describe = (owner: string, file: string, pem: string): CertificateStatus =>
    parseCertificateFile(file, () => {
      const chain = describeCertificateChain(parseCertificates(pem), trusted);
      return { owner, file, ...parseCertificateInfo(pem), notAfter: getChainExpiry(chain), chain };
    });
  const unique = files.filter(({ file }, index) => files.findIndex((each) => each.file === file) === index);
  const leaves = unique.flatMap(({ who, file }) => {
    const text = readText(file);
    return text === null ? [] : [describe(who, file, text)];
  });
  if (ca === null) return leaves;
  const supplied = tls.providedFiles && readText(tls.providedFiles.cert);
  return [describe("ca", caFile, supplied === null ? ca : findTrustAnchor(ca, supplied)), ...leaves];
}

/**
 * Issues the certificates that are missing, expire soon or lack a host name. With `renew`, reissues all
 * except the CA. User-supplied certificates are only validated.
 *
 * @param onWarning receives warnings about user-supplied certificates that do not prevent a start
 * @returns the owners of the newly issued certificates
 */
export async function ensureCertificates(
  topology: Topology,
  now: number,
  { renew = false, onWarning = () => {} }: { renew?: boolean; onWarning?: (line: string) => void } = {},
): Promise<string[]> {
  const { tls } = topology.security;
  if (tls === null) return [];
  if (tls.providedFiles !== null) {
    await assertUserCertificatesValid(topology, now, onWarning);
    rememberSuppliedCertificate(topology);
    return [];
  }
  const toIssue = listCertificateOwners(topology).filter(
    ({ owner, hosts }) => renew || !isCertificateUsable(tls, owner, hosts, now),
  );
  if (toIssue.length === 0) return [];
  createPrivateDir(tls.dir);
  const { issueCertificate } = await import("../../../certificates/certificate-authority.ts");
  const ca = await loadOrCreateCa(topology, tls, now);
  for (const { owner, hosts } of toIssue) {
    const validity = { notBefore: now, notAfter: now + CERTIFICATE_VALIDITY_DAYS * DAY_MS };
    const files = getTlsFiles(tls, owner);
    writeKeyPair(
      files,
      await issueCertificate(ca, { name: `${topology.name} ${owner}`, hosts, ...validity }),
    );
  }
  return toIssue.map(({ owner }) => owner);
}

async function loadOrCreateCa({ name }: Topology, tls: TlsSettings, now: number): Promise<PemKeyPair> {
  const files = getCaFiles(tls);
  const [cert, key] = [readText(files.cert), readText(files.key)];
  if (cert !== null && key !== null) return { cert, key };
  if (cert !== null)
    throw new VedetteError(`generating certificates for ${name}: the CA key ${files.key} is missing`, {
      next: advise`restore the key from where you keep it. Or, to create a new CA, run ${vedette`down`}, move the key's directory away, and run ${vedette`up`}; all clients then need the new ca.crt`,
    });
  if (key !== null || readText(getTlsFiles(tls, "client").cert) !== null)
    throw new VedetteError(
      `generating certificates for ${name}: the CA certificate ${files.cert}, which clients trust, is missing`,
      {
        next: advise`restore the file (every client has a copy). Or, to create a new CA, move ${tls.dir} away and run ${vedette`restart --all-at-once`}; all clients then need the new ca.crt`,
      },
    );
  const { createCertificateAuthority } = await import("../../../certificates/certificate-authority.ts");
  const created = await createCertificateAuthority({
    name: `${name} CA`,
    notBefore: now,
    notAfter: now + CA_VALIDITY_DAYS * DAY_MS,
  });
  writeKeyPair(files, created);
  return created;
}

/** Writes the key before the certificate, because a certificate without its key would look ready to use. */
function writeKeyPair(files: Pick<TlsFiles, "cert" | "key">, { cert, key }: PemKeyPair): void {
  replaceFile(files.key, key);
  replaceFile(files.cert, cert);
}

function isCertificateUsable(
  tls: TlsSettings,
  owner: string,
  hosts: readonly string[],
  now: number,
): boolean {
  const files = getTlsFiles(tls, owner);
  const [ca, cert, key] = [readText(files.ca), readText(files.cert), readText(files.key)];
  if (ca === null || cert === null || key === null) return false;
  try {
    const isClient = hosts.length === 0;
    // older versions issued client certificates that were also valid for servers
    if (isClient && canActAsServer(cert)) return false;
    const facts = parseCertificateInfo(cert);
    if (isRenewalDue(facts.notAfter, now) || findHostsMissingFromCertificate(facts, hosts).length > 0)
      return false;
    return findKeyPairProblem(ca, { cert, key }, now, isClient) === null;
  } catch {
    return false; // truncated file, or not a certificate
  }
}

/**
 * Lists each certificate owner with its host names. The client certificate has none, because clients may
 * connect from anywhere.
 */
function listCertificateOwners(topology: Topology): { owner: string; hosts: string[] }[] {
  const nodes = listAllNodes(topology).map((node) => ({
    owner: node.id,
    hosts: listNodeCertificateNames(topology, node),
  }));
  const proxy =
    topology.proxy === null
      ? []
      : [{ owner: PROXY_ID, hosts: listProxyCertificateNames(topology, topology.proxy) }];
  const webConsole =
    topology.console === null || isConsoleOnLoopback(topology.console)
      ? []
      : [
          {
            owner: CONSOLE_ID,
            hosts: listConsoleCertificateNames(topology, topology.console, listHostAddresses()),
          },
        ];
  return [...nodes, ...proxy, ...webConsole, { owner: "client", hosts: [] }];
}

/** Returns the result of `parse`, and names the file if it throws. */
function parseCertificateFile<T>(file: string, parse: () => T): T {
  try {
    return parse();
  } catch (cause) {
    throw new VedetteError(`reading the certificate ${file}: ${describeError(cause)}`, {
      next: advise`make sure that the file is in PEM format; for certificates that Vedette generated, run ${vedette`certs renew`}`,
    });
  }
}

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
      const file = providedFiles[part];
      if (!existsSync(file))
        return toBlockingProblem({
          part,
          reason: "the file does not exist",
          next: advise`provide the file, or remove ${setting("security.certificates")} to use generated certificates`,
        });
      const bytes = readUserBytes(file);
      const fault = findPemFileProblem(part, file, bytes);
      if (fault !== null) return toBlockingProblem(fault);
      texts[part] = bytes.toString(); // with its BOM and line ends, as the servers read it
    } catch (error) {
      return toBlockingProblem({
        part,
        reason: describeError(error),
        next: (error instanceof UserTextError ? error.remedy : null) ?? "make the file readable by your user",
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
  // Service addresses are unknown when the certificate is requested, so clients verify a fixed name instead.
  if (tls.secret !== undefined) return [];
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
    onWarning(
      `warning: ${location}: ${reason}, so clients that verify hostnames will reject it; ${formatAdvice(next)}`,
    );
  }
}

/**
 * Finds node addresses that the certificate does not cover, matching as clients do (including wildcards such
 * as `*.example.com`).
 *
 * Nodes do not verify host names, so a host name that a renewed certificate omits does not block a node that
 * already ran with these files.
 */
function findMissingHostNames(
  topology: Topology,
  text: string,
  { cert }: TlsFiles,
): Pick<UserCertificateProblem, "reason" | "next" | "blocksStart">[] {
  const certificate = new X509Certificate(text).toLegacyObject();
  const marker = readStateDirMarker(getStatePaths(topology));
  const previousNodes = marker?.tls?.cert === cert ? marker.nodes : [];
  const uncovered = listAllNodes(topology).flatMap(({ id, host, connectAddress }) => {
    const missing = [...new Set([host, connectAddress.host])].filter(
      (name) => checkServerIdentity(name, certificate) !== undefined,
    );
    const isNew = !previousNodes.some((node) => node.id === id && node.host === host);
    return missing.length === 0 ? [] : [{ id, names: missing.join(" and "), isNew }];
  });
  return [...new Set(uncovered.map(({ names }) => names))].map((names) => {
    const nodes = uncovered.filter((node) => node.names === names);
    return {
      reason: `the certificate is not valid for ${names}, where clients reach ${formatList(nodes.map(({ id }) => id))}`,
      next: advise`issue a certificate that covers all node names and addresses, or remove ${setting("security.certificates")}`,
      blocksStart: nodes.some(({ isNew }) => isNew),
    };
  });
}
