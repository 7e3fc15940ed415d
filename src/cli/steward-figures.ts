import { freemem, totalmem } from "node:os";
import * as z from "zod";
import { findings } from "../cluster/findings.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { explain } from "../errors.ts";
import { periodOf } from "../operations/backup/scheduled.ts";
import { newestBackup, type NewestBackup } from "../operations/backup/kept/safety.ts";
import type { ClusterStore } from "../runtimes/cluster-store.ts";
import { ownAddressIn } from "../runtimes/own-addresses.ts";
import { statePaths } from "../runtimes/state/paths.ts";
import { portOwner } from "../runtimes/state/ports.ts";
import { ADOPTED, TEST_ALERT } from "../runtimes/notes.ts";
import { ownOrigin } from "../runtimes/state/state-dir.ts";
import { MetricsServer, type Audience } from "../steward/metrics-server.ts";
import { lastMove, StewardMetrics } from "../steward/metrics.ts";
import { isBridged, type Topology } from "../topology/model.ts";
import { COMPANION_HOST } from "../topology/companions.ts";
import { VERSION } from "./version.ts";
import { isFromFuture } from "../operations/backup/kept/future.ts";
import { askVedette } from "./steward-child.ts";
import { Trouble } from "../steward/chore.ts";

/** Backups are few: this often is enough to look for a new one: ms. */
const BACKUP_EVERY_MS = 30_000;

/** A process and some requests each time: ms. */
const BUCKET_EVERY_MS = 600_000;

/** The last move of the master is looked for among so many. */
const LAST_EVENTS = 500;

/** The steward's figures and where they are served. */
export interface StewardFigures {
  looked(snapshot: Snapshot): void;
  close(): void;
}

/**
 * Serves the steward's figures, if the topology wants them.
 *
 * @param everywhere in a container of its own everybody in its network asks, and nobody else can
 * @param noteUnserved told when it changes why nobody can ask for them; null: everybody can
 */
export async function stewardFigures(
  topology: Topology,
  store: ClusterStore,
  everywhere: boolean,
  report: (line: string) => void,
  noteUnserved: (why: string | null) => void = () => {},
): Promise<StewardFigures | null> {
  const { monitoring } = topology;
  if (monitoring === null) return null;
  const metrics = new StewardMetrics(VERSION, topology.runtime);
  const history = store.followHistory();
  metrics.begin(lastMove(await history.tail(LAST_EVENTS)));
  const audience = audienceOf(topology, monitoring.stewardPort, everywhere);
  const server = new MetricsServer(audience, () => metrics.registry.metrics(), report, portOwner);
  server.retry();
  const { schedule, timeZone, s3 } = topology.backup;
  const inBucket = s3 !== null;
  const backupEveryMs = inBucket ? BUCKET_EVERY_MS : BACKUP_EVERY_MS;
  let backupLookedAt = -Infinity;
  const trouble = new Trouble((why) => report(`could not take its own figures: ${why}`));
  let unserved: string | null | undefined;
  const note = async (snapshot: Snapshot) => {
    metrics.note(snapshot, findings(topology, snapshot));
    metrics.noteEvents(await history.fresh());
    metrics.noteMemory(freemem(), totalmem());
    const test = await store.read(TEST_ALERT);
    metrics.noteTest(test !== null && test.until > snapshot.observedAt ? test.id : null);
    server.retry();
    if (server.trouble() !== unserved) noteUnserved((unserved = server.trouble()));
    if (snapshot.observedAt - backupLookedAt < backupEveryMs) return;
    backupLookedAt = snapshot.observedAt;
    metrics.notePeriod(periodOf(schedule, timeZone, snapshot.observedAt));
    const newest = inBucket
      ? newestInBucket(topology)
      : newestBackup(topology, await originsOf(topology, store), snapshot.observedAt);
    newest
      .then((found) => metrics.noteBackup(found))
      .catch((error: unknown) => report(`could not read the list of backups: ${explain(error)}`));
  };
  return {
    looked(snapshot) {
      // Figures that cannot be had must not keep the steward from what it does for the cluster.
      note(snapshot).then(
        () => trouble.over(),
        (error: unknown) => trouble.tell(explain(error)),
      );
    },
    close: () => server.close(),
  };
}

async function originsOf(topology: Topology, store: ClusterStore): Promise<(string | null)[]> {
  const adopted = (await store.read(ADOPTED)) ?? [];
  return [ownOrigin(topology, statePaths(topology))?.id ?? null, ...adopted.map(({ id }) => id)];
}

const ANYBODY = "0.0.0.0";

/** Prometheus in a container reaches this machine at its address in the nodes' network. */
function audienceOf(topology: Topology, port: number, everywhere: boolean): Audience {
  if (topology.runtime === "kubernetes") return { hosts: () => [ANYBODY], port, subnet: `${ANYBODY}/0` };
  if (!isBridged(topology)) return { hosts: () => [COMPANION_HOST], port, subnet: null };
  const { subnet } = topology.docker;
  const hosts = () => (everywhere ? [ANYBODY] : [COMPANION_HOST, ownAddressIn(subnet) ?? COMPANION_HOST]);
  return { hosts, port, subnet };
}

const Listed = z.object({
  backups: z.array(z.object({ time: z.string(), bytes: z.number(), verified: z.boolean().nullable() })),
});

/**
 * As `newestBackup`, of a bucket. Throws when it cannot be asked. By a process of its own: what speaks S3 is larger than the
 * whole steward.
 */
async function newestInBucket(topology: Topology): Promise<NewestBackup | null> {
  const { backups } = Listed.parse(
    JSON.parse(await askVedette(topology, "backup", "list", "--skip-hidden", "--json")),
  );
  const newest = backups.find(
    ({ time, verified }) => verified !== false && !isFromFuture(Date.parse(time), Date.now()),
  );
  return newest === undefined ? null : { time: Date.parse(newest.time), bytes: newest.bytes };
}
