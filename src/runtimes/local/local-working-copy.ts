import { basename, dirname, join } from "node:path";
import type { AcceptedPasswords } from "../interface/credentials.ts";
import { applyConfChanges, type ConfChange } from "../../render/redis/conf-merge.ts";
import { renderRedisConf } from "../../render/redis/redis-conf.ts";
import { renderSentinelConf } from "../../render/redis/sentinel-conf.ts";
import type { ClusterNode, Topology } from "../../config/topology.ts";
import {
  rewriteNodeAddresses,
  type NodeConfAndStartRecord,
  type NodeAddress,
} from "../shared/node-config/address-rewrite.ts";
import type { InitialMaster } from "../interface/node-host.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import {
  applyTemporaryConfigOverrides,
  type TemporaryConfigOverrides,
} from "../shared/node-config/temporary-overrides.ts";
import {
  buildConfigWithRoleReset,
  buildUpdatedWorkingConfig,
  deferAofChange,
  previewNextConfig,
  formatDirective,
  listPendingConfChanges,
  buildWorkingConfigTemplate,
  type WorkingConfig,
} from "../shared/node-config/working-config.ts";
import type { ServerAccess } from "./server-access.ts";
import { dropsRootForServers } from "../../config/server-user.ts";
import { restoreDirDirective } from "./unprivileged-servers.ts";

/** The topology, paths and passwords needed to manage a local node's configuration file. */
export interface WorkingConfigContext {
  topology: Topology;
  paths: StatePaths;
  secrets: AcceptedPasswords;
  servers: ServerAccess;
}

/**
 * Manages a local node's working copy (the configuration file that Redis rewrites) and its record of the last
 * start.
 */
export class LocalWorkingConfig {
  private readonly topology: Topology;
  private readonly disk: ServerAccess["files"];
  private readonly files: Record<"live" | "installed" | "started", string>;

  constructor(
    private readonly context: WorkingConfigContext,
    private readonly node: ClusterNode,
  ) {
    const { topology, paths } = context;
    const livePath = paths.conf(node);
    this.topology = topology;
    this.disk = context.servers.files;
    this.files = {
      live: livePath,
      installed: `${livePath}.rendered`,
      started: join(paths.nodeDir(node), "started"),
    };
  }

  async createDirs(): Promise<void> {
    const { paths } = this.context;
    await this.disk.createDir(paths.nodeDir(this.node));
    await this.context.servers.logs.ensureDir();
    await this.disk.createDir(dirname(paths.pid(this.node.id)));
  }

  /**
   * Returns the configuration changes since the working copy was last updated; empty if there is no working
   * copy.
   */
  async listPendingChanges(): Promise<ConfChange[]> {
    return listPendingConfChanges(await this.read(), this.renderTemplate());
  }

  /**
   * Returns the configuration that the node would start with after `up`, or null if there is no working copy.
   */
  async renderNextConf(): Promise<string | null> {
    return previewNextConfig(await this.read(), this.renderTemplate());
  }

  /**
   * Creates the working copy, or merges configuration changes into the existing one. Preserves what Redis
   * wrote to it.
   */
  async createOrUpdate(initialMaster: InitialMaster | null): Promise<void> {
    const copy = await this.read();
    const next = deferAofChange(copy, this.renderTemplate());
    const live = buildUpdatedWorkingConfig(this.topology, this.node, copy, next, initialMaster);
    if (live !== copy.live) await this.disk.replace(this.files.live, live);
    await this.disk.replace(this.files.installed, next);
  }

  /** Applies the temporary overrides to the working copy of a node that is about to start. */
  async applyOverrides(overrides: TemporaryConfigOverrides): Promise<void> {
    const conf = await this.readNonEmptyText(this.files.live);
    if (conf === null) return;
    const next = applyTemporaryConfigOverrides(this.topology, this.node, conf, overrides);
    if (next !== conf) await this.disk.replace(this.files.live, next);
  }

  /** Resets the role and epochs that a stopped node has saved. */
  async setInitialMaster(initialMaster: InitialMaster): Promise<void> {
    const next = this.renderTemplate();
    await this.disk.replace(
      this.files.live,
      buildConfigWithRoleReset(this.topology, this.node, await this.read(), next, initialMaster),
    );
    await this.disk.replace(this.files.installed, next);
  }

  /** Returns the node's saved state, updated with the current addresses of the other nodes. */
  async getReaddressedState(addresses: readonly NodeAddress[]): Promise<NodeConfAndStartRecord> {
    return rewriteNodeAddresses(this.topology, await this.readSavedState(), addresses);
  }

  /** Writes the current addresses of the other nodes to a stopped node's saved state. */
  async readdress(addresses: readonly NodeAddress[]): Promise<void> {
    const { conf, startRecord } = await this.getReaddressedState(addresses);
    if (startRecord !== null) await this.disk.replace(this.files.started, startRecord);
    if (conf !== null) await this.disk.replace(this.files.live, conf);
  }

  /** Records that the running node has applied `changes` (default: all pending changes). */
  async markApplied(changes?: readonly ConfChange[]): Promise<void> {
    const { appliedTemplate } = await this.read();
    if (changes === undefined) await this.disk.replace(this.files.installed, this.renderTemplate());
    else if (appliedTemplate !== null)
      await this.disk.replace(this.files.installed, applyConfChanges(appliedTemplate, changes));
  }

  /** Renders the node's configuration, including the host-specific log path and the passwords. */
  private renderTemplate(): string {
    const { topology, node, context } = this;
    const rendered =
      node.kind === "redis"
        ? renderRedisConf(topology, node, { paths: "absolute" })
        : renderSentinelConf(topology, node, { paths: "absolute" });
    // An unprivileged server of root keeps its log open, so a new `logs.dir` is a change that needs a restart.
    const openLogDir = dropsRootForServers(topology, process.geteuid?.()) ? topology.logs.dir : null;
    const log = context.paths.log(node.id);
    const localLines = [
      formatDirective("logfile", [openLogDir === null ? log : join(openLogDir, basename(log))]),
    ];
    return buildWorkingConfigTemplate(topology, node, rendered, localLines, context.secrets);
  }

  private async read(): Promise<WorkingConfig> {
    return {
      live: await this.readNonEmptyText(this.files.live),
      appliedTemplate: await this.readNonEmptyText(this.files.installed),
    };
  }

  private async readSavedState(): Promise<NodeConfAndStartRecord> {
    return {
      conf: await this.readNonEmptyText(this.files.live),
      startRecord: await this.disk.read(this.files.started),
    };
  }

  /** Treats an empty file, which a power cut can leave, as missing. */
  private async readNonEmptyText(path: string): Promise<string | null> {
    return restoreDirDirective(await this.disk.read(path)) || null;
  }
}
