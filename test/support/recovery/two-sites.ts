import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import type { StandbyProgress } from "../../../src/cluster/standby/standby-status.ts";
import { connectNode, requireNode, withNodeConnection } from "../../../src/engine/context.ts";
import { readAofChainCatalog } from "../../../src/data/archive/format/chain-store.ts";
import { loadBackupOwnerIdentity } from "../../../src/data/catalog/backup-ownership.ts";
import { openBackupStore } from "../../../src/data/store/open-store.ts";
import { STANDBY_PROGRESS_RECORD } from "../../../src/state/standby-records.ts";
import { removeTree } from "../../../src/state/state-files.ts";
import type { ClusterAccess } from "../../workload/cluster-access.ts";
import { runVedetteAsync } from "../cli.ts";
import { LiveCluster } from "../live-cluster.ts";
import { waitFor } from "../wait-timeout.ts";

/** Runs a command that must succeed, and returns its output. */
export async function runAt({ dir }: LiveCluster, ...args: string[]): Promise<string> {
  const { code, out, err } = await runVedetteAsync(dir, ...args);
  expect(code, `vedette ${args.join(" ")}\n${err}\n${out}`).toBe(0);
  return out;
}

/** Returns what the workload needs to reach a site. */
export function toAccess({ topology, ctx }: LiveCluster): ClusterAccess {
  const [dataNodes, sentinels] = [topology.redis.nodes, topology.sentinel.nodes];
  return {
    name: topology.name,
    dataNodes,
    sentinels,
    confirmingReplicas: 1,
    getCredentials: () => ctx.access,
  };
}

export function editConfig({ dir }: LiveCluster, edit: (yaml: string) => string): void {
  const file = join(dir, "vedette.yaml");
  writeFileSync(file, edit(readFileSync(file, "utf8")));
}

interface SiteOptions {
  /** More keys of `backup` and of `redis.config`, each with a leading comma. */
  backup?: string;
  config?: string;
  yaml?: string;
  replicas?: number;
  /** Writes the files that the configuration refers to. */
  prepare?: (dir: string) => void;
}

/** A source that archives every second, and its store. Both are deleted after the test. */
export class SourceSite {
  private constructor(
    readonly cluster: LiveCluster,
    readonly store: string,
  ) {}

  static async start(options: SiteOptions = {}): Promise<SourceSite> {
    const store = mkdtempSync(join(tmpdir(), "vedette-sites-"));
    onTestFinished(() => removeTree(store));
    const site = new SourceSite(await createSite(store, options), store);
    await site.cluster.up({ supervisor: true });
    await runAt(site.cluster, "backup", "archive");
    return site;
  }

  /** Creates a standby's configuration, without starting it. */
  createStandby(options: SiteOptions = {}): Promise<LiveCluster> {
    const yaml = `standby: { of: ${this.cluster.topology.name} }\n${options.yaml ?? ""}`;
    return createSite(this.store, { ...options, yaml });
  }

  async startStandby(options: SiteOptions = {}): Promise<LiveCluster> {
    const standby = await this.createStandby(options);
    await runAt(standby, "up");
    return standby;
  }

  /** Returns the source's chains, oldest first. */
  async listChains() {
    const { ctx, dir } = this.cluster;
    const store = await openBackupStore(ctx, null, dir);
    const { own } = await readAofChainCatalog(store, await loadBackupOwnerIdentity(ctx));
    return own.toSorted((a, b) => a.until - b.until);
  }
}

async function createSite(store: string, options: SiteOptions) {
  const { backup = "", config = "", yaml = "", replicas = 2, prepare } = options;
  const cluster = await LiveCluster.create(
    `backup: { dir: ${store}, pointInTime: true, archiveInterval: 1s${backup} }
redis: { port: BASE, replicas: ${replicas}, config: { enable-debug-command: local${config} } }
${yaml}`,
    undefined,
    "local",
    prepare,
  );
  onTestFinished(() => cluster.destroy());
  return cluster;
}

/** Sends one command to the current master. */
export async function callMaster(cluster: LiveCluster, command: string, ...args: string[]): Promise<unknown> {
  return cluster.call(await cluster.getMaster(), command, ...args);
}

/** Connects to the current master until the test ends. */
export async function connectMaster(cluster: LiveCluster) {
  const redis = await connectNode(
    cluster.ctx,
    requireNode(cluster.topology, await cluster.getMaster()),
    10_000,
  );
  onTestFinished(() => redis.close());
  return redis;
}

/** Returns Redis's digest of all keys and values of a node. */
export function readDigest({ ctx }: LiveCluster, node: string): Promise<unknown> {
  return withNodeConnection(ctx, node, (redis) => redis.call("DEBUG", "DIGEST"), 30_000);
}

/** Waits until every node of the standby has exactly the data of the source's master. */
export async function waitForSameData(source: LiveCluster, standby: LiveCluster): Promise<void> {
  await waitFor(
    `${standby.topology.name} to have the data of ${source.topology.name}`,
    async () => {
      const expected = await readDigest(source, await source.getMaster());
      const digests = standby.listDataNodeIds().map((id) => readDigest(standby, id).catch(() => null));
      return (await Promise.all(digests)).every((digest) => digest === expected);
    },
    { timeoutMs: 60_000 },
  );
}

/** Waits for a report of the feeder. */
export function waitForProgress(
  { runtime }: LiveCluster,
  description: string,
  matches: (progress: StandbyProgress) => boolean,
): Promise<StandbyProgress> {
  const read = async () => {
    const progress = await runtime.store.read(STANDBY_PROGRESS_RECORD);
    return progress !== null && matches(progress) ? progress : null;
  };
  return waitFor(description, read, { timeoutMs: 60_000 });
}

/** Returns how often a standby has loaded a base file. */
export function countReloads({ runtime }: LiveCluster): number {
  return readFileSync(runtime.paths.log("supervisor"), "utf8").split("loads the archive chain").length - 1;
}
