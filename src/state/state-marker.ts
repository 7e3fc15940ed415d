import { randomUUID } from "node:crypto";
import { existsSync, realpathSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { basename, dirname, join, relative } from "node:path";
import * as z from "zod";
import { UsageError } from "../base/errors.ts";
import { advise, setting, shell, vedette } from "../base/remedy.ts";
import { getEffectiveDurability } from "../cluster/changes/durability-change.ts";
import { listClusterModules } from "../cluster/changes/module-change.ts";
import { listProtections } from "../cluster/changes/protections.ts";
import type { Durability } from "../config/settings/durability.ts";
import { listAllNodes, usesBridgeNetwork, type ClusterNode, type Topology } from "../config/topology.ts";
import type { OwnBackupOrigin } from "./backup-origin.ts";
import { createPrivateDir, readJson, readText, replaceJson } from "./state-files.ts";
import { getTlsFiles, type TlsFiles } from "../config/settings/security-settings.ts";
import { checkEngineUnchanged, type ServerEngine } from "../config/settings/server-engine.ts";
import { RUNTIME_TRAITS } from "../config/runtime-traits.ts";
import type { StatePaths } from "./state-paths.ts";
import { DEFAULTS_VERSION } from "../config/changed-defaults.ts";
import { ignoreInGit } from "./git-ignore.ts";
import { tryParseJson } from "../base/file-reads.ts";
import { BUILD } from "../base/version.ts";
import { assertMarkerFormatSupported, STATE_FORMAT_VERSION } from "./state-format.ts";

/**
 * The contents of `cluster.json`, which ties a state directory to one configuration file and records how the
 * cluster was started.
 *
 * The file's path is stored relative to the directory, so both can be moved together. The built-in defaults
 * count as the `vedette.yaml` that `vedette init` would write.
 */
export interface StateDirMarker {
  /** The format of the state directory. A version that supports only earlier ones refuses to open it. */
  schema: number;
  /** The format that state records may still have. Absent once they are migrated. */
  migratingFrom?: number;
  /** The build of Vedette that last wrote the marker. Absent in older markers. */
  build?: string;
  /** Unique cluster ID, independent of the name and location. Absent in older markers. */
  id?: string;
  /**
   * Set if this directory started as a copy of another cluster's. Replaces `id` for data stored elsewhere,
   * such as backups.
   */
  copyId?: string;
  name: string;
  topology: string;
  /** The path of the state directory at the last `up`. */
  root?: string;
  /** The inode number and the creation time of that directory, which a copy of its files does not keep. Absent in older markers. */
  inode?: [number, number];
  runtime: string;
  /** Absent in older markers. */
  engine?: ServerEngine;
  /**
   * The node addresses that the Sentinels have learned. Editing the configuration is not enough to change
   * them.
   */
  nodes: {
    id: string;
    host: string;
    port: number;
    connectAddress?: { host: string; port: number };
    bind?: string[];
  }[];
  /** The subnet of the containers' private network. Absent in older markers. */
  subnet?: string;
  /** The authentication and TLS settings, as text for messages. Absent in older markers. */
  security?: string;
  /** The TLS files that Vedette connects to the nodes with; null for plaintext. Absent in older markers. */
  tls?: TlsFiles | null;
  /** The result of `getEffectiveDurability`. Absent in older markers. */
  durability?: Durability;
  /** The result of `listClusterModules`. Absent in older markers. */
  modules?: string[];
  /** The result of `listProtections`. Absent in older markers. */
  protections?: string[];
  /** The `DEFAULTS_VERSION` with which the file was last applied. Absent in older markers. */
  defaults?: number;
}

/** Creates a cluster's state directory. Call it before a secret or data is written there. */
export function createStateDir(root: string): void {
  createPrivateDir(root);
  ignoreInGit(root);
}

/** Reads the state marker (`cluster.json`). Returns null if it is missing or invalid. */
export function readStateDirMarker(paths: StatePaths): StateDirMarker | null {
  const value = readJson(paths.marker);
  return isStateDirMarker(value) ? value : null;
}

/**
 * Records the cluster's identity, addresses and access settings in the state marker.
 * @param mayBeCopy true if the runtime has its own evidence that the directory may be a copy
 */
export function writeStateDirMarker(topology: Topology, paths: StatePaths, mayBeCopy = false): void {
  createStateDir(paths.root);
  const before = readStateDirMarker(paths);
  const copyId = mayBeCopy || isCopy(before, paths) ? randomUUID() : before?.copyId;
  const nodes = listAllNodes(topology).map(({ id, host, port, connectAddress, bind }) => ({
    id,
    host,
    port,
    connectAddress,
    bind,
  }));
  replaceJson(paths.marker, {
    ...describeFormat(getUnmigratedFormat(before)),
    id: before?.id ?? randomUUID(),
    ...(copyId !== undefined && { copyId }),
    name: topology.name,
    topology: getRelativeConfigFile(topology, paths),
    root: resolveRealPath(paths.root),
    // A pod's or a host's directory is rebuilt from the other copies of the state.
    ...(!RUNTIME_TRAITS[topology.runtime].spansHosts && { inode: readInode(paths) }),
    runtime: topology.runtime,
    engine: topology.engine,
    nodes,
    ...(usesBridgeNetwork(topology) && { subnet: topology.docker.subnet }),
    security: formatAccessSettings(topology),
    tls: topology.security.tls && getTlsFiles(topology.security.tls, "client"),
    durability: getEffectiveDurability(topology),
    modules: listClusterModules(topology),
    protections: listProtections(topology),
    defaults: DEFAULTS_VERSION,
  } satisfies StateDirMarker);
}

/** Gives the directory a new ID for the data that it stores elsewhere. */
export function writeCopyId(paths: StatePaths): void {
  const marker = readStateDirMarker(paths);
  if (marker !== null) replaceJson(paths.marker, { ...marker, copyId: randomUUID() });
}

/** Returns the earlier format that the state records may have, or null if they need no migration. */
export function getUnmigratedFormat(marker: StateDirMarker | null): number | null {
  if (marker === null) return null;
  return marker.migratingFrom ?? (marker.schema < STATE_FORMAT_VERSION ? marker.schema : null);
}

/** Raises the marker to the current format, and records whether the state records still have an earlier one. */
export function writeMarkerFormat(paths: StatePaths, unmigratedFormat: number | null): void {
  const marker = readStateDirMarker(paths);
  if (marker !== null)
    replaceJson(paths.marker, { ...marker, migratingFrom: undefined, ...describeFormat(unmigratedFormat) });
}

function describeFormat(from: number | null): Pick<StateDirMarker, "schema" | "build" | "migratingFrom"> {
  return { schema: STATE_FORMAT_VERSION, build: BUILD, ...(from !== null && { migratingFrom: from }) };
}

/**
 * Returns the identity under which this cluster's backups are stored. Null until the first `up`, which also
 * applies to a copied state directory.
 */
export function getBackupOrigin({ baseDir }: Topology, paths: StatePaths): OwnBackupOrigin | null {
  const marker = readStateDirMarker(paths);
  const id = marker?.copyId ?? marker?.id;
  if (id === undefined || isCopy(marker, paths)) return null;
  return {
    id,
    host: hostname(),
    directory: resolveRealPath(baseDir),
    ...(marker?.copyId !== undefined && marker.id !== undefined && { copyOf: marker.id }),
    hasOwnHistory: marker?.copyId === undefined,
  };
}

function readInode({ root }: StatePaths): [number, number] {
  const { ino, birthtimeMs } = statSync(root);
  return [ino, birthtimeMs];
}

/** Returns true if the files were copied from a cluster that had not been stopped, which a move does first. */
function isCopyOfRunningCluster(marker: StateDirMarker | null, paths: StatePaths): boolean {
  // Some file systems keep only one of the two values.
  if (marker?.inode === undefined || readInode(paths).some((value, i) => value === marker.inode?.[i]))
    return false;
  return Object.values(readJson(paths.desiredState) ?? {}).includes(true);
}

/** Returns true if this state directory is a copy of one that still exists, or that was in use. */
function isCopy(marker: StateDirMarker | null, paths: StatePaths): boolean {
  if (isCopyOfRunningCluster(marker, paths)) return true;
  if (marker?.root === undefined || marker.root === resolveRealPath(paths.root)) return false;
  const other = { ...paths, marker: join(marker.root, "cluster.json") };
  const original = readStateDirMarker(other);
  if (original === null || original.id !== marker.id || original.copyId !== marker.copyId) return false;
  // The same directory may be mounted at two paths.
  const [here, there] = [statSync(paths.marker), statSync(other.marker)];
  return here.ino !== there.ino || here.dev !== there.dev;
}

/**
 * Throws if the state directory has an unsupported format, belongs to another configuration file, records
 * different node names or another engine, or is writable by other users.
 */
export function assertStateDirUsable(topology: Topology, paths: StatePaths): void {
  assertStateFormatSupported(topology, paths);
  assertNotWritableByOthers(paths.root);
  const marker = readStateDirMarker(paths);
  if (marker === null) return;
  assertSameNodeNames(topology, marker);
  assertSameEngine(topology, marker);
  if (marker.topology === getRelativeConfigFile(topology, paths)) return;
  const owner = join(resolveRealPath(paths.root), marker.topology);
  // If the project directory is gone, assume that it was moved and left its external state directory in
  // place.
  if (!existsSync(dirname(owner))) return;
  throw new UsageError(
    `opening ${paths.root}: this state directory belongs to the configuration file ${owner}, not to ${getConfigFile(topology)}`,
    {
      next: advise`set a different ${setting("name")} or ${setting("stateDir")} for this cluster, or pass the other configuration file with -f`,
    },
  );
}

/**
 * Checks that this version can read the state directory. Call it before anything in the directory is created or changed.
 * @throws {UsageError} if the format is unsupported, or the marker is damaged
 */
export function assertStateFormatSupported({ runtime }: Topology, { marker: file }: StatePaths): void {
  const text = readText(file);
  const marker = tryParseJson(text);
  assertMarkerFormatSupported(file, marker);
  // The other hosts, or the ConfigMap, have the cluster's ID, so the marker is written again.
  if (text === null || isStateDirMarker(marker) || RUNTIME_TRAITS[runtime].spansHosts) return;
  throw new UsageError(
    `opening ${file}, which records the cluster's ID and addresses: the file is damaged; nothing was changed`,
    {
      next: advise`restore it from a copy; or delete it and run ${vedette`up`}, which gives the cluster a new ID, so that ${vedette`backup import NAME`} must take over its earlier backups`,
    },
  );
}

function assertSameEngine({ name, runtime, engine }: Topology, marker: StateDirMarker): void {
  const { spansHosts, usesImages } = RUNTIME_TRAITS[runtime];
  // These runtimes refuse the change before they deploy it. Afterward, a refusal would only stop the supervisor.
  if (spansHosts) return;
  // When markers had no engine, only an image could have another one than the default.
  const refusal = checkEngineUnchanged(marker.engine ?? (usesImages ? engine : "redis"), engine);
  if (refusal !== null)
    throw new UsageError(`opening cluster ${name}: ${refusal.reason}`, { next: refusal.next });
}

/** Throws if all Redis nodes were renamed, because neither their processes nor their data would be found. */
function assertSameNodeNames({ redis, name }: Topology, { nodes }: StateDirMarker): void {
  if (nodes.length === 0 || nodes.some(({ id }) => redis.nodes.some((node) => node.id === id))) return;
  const recordedNames = nodes.map(({ id }) => id).join(", ");
  throw new UsageError(
    `opening cluster ${name}: its nodes are named ${recordedNames}, but vedette.yaml uses different names`,
    {
      next: advise`revert the ${setting("naming")} setting; to use other names, create a new cluster and move the data with ${vedette`backup`} and ${vedette`restore`}`,
    },
  );
}

/**
 * Throws if other users can write to the directory. They could replace a file with a symlink and have secrets
 * written to its target.
 */
function assertNotWritableByOthers(dir: string): void {
  const mode = statSync(dir, { throwIfNoEntry: false })?.mode ?? 0;
  if ((mode & 0o022) === 0) return;
  throw new UsageError(
    `opening ${dir}: the directory contains passwords and data, but is writable by users other than its owner`,
    {
      next: advise`check the directory for files that you did not create, then run ${shell`chmod go-w ${dir}`}`,
    },
  );
}

/**
 * Returns the default state directory if the cluster was started there before `stateDir` was set, so that its
 * data would be left behind. Otherwise returns null.
 */
export function findAbandonedStateDir(topology: Topology, paths: StatePaths): string | null {
  const defaultDir = join(topology.baseDir, ".vedette", topology.name);
  if (readStateDirMarker(paths) !== null || defaultDir === paths.root) return null;
  const marker = readStateDirMarker({ ...paths, marker: join(defaultDir, "cluster.json") });
  if (marker === null) return null;
  return isMarkerOfConfigFile(topology, defaultDir, marker) ? defaultDir : null;
}

/** Returns true if the state directory `dir`, which has this marker, was started from the topology's configuration file. */
export function isMarkerOfConfigFile(topology: Topology, dir: string, marker: StateDirMarker): boolean {
  const file = join(resolveRealPath(dir), marker.topology);
  return file === normalizeYamlExtension(resolveRealPath(getConfigFile(topology)));
}

/** Returns the path of the state directory at the last `up` if it has moved since; otherwise null. */
export function getPreviousStateDir(paths: StatePaths): string | null {
  const root = readStateDirMarker(paths)?.root;
  return root === undefined || root === resolveRealPath(paths.root) ? null : root;
}

/**
 * Resolves symbolic links in the existing part of a path, so that different paths to the same directory
 * compare equal.
 */
export function resolveRealPath(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path === dirname(path) ? path : join(resolveRealPath(dirname(path)), basename(path));
  }
}

