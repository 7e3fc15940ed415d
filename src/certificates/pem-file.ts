import { createPrivateKey } from "node:crypto";
import { tryOrNull } from "../base/errors.ts";
import { advise, shell } from "../base/remedy.ts";
import { decodeUserText, UserTextError } from "../base/user-text.ts";
import { parseCertificates, type CertificateProblem } from "./certificate-chain.ts";

type Part = CertificateProblem["part"];

/** The ASN.1 tag of a sequence, with which every DER and PKCS #12 file starts. */
const SEQUENCE_TAG = 0x30;

/** Returns why OpenSSL cannot load one of the user's TLS files, or null if it can. Never quotes the content. */
export function findPemFileProblem(part: Part, file: string, bytes: Buffer): CertificateProblem | null {
  let text: string;
  try {
    text = decodeUserText(bytes);
  } catch (error) {
    if (!(error instanceof UserTextError)) throw error;
    if (bytes[0] !== SEQUENCE_TAG) return { part, reason: error.message, next: error.remedy ?? "" };
    const command = shell`openssl ${part === "key" ? "pkey" : "x509"} -inform DER -in ${file} -out ${`${file}.pem`}`;
    return {
      part,
      reason: "the file is binary (DER or PKCS #12), not PEM",
      next: advise`convert it, for DER with ${command}, and use the new file`,
    };
  }
  // The servers read the file itself, and OpenSSL splits it only at LF.
  if (text.includes("\n") && !bytes.includes("\n"))
    return { part, reason: "the file has CR line ends", next: "save it with LF line ends" };
  return part === "key" ? findKeyProblem(file, text) : findCertificatesProblem(part, text);
}

function findKeyProblem(file: string, text: string): CertificateProblem | null {
  if (/BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: 4,ENCRYPTED/.test(text))
    return {
      part: "key",
      reason: "the private key is encrypted with a passphrase",
      next: advise`decrypt it with ${shell`openssl pkey -in ${file} -out ${`${file}.plain`}`}, and use the new file`,
    };
  if (!/-----BEGIN (?:RSA |EC |DSA )?PRIVATE KEY-----/.test(text))
    return {
      part: "key",
      reason: "the file contains no PEM private key",
      next: "use the certificate's key file",
    };
  if (tryOrNull(() => createPrivateKey(text)) !== null) return null;
  return { part: "key", reason: "the private key is truncated or corrupted", next: "copy the file again" };
}

function findCertificatesProblem(part: Part, text: string): CertificateProblem | null {
  if (!/-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----/.test(text))
    return {
      part,
      reason: "the file contains no PEM certificate",
      next: "use a file with a BEGIN CERTIFICATE line",
    };
  if (tryOrNull(() => parseCertificates(text))?.[0] !== undefined) return null;
  return { part, reason: "a certificate is truncated or corrupted", next: "copy the file again" };
}
