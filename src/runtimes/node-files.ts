import type { AcceptedPasswords } from "./secrets.ts";
import { renderContainerNodeConf } from "../render/docker-bundle.ts";
import { applyConfChanges, type ConfChange } from "../render/merge-conf.ts";
import { toContainerView, CONTAINER_DATA_DIR, CONTAINER_NODE_DIR } from "../topology/container-view.ts";
import {
  findNode,
  type ClusterNode,
  type RedisNode,
  type SentinelNode,
  type Topology,
} from "../topology/model.ts";
import {
  formatEpochRecord,
  buildRedisRecord,
  parseSentinelRecord,
  createEmptyRedisRecord,
  createEmptySentinelRecord,
  type RedisRecord,
  type NodeRecords,
} from "./records.ts";
import { rewriteNodeAddresses, type PersistedNodeState, type NodeAddress } from "./readdress.ts";
import { applyTemporaryOverrides, type TemporaryOverrides } from "./for-now.ts";
import type { InitialMaster } from "./node-host.ts";
import {
  buildResetConfig,
  buildUpdatedConfig,
  previewNextConfig,
  listPendingConfChanges,
  buildWorkingTemplate,
  type WorkingCopy,
} from "./working-text.ts";

/** Small files of one directory, by name. */
export type FileContents = Map<string, string>;

/** A node's disk as its container has it, within reach whether the node runs or not. Paths are absolute. */
export interface NodeDisk {
  /** Those of `names` that are there, with what they hold. */
  readFiles(dir: string, names: readonly string[]): Promise<FileContents>;
  /** Puts files into a directory: each appears whole. An empty one counts as none. */
  write(dir: string, files: FileContents): Promise<void>;
  /** Whether there is a file at a path, or in the directory at it, that is not empty. */
  hasContent(path: string): Promise<boolean>;
  /** The first bytes of a file, one a character; "" when it is not there. */
  readHead(path: string): Promise<string>;
}

/** Does some work on the disk of a node; null where that is out of reach. */
type WithNodeDisk = <T>(node: ClusterNode, work: (disk: NodeDisk) => Promise<T>) => Promise<T | null>;

const DATA_ID_PATH = `${CONTAINER_DATA_DIR}/vedette-data-id`;

/** A volume has its data in one place, and files in it are not read through: they may have gigabytes. */
const VOLUME_PROBE_STUBS = { resolvePath: (path: string) => path, containsCommand: () => false };

/** The files that nodes in containers keep on their disks beside their data. */
export class NodeFiles {
  constructor(
    private readonly topology: Topology,
    private readonly secrets: AcceptedPasswords,
  ) {}

  /** The records that all nodes have written of their own roles. */
  async readRecords(
    withDisk: WithNodeDisk,
    lastAddresses: readonly NodeAddress[],
  ): Promise<Omit<NodeRecords, "positions">> {
    const readRedis = async (node: RedisNode) =>
      (await withDisk(node, (disk) => this.readRedisRecord(disk, node, lastAddresses))) ??
      createEmptyRedisRecord(node.id);
    const readSentinel = async (node: SentinelNode) => {
      const files = await withDisk(node, (disk) => readNodeFiles(disk, node));
      if (files === null) return createEmptySentinelRecord(node.id);
      const { conf } = rewriteNodeAddresses(this.topology, toPersistedState(node, files), lastAddresses);
      return parseSentinelRecord(node.id, this.topology.name, conf);
    };
    const [redis, sentinels] = await Promise.all([
      Promise.all(this.topology.redis.nodes.map(readRedis)),
      Promise.all(this.topology.sentinel.nodes.map(readSentinel)),
    ]);
    return { redis, sentinels };
  }

