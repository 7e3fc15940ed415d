import type { AcceptedPasswords } from "../../interface/credentials.ts";
import { VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { formatConfLine } from "../../../render/redis/conf-syntax.ts";
import { applyConfChanges, diffConfTemplates, type ConfChange } from "../../../render/redis/conf-merge.ts";
import { findNodeByAddress, type ClusterNode, type Topology } from "../../../config/topology.ts";
import { renderSecretLines } from "./auth-config.ts";
import { parseSentinelOnDiskState } from "../../interface/node-records.ts";
import type { InitialMaster } from "../../interface/node-host.ts";
import { affectsDataLoading, parsePersistenceMode } from "../node-data/orphaned-data.ts";
import { EVICTION_SETTINGS } from "../../../cluster/resources/eviction.ts";

/**
 * A node's working configuration (`live`), which Redis or Sentinel rewrites, and the template that was last
 * applied to it. At each start, assets/lib/rebuild-config.sh replaces `live` with that template and the server's state.
 */
export interface WorkingConfig {
  live: string | null;
  appliedTemplate: string | null;
}

export const EMPTY_WORKING_CONFIG: WorkingConfig = { live: null, appliedTemplate: null };

/**
 * Returns a rendered configuration with the runtime's own directives and the authentication directives
 * appended.
 */
export function buildWorkingConfigTemplate(
  topology: Topology,
  node: ClusterNode,
  rendered: string,
  runtimeLines: readonly string[],
  secrets: AcceptedPasswords,
): string {
  const lines = [...runtimeLines, ...renderSecretLines(topology, node, secrets).map(formatConfLine)];
  return lines.length === 0 ? rendered : `${rendered}\n# Added by the runtime.\n${lines.join("\n")}\n`;
}

const AOF_DIRECTIVE = "appendonly";

/** Returns the changes in `template` since it was last applied. Returns none if there is no working copy. */
function listTemplateChanges({ live, appliedTemplate }: WorkingConfig, template: string): ConfChange[] {
  return live === null || appliedTemplate === null ? [] : diffConfTemplates(appliedTemplate, template);
}

/**
 * Returns the changes that a node has yet to apply. These include an `appendonly` that only its working copy has, as
 * after an interrupted `up`, because that setting survives a restart.
 */
export function listPendingConfChanges(copy: WorkingConfig, template: string): ConfChange[] {
  const changes = listTemplateChanges(copy, template);
  if (copy.live === null || hasAofChange(changes)) return changes;
  const formatAofLine = (conf: string) =>
    `${AOF_DIRECTIVE} ${parsePersistenceMode(conf).aofName === null ? "no" : "yes"}`;
  const [from, to] = [formatAofLine(copy.live), formatAofLine(template)];
  return from === to ? changes : [...changes, { name: AOF_DIRECTIVE, from: [from], to: [to] }];
}

/** Returns true if one of the changes enables or disables the AOF. */
export function hasAofChange(changes: readonly ConfChange[]): boolean {
  return changes.some(({ name }) => name === AOF_DIRECTIVE);
}

/**
 * Returns the template for a node's next start, in which a change of `appendonly` stays pending. Only a running server
 * can convert its data, and a starting one would load the files of the other format.
 */
export function deferAofChange(copy: WorkingConfig, template: string): string {
  const change = listTemplateChanges(copy, template).find(({ name }) => name === AOF_DIRECTIVE);
  return change === undefined ? template : applyConfChanges(template, [{ ...change, to: change.from }]);
}

/**
 * Returns true if one of the changes can lose data, so that only a command that has checked it may apply it. The
 * supervisor's `vedette.yaml` may have an edit that the operator has declined, or lack one that is already applied.
 */
export function needsCheckBeforeApply(changes: readonly ConfChange[]): boolean {
  const needsConsent = ({ name }: ConfChange) =>
    EVICTION_SETTINGS.has(name) || name.startsWith("min-replicas-");
  return affectsDataLoading(changes) || changes.some(needsConsent);
}

/**
 * Returns the working copy's text with all pending template changes applied, or null if there is no working
 * copy.
 */
export function previewNextConfig(copy: WorkingConfig, template: string): string | null {
  const changes = listTemplateChanges(copy, template);
  return copy.live === null || changes.length === 0 ? copy.live : applyConfChanges(copy.live, changes);
}

/**
 * Returns the text of a new working copy, or of the existing one with the template's changes applied.
 * Preserves what Redis or Sentinel has written, so that the start script can select the state and log the rest.
 *
 * @throws {VedetteError} if there is neither a working copy nor an initial master
 */
export function buildUpdatedWorkingConfig(
  topology: Topology,
  node: ClusterNode,
  copy: WorkingConfig,
  template: string,
  initialMaster: InitialMaster | null,
): string {
  const stale =
    copy.live !== null &&
    (hasNoMonitoredMaster(topology, node, copy.live) ||
      isMasterOverridden(topology, node, copy.live, initialMaster));
  if (copy.live !== null && !stale) {
    const [live, changes] = [withRedisNames(copy.live), listTemplateChanges(copy, template)];
    return changes.length === 0 ? live : applyConfChanges(live, changes);
  }
  if (initialMaster === null) throw createMissingConfigError(node);
  return buildConfigWithRoleReset(topology, node, copy, template, initialMaster);
}

/**
 * Returns the working copy's text with its role, epochs and known Sentinels reset, so that the node starts
 * with the given initial master. A Redis node keeps all other settings.
 */
export function buildConfigWithRoleReset(
  topology: Topology,
  node: ClusterNode,
  copy: WorkingConfig,
  template: string,
  initialMaster: InitialMaster,
): string {
  const base = node.kind === "redis" ? (previewNextConfig(copy, template) ?? template) : template;
  const text = applyInitialMaster(topology, node, base, initialMaster);
  // Keep the Sentinel's ID. With a new one, its peers would count it twice, and the old entry would never
  // vote.
  const id = node.kind === "redis" ? null : /^sentinel myid .*$/m.exec(copy.live ?? "");
  return id === null ? text : `${text}${id[0]}\n`;
}

/**
 * Returns true if a Sentinel monitors an unmanaged server while the initial master is a managed node. That
 * means an operator has overridden it with `--force-master`.
 */
function isMasterOverridden(
  topology: Topology,
  node: ClusterNode,
  conf: string,
  initialMaster: InitialMaster | null,
): boolean {
  const { master } = parseSentinelOnDiskState(node.id, topology.name, node.kind === "sentinel" ? conf : null);
  const isManaged = (address: InitialMaster["master"]) =>
    findNodeByAddress(topology, address.host, address.port) !== null;
  return master !== null && !isManaged(master) && initialMaster !== null && isManaged(initialMaster.master);
}

/**
 * Returns true for a Sentinel that does not monitor the cluster's master, because it persisted a `SENTINEL REMOVE`. The
 * start script refuses to start it.
 */
function hasNoMonitoredMaster({ name }: Topology, { id, kind }: ClusterNode, conf: string): boolean {
  return kind === "sentinel" && parseSentinelOnDiskState(id, name, conf).master === null;
}

/**
 * Maps the directives that Valkey has renamed to their Redis names. Valkey reads both, but writes its own
 * names when it rewrites its configuration.
 */
const VALKEY_TO_REDIS_DIRECTIVES = new Map([
  ["primaryauth", "masterauth"],
  ["primaryuser", "masteruser"],
  ["commandlog-execution-slower-than", "slowlog-log-slower-than"],
  ["commandlog-slow-execution-max-len", "slowlog-max-len"],
]);

/**
 * Replaces Valkey directive names with the Redis names, which the template uses and Redis needs after a
 * rollback from Valkey.
 */
function withRedisNames(conf: string): string {
  return conf.replaceAll(/^[a-z-]+(?= )/gm, (name) => VALKEY_TO_REDIS_DIRECTIVES.get(name) ?? name);
}

function applyInitialMaster(
  topology: Topology,
  node: ClusterNode,
  text: string,
  initialMaster: InitialMaster,
): string {
  const { host, port } = initialMaster.master;
  const isMaster = node.host === host && node.port === port;
  if (node.kind === "redis") {
    const withoutMaster = text.replace(/^(replicaof|slaveof) .*\n/gm, "");
    return isMaster
      ? withoutMaster
      : `${withoutMaster}${formatDirective("replicaof", [host, String(port)])}\n`;
  }
  const monitor = formatDirective("sentinel", [
    "monitor",
    topology.name,
    host,
    String(port),
    String(topology.sentinel.quorum),
  ]);
  const epochs =
    initialMaster.epoch > 0
      ? [
          formatDirective("sentinel", ["config-epoch", topology.name, String(initialMaster.epoch)]),
          formatDirective("sentinel", ["leader-epoch", topology.name, String(initialMaster.epoch)]),
          formatDirective("sentinel", ["current-epoch", String(initialMaster.epoch)]),
        ]
      : [];
  return `${text.replace(/^sentinel monitor .*$/m, () => monitor)}${epochs.join("\n")}\n`;
}

/** Formats a configuration directive from its name and arguments. */
export function formatDirective(name: string, args: string[]): string {
  return formatConfLine({ name, args });
}

function createMissingConfigError(node: ClusterNode): VedetteError {
  return new VedetteError(`starting ${node.id}: the node has no configuration in the state directory yet`, {
    next: advise`run ${vedette`up`}, which checks the records of all nodes before it creates the configuration`,
  });
}
