import { join } from "node:path";
import { authorityIn } from "../../certificates/chain.ts";
import {
  certificateFacts,
  isDue,
  lacking,
  isServers,
  whyUnfit,
  type CertificateFacts,
  type Pem,
} from "../../certificates/pem.ts";
import type { CertificateSeen } from "../runtime.ts";
import { explain, VedetteError } from "../../errors.ts";
import { CONSOLE, isPrivate } from "../../topology/console.ts";
import { PROXY } from "../../topology/proxy.ts";
import { certificateNames, consoleNames, proxyNames } from "../../topology/certificate-names.ts";
import { allNodes, type Topology } from "../../topology/model.ts";
import { tlsFilesOf, type TlsFiles, type TlsSettings } from "../../topology/security.ts";
import { ownAddresses } from "../own-addresses.ts";
import { makeDir, readText, replaceFile } from "./files.ts";
import { assertOwn } from "./own-certificates.ts";
import { DAY_MS } from "../../topology/units.ts";

const AUTHORITY_DAYS = 3650;
const CERTIFICATE_DAYS = 365;

/** The authority's, the client's and those of all nodes; null for a cluster without TLS. */
export function readCertificates(topology: Topology): CertificateSeen[] | null {
  const { tls } = topology.security;
  if (tls === null) return null;
  const files = owners(topology).map(({ who }) => ({ who, file: tlsFilesOf(tls, who).cert }));
  const all = [{ who: "authority", file: tlsFilesOf(tls, "client").ca }, ...files];
  const once = all.filter(({ file }, at) => all.findIndex((each) => each.file === file) === at);
  return once.flatMap(({ who, file }) => {
    const text = readText(file);
    if (text === null) return [];
    const cert = who === "authority" && tls.own !== null ? readText(tls.own.cert) : null;
    return [{ who, file, ...factsOf(file, text, cert) }];
  });
}

/**
 * Makes what is missing, ends soon or lacks a name; `renew` makes all anew, but for the authority. The user's own are looked at.
 *
 * @param note told what is wrong with those, and keeps nobody from starting
 * @returns whose certificates are new
 */
export async function makeCertificates(
  topology: Topology,
  now: number,
  { renew = false, note = () => {} }: { renew?: boolean; note?: (line: string) => void } = {},
): Promise<string[]> {
  const { tls } = topology.security;
  if (tls === null) return [];
  if (tls.own !== null) {
    await assertOwn(topology, now, note);
    return [];
  }
  const wanted = owners(topology).filter(({ who, hosts }) => renew || !isFit(tls, who, hosts, now));
  if (wanted.length === 0) return [];
  makeDir(tls.dir);
  const { issue } = await import("../../certificates/authority.ts");
  const authority = await authorityOf(topology, tls, now);
  for (const { who, hosts } of wanted) {
    const span = { from: now, until: now + CERTIFICATE_DAYS * DAY_MS };
    const files = tlsFilesOf(tls, who);
    writePair(files, await issue(authority, { name: `${topology.name} ${who}`, hosts, ...span }));
  }
  return wanted.map(({ who }) => who);
}

async function authorityOf({ name }: Topology, tls: TlsSettings, now: number): Promise<Pem> {
  const files = { cert: tlsFilesOf(tls, "client").ca, key: join(tls.dir, "ca.key") };
  const [cert, key] = [readText(files.cert), readText(files.key)];
  if (cert !== null && key !== null) return { cert, key };
  if (cert !== null)
    throw new VedetteError(`making certificates of ${name}: the authority's key ${files.key} is not here`, {
      next: "bring it back from where it is kept; or vedette down, move its directory away, then vedette up: everybody then needs the new ca.crt",
    });
  if (key !== null || readText(tlsFilesOf(tls, "client").cert) !== null)
    throw new VedetteError(`making certificates of ${name}: ${files.cert} is not here, which clients trust`, {
      next: `put it back (every client has a copy); or move ${tls.dir} away, then vedette restart --all-at-once: everybody needs the new ca.crt then`,
    });
  const { makeAuthority } = await import("../../certificates/authority.ts");
  const made = await makeAuthority({ name: `${name} CA`, from: now, until: now + AUTHORITY_DAYS * DAY_MS });
  writePair(files, made);
  return made;
}

/** The key first: a certificate without its key would be taken for one that is ready. */
function writePair(files: Pick<TlsFiles, "cert" | "key">, { cert, key }: Pem): void {
  replaceFile(files.key, key);
  replaceFile(files.cert, cert);
}

function isFit(tls: TlsSettings, who: string, hosts: readonly string[], now: number): boolean {
  const files = tlsFilesOf(tls, who);
  const [ca, cert, key] = [readText(files.ca), readText(files.cert), readText(files.key)];
  if (ca === null || cert === null || key === null) return false;
  try {
    const client = hosts.length === 0;
    if (client && isServers(cert)) return false; // as they were made once
    const facts = certificateFacts(cert);
    if (isDue(facts.until, now) || lacking(facts, hosts).length > 0) return false;
    return whyUnfit(ca, { cert, key }, now, client) === null;
  } catch {
    return false; // not a certificate: half a file, or another one's
  }
}

/** A client's certificate names nobody: whoever has its key may come from anywhere. */
function owners(topology: Topology): { who: string; hosts: string[] }[] {
  const nodes = allNodes(topology).map((node) => ({ who: node.id, hosts: certificateNames(topology, node) }));
  const proxy = topology.proxy === null ? [] : [{ who: PROXY, hosts: proxyNames(topology, topology.proxy) }];
  const page =
    topology.console === null || isPrivate(topology.console)
      ? []
      : [{ who: CONSOLE, hosts: consoleNames(topology, topology.console, ownAddresses()) }];
  return [...nodes, ...proxy, ...page, { who: "client", hosts: [] }];
}

/** @param signed of several authorities in a file the one is meant that this certificate rests on */
function factsOf(file: string, text: string, signed: string | null): CertificateFacts {
  try {
    return certificateFacts(signed === null ? text : authorityIn(text, signed));
  } catch (cause) {
    throw new VedetteError(`reading the certificate ${file}: ${explain(cause)}`, {
      next: "it must be a PEM file; `vedette certs renew` makes those of Vedette anew",
    });
  }
}
