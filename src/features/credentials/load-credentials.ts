import { isDeepStrictEqual } from "node:util";
import { createRefusalError, UsageError } from "../../base/errors.ts";
import { advise, setting } from "../../base/remedy.ts";
import { formatUtcTime } from "../../base/units.ts";
import { parseCertificates } from "../../certificates/certificate-chain.ts";
import { assertFileMatchesCluster, SEPARATION_ADVICE } from "../../cluster/changes/protections.ts";
import { getBackupStoreLocation, type Topology } from "../../config/topology.ts";
import type { Invocation } from "../../terminal/command.ts";
import type { ExistingCluster } from "../lifecycle/existing-cluster.ts";
import { formatOriginName } from "../../data/catalog/backup-ownership.ts";
import { readManifests } from "../../data/catalog/read-manifests.ts";
import { readAgeIdentities } from "../../data/store/encoding/backup-encoding.ts";
import type { BackupStore } from "../../data/store/backup-store.ts";
import { openBackupStore } from "../../data/store/open-store.ts";
import {
  CREDENTIALS_FILE_KIND,
  decryptCredentials,
  getCredentialsId,
  type ClusterCredentials,
  type CredentialsFile,
} from "../../data/catalog/credentials-format.ts";

/** Another cluster's credentials, and what their file claims about them. */
export interface LoadedCredentials {
  credentials: ClusterCredentials;
  source: Pick<CredentialsFile, "cluster" | "origin" | "time">;
}

/**
 * Reads, decrypts and validates the credentials that a cluster has saved. Only lists and reads the store.
 *
 * @param name the cluster's name, with or without the suffix that `formatOriginName` adds
 * @param now Unix ms
 * @param checkMatches receives the clusters that the name selects, before any file is decrypted
 * @throws {VedetteError} if the name selects no credentials or different ones, no identity matches, or the file is unusable
 */
export async function loadSavedCredentials(
  store: BackupStore,
  name: string,
  identities: readonly string[],
  now: number,
  checkMatches: (matches: readonly LoadedCredentials["source"][]) => void = () => {},
): Promise<LoadedCredentials> {
  const action = `reading the passwords and the CA of ${name}`;
  const files = await store.list(getCredentialsId(""));
  const { found, unreadable } = await readManifests(store, files, CREDENTIALS_FILE_KIND);
  const exact = found.filter((file) => formatOriginName(file) === name);
  const matches = exact.length > 0 ? exact : found.filter(({ cluster }) => cluster === name);
  checkMatches(matches);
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
  if (others.length === 0) return { credentials: await decrypt(newest), source: newest };
  // A replacement or a promoted standby saves the same credentials under its own ID.
  const [credentials = null, ...more] = await Promise.all(
    [newest, ...others].map((file) => decrypt(file).catch(() => null)),
  );
  if (credentials !== null && more.every((each) => isDeepStrictEqual(each, credentials)))
    return { credentials, source: newest };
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
 * @param readExisting reads the cluster that `up` would change
 * @throws {VedetteError} if that cluster is not a replacement, as when a rehearsal's file still selects production
 */
export async function loadRequestedCredentials(
  { io, options }: Pick<Invocation, "io" | "options">,
  topology: Topology,
  readExisting: () => Promise<ExistingCluster>,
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
  const { ids, protections } = await readExisting();
  const { credentials, source } = await loadSavedCredentials(store, name, identities, Date.now(), (matches) =>
    assertNotOwnCredentials(topology, ids, matches),
  );
  // Production may itself have replaced the named cluster, and then has the same credentials under another ID.
  assertFileMatchesCluster("up --credentials-from", protections, topology);
  io.log(`using the credentials of ${describeSource(source)}`);
  // Show every certificate, because the nodes trust all that the file has.
  for (const { fingerprint256 } of parseCertificates(credentials.ca?.cert ?? ""))
    io.log(`  SHA-256 fingerprint of the CA: ${fingerprint256}`);
  return credentials;
}

function assertNotOwnCredentials(
  { runtime }: Topology,
  ids: readonly string[],
  matches: readonly LoadedCredentials["source"][],
): void {
  const own = matches.find(({ origin }) => ids.includes(origin.id));
  if (own === undefined) return;
  const others = matches.filter((each) => each !== own).map(formatOriginName);
  const repeat =
    others.length === 0
      ? ""
      : `, or pass the full name of the cluster that it replaces: ${others.join(", ")}`;
  throw createRefusalError(
    `starting a replacement for ${formatOriginName(own)}: vedette.yaml selects that cluster itself`,
    advise`for a rehearsal or a replacement, ${SEPARATION_ADVICE[runtime]}; to start or change that cluster, omit --credentials-from${repeat}`,
  );
}