/** Returns true if `path` is inside `dir`, after resolving symbolic links. False for `dir` itself. */
export function isInsideDir(path: string, dir: string): boolean {
  const relativePath = relative(resolveRealPath(dir), resolveRealPath(path));
  return relativePath !== "" && !relativePath.startsWith("..");
}

/** Returns true if a node's address or the Docker subnet differs from the one with which the cluster was started. */
export function hasChangedAddresses(topology: Topology, paths: StatePaths): boolean {
  const marker = readStateDirMarker(paths);
  if (marker === null) return false;
  const hasMoved = ({ id, host, port }: ClusterNode) =>
    marker.nodes.some((before) => before.id === id && (before.host !== host || before.port !== port));
  const hasNewSubnet =
    usesBridgeNetwork(topology) && ![undefined, topology.docker.subnet].includes(marker.subnet);
  return hasNewSubnet || listAllNodes(topology).some(hasMoved);
}

/**
 * Describes how the running nodes' authentication and TLS settings differ from `vedette.yaml`; null if they
 * match.
 */
export function describeSecurityDrift(topology: Topology, paths: StatePaths): string | null {
  const [recorded, configured] = [
    readStateDirMarker(paths)?.security ?? formatAccessSettings(topology),
    formatAccessSettings(topology),
  ];
  if (recorded === configured) return null;
  if (!topology.usesDefault.auth)
    return `the cluster is running with ${recorded}, but vedette.yaml now specifies ${configured}`;
  // An upgrade can cause this without an edit, so name the line that ends it.
  const line = topology.security.tls === null ? "security: off" : "auth: off under security";
  const remedy = recorded.startsWith("security.auth off")
    ? ` (to keep the cluster as it is, add ${line})`
    : "";
  return `the cluster is running with ${recorded}, but vedette.yaml sets no security.auth, which means ${configured}${remedy}`;
}

