import { randomUUID } from "node:crypto";
import { existsSync, realpathSync, statSync } from "node:fs";
import { hostname } from "node:os";
import { basename, dirname, join, relative } from "node:path";
import * as z from "zod";
import { UsageError } from "../../errors.ts";
import { listAllNodes, usesBridgeNetwork, type Topology } from "../../topology/model.ts";
import type { ClusterOrigin } from "../origin.ts";
import { createPrivateDir, readJson, replaceJson } from "./files.ts";
import { getTlsFiles, type TlsFiles } from "../../topology/security.ts";
import type { StatePaths } from "./paths.ts";

/**
 * A state directory belongs to one topology file. It is remembered relative to the directory, so that both may
 * be moved together, and the built-in defaults count as the `vedette.yaml` that `vedette init` would write.
 */
export interface StateMarker {
  schema: 1;
  /** Tells this cluster from every other, whatever its name and wherever its directory is moved. Absent in old ones. */
  id?: string;
  /** In place of `id` for what it keeps elsewhere, of one that began as a copy of another cluster's directory. */
  parted?: string;
  name: string;
  topology: string;
  /** Where the directory itself was when the cluster was last brought up. */
  root?: string;
  runtime: string;
  /** Addresses that the Sentinels have learnt: changing one is not a matter of configuration. */
  nodes: {
    id: string;
    host: string;
    port: number;
    reach?: { host: string; port: number };
    bind?: string[];
  }[];
  /** `proxy.bind`; empty without a proxy. Older markers have neither this nor a node's `bind`. */
  proxyBind?: string[];
  /** Of the network that containers have for themselves. Absent in old ones. */
  subnet?: string;
  /** How nodes are let in and let others in, as a sentence has it. Absent in old ones. */
  security?: string;
  /** With what Vedette goes to nodes that speak TLS; null for plain text. Absent in old ones. */
  tls?: TlsFiles | null;
}

export function readStateMarker(paths: StatePaths): StateMarker | null {
  const value = readJson(paths.marker);
  return isStateMarker(value) ? value : null;
}

/** @param mayBeCopy where a runtime knows more of that than the directory tells */
export function writeStateMarker(topology: Topology, paths: StatePaths, mayBeCopy = false): void {
  createPrivateDir(paths.root);
  const before = readStateMarker(paths);
  const copyId = mayBeCopy || isCopy(before, paths) ? randomUUID() : before?.parted;
  const nodes = listAllNodes(topology).map(({ id, host, port, reach, bind }) => ({
    id,
    host,
    port,
    reach,
    bind,
  }));
  replaceJson(paths.marker, {
    schema: 1,
    id: before?.id ?? randomUUID(),
    ...(copyId !== undefined && { parted: copyId }),
    name: topology.name,
    topology: getRelativeConfigFile(topology, paths),
    root: resolveRealPath(paths.root),
    runtime: topology.runtime,
    nodes,
    proxyBind: topology.proxy?.bind ?? [],
    ...(usesBridgeNetwork(topology) && { subnet: topology.docker.subnet }),
    security: formatAccessSettings(topology),
    tls: topology.security.tls && getTlsFiles(topology.security.tls, "client"),
  } satisfies StateMarker);
}

/** As whose its backups are known; null before it was ever brought up, and so for a copy, too. */
export function getBackupOrigin({ baseDir }: Topology, paths: StatePaths): ClusterOrigin | null {
  const marker = readStateMarker(paths);
  const id = marker?.parted ?? marker?.id;
  if (id === undefined || isCopy(marker, paths)) return null;
  return {
    id,
    host: hostname(),
    directory: resolveRealPath(baseDir),
    remembers: marker?.parted === undefined,
  };
}

/** Whether the directory that this one was made from is still there. */
function isCopy(marker: StateMarker | null, paths: StatePaths): boolean {
  if (marker?.root === undefined || marker.root === resolveRealPath(paths.root)) return false;
  const other = { ...paths, marker: join(marker.root, "cluster.json") };
  const original = readStateMarker(other);
  if (original === null || original.id !== marker.id || original.parted !== marker.parted) return false;
  // One directory may be mounted in two places.
  const [here, there] = [statSync(paths.marker), statSync(other.marker)];
  return here.ino !== there.ino || here.dev !== there.dev;
}

/** Refuses to touch the state of another topology, and addresses that changed under running Sentinels. */
export function assertStateDirUsable(topology: Topology, paths: StatePaths): void {
  assertNotWritableByOthers(paths.root);
  const marker = readStateMarker(paths);
  if (marker !== null) assertSameNodeNames(topology, marker);
  if (marker === null || marker.topology === getRelativeConfigFile(topology, paths)) return;
  const owner = join(resolveRealPath(paths.root), marker.topology);
  // A state directory that lies elsewhere stays where it is when the project's is moved.
  if (!existsSync(dirname(owner))) return;
  throw new UsageError(
    `opening ${paths.root}: it belongs to the file ${owner}, not to ${getConfigFile(topology)}`,
    {
      next: "give this cluster another `name` or `stateDir`, or point -f at the file that the state belongs to",
    },
  );
}

