import { dirname, join } from "node:path";
import { describeError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { PemKeyPair } from "../../certificates/pem.ts";
import { shouldSaveCredentials } from "../../cluster/recovery/backup-location.ts";
import { getCaFiles, listPasswordNames } from "../../config/settings/security-settings.ts";
import { getBackupStoreLocation, type Topology } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { omitAdoptedCa } from "../../state/adopted-ca.ts";
import { PASSWORD_ROTATION_RECORD } from "../../state/rotation-record.ts";
import { readText } from "../../state/state-files.ts";
import { CREDENTIALS_FAILURE_RECORD } from "../../state/state-records.ts";
import { getClusterBackupOrigin } from "./backup-ownership.ts";
import type { BackupStore } from "../store/backup-store.ts";
import {
  encryptPart,
  getCredentialsId,
  type CredentialsFile,
  type SavedPasswords,
} from "./credentials-format.ts";

/** The keys in the generated Kubernetes TLS Secret with the encrypted CA, and with the recipients that can decrypt it. */
export const ENCRYPTED_CA_KEYS = { ca: "ca.encrypted", recipients: "ca.recipients" } as const;

/** The passwords and the CA that the cluster uses now. */
export interface CurrentCredentials {
  passwords: SavedPasswords;
  /** A string if it is already encrypted. Null if Vedette has not generated it. */
  ca: PemKeyPair | string | null;
}

/**
 * Reads the credentials to save.
 * @throws {VedetteError} if one is unavailable; the file in the store may then have the only copy, and must stay
 */
export async function readCurrentCredentials({
  topology,
  runtime,
  secrets,
}: Context): Promise<CurrentCredentials> {
  // In the first phase, the alternate password is the next one, which no client has yet.
  const isSwitched = async () => (await runtime.store.read(PASSWORD_ROTATION_RECORD))?.phase !== "accept";
  const { passwords, alternatePasswords, additionalPasswords = [] } = secrets;
  const users = listPasswordNames(topology.security).map(({ user, name }): [string, string] => {
    if (passwords?.[user]) return [name, passwords[user]];
    throw new VedetteError(`the password of ${name} is unknown`);
  });
  const { application: alternate = null } = alternatePasswords;
  const previous = alternate !== null && (await isSwitched()) ? alternate : null;
  return {
    passwords: { users: Object.fromEntries(users), additionalUsers: additionalPasswords, previous },
    ca: readCa(topology),
  };
}

function readCa({ security: { tls }, backup }: Topology): CurrentCredentials["ca"] {
  if (tls === null) return null;
  if (tls.providedFiles === null) {
    const files = getCaFiles(tls);
    const [cert, key] = [readText(files.cert), readText(files.key)];
    if (cert !== null && key !== null) return { cert: omitAdoptedCa(tls, cert), key };
    throw new VedetteError(`${cert === null ? files.cert : files.key} is missing`);
  }
  if (tls.secret?.from !== "vedette up") return null;
  const dir = dirname(tls.providedFiles.ca);
  const ca = readText(join(dir, ENCRYPTED_CA_KEYS.ca));
  if (ca !== null && readText(join(dir, ENCRYPTED_CA_KEYS.recipients)) === backup.recipients.join())
    return ca;
  throw new VedetteError(
    formatAdvice(advise`${vedette`up`} has not encrypted the CA for the current backup.recipients`),
  );
}

/**
 * Encrypts the credentials, and replaces the cluster's file in the store.
 * @returns the name and the text of the file
 */
export async function saveCredentials(
  ctx: Context,
  store: BackupStore,
  { passwords, ca }: CurrentCredentials,
): Promise<{ name: string; text: string }> {
  const { name: cluster, backup } = ctx.topology;
  const origin = await getClusterBackupOrigin(ctx);
  if (origin === null) throw new VedetteError("the cluster has no ID, because it has never been started");
  const file: CredentialsFile = {
    schema: 1,
    id: getCredentialsId(origin.id),
    cluster,
    origin,
    time: new Date(ctx.clock.now()).toISOString(),
    passwords: await encryptPart(passwords, backup.recipients),
    ca: ca === null || typeof ca === "string" ? ca : await encryptPart(ca, backup.recipients),
  };
  const [name, text] = [`${file.id}.json`, `${JSON.stringify(file, null, 2)}\n`];
  await store.replace(name, text);
  return { name, text };
}

/** Records why the save to the configured store has failed, for `vedette status`. Null records a success. */
export async function recordSaveOutcome({ topology, runtime }: Context, error: string | null): Promise<void> {
  const failure = error === null ? null : { location: getBackupStoreLocation(topology), error };
  if (failure !== null || (await runtime.store.read(CREDENTIALS_FAILURE_RECORD)) !== null)
    await runtime.store.write(CREDENTIALS_FAILURE_RECORD, failure);
}

/** Saves the credentials to the store of a backup. Only reports a failure, because the data matters more. */
export async function saveCredentialsWithBackup(ctx: Context, store: BackupStore): Promise<void> {
  // Until a restart applies vedette.yaml, it may describe other credentials than those of the nodes.
  if (!shouldSaveCredentials(ctx.topology) || ctx.unapplied !== undefined) return;
  const error = await readCurrentCredentials(ctx)
    .then((current) => saveCredentials(ctx, store, current))
    .then(() => null, describeError);
  if (error !== null) ctx.report(`warning: the passwords and the CA were not saved: ${error}`);
  if (store.location === getBackupStoreLocation(ctx.topology)) await recordSaveOutcome(ctx, error);
}
