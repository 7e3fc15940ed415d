import { describeError } from "../../base/errors.ts";
import type { Topology } from "../../config/topology.ts";
import { readAofChainCatalog } from "../../data/archive/format/chain-store.ts";
import { selectSourceName } from "../standby/source-archive.ts";
import { createSourceRefusal, findSourceProblem } from "../standby/source-check.ts";
import { readClusterId, readStandbyRecords, type HostReader } from "./host-state-files.ts";
import { openStoreFromWorkstation } from "./s3-credentials-check.ts";

/**
 * Looks up a new `standby.of` in the bucket from this workstation. A host does so too, but only after the deployment.
 *
 * @returns a warning if this workstation cannot read the archive, and otherwise null
 * @throws {VedetteError} unless the value selects exactly one other cluster, whose archive the configured key opens
 */
export async function checkNewSourceName(
  topology: Topology,
  hosts: readonly { session: HostReader; deployed: Topology | null }[],
  env: NodeJS.ProcessEnv,
): Promise<string | null> {
  const { name, standby, backup } = topology;
  if (standby === null || backup.s3 === null) return null;
  const { of } = standby;
  // A cluster must still start after the archive of its source has been deleted.
  if (hosts.some(({ deployed }) => deployed?.standby?.of === of)) return null;
  const records = await readStandbyRecords(hosts, topology);
  if (records.some((record) => record !== "damaged" && record.of === of)) return null;
  const formatWarning = (reason: string) =>
    `this workstation cannot check standby.of ${of}, so a host checks it after the deployment: ${reason}`;
  let store, catalog;
  try {
    store = await openStoreFromWorkstation(backup.s3, env);
    const owner = { cluster: name, origin: null, imported: [], isInHistory: () => false, now: Date.now() };
    catalog = await readAofChainCatalog(store, owner);
  } catch (error) {
    return formatWarning(describeError(error));
  }
  // The hosts' credentials may be allowed to read more.
  const denied = catalog.unreadable.find(({ isStoreError }) => isStoreError);
  if (denied !== undefined) return formatWarning(denied.reason);
  const ids = await Promise.all(hosts.map(({ session }) => readClusterId(session, topology)));
  const source = selectSourceName(store, catalog.others, of, ids.find((id) => id !== null) ?? null);
  const problem = await findSourceProblem(topology, store, source);
  if (problem === null) return null;
  if (problem.kind === "store") return formatWarning(problem.message);
  throw createSourceRefusal(topology, problem);
}
