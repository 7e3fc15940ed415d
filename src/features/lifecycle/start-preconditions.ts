import { dirname } from "node:path";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import { UsageError, VedetteError } from "../../base/errors.ts";
import { advise, shell, joinAdvice, setting, vedette, type Advice } from "../../base/remedy.ts";
import type { ClusterOnDiskState, RedisOnDiskState } from "../../runtimes/interface/node-records.ts";
import type { DataOrphaningSettingChange } from "../../runtimes/shared/node-data/orphaned-data.ts";
import {
  findNodeByAddress,
  formatHostSuffix,
  type NodeId,
  type Topology,
  type RuntimeKind,
} from "../../config/topology.ts";
import { chooseInitialMaster, isInitialMasterRefusal } from "./initial-master.ts";
import type { OnDiskDataFormat } from "../../runtimes/shared/node-data/data-format.ts";

/**
 * Refuses to start nodes that would not load their existing data because a setting has changed. This applies
 * even if other nodes hold the data: in a rolling restart, the last node would lose it too.
 *
 * @param starting the nodes that are about to start, including running nodes that will be restarted
 * @throws {UsageError} listing each node and the fix; the cluster is unchanged
 */
export function assertDataWillBeLoaded(
  topology: Topology,
  { records, processes }: { records: ClusterOnDiskState; processes: readonly NodeProcess[] },
  starting: readonly NodeId[],
): void {
  // A running node counts even without files, because it saves its data when it shuts down.
  const running = new Set(processes.filter(({ state }) => state === "running").map(({ node }) => node));
  const affected = records.redis.filter(({ node, orphanedData }) => {
    if (!starting.includes(node) || orphanedData === null) return false;
    // A stopped node starts with its old `appendonly`. A restart must not appear to apply the new one.
    return running.has(node) || (orphanedData.hasData && orphanedData.setting !== "appendonly");
  });
  const [first] = affected;
  if (first?.orphanedData == null) return;
  throw new UsageError(
    `starting cluster ${topology.name}: with the current settings, these nodes would not load their existing data\n${affected.map(formatNodeLine).join("\n")}`,
    { next: suggestFix(first.orphanedData) },
  );
}

/**
 * Refuses to start nodes that have run before and whose data directory is now missing or empty. Safe start would keep
 * them waiting.
 *
 * @throws {VedetteError} listing each directory and the way to continue without it; the cluster is unchanged
 */
export function assertDataDirsPresent(
  topology: Topology,
  state: { records: ClusterOnDiskState; processes: readonly NodeProcess[] },
  starting: readonly NodeId[],
): void {
  const isMissing = (id: NodeId) =>
    state.records.redis.some(({ node, isDataDirMissing }) => node === id && isDataDirMissing === true);
  const missing = topology.redis.nodes.filter(({ id }) => isMissing(id));
  if (!missing.some(({ id }) => starting.includes(id))) return;
  const lines = missing.map(({ id, dataDir }) => `  ${id}: ${dataDir}${formatHostSuffix(topology, id)}`);
  const wayOn = suggestStartWithoutData(
    topology,
    state,
    missing.map(({ id }) => id),
  );
  throw new VedetteError(
    `starting cluster ${topology.name}: these nodes have run before, but their data directories are missing or empty\n${lines.join("\n")}`,
    {
      code: "REFUSED",
      next: advise`mount the disk, and run the command again; if the data is permanently gone, mount a new disk and ${wayOn}`,
    },
  );
}

function suggestStartWithoutData(
  topology: Topology,
  { records, processes }: { records: ClusterOnDiskState; processes: readonly NodeProcess[] },
  missing: readonly NodeId[],
): Advice {
  const chosen = chooseInitialMaster(topology, records, null);
  const master = isInitialMasterRefusal(chosen)
    ? null
    : (findNodeByAddress(topology, chosen.master.host, chosen.master.port)?.id ?? null);
  if (processes.some(({ node, state }) => node === master && state === "running"))
    return advise`run ${joinAdvice(
      missing.map((id) => vedette`reinit ${id}`),
      ", then ",
    )}`;
  if (master !== null && !missing.includes(master))
    return advise`run ${vedette`up --force-master ${master}`}, which keeps the last master and its data`;
  const withData = records.redis.filter(({ hasData }) => hasData).map(({ node }) => node);
  const restore = topology.backup.pointInTime
    ? advise`${vedette`restore --to-time TIME`} with the end of the archive in ${vedette`backup list`}`
    : vedette`restore latest`;
  return withData.length > 0
    ? advise`run ${vedette`up --force-master NODE`}, where NODE is a node that has the data: ${withData.join(", ")}`
    : advise`run ${restore}, or start an empty cluster with ${vedette`up --force-master ${master ?? topology.redis.nodes[0].id}`}`;
}

function formatNodeLine({ node, orphanedData }: RedisOnDiskState): string {
  return orphanedData === null ? `  ${node}` : `  ${node}: ${describeUnreadData(orphanedData)}`;
}