/** Under other names nothing of the cluster would be found: neither its processes nor its data. */
function assertSameNodeNames({ redis, name }: Topology, { nodes }: StateMarker): void {
  if (nodes.length === 0 || nodes.some(({ id }) => redis.nodes.some((node) => node.id === id))) return;
  const recordedNames = nodes.map(({ id }) => id).join(", ");
  throw new UsageError(
    `opening cluster ${name}: its nodes are ${recordedNames}, and vedette.yaml calls them otherwise`,
    {
      next: "put `naming` back; other names are for a new cluster, which vedette backup and vedette restore fill",
    },
  );
}

/** Others who may write there could put a link in the place of a file, and have secrets written to where it points. */
function assertNotWritableByOthers(dir: string): void {
  const mode = statSync(dir, { throwIfNoEntry: false })?.mode ?? 0;
  if ((mode & 0o022) === 0) return;
  throw new UsageError(
    `opening ${dir}: others than its owner may write to it, and it holds passwords and data`,
    {
      next: `look whether anything in it is not yours, then chmod go-w ${dir}`,
    },
  );
}

/**
 * The default state directory, when this topology's cluster was started from there and `stateDir` has been set since: its
 * data would stay behind. Null otherwise.
 */
export function findAbandonedStateDir(topology: Topology, paths: StatePaths): string | null {
  const defaultDir = join(topology.baseDir, ".vedette", topology.name);
  if (readStateMarker(paths) !== null || defaultDir === paths.root) return null;
  const marker = readStateMarker({ ...paths, marker: join(defaultDir, "cluster.json") });
  if (marker === null) return null;
  const file = join(resolveRealPath(defaultDir), marker.topology);
  return file === normalizeYamlExtension(resolveRealPath(getConfigFile(topology))) ? defaultDir : null;
}

/** Where the state directory was when the cluster was last brought up, if that is not where it is now. */
export function getPreviousStateDir(paths: StatePaths): string | null {
  const root = readStateMarker(paths)?.root;
  return root === undefined || root === resolveRealPath(paths.root) ? null : root;
}

/** A path without symbolic links, as far as it exists: the same directory may be typed in several ways. */
export function resolveRealPath(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path === dirname(path) ? path : join(resolveRealPath(dirname(path)), basename(path));
  }
}

export function isInsideDir(path: string, dir: string): boolean {
  const relativePath = relative(resolveRealPath(dir), resolveRealPath(path));
  return relativePath !== "" && !relativePath.startsWith("..");
}

/**
 * The parts of this cluster that have another address than it was started with, as `redis-master 6379 → 7000`: nodes, else their network. One that got wider
 * cannot be had while the cluster runs, and Compose stops all that is in a network whose definition has changed.
 */
export function listChangedAddresses(topology: Topology, paths: StatePaths): string[] {
  const marker = readStateMarker(paths);
  const known = new Map((marker?.nodes ?? []).map((node) => [node.id, node]));
  const nodes = listAllNodes(topology).flatMap((node) => {
    const before = known.get(node.id);
    if (before === undefined || (before.host === node.host && before.port === node.port)) return [];
    return [
      before.host === node.host
        ? `${node.id} ${before.port} → ${node.port}`
        : `${node.id} ${before.host}:${before.port} → ${node.host}:${node.port}`,
    ];
  });
  const { subnet } = topology.docker;
  const subnetChanged = usesBridgeNetwork(topology) && ![undefined, subnet].includes(marker?.subnet);
  return nodes.length === 0 && subnetChanged ? [`docker.subnet ${marker?.subnet} → ${subnet}`] : nodes;
}

/** How the running nodes let others in otherwise than vedette.yaml says, as a sentence; null when they do not. */
export function describeSecurityDrift(topology: Topology, paths: StatePaths): string | null {
  const [recorded, configured] = [
    readStateMarker(paths)?.security ?? formatAccessSettings(topology),
    formatAccessSettings(topology),
  ];
  return recorded === configured
    ? null
    : `it runs with ${recorded}, and vedette.yaml has ${configured} by now`;
}

function formatAccessSettings({ security: { auth, tls } }: Topology): string {
  return `security.auth ${auth} and tls ${tls === null ? "off" : "on"}`;
}

function getConfigFile(topology: Topology): string {
  return topology.file ?? join(topology.baseDir, "vedette.yaml");
}

/** `vedette.yml` under its usual name is the same cluster's. */
function normalizeYamlExtension(file: string): string {
  return file.replace(/\.yml$/, ".yaml");
}

function getRelativeConfigFile(topology: Topology, paths: StatePaths): string {
  return relative(
    resolveRealPath(paths.root),
    normalizeYamlExtension(resolveRealPath(getConfigFile(topology))),
  );
}

/** The fields that the markers of all versions have. */
const minimalMarkerSchema = z.object({ topology: z.string(), nodes: z.array(z.unknown()) });

export function isStateMarker(value: unknown): value is StateMarker {
  return minimalMarkerSchema.safeParse(value).success;
}
