import { createPrivateKey } from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import * as z from "zod";
import { toSingleLine, tryOrNull, VedetteError } from "../../base/errors.ts";
import { validatePassword } from "../../base/password-rules.ts";
import { advise, setting } from "../../base/remedy.ts";
import { parseCertificates } from "../../certificates/certificate-chain.ts";
import { findValidityPeriodProblem, isSignedBy, type PemKeyPair } from "../../certificates/pem.ts";
import { BackupOrigin } from "../../state/backup-origin.ts";
import { parseVersionedManifest } from "./backup-manifest.ts";
import {
  decodeBackupStream,
  WrongAgeKeyError,
  encodeBackupStream,
} from "../store/encoding/backup-encoding.ts";

// Each cluster keeps one file with its passwords and CA in the backup store. See docs/decisions/saved-credentials.md.

/**
 * `passwords` and `ca` are age files in base64, each with a JSON document. They are separate, because on Kubernetes the
 * supervisor has the CA key only in encrypted form.
 */
const credentialsFileSchema = z.object({
  schema: z.literal(1),
  id: z.string(),
  cluster: z.string().transform(toSingleLine),
  origin: BackupOrigin,
  time: z.iso.datetime(),
  passwords: z.base64(),
  ca: z.base64().nullable(),
});
export type CredentialsFile = z.infer<typeof credentialsFileSchema>;

/** Describes the file for `readManifests`. A real one has a few kB. */
export const CREDENTIALS_FILE_KIND = {
  name: "credentials",
  maxBytes: 256 * 1024,
  parse: (text: string): CredentialsFile => parseVersionedManifest(credentialsFileSchema, 1, text),
};

/** Returns the name of a cluster's file, without `.json`. */
export const getCredentialsId = (originId: string): string => `${CREDENTIALS_FILE_KIND.name}-${originId}`;

const savedPasswordsSchema = z.object({
  /** By the names that `listPasswordNames` returns. */
  users: z.record(z.string(), z.string()),
  /** The passwords of `security.users`. */
  additionalUsers: z.array(z.object({ user: z.string(), password: z.string() })).readonly(),
  /** The application's old password, which the nodes accept until the rotation is committed. */
  previous: z.string().nullable(),
});
export type SavedPasswords = z.infer<typeof savedPasswordsSchema>;

const credentialsSchema = z.object({
  passwords: savedPasswordsSchema,
  /** Null unless Vedette has generated the CA. */
  ca: z.object({ cert: z.string(), key: z.string() }).nullable(),
});
export type ClusterCredentials = z.infer<typeof credentialsSchema>;

/** Encrypts one part of a `CredentialsFile`. */
export async function encryptPart(
  value: SavedPasswords | PemKeyPair,
  recipients: readonly string[],
): Promise<string> {
  // `encodeBackupStream` would return the clear text.
  if (recipients.length === 0) throw new Error("credentials cannot be saved without a recipient");
  const text = Readable.from([Buffer.from(JSON.stringify(value))]);
  return (await buffer(await encodeBackupStream(text, { compression: "none", recipients }))).toString(
    "base64",
  );
}

/**
 * Decrypts and validates a file.
 * @param now Unix ms
 * @throws {VedetteError} if no identity matches, or the content is unusable
 */
export async function decryptCredentials(
  { id, passwords, ca }: CredentialsFile,
  identities: readonly string[],
  now: number,
): Promise<ClusterCredentials> {
  const file = `${id}.json`;
  const decrypt = async (part: string): Promise<unknown> => {
    const stored = Readable.from([Buffer.from(part, "base64")]);
    const decoded = await decodeBackupStream(
      stored,
      { file, compression: "none", encryption: "age" },
      identities,
    ).catch((cause: unknown) => {
      // The advice for a backup would be wrong, because this file follows each change of the recipients.
      const problem =
        cause instanceof WrongAgeKeyError
          ? "wrong key: no age identity matches a recipient of the file"
          : "the file is corrupted";
      throw new VedetteError(`decrypting ${file}: ${problem}`, {
        cause: cause instanceof Error ? cause.cause : cause,
        next:
          cause instanceof WrongAgeKeyError
            ? advise`pass the private key for that cluster's last ${setting("backup.recipients")} with --identity`
            : "restore an earlier version of that file",
      });
    });
    // An error of `JSON.parse` would quote the text.
    return buffer(decoded)
      .then((text): unknown => JSON.parse(text.toString()))
      .catch(() => undefined);
  };
  const content = { passwords: await decrypt(passwords), ca: ca === null ? null : await decrypt(ca) };
  return validateCredentials(content, `reading ${file}`, now);
}

/**
 * Checks credentials like any other input, because anyone who can write to the store can forge them.
 * @throws {VedetteError} that quotes no secret
 */
export function validateCredentials(content: unknown, action: string, now: number): ClusterCredentials {
  const { data } = credentialsSchema.safeParse(content);
  const problem = data === undefined ? "the content is corrupted" : findProblem(data, now);
  if (data !== undefined && problem === null) return data;
  throw new VedetteError(`${action}: ${problem}`, {
    next: "restore an earlier version of that file, or omit --credentials-from to generate new passwords and a new CA",
  });
}

function findProblem({ passwords, ca }: ClusterCredentials, now: number): string | null {
  const all = [
    ...Object.values(passwords.users),
    ...passwords.additionalUsers.map(({ password }) => password),
    ...(passwords.previous === null ? [] : [passwords.previous]),
  ];
  if (all.some((password) => tryOrNull(() => validatePassword(password, "")) === null))
    return "a password is empty, or has characters that Sentinel cannot store";
  return ca && findCaProblem(ca, now);
}

/** Accepts only the kind of CA that `createCertificateAuthority` makes, because `issueCertificate` can use no other. */
function findCaProblem({ cert, key }: PemKeyPair, now: number): string | null {
  const [root] = tryOrNull(() => parseCertificates(cert)) ?? [];
  if (root === undefined || !root.ca || !isSignedBy(root, root)) return "the CA certificate is invalid";
  const isUsableKey =
    key.startsWith("-----BEGIN PRIVATE KEY-----") &&
    root.publicKey.asymmetricKeyDetails?.namedCurve === "prime256v1" &&
    tryOrNull(() => root.checkPrivateKey(createPrivateKey(key))) === true;
  if (!isUsableKey) return "the CA key is invalid, or does not match its certificate";
  const problem = findValidityPeriodProblem(root, now);
  return problem && `the CA is unusable: ${problem}`;
}