function formatAccessSettings({ security: { auth, tls } }: Topology): string {
  return `security.auth ${auth} and tls ${tls === null ? "off" : "on"}`;
}

function getConfigFile(topology: Topology): string {
  return topology.file ?? join(topology.baseDir, "vedette.yaml");
}

/** Treats `vedette.yml` and `vedette.yaml` as the same cluster's configuration file. */
function normalizeYamlExtension(file: string): string {
  return file.replace(/\.yml$/, ".yaml");
}

function getRelativeConfigFile(topology: Topology, paths: StatePaths): string {
  return relative(
    resolveRealPath(paths.root),
    normalizeYamlExtension(resolveRealPath(getConfigFile(topology))),
  );
}

/** The fields that markers of every Vedette version have, and the types of those that Vedette relies on. */
const minimalMarkerSchema = z.object({
  schema: z.number(),
  topology: z.string(),
  nodes: z.array(z.object({ id: z.string(), host: z.string(), port: z.number() })),
  ...z
    .object({
      id: z.string(),
      copyId: z.string(),
      root: z.string(),
      inode: z.tuple([z.number(), z.number()]),
      runtime: z.string(),
      security: z.string(),
      build: z.string(),
      defaults: z.number(),
      migratingFrom: z.number(),
      protections: z.array(z.string()),
    })
    .partial().shape,
});

/** Returns true if `value` has the minimal fields of a state marker. */
export function isStateDirMarker(value: unknown): value is StateDirMarker {
  return minimalMarkerSchema.safeParse(value).success;
}
