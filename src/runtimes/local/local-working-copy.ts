import { join } from "node:path";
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
import { createPrivateDir, readNonEmptyText, readText, replaceFile } from "../../state/state-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import {
  applyTemporaryConfigOverrides,
  type TemporaryConfigOverrides,
} from "../shared/node-config/temporary-overrides.ts";
import {
  buildConfigWithRoleReset,
  buildUpdatedWorkingConfig,
  previewNextConfig,
  formatDirective,
  listPendingConfChanges,
  buildWorkingConfigTemplate,
  type WorkingConfig,
} from "../shared/node-config/working-config.ts";
import { ensureLogDir } from "../../state/log-files.ts";

/** The topology, paths and passwords needed to manage a local node's configuration file. */
export interface WorkingConfigContext {
  topology: Topology;
  paths: StatePaths;
  secrets: AcceptedPasswords;
}

/**
 * Manages a local node's working copy (the configuration file that Redis rewrites) and its record of the last
 * start.
 */
export class LocalWorkingConfig {
  private readonly topology: Topology;
  private readonly files: Record<"live" | "installed" | "started", string>;

  constructor(
    private readonly context: WorkingConfigContext,
    private readonly node: ClusterNode,
  ) {
    const { topology, paths } = context;
    const livePath = paths.conf(node);
    this.topology = topology;
    this.files = {
      live: livePath,
      installed: `${livePath}.rendered`,
      started: join(paths.nodeDir(node), "started"),
    };
  }

  createDirs(): void {
    const { paths } = this.context;
    createPrivateDir(paths.nodeDir(this.node));
    if (this.node.kind === "redis") createPrivateDir(this.node.dataDir);
    ensureLogDir(paths.logs);
    createPrivateDir(paths.run);
  }

  /**
   * Returns the configuration changes since the working copy was last updated; empty if there is no working
   * copy.
   */
  listPendingChanges(): ConfChange[] {
    return listPendingConfChanges(this.read(), this.renderTemplate());
  }

  /**
   * Returns the configuration that the node would start with after `up`, or null if there is no working copy.
   */
  renderNextConf(): string | null {
    return previewNextConfig(this.read(), this.renderTemplate());
  }

  /**
   * Creates the working copy, or merges configuration changes into the existing one. Preserves what Redis
   * wrote to it.
   */
  createOrUpdate(initialMaster: InitialMaster | null): void {
    const [copy, next] = [this.read(), this.renderTemplate()];
    const live = buildUpdatedWorkingConfig(this.topology, this.node, copy, next, initialMaster);
    if (live !== copy.live) replaceFile(this.files.live, live);
    replaceFile(this.files.installed, next);
  }

  /** Applies the temporary overrides to the working copy of a node that is about to start. */
  applyOverrides(overrides: TemporaryConfigOverrides): void {
    const conf = readNonEmptyText(this.files.live);
    if (conf === null) return;
    const next = applyTemporaryConfigOverrides(this.topology, this.node, conf, overrides);
    if (next !== conf) replaceFile(this.files.live, next);
  }

  /** Resets the role and epochs that a stopped node has saved. */
  setInitialMaster(initialMaster: InitialMaster): void {
    const next = this.renderTemplate();
    replaceFile(
      this.files.live,
      buildConfigWithRoleReset(this.topology, this.node, this.read(), next, initialMaster),
    );
    replaceFile(this.files.installed, next);
  }

  /** Returns the node's saved state, updated with the current addresses of the other nodes. */
  getReaddressedState(addresses: readonly NodeAddress[]): NodeConfAndStartRecord {
    return rewriteNodeAddresses(this.topology, this.readSavedState(), addresses);
  }

  /** Writes the current addresses of the other nodes to a stopped node's saved state. */
  readdress(addresses: readonly NodeAddress[]): void {
    const { conf, startRecord } = this.getReaddressedState(addresses);
    if (startRecord !== null) replaceFile(this.files.started, startRecord);
    if (conf !== null) replaceFile(this.files.live, conf);
  }

  /** Records that the running node has applied `changes` (default: all pending changes). */
  markApplied(changes?: readonly ConfChange[]): void {
    const { appliedTemplate } = this.read();
    if (changes === undefined) replaceFile(this.files.installed, this.renderTemplate());
    else if (appliedTemplate !== null)
      replaceFile(this.files.installed, applyConfChanges(appliedTemplate, changes));
  }

  /** Renders the node's configuration, including the host-specific log path and the passwords. */
  private renderTemplate(): string {
    const { topology, node, context } = this;
    const rendered =
      node.kind === "redis"
        ? renderRedisConf(topology, node, { paths: "absolute" })
        : renderSentinelConf(topology, node, { paths: "absolute" });
    const localLines = [formatDirective("logfile", [context.paths.log(node.id)])];
    return buildWorkingConfigTemplate(topology, node, rendered, localLines, context.secrets);
  }

  private read(): WorkingConfig {
    return {
      live: readNonEmptyText(this.files.live),
      appliedTemplate: readNonEmptyText(this.files.installed),
    };
  }

  private readSavedState(): NodeConfAndStartRecord {
    return { conf: readNonEmptyText(this.files.live), startRecord: readText(this.files.started) };
  }
}
