import { rmSync } from "node:fs";
import { join } from "node:path";
import { parseCertificates } from "../certificates/certificate-chain.ts";
import { getTlsFiles, type TlsSettings } from "../config/settings/security-settings.ts";
import { readText, replaceFile, replaceFileIfChanged } from "./state-files.ts";

// During an adoption, the cluster also trusts the CAs of the old deployment. They are appended to a generated `ca.crt`,
// which every process and client reads. A supplied CA file is never changed, so only its copies get them.

const getAdoptedCaFile = ({ dir }: TlsSettings) => join(dir, "adopted-ca.crt");

/** Returns the CA certificates that the cluster trusts only for an adoption, in PEM format, or "". */
function readAdoptedCa(tls: TlsSettings): string {
  return readText(getAdoptedCaFile(tls)) ?? "";
}

/** Returns the content of the cluster's CA file without the CAs of an adoption. */
export function omitAdoptedCa(tls: TlsSettings, ca: string): string {
  return tls.providedFiles === null ? ca.replace(readAdoptedCa(tls), "") : ca;
}

/** Returns the content of the cluster's CA file with the CAs of an adoption. */
export function addAdoptedCa(tls: TlsSettings, ca: string): string {
  const adopted = readAdoptedCa(tls);
  return ca.includes(adopted) ? ca : `${ca}${ca.endsWith("\n") ? "" : "\n"}${adopted}`;
}

/**
 * Replaces the CAs that the cluster trusts for an adoption. Can be repeated after an interruption.
 * @param pem null to trust none
 */
export function writeAdoptedCa(tls: TlsSettings, pem: string | null): void {
  const { ca: caFile } = getTlsFiles(tls, "client");
  const isGenerated = tls.providedFiles === null;
  const own = omitAdoptedCa(tls, readText(caFile) ?? "");
  const known = parseCertificates(own).map(({ fingerprint256 }) => fingerprint256);
  const added = parseCertificates(pem ?? "").filter(({ fingerprint256 }) => !known.includes(fingerprint256));
  // In this order, `ca.crt` never has an addition that the other file does not identify.
  if (isGenerated) replaceFileIfChanged(caFile, own);
  if (added.length === 0) return rmSync(getAdoptedCaFile(tls), { force: true });
  replaceFile(getAdoptedCaFile(tls), added.map((each) => each.toString()).join(""));
  if (isGenerated) replaceFile(caFile, addAdoptedCa(tls, own));
}
