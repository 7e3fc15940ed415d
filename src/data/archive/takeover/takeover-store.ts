// Takeover records in the backup store. Each pair of clusters has one file, `takeover-SOURCE-SUCCESSOR.json`.
import { describeError } from "../../../base/errors.ts";
import { isFutureTimestamp } from "../../../base/future-timestamp.ts";
import { Takeover, type TakeoverClaim } from "../../../cluster/recovery/takeover-status.ts";
import type { Context } from "../../../engine/context.ts";
import { parseVersionedManifest } from "../../catalog/backup-manifest.ts";
import { formatOriginName } from "../../catalog/backup-ownership.ts";
import { readManifests } from "../../catalog/read-manifests.ts";
import { isStoreOutage, type BackupStore } from "../../store/backup-store.ts";
import { readStoreHeartbeat } from "../../catalog/store-heartbeat.ts";
import { getArchiveEnd, withoutDamage, type ArchiveChain } from "../format/archive-chain.ts";
import { CHAIN_MANIFEST_KIND } from "../format/chain-store.ts";
import { isSuccessorRunning } from "./takeover-decision.ts";

const MAX_RECORD_BYTES = 64 * 1024;

/** Returns the part of a full name that comes from the cluster's ID. */
const getSuffix = (fullName: string): string => fullName.slice(fullName.lastIndexOf("-") + 1);

const getFileName = ({ source, successor }: Pick<Takeover, "source" | "successor">): string =>
  `takeover-${getSuffix(source)}-${getSuffix(successor)}.json`;

/**
 * Reads the records that name a cluster as their source.
 *
 * @param source a result of `formatOriginName`
 * @throws if the store fails
 */
export async function readTakeovers(
  store: BackupStore,
  source: string,
): Promise<{ takeovers: Takeover[]; problems: string[] }> {
  const result: { takeovers: Takeover[]; problems: string[] } = { takeovers: [], problems: [] };
  for (const { name } of await store.list(`takeover-${getSuffix(source)}-`))
    try {
      const text = await store.read(name, MAX_RECORD_BYTES);
      if (text === null) continue;
      const takeover = parseVersionedManifest(Takeover, 1, text);
      if (takeover.source === source && getFileName(takeover) === name) result.takeovers.push(takeover);
      else result.problems.push(`${name}: it describes other clusters than its name does`);
    } catch (error) {
      if (isStoreOutage(error)) throw error;
      result.problems.push(`${name}: ${describeError(error)}`);
    }
  return result;
}

/** Returns the takeovers whose successors are running. */
export async function selectRunningSuccessors(
  store: BackupStore,
  takeovers: readonly Takeover[],
  now: number,
): Promise<Takeover[]> {
  const running: Takeover[] = [];
  for (const takeover of takeovers) {
    const heartbeat = await readStoreHeartbeat(store, takeover.successorId).catch(() => null);
    if (isSuccessorRunning(takeover, heartbeat, now)) running.push(takeover);
  }
  return running;
}

/** Returns a test for the clusters that the given one has taken over, or that have taken it over. Both take full names. */
export async function readTakeoverRelations(
  store: BackupStore,
  cluster: string,
): Promise<(other: string) => boolean> {
  const stems = new Set(await store.listStems("takeover-"));
  const hasRecord = (source: string, successor: string): boolean =>
    stems.has(`takeover-${getSuffix(source)}-${getSuffix(successor)}`);
  return (other) => hasRecord(cluster, other) || hasRecord(other, cluster);
}

/** Reads the manifests of a cluster's chains. */
export async function readChainsOf(store: BackupStore, cluster: string): Promise<ArchiveChain[]> {
  const ids = (await store.listStems("chain-")).filter((id) => id.includes(`-${getSuffix(cluster)}`));
  const files = ids.map((id) => ({ name: `${id}.json`, bytes: 0 }));
  const { found } = await readManifests(store, files, CHAIN_MANIFEST_KIND);
  return found.filter((chain) => formatOriginName(chain) === cluster);
}

/** Returns the time up to which the store has a cluster's writes (Unix ms), or null if it has no archive of that cluster. */
export async function readArchiveEndOf(store: BackupStore, cluster: string): Promise<number | null> {
  return getArchiveEnd((await readChainsOf(store, cluster)).map(withoutDamage));
}

/**
 * Writes the record of this cluster's claim. Returns false and writes nothing if the source has no archive.
 *
 * @throws if the store fails or is read-only
 */
export async function publishClaim(
  { topology, runtime }: Context,
  store: BackupStore,
  { source, at, continuedFrom }: TakeoverClaim,
): Promise<boolean> {
  const [origin, end] = await Promise.all([
    runtime.stateDirectory.getOrigin(),
    readArchiveEndOf(store, source),
  ]);
  if (origin === null || end === null) return false;
  const takeover: Takeover = {
    schema: 1,
    source,
    successor: formatOriginName({ cluster: topology.name, origin }),
    successorId: origin.id,
    successorHost: origin.host,
    at,
    // A record that is written late must not stop a source which has kept archiving, and is only stopped now.
    sourceEnd: isFutureTimestamp(end, at) ? at : end,
    continuedFrom,
  };
  await store.replace(getFileName(takeover), `${JSON.stringify(takeover)}\n`);
  return true;
}

/** Deletes the record of this cluster's takeover of `source`. */
export async function deleteClaim(
  { topology, runtime }: Context,
  store: BackupStore,
  source: string,
): Promise<void> {
  const successor = formatOriginName({
    cluster: topology.name,
    origin: await runtime.stateDirectory.getOrigin(),
  });
  await store.delete(getFileName({ source, successor }));
}
