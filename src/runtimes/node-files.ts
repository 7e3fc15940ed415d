import type { LetIn } from "./secrets.ts";
import { renderInside } from "../render/docker-bundle.ts";
import { applyChanges, type ConfChange } from "../render/merge-conf.ts";
import { containerView, INSIDE_DATA, INSIDE_NODE } from "../topology/container-view.ts";
import {
  findNode,
  type ClusterNode,
  type RedisNode,
  type SentinelNode,
  type Topology,
} from "../topology/model.ts";
import {
  formatEpochRecord,
  redisRecord,
  sentinelRecord,
  unknownRedis,
  unknownSentinel,
  type RedisRecord,
  type Records,
} from "./records.ts";
import { readdressed, type Memory, type Placed } from "./readdress.ts";
import { asOfNow, type ForNow } from "./for-now.ts";
import type { InitialMaster } from "./node-host.ts";
import {
  appointed,
  broughtUpToDate,
  nextText,
  pendingIn,
  workingTemplate,
  type WorkingCopy,
} from "./working-text.ts";

/** Small files of one directory, by name. */
export type Files = Map<string, string>;

/** A node's disk as its container has it, within reach whether the node runs or not. Paths are absolute. */
export interface NodeDisk {
  /** Those of `names` that are there, with what they hold. */
  files(dir: string, names: readonly string[]): Promise<Files>;
  /** Puts files into a directory: each appears whole. An empty one counts as none. */
  write(dir: string, files: Files): Promise<void>;
  /** Whether there is a file at a path, or in the directory at it, that is not empty. */
  holdsSomething(path: string): Promise<boolean>;
  /** The first bytes of a file, one a character; "" when it is not there. */
  beginningOf(path: string): Promise<string>;
}

/** Does some work on the disk of a node; null where that is out of reach. */
type Within = <T>(node: ClusterNode, work: (disk: NodeDisk) => Promise<T>) => Promise<T | null>;

const DATA_ID = `${INSIDE_DATA}/vedette-data-id`;

/** A volume has its data in one place, and files in it are not read through: they may have gigabytes. */
const UNSEEN = { real: (path: string) => path, mentions: () => false };

/** The files that nodes in containers keep on their disks beside their data. */
export class NodeFiles {
  constructor(
    private readonly topology: Topology,
    private readonly secrets: LetIn,
  ) {}

  /** The records that all nodes have written of their own roles. */
  async records(within: Within, placed: readonly Placed[]): Promise<Omit<Records, "positions">> {
    const ofRedis = async (node: RedisNode) =>
      (await within(node, (disk) => this.redisRecord(disk, node, placed))) ?? unknownRedis(node.id);
    const ofSentinel = async (node: SentinelNode) => {
      const files = await within(node, (disk) => read(disk, node));
      if (files === null) return unknownSentinel(node.id);
      const { conf } = readdressed(this.topology, memoryIn(node, files), placed);
      return sentinelRecord(node.id, this.topology.name, conf);
    };
    const [redis, sentinels] = await Promise.all([
      Promise.all(this.topology.redis.nodes.map(ofRedis)),
      Promise.all(this.topology.sentinel.nodes.map(ofSentinel)),
    ]);
    return { redis, sentinels };
  }

  private async redisRecord(
    disk: NodeDisk,
    node: RedisNode,
    placed: readonly Placed[],
  ): Promise<RedisRecord> {
    const [files, dataId] = await Promise.all([read(disk, node, "started"), this.dataId(disk)]);
    const inside = { ...node, dataDir: INSIDE_DATA };
    const next = nextText(copyIn(node, files), this.template(node));
    const known = { ...readdressed(this.topology, memoryIn(node, files), placed), next, dataId };
    const [sizes, heads] = [new Map<string, number>(), new Map<string, string>()];
    const look = {
      size: async (path: string) => sizes.set(path, (await disk.holdsSomething(path)) ? 1 : 0),
      head: async (path: string) => heads.set(path, await disk.beginningOf(path)),
    };
    // Only what decides is looked at, and only its first bytes: what is asked next depends on what was found.
    for (;;) {
      const missing: (() => Promise<unknown>)[] = [];
      const size = (path: string) => sizes.get(path) ?? (missing.push(() => look.size(path)), 0);
      const head = (path: string) => heads.get(path) ?? (missing.push(() => look.head(path)), "");
      const record = redisRecord(inside, { ...known, ...UNSEEN, size, head });
      const [next] = missing;
      if (next === undefined) return record;
      await next();
    }
  }

