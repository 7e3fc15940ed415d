import { join } from "node:path";
import { findTrustAnchor } from "../../certificates/certificate-chain.ts";
import {
  parseCertificateInfo,
  isRenewalDue,
  findHostsMissingFromCertificate,
  canActAsServer,
  findKeyPairProblem,
  type CertificateInfo,
  type PemKeyPair,
} from "../../certificates/pem.ts";
import type { CertificateStatus } from "../runtime.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { CONSOLE_ID, isConsoleOnLoopback } from "../../config/settings/console-settings.ts";
import { PROXY_ID } from "../../config/settings/proxy-settings.ts";
import {
  listNodeCertificateNames,
  listConsoleCertificateNames,
  listProxyCertificateNames,
} from "../../config/certificate-names.ts";
import { listAllNodes, type Topology } from "../../config/topology.ts";
import { getTlsFiles, type TlsFiles, type TlsSettings } from "../../config/settings/security-settings.ts";
import { listHostAddresses } from "../host-addresses.ts";
import { createPrivateDir, readText, replaceFile } from "../../state/state-files.ts";
import { assertUserCertificatesValid } from "./user-certificates.ts";
import { DAY_MS } from "../../base/units.ts";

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
  const all = [{ who: "ca", file: getTlsFiles(tls, "client").ca }, ...files];
  const unique = all.filter(({ file }, index) => all.findIndex((each) => each.file === file) === index);
  return unique.flatMap(({ who, file }) => {
    const text = readText(file);
    if (text === null) return [];
    const cert = who === "ca" && tls.providedFiles !== null ? readText(tls.providedFiles.cert) : null;
    return [{ owner: who, file, ...parseCertificateFile(file, text, cert) }];
  });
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
    return [];
  }
  const toIssue = listCertificateOwners(topology).filter(
    ({ owner, hosts }) => renew || !isCertificateUsable(tls, owner, hosts, now),
  );
  if (toIssue.length === 0) return [];
  createPrivateDir(tls.dir);
  const { issueCertificate } = await import("../../certificates/certificate-authority.ts");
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
  const files = { cert: getTlsFiles(tls, "client").ca, key: join(tls.dir, "ca.key") };
  const [cert, key] = [readText(files.cert), readText(files.key)];
  if (cert !== null && key !== null) return { cert, key };
  if (cert !== null)
    throw new VedetteError(`generating certificates for ${name}: the CA key ${files.key} is missing`, {
      next: "restore the key from where you keep it. Or, to create a new CA, run `vedette down`, move the key's directory away, and run `vedette up`; all clients then need the new ca.crt",
    });
  if (key !== null || readText(getTlsFiles(tls, "client").cert) !== null)
    throw new VedetteError(
      `generating certificates for ${name}: the CA certificate ${files.cert}, which clients trust, is missing`,
      {
        next: `restore the file (every client has a copy). Or, to create a new CA, move ${tls.dir} away and run \`vedette restart --all-at-once\`; all clients then need the new ca.crt`,
      },
    );
  const { createCertificateAuthority } = await import("../../certificates/certificate-authority.ts");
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

/**
 * Parses a PEM certificate.
 * @param issuedCert if set, `text` is a CA bundle, and the CA that issued this certificate is selected from
 *   it
 */
function parseCertificateFile(file: string, text: string, issuedCert: string | null): CertificateInfo {
  try {
    return parseCertificateInfo(issuedCert === null ? text : findTrustAnchor(text, issuedCert));
  } catch (cause) {
    throw new VedetteError(`reading the certificate ${file}: ${describeError(cause)}`, {
      next: "make sure that the file is in PEM format; for certificates that Vedette generated, run `vedette certs renew`",
    });
  }
}
