import { isDeepStrictEqual } from "node:util";
import { createRefusalError, UsageError } from "../../../base/errors.ts";
import { advise, setting } from "../../../base/remedy.ts";
import { formatUtcTime } from "../../../base/units.ts";
import { parseCertificates } from "../../../certificates/certificate-chain.ts";
import { getBackupStoreLocation, type Topology } from "../../../config/topology.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { formatOriginName } from "../catalog/backup-ownership.ts";
import { readManifests } from "../catalog/read-manifests.ts";
import { readAgeIdentities } from "../encoding/backup-encoding.ts";
import type { BackupStore } from "../store/backup-store.ts";
import { openBackupStore } from "../store/open-store.ts";
import {
  CREDENTIALS_FILE_KIND,
  decryptCredentials,
  getCredentialsId,
  type ClusterCredentials,
  type CredentialsFile,
} from "./credentials-format.ts";

/** Another cluster's credentials, and what their file claims about them. */
export interface LoadedCredentials {
  credentials: ClusterCredentials;
  source: Pick<CredentialsFile, "cluster" | "origin" | "time">;
  /** False if the name also matches other clusters, which have saved the same credentials. */
  isOnlyMatch: boolean;
}

/**
 * Reads, decrypts and validates the credentials that a cluster has saved. Only lists and reads the store.
 *
 * @param name the cluster's name, with or without the suffix that `formatOriginName` adds
 * @param now Unix ms
 * @throws {VedetteError} if the name selects no credentials or different ones, no identity matches, or the file is unusable
 */
export async function loadSavedCredentials(
  store: BackupStore,
  name: string,
  identities: readonly string[],
  now: number,
): Promise<LoadedCredentials> {
  const action = `reading the passwords and the CA of ${name}`;
  const files = await store.list(getCredentialsId(""));
  const { found, unreadable } = await readManifests(store, files, CREDENTIALS_FILE_KIND);
  const exact = found.filter((file) => formatOriginName(file) === name);
  const matches = exact.length > 0 ? exact : found.filter(({ cluster }) => cluster === name);
  const [newest, ...others] = matches.toSorted((a, b) => b.time.localeCompare(a.time));
  const listFiles = (list: readonly CredentialsFile[]) => list.map(describeSource).join("; ");
  // An unreadable file may belong to any cluster.
  if (exact.length === 0 && unreadable.length > 0)
    throw createRefusalError(
      `${action}: cannot read ${unreadable.map(({ reason }) => reason).join("; ")}`,
      `restore an earlier version of that file in ${store.location}${found.length === 0 ? "" : `, or pass the full name of another cluster: ${listFiles(found)}`}`,
    );
  if (newest === undefined)
    throw createRefusalError(
      `${action}: ${store.location} has none for that cluster`,
      found.length > 0
        ? `pass one of these names to --credentials-from: ${listFiles(found)}`
        : advise`pass the cluster's store with --store; a cluster saves them only if it sets ${setting("backup.recipients")}`,
    );
  const decrypt = (file: CredentialsFile) => decryptCredentials(file, identities, now);
  if (others.length === 0) return { credentials: await decrypt(newest), source: newest, isOnlyMatch: true };
  // A replacement saves the same credentials under its own ID, which must not make a repeated command fail.
  const [credentials = null, ...more] = await Promise.all(
    [newest, ...others].map((file) => decrypt(file).catch(() => null)),
  );
  if (credentials !== null && more.every((each) => isDeepStrictEqual(each, credentials)))
    return { credentials, source: newest, isOnlyMatch: false };
  throw createRefusalError(
    `${action}: ${matches.length} clusters in ${store.location} have that name`,
    `pass one of these names to --credentials-from: ${listFiles(matches)}`,
  );
}

function describeSource({ cluster, origin, time }: LoadedCredentials["source"]): string {
  const name = formatOriginName({ cluster, origin });
  return `${name} (in ${origin.directory} on ${origin.host}, saved ${formatUtcTime(Date.parse(time))})`;
}

/**
 * Loads the credentials that `up --credentials-from` names, on the machine where it was typed, and shows where they come
 * from. Returns null without that option.
 *
 * @param hasClusterId returns true if the cluster that `up` would change has that ID
 */
export async function loadRequestedCredentials(
  { io, options }: Pick<Invocation, "io" | "options">,
  topology: Topology,
  hasClusterId?: (id: string) => Promise<boolean>,
): Promise<ClusterCredentials | null> {
  const { credentialsFrom: name, identity = null, store: location = null } = options;
  if (name === undefined) {
    if (identity === null && location === null) return null;
    throw new UsageError(`--${identity === null ? "store" : "identity"} needs --credentials-from`);
  }
  const identities = readAgeIdentities(topology, identity);
  if (identities.length === 0)
    throw new UsageError(`reading the passwords and the CA of ${name}: no age identity was given`, {
      next: "pass the file with the private key of that cluster's backups (AGE-SECRET-KEY-…) with --identity",
    });
  const cluster = { topology, runtime: { backupHosts: null } }; // no agent runs yet
  const store = await openBackupStore(cluster, location ?? getBackupStoreLocation(topology), process.cwd());
  const { credentials, source, isOnlyMatch } = await loadSavedCredentials(
    store,
    name,
    identities,
    Date.now(),
  );
  // A rehearsal's file that still lists production's hosts would turn off production's backups and alerts.
  if (isOnlyMatch && (await hasClusterId?.(source.origin.id)))
    throw createRefusalError(
      `starting a replacement for ${formatOriginName(source)}: that cluster itself is deployed on these hosts`,
      advise`for a rehearsal or a replacement, list other machines in ${setting("hosts")}; to start or change that cluster, omit --credentials-from`,
    );
  io.log(`using the credentials of ${describeSource(source)}`);
  // Show every certificate, because the nodes trust all that the file has.
  for (const { fingerprint256 } of parseCertificates(credentials.ca?.cert ?? ""))
    io.log(`  SHA-256 fingerprint of the CA: ${fingerprint256}`);
  return credentials;
}