  /** Has what a stopped node remembers of the others say where they are now. */
  async readdress(disk: NodeDisk, node: ClusterNode, placed: readonly Placed[]): Promise<void> {
    const before = memoryIn(node, await read(disk, node, "started"));
    const { conf, started } = readdressed(this.topology, before, placed);
    await write(disk, { started, [confName(node)]: conf });
  }

  /** The name of the data set that the node holds. */
  async dataId(disk: NodeDisk): Promise<string | null> {
    return text(await disk.beginningOf(DATA_ID));
  }

  async copy(disk: Pick<NodeDisk, "files">, node: ClusterNode): Promise<WorkingCopy> {
    return copyIn(node, await read(disk, node));
  }

  pending(copy: WorkingCopy, node: ClusterNode): ConfChange[] {
    return pendingIn(copy, this.template(node));
  }

  /** Makes the working copy, or carries over what changed. */
  async bringUpToDate(
    { disk, node, copy }: { disk: Pick<NodeDisk, "write">; node: ClusterNode; copy: WorkingCopy },
    first: InitialMaster | null,
    forNow: ForNow,
  ): Promise<void> {
    const template = this.template(node);
    const live = broughtUpToDate(this.topology, node, copy, template, first);
    const wanted = asOfNow(this.topology, node, live, forNow);
    if (wanted === copy.live && template === copy.installed) return;
    await write(disk, { [confName(node)]: wanted, [renderedName(node)]: template });
  }

  /** Overrules what the node remembers of roles and epochs. */
  async setInitialMaster(disk: NodeDisk, node: ClusterNode, first: InitialMaster): Promise<void> {
    const template = this.template(node);
    const live = appointed(this.topology, node, await this.copy(disk, node), template, first);
    await write(disk, { [confName(node)]: live, [renderedName(node)]: template });
    await this.forget(disk);
  }

  /** Records that the running node has applied `changes` (default: all pending changes). */
  async markApplied(disk: NodeDisk, node: ClusterNode, changes?: readonly ConfChange[]): Promise<void> {
    if (changes === undefined) return write(disk, { [renderedName(node)]: this.template(node) });
    const { installed } = await this.copy(disk, node);
    if (installed !== null) await write(disk, { [renderedName(node)]: applyChanges(installed, changes) });
  }

  /** Resets the records of the last start. Files in a volume cannot be deleted, and an empty start record would count as damaged. */
  async forget(disk: NodeDisk): Promise<void> {
    await write(disk, { started: formatEpochRecord(0), sentinels: "" });
  }

  private template(node: ClusterNode): string {
    const view = containerView(this.topology);
    const rendered = renderInside(view, findNode(view, node.id) ?? node);
    return workingTemplate(this.topology, node, rendered, [], this.secrets);
  }
}

function read(disk: Pick<NodeDisk, "files">, node: ClusterNode, ...more: string[]): Promise<Files> {
  return disk.files(INSIDE_NODE, [confName(node), renderedName(node), ...more]);
}

/** In their order, but for those that are null. */
function write(disk: Pick<NodeDisk, "write">, files: Record<string, string | null>): Promise<void> {
  const given = Object.entries(files).filter((each): each is [string, string] => each[1] !== null);
  return disk.write(INSIDE_NODE, new Map(given));
}

function copyIn(node: ClusterNode, files: Files): WorkingCopy {
  return { live: text(files.get(confName(node))), installed: text(files.get(renderedName(node))) };
}

function memoryIn(node: ClusterNode, files: Files): Memory {
  return { conf: text(files.get(confName(node))), started: files.get("started") ?? null };
}

export function confName(node: ClusterNode): string {
  return `${node.kind}.conf`;
}

const renderedName = (node: ClusterNode) => `${confName(node)}.rendered`;

/** An empty file is one that was taken away: a file in a volume cannot be deleted from outside. */
function text(content: string | undefined): string | null {
  return content === undefined || content === "" ? null : content;
}
