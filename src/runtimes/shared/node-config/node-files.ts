import type { AcceptedPasswords } from "../../interface/credentials.ts";
import { formatStandbyMarker, type StandbyMarker } from "../../../cluster/standby/standby-status.ts";
import { renderContainerNodeConf } from "../../../render/compose/docker-config-files.ts";
import { applyConfChanges, type ConfChange } from "../../../render/redis/conf-merge.ts";
import {
  toInContainerTopology,
  CONTAINER_DATA_DIR,
  CONTAINER_NODE_DIR,
} from "../../../config/container-view.ts";
import {
  findNode,
  type ClusterNode,
  type RedisNode,
  type SentinelNode,
  type Topology,
} from "../../../config/topology.ts";
import {
  formatEpochOnlyStartRecord,
  buildRedisOnDiskState,
  parseSentinelOnDiskState,
  createEmptyRedisOnDiskState,
  createEmptySentinelOnDiskState,
  type RedisOnDiskState,
  type ClusterOnDiskState,
} from "../../interface/node-records.ts";
import { getBootId } from "../../../state/process-identity.ts";
import { rewriteNodeAddresses, type NodeConfAndStartRecord, type NodeAddress } from "./address-rewrite.ts";
import { applyTemporaryConfigOverrides, type TemporaryConfigOverrides } from "./temporary-overrides.ts";
import type { InitialMaster } from "../../interface/node-host.ts";
import {
  buildConfigWithRoleReset,
  buildUpdatedWorkingConfig,
  deferAofChange,
  previewNextConfig,
  listPendingConfChanges,
  buildWorkingConfigTemplate,
  type WorkingConfig,
} from "./working-config.ts";

/** The contents of small files in one directory, by file name. */
export type FileContents = Map<string, string>;

/**
 * Access to a node's disk, whether or not the node is running. Paths are absolute, as seen in its container.
 */
export interface NodeDiskAccess {
  /** Returns the contents of the files in `names` that exist. */
  readFiles(dir: string, names: readonly string[]): Promise<FileContents>;
  /** Writes files to a directory, each atomically. An empty file is treated as missing. */
  write(dir: string, files: FileContents): Promise<void>;
  /** Returns true if `path` is a non-empty file or a directory that contains one. */
  hasContent(path: string): Promise<boolean>;
  /** Returns the first bytes of a file as one character per byte, or "" if the file does not exist. */
  readHead(path: string): Promise<string>;
}

/** Runs `work` on a node's disk. Returns null if the disk is not accessible. */
type WithNodeDisk = <T>(node: ClusterNode, work: (disk: NodeDiskAccess) => Promise<T>) => Promise<T | null>;

const DATA_ID_PATH = `${CONTAINER_DATA_DIR}/vedette-data-id`;

/**
 * Stubs for volumes: the data has only one path, so links need no resolving, and files are not scanned
 * because they may be gigabytes in size.
 */
const VOLUME_PROBE_STUBS = { resolvePath: (path: string) => path, containsCommand: () => false };

/**
 * Manages the configuration and start records that containerized nodes keep on their disks next to their
 * data.
 */
export class ContainerNodeConfigFiles {
  constructor(
    private readonly topology: Topology,
    private readonly secrets: AcceptedPasswords,
  ) {}

  /** Reads the roles that all nodes have recorded on their disks. */
  async readRecords(
    withDisk: WithNodeDisk,
    lastAddresses: readonly NodeAddress[],
  ): Promise<Omit<ClusterOnDiskState, "positions">> {
    const readRedis = async (node: RedisNode) =>
      (await withDisk(node, (disk) => this.readRedisRecord(disk, node, lastAddresses))) ??
      createEmptyRedisOnDiskState(node.id);
    const readSentinel = async (node: SentinelNode) => {
      const files = await withDisk(node, (disk) => readNodeFiles(disk, node));
      if (files === null) return createEmptySentinelOnDiskState(node.id);
      const { conf } = rewriteNodeAddresses(this.topology, toPersistedState(node, files), lastAddresses);
      return parseSentinelOnDiskState(node.id, this.topology.name, conf);
    };
    const [redis, sentinels] = await Promise.all([
      Promise.all(this.topology.redis.nodes.map(readRedis)),
      Promise.all(this.topology.sentinel.nodes.map(readSentinel)),
    ]);
    return { redis, sentinels };
  }