function describeUnreadData({ setting, oldValue, newValue, move }: DataOrphaningSettingChange): string {
  if (setting === "rename-command")
    return `its append-only file contains the command ${oldValue}, which the server would no longer recognize`;
  if (move === null) return `${setting} was ${oldValue} and is now ${newValue}`;
  const conflictText = move.targetHasData ? ", which contains older data" : "";
  return `its data is in ${move.from}, but it would load data from ${move.to}${conflictText}`;
}

function suggestFix({ setting, oldValue, move }: DataOrphaningSettingChange): Advice {
  switch (setting) {
    case "dir":
    case "appenddirname":
    case "dbfilename":
      if (move === null) return "revert the setting";
      // Without -T, mv would put the data inside an existing directory, where no node finds it.
      return advise`${move.targetHasData ? "move the older data elsewhere, " : ""}stop the cluster if it is running, and move each node's data as in ${shell`mkdir -p ${dirname(move.to)} && mv -T ${move.from} ${move.to}`}; or revert the setting`;
    case "appendonly":
      return advise`run ${vedette`up`}, which changes appendonly without data loss; if ports or security settings have changed too, run ${vedette`down`} first`;
    case "appendfilename":
      return `revert to appendfilename: ${oldValue}, because Redis stores its AOF manifest under that name`;
    case "rename-command":
      return advise`keep the command name ${oldValue} until the append-only files are rewritten: with the cluster running, run ${vedette`connect NODE -- BGREWRITEAOF`} for every node`;
    case "databases":
      return `revert to databases: ${oldValue}, or the keys of a removed database would be loaded into a different database`;
  }
}

/** The data formats that the server about to be started can load. */
export interface LoadableDataFormats {
  /** The server version, such as `7.0.15`, or null if it is unknown. */
  version: string | null;
  /** The RDB formats that would make the server exit. */
  unsupportedFormats: ReadonlySet<string>;
}

/**
 * Refuses to start nodes whose data was written by a newer Redis or by a different product.
 *
 * A server exits on an unknown format. A server older than Redis 7 ignores a multi-part AOF and starts empty;
 * as master, it would then wipe the other nodes.
 *
 * @throws {VedetteError} listing each node and the version to install; the cluster is unchanged
 */
export function assertDataFormatSupported(
  { name, runtime }: Topology,
  server: LoadableDataFormats,
  records: readonly Pick<RedisOnDiskState, "node" | "format">[],
): void {
  const unsupported = records.flatMap(({ node, format }) =>
    format !== null && isUnsupportedDataFormat(server, format) ? [{ node, format }] : [],
  );
  if (unsupported.length === 0) return;
  const installedVersion = server.version ?? "unknown version";
  const lines = unsupported.map(({ node, format }) => `  ${node}: ${describeDataFormat(server, format)}`);
  const requiredServer = unsupported
    .map(({ format }) => describeWritingServer(server, format))
    .find((each) => each !== null);
  const reinstallActions: Record<RuntimeKind, Advice> = {
    local: "reinstall",
    hosts: "reinstall",
    docker: advise`set ${setting("images.redis")} back to`,
    kubernetes: advise`set ${setting("images.redis")} back to`,
  };
  const reinstallHint = advise`${reinstallActions[runtime]} ${requiredServer ?? "the newer version"}`;
  throw new VedetteError(
    `starting cluster ${name}: the installed server (${installedVersion}) cannot load the format of the existing data; nothing was changed\n${lines.join("\n")}`,
    { code: "REFUSED", next: advise`${reinstallHint}, then run ${vedette`up`}; the data is intact` },
  );
}

/** Returns true if the server cannot load data in this format. */
export function isUnsupportedDataFormat(
  { version, unsupportedFormats }: LoadableDataFormats,
  { rdbHeader, isMultiPartAof }: OnDiskDataFormat,
): boolean {
  return (rdbHeader !== null && unsupportedFormats.has(rdbHeader)) || (isMultiPartAof && isBefore7(version));
}

function isBefore7(version: string | null): boolean {
  return version !== null && Number.parseInt(version, 10) < 7;
}

function describeDataFormat(server: LoadableDataFormats, format: OnDiskDataFormat): string {
  const writtenBy = describeWritingServer(server, format);
  const description =
    format.rdbHeader !== null && server.unsupportedFormats.has(format.rdbHeader)
      ? `its data has the RDB format ${format.rdbHeader}`
      : "its append-only file uses the multi-part format of Redis 7";
  return writtenBy === null ? description : `${description}, written by ${writtenBy}`;
}

/**
 * Returns the product and version that wrote the data. Returns null if that is unknown or equals the
 * installed version, which cannot be the cause.
 */
function describeWritingServer(
  { version }: LoadableDataFormats,
  { rdbHeader, serverVersion }: OnDiskDataFormat,
): string | null {
  if (serverVersion === null || serverVersion === version) return null;
  return `${rdbHeader?.startsWith("VALKEY") === true ? "Valkey" : "Redis"} ${serverVersion}`;
}
