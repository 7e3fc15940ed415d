import * as z from "zod";
import { createRefusalError, describeError, toSingleLine } from "../../base/errors.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import { advise, vedette, type Advice } from "../../base/remedy.ts";
import { formatUtcTime } from "../../base/units.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import type { Topology } from "../../config/topology.ts";
import { BackupOrigin } from "../../state/backup-origin.ts";
import type { Invocation } from "../../terminal/command.ts";
import { formatOriginName } from "../../data/catalog/backup-ownership.ts";
import { readManifests } from "../../data/catalog/read-manifests.ts";
import { getCredentialsId } from "../../data/catalog/credentials-format.ts";
import type { BackupStore } from "../../data/store/backup-store.ts";

// If the disk with a cluster's state is not mounted, only the backup store shows that the cluster exists. A deleted cluster
// leaves the same backups, so `clean` records the deletion there.

/** The timeout for each request to a bucket, in ms. An unreachable store must not hold up a start for long. */
export const STORE_TIMEOUT = { requestTimeoutMs: 5_000 };

/** The configured store, and the place that a cluster started from this configuration would record in its backups. */
export interface ClusterSite extends Pick<BackupOrigin, "host" | "directory"> {
  topology: Topology;
  openStore: () => Promise<SiteStore>;
}

export type SiteStore = Pick<BackupStore, "location" | "listStems" | "read" | "replace">;

/** A cluster that has run at a site, with its newest backup or chain. `time` is the end of its data, in Unix ms. */
interface EarlierCluster {
  id: string;
  cluster: string;
  origin: BackupOrigin;
  time: number;
}

const identitySchema = z.object({ id: z.string(), cluster: z.string(), origin: BackupOrigin });
/** The fields that backup and chain manifests have in every format. */
const manifestSchema = z.union([
  identitySchema.extend({ time: z.iso.datetime().transform(Date.parse) }),
  identitySchema.extend({ until: z.number() }).transform(({ until, ...rest }) => ({ ...rest, time: until })),
]);
const MAX_MANIFEST_BYTES = 64 * 1024 * 1024;

/** The deletion covers the data up to `until` (Unix ms). A cluster whose disk has returned can store more afterward. */
const deletionSchema = z.object({ until: z.number() });
const getDeletionFileName = ({ id }: BackupOrigin): string => `cleaned-${id}.json`;

/** Lists the clusters that have run at a site under its name and were not deleted, the most recent one first. */
async function listEarlierClusters(store: SiteStore, site: ClusterSite): Promise<EarlierCluster[]> {
  const items: EarlierCluster[] = [];
  for (const name of ["dump", "chain"]) {
    const files = (await store.listStems(`${name}-`)).map((stem) => ({ name: `${stem}.json`, bytes: 0 }));
    const parse = (text: string): EarlierCluster => manifestSchema.parse(JSON.parse(text));
    items.push(...(await readManifests(store, files, { name, maxBytes: MAX_MANIFEST_BYTES, parse })).found);
  }
  const isFromSite = ({ cluster, origin }: EarlierCluster): boolean =>
    cluster === site.topology.name &&
    origin.host === toSingleLine(site.host) &&
    origin.directory === toSingleLine(site.directory);
  const newestFirst = items.filter(isFromSite).toSorted((a, b) => b.time - a.time);
  const clusters: EarlierCluster[] = [];
  for (const [newest] of Map.groupBy(newestFirst, ({ origin }) => origin.id).values()) {
    if (newest === undefined) continue;
    const deletion = deletionSchema.safeParse(
      tryParseJson(await store.read(getDeletionFileName(newest.origin))),
    );
    if (newest.time > (deletion.data?.until ?? -Infinity)) clusters.push(newest);
  }
  return clusters;
}

/**
 * Refuses to create a cluster in place of one that has backups and was not deleted. Only warns if the store is unavailable.
 * Call it only if the site has no state.
 *
 * @param hasData returns true if the cluster would not start empty; called only if there are such backups
 */
export async function assertNoBackupsLeftBehind(
  { io, options }: Pick<Invocation, "io" | "options">,
  site: ClusterSite,
  hasData: () => Promise<boolean>,
): Promise<void> {
  const { name, stateDir, standby } = site.topology;
  if (standby !== null || (options.forceMaster ?? options.credentialsFrom) !== undefined) return;
  const found = await findEarlierClusters(site).catch((error: unknown) => {
    io.log(
      `warning: cannot check whether ${name} has run here before and has backups: ${describeError(error)}`,
    );
    return null;
  });
  if (found === null || (await hasData())) return;
  const described = found.clusters.map(
    (each) =>
      `${formatOriginName(each)} (the newest is ${toSingleLine(each.id)}, with data up to ${formatUtcTime(each.time)})`,
  );
  throw createRefusalError(
    `starting cluster ${name}: ${stateDir} has no cluster, so it would start empty, but ${found.location} has backups of ${described.join(" and ")}, which ran here`,
    advise`if the disk is not mounted, mount it and run the command again; if the data is permanently gone, run ${found.recovery}; to start empty, run ${formatEmptyStart(site.topology)}`,
  );
}

async function findEarlierClusters(
  site: ClusterSite,
): Promise<{ location: string; clusters: EarlierCluster[]; recovery: Advice } | null> {
  const store = await site.openStore();
  const clusters = await listEarlierClusters(store, site);
  const [last] = clusters;
  if (last === undefined) return null;
  const hasCredentials = (await store.listStems(getCredentialsId(last.origin.id))).length > 0;
  return {
    location: store.location,
    clusters,
    recovery: adviseOnRecovery(site.topology, last, hasCredentials),
  };
}

function adviseOnRecovery(topology: Topology, last: EarlierCluster, hasCredentials: boolean): Advice {
  const name = formatOriginName(last);
  const source = last.id.startsWith("chain-") ? ["--to-time", "latest"] : ["latest"];
  const restore = vedette`restore ${source} --from-cluster ${name}`;
  if (hasCredentials) {
    const start =
      topology.backup.identityFile === null
        ? vedette`up --credentials-from ${name} --identity FILE`
        : vedette`up --credentials-from ${name}`;
    return advise`${start} and ${restore}`;
  }
  // A restore runs on a host, which needs a deployment first.
  const needsStart = RUNTIME_TRAITS[topology.runtime].deploysOverSsh;
  return needsStart ? advise`${formatEmptyStart(topology)} and ${restore}` : restore;
}

function formatEmptyStart({ redis }: Topology): Advice {
  return vedette`up --force-master ${redis.nodes[0].id}`;
}

/**
 * Records in the store that the site's clusters were deleted, so that `assertNoBackupsLeftBehind` accepts a new one. Writes
 * nothing if they have no backups, as after a rehearsal. Only warns on failure.
 */
export async function recordClusterDeletion(
  { io }: Pick<Invocation, "io">,
  site: ClusterSite,
): Promise<void> {
  try {
    const store = await site.openStore();
    for (const { origin, time } of await listEarlierClusters(store, site))
      await store.replace(getDeletionFileName(origin), `${JSON.stringify({ until: time })}\n`);
  } catch (error) {
    io.log(
      `warning: the deletion was not recorded in the backup store, so a new cluster here may need --force-master: ${describeError(error)}`,
    );
  }
}