  private async readRedisRecord(
    disk: NodeDiskAccess,
    node: RedisNode,
    lastAddresses: readonly NodeAddress[],
  ): Promise<RedisOnDiskState> {
    const [files, dataId] = await Promise.all([
      readNodeFiles(disk, node, "started", "boot-id"),
      this.readDataId(disk),
    ]);
    const containerNode = { ...node, dataDir: CONTAINER_DATA_DIR };
    const next = previewNextConfig(toWorkingCopy(node, files), this.renderTemplate(node));
    const known = {
      ...rewriteNodeAddresses(this.topology, toPersistedState(node, files), lastAddresses),
      nextConf: next,
      dataId,
      isSameBoot: files.get("boot-id")?.trim() === getBootId(),
    };
    const [sizes, heads] = [new Map<string, number>(), new Map<string, string>()];
    const load = {
      size: async (path: string) => sizes.set(path, (await disk.hasContent(path)) ? 1 : 0),
      head: async (path: string) => heads.set(path, await disk.readHead(path)),
    };
    // Read only the first bytes of the files that matter. Which file is needed next depends on the previous
    // result, so retry until nothing is missing.
    for (;;) {
      const missing: (() => Promise<unknown>)[] = [];
      const size = (path: string) => sizes.get(path) ?? (missing.push(() => load.size(path)), 0);
      const head = (path: string) => heads.get(path) ?? (missing.push(() => load.head(path)), "");
      const record = buildRedisOnDiskState(containerNode, {
        ...known,
        ...VOLUME_PROBE_STUBS,
        getSize: size,
        readHead: head,
      });
      const [loadNext] = missing;
      if (loadNext === undefined) return record;
      await loadNext();
    }
  }

  /** Updates the addresses of other nodes in a stopped node's files to match the topology. */
  async updateAddresses(
    disk: NodeDiskAccess,
    node: ClusterNode,
    lastAddresses: readonly NodeAddress[],
  ): Promise<void> {
    const before = toPersistedState(node, await readNodeFiles(disk, node, "started"));
    const { conf, startRecord } = rewriteNodeAddresses(this.topology, before, lastAddresses);
    await writeNodeFiles(disk, { started: startRecord, [getConfFileName(node)]: conf });
  }

  /** Returns the ID of the data set that the node holds, or null. */
  async readDataId(disk: NodeDiskAccess): Promise<string | null> {
    return emptyToNull(await disk.readHead(DATA_ID_PATH));
  }

  async readWorkingCopy(disk: Pick<NodeDiskAccess, "readFiles">, node: ClusterNode): Promise<WorkingConfig> {
    return toWorkingCopy(node, await readNodeFiles(disk, node));
  }

  getPendingChanges(copy: WorkingConfig, node: ClusterNode): ConfChange[] {
    return listPendingConfChanges(copy, this.renderTemplate(node));
  }

  /** Creates the node's working configuration, or applies the topology's changes to it. */
  async updateWorkingCopy(
    { disk, node, copy }: { disk: Pick<NodeDiskAccess, "write">; node: ClusterNode; copy: WorkingConfig },
    initialMaster: InitialMaster | null,
    overrides: TemporaryConfigOverrides,
  ): Promise<void> {
    const template = deferAofChange(copy, this.renderTemplate(node));
    const live = buildUpdatedWorkingConfig(this.topology, node, copy, template, initialMaster);
    const desired = applyTemporaryConfigOverrides(this.topology, node, live, overrides);
    if (desired === copy.live && template === copy.appliedTemplate) return;
    await writeNodeFiles(disk, { [getConfFileName(node)]: desired, [getRenderedFileName(node)]: template });
  }