  private async readRedisRecord(
    disk: NodeDisk,
    node: RedisNode,
    lastAddresses: readonly NodeAddress[],
  ): Promise<RedisRecord> {
    const [files, dataId] = await Promise.all([readNodeFiles(disk, node, "started"), this.readDataId(disk)]);
    const containerNode = { ...node, dataDir: CONTAINER_DATA_DIR };
    const next = previewNextConfig(toWorkingCopy(node, files), this.renderTemplate(node));
    const known = {
      ...rewriteNodeAddresses(this.topology, toPersistedState(node, files), lastAddresses),
      nextConf: next,
      dataId,
    };
    const [sizes, heads] = [new Map<string, number>(), new Map<string, string>()];
    const load = {
      size: async (path: string) => sizes.set(path, (await disk.hasContent(path)) ? 1 : 0),
      head: async (path: string) => heads.set(path, await disk.readHead(path)),
    };
    // Only what decides is looked at, and only its first bytes: what is asked next depends on what was found.
    for (;;) {
      const missing: (() => Promise<unknown>)[] = [];
      const size = (path: string) => sizes.get(path) ?? (missing.push(() => load.size(path)), 0);
      const head = (path: string) => heads.get(path) ?? (missing.push(() => load.head(path)), "");
      const record = buildRedisRecord(containerNode, {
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

  /** Has what a stopped node remembers of the others say where they are now. */
  async updateAddresses(
    disk: NodeDisk,
    node: ClusterNode,
    lastAddresses: readonly NodeAddress[],
  ): Promise<void> {
    const before = toPersistedState(node, await readNodeFiles(disk, node, "started"));
    const { conf, startRecord } = rewriteNodeAddresses(this.topology, before, lastAddresses);
    await writeNodeFiles(disk, { started: startRecord, [getConfFileName(node)]: conf });
  }

  /** The name of the data set that the node holds. */
  async readDataId(disk: NodeDisk): Promise<string | null> {
    return emptyToNull(await disk.readHead(DATA_ID_PATH));
  }

  async readWorkingCopy(disk: Pick<NodeDisk, "readFiles">, node: ClusterNode): Promise<WorkingCopy> {
    return toWorkingCopy(node, await readNodeFiles(disk, node));
  }

  getPendingChanges(copy: WorkingCopy, node: ClusterNode): ConfChange[] {
    return listPendingConfChanges(copy, this.renderTemplate(node));
  }

  /** Makes the working copy, or carries over what changed. */
  async updateWorkingCopy(
    { disk, node, copy }: { disk: Pick<NodeDisk, "write">; node: ClusterNode; copy: WorkingCopy },
    initialMaster: InitialMaster | null,
    overrides: TemporaryOverrides,
  ): Promise<void> {
    const template = this.renderTemplate(node);
    const live = buildUpdatedConfig(this.topology, node, copy, template, initialMaster);
    const desired = applyTemporaryOverrides(this.topology, node, live, overrides);
    if (desired === copy.live && template === copy.installed) return;
    await writeNodeFiles(disk, { [getConfFileName(node)]: desired, [getRenderedFileName(node)]: template });
  }

  /** Overrules what the node remembers of roles and epochs. */
  async setInitialMaster(disk: NodeDisk, node: ClusterNode, initialMaster: InitialMaster): Promise<void> {
    const template = this.renderTemplate(node);
    const live = buildResetConfig(
      this.topology,
      node,
      await this.readWorkingCopy(disk, node),
      template,
      initialMaster,
    );
    await writeNodeFiles(disk, { [getConfFileName(node)]: live, [getRenderedFileName(node)]: template });
    await this.resetStartRecords(disk);
  }

  /** Records that the running node has applied `changes` (default: all pending changes). */
  async markApplied(disk: NodeDisk, node: ClusterNode, changes?: readonly ConfChange[]): Promise<void> {
    if (changes === undefined)
      return writeNodeFiles(disk, { [getRenderedFileName(node)]: this.renderTemplate(node) });
    const { installed } = await this.readWorkingCopy(disk, node);
    if (installed !== null)
      await writeNodeFiles(disk, { [getRenderedFileName(node)]: applyConfChanges(installed, changes) });
  }

  /** Resets the records of the last start. Files in a volume cannot be deleted, and an empty start record would count as damaged. */
  async resetStartRecords(disk: NodeDisk): Promise<void> {
    await writeNodeFiles(disk, { started: formatEpochRecord(0), sentinels: "" });
  }

  private renderTemplate(node: ClusterNode): string {
    const view = toContainerView(this.topology);
    const rendered = renderContainerNodeConf(view, findNode(view, node.id) ?? node);
    return buildWorkingTemplate(this.topology, node, rendered, [], this.secrets);
  }
}

function readNodeFiles(
  disk: Pick<NodeDisk, "readFiles">,
  node: ClusterNode,
  ...extraNames: string[]
): Promise<FileContents> {
  return disk.readFiles(CONTAINER_NODE_DIR, [
    getConfFileName(node),
    getRenderedFileName(node),
    ...extraNames,
  ]);
}

/** In their order, but for those that are null. */
function writeNodeFiles(disk: Pick<NodeDisk, "write">, files: Record<string, string | null>): Promise<void> {
  const entries = Object.entries(files).filter((entry): entry is [string, string] => entry[1] !== null);
  return disk.write(CONTAINER_NODE_DIR, new Map(entries));
}

function toWorkingCopy(node: ClusterNode, files: FileContents): WorkingCopy {
  return {
    live: emptyToNull(files.get(getConfFileName(node))),
    installed: emptyToNull(files.get(getRenderedFileName(node))),
  };
}

function toPersistedState(node: ClusterNode, files: FileContents): PersistedNodeState {
  return { conf: emptyToNull(files.get(getConfFileName(node))), startRecord: files.get("started") ?? null };
}

export function getConfFileName(node: ClusterNode): string {
  return `${node.kind}.conf`;
}

const getRenderedFileName = (node: ClusterNode) => `${getConfFileName(node)}.rendered`;

/** An empty file is one that was taken away: a file in a volume cannot be deleted from outside. */
function emptyToNull(content: string | undefined): string | null {
  return content === undefined || content === "" ? null : content;
}