  /** Resets the node's recorded role and epochs so that it starts with the given initial master. */
  async setInitialMaster(
    disk: NodeDiskAccess,
    node: ClusterNode,
    initialMaster: InitialMaster,
  ): Promise<void> {
    const template = this.renderTemplate(node);
    const live = buildConfigWithRoleReset(
      this.topology,
      node,
      await this.readWorkingCopy(disk, node),
      template,
      initialMaster,
    );
    await writeNodeFiles(disk, {
      [getConfFileName(node)]: live,
      [getRenderedFileName(node)]: template,
      // The data was replaced on purpose, so safe start must not compare it with the previous files.
      ...(node.kind === "redis" && { "last-seen": "" }),
    });
    await this.resetStartRecords(disk);
  }

  /** Records that the running node has applied `changes` (default: all pending changes). */
  async markApplied(disk: NodeDiskAccess, node: ClusterNode, changes?: readonly ConfChange[]): Promise<void> {
    if (changes === undefined)
      return writeNodeFiles(disk, { [getRenderedFileName(node)]: this.renderTemplate(node) });
    const { appliedTemplate } = await this.readWorkingCopy(disk, node);
    if (appliedTemplate !== null)
      await writeNodeFiles(disk, { [getRenderedFileName(node)]: applyConfChanges(appliedTemplate, changes) });
  }

  async markStandby(disk: NodeDiskAccess, marker: StandbyMarker): Promise<void> {
    await writeNodeFiles(disk, { standby: formatStandbyMarker(marker) });
  }

  /** Resets the records of the last start. Files in a volume cannot be deleted, and an empty start record would count as damaged. */
  async resetStartRecords(disk: NodeDiskAccess): Promise<void> {
    await writeNodeFiles(disk, { started: formatEpochOnlyStartRecord(0), sentinels: "" });
  }

  private renderTemplate(node: ClusterNode): string {
    const view = toInContainerTopology(this.topology);
    const rendered = renderContainerNodeConf(view, findNode(view, node.id) ?? node);
    return buildWorkingConfigTemplate(this.topology, node, rendered, [], this.secrets);
  }
}

function readNodeFiles(
  disk: Pick<NodeDiskAccess, "readFiles">,
  node: ClusterNode,
  ...extraNames: string[]
): Promise<FileContents> {
  return disk.readFiles(CONTAINER_NODE_DIR, [
    getConfFileName(node),
    getRenderedFileName(node),
    ...extraNames,
  ]);
}

/** Writes the files in order and skips those whose content is null. */
function writeNodeFiles(
  disk: Pick<NodeDiskAccess, "write">,
  files: Record<string, string | null>,
): Promise<void> {
  const entries = Object.entries(files).filter((entry): entry is [string, string] => entry[1] !== null);
  return disk.write(CONTAINER_NODE_DIR, new Map(entries));
}

function toWorkingCopy(node: ClusterNode, files: FileContents): WorkingConfig {
  return {
    live: emptyToNull(files.get(getConfFileName(node))),
    appliedTemplate: emptyToNull(files.get(getRenderedFileName(node))),
  };
}

function toPersistedState(node: ClusterNode, files: FileContents): NodeConfAndStartRecord {
  return { conf: emptyToNull(files.get(getConfFileName(node))), startRecord: files.get("started") ?? null };
}

/** Returns the name of a node's configuration file: `redis.conf` or `sentinel.conf`. */
export function getConfFileName(node: ClusterNode): string {
  return `${node.kind}.conf`;
}

const getRenderedFileName = (node: ClusterNode) => `${getConfFileName(node)}.rendered`;

/**
 * Treats an empty file as deleted, because a file in a volume cannot be deleted from outside the container.
 */
function emptyToNull(content: string | undefined): string | null {
  return content === undefined || content === "" ? null : content;
}
