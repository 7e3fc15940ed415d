import type { AcceptedPasswords } from "./secrets.ts";
import { VedetteError } from "../errors.ts";
import { formatConfLine } from "../render/conf-syntax.ts";
import { applyConfChanges, diffConfTemplates, type ConfChange } from "../render/merge-conf.ts";
import { findNodeByAddress, type ClusterNode, type Topology } from "../topology/model.ts";
import { renderAuthLines } from "./auth-lines.ts";
import { parseSentinelRecord } from "./records.ts";
import type { InitialMaster } from "./node-host.ts";
import { restoreAccessSettings } from "./way-in.ts";

/** A node's own configuration, which Redis or Sentinel rewrites, and the template that was last carried over to it. */
export interface WorkingCopy {
  live: string | null;
  installed: string | null;
}

export const EMPTY_WORKING_COPY: WorkingCopy = { live: null, installed: null };

/** A rendered configuration with what only the runtime knows: its own lines, and who may come in. */
export function buildWorkingTemplate(
  topology: Topology,
  node: ClusterNode,
  rendered: string,
  runtimeLines: readonly string[],
  secrets: AcceptedPasswords,
): string {
  const lines = [...runtimeLines, ...renderAuthLines(topology, node, secrets).map(formatConfLine)];
  return lines.length === 0 ? rendered : `${rendered}\n# Added by the runtime.\n${lines.join("\n")}\n`;
}

/** The changes in `template` since it was last carried over. Empty without a copy. */
export function listPendingConfChanges({ live, installed }: WorkingCopy, template: string): ConfChange[] {
  return live === null || installed === null ? [] : diffConfTemplates(installed, template);
}

/** The text that the copy would have with all that `template` changes; null without one. */
export function previewNextConfig(copy: WorkingCopy, template: string): string | null {
  const changes = listPendingConfChanges(copy, template);
  return copy.live === null || changes.length === 0 ? copy.live : applyConfChanges(copy.live, changes);
}

/**
 * Makes the working copy if there is none, else carries over what changed; never overwrites what its owner wrote.
 *
 * @throws VedetteError when there is none and nobody says where to start from
 */
export function buildUpdatedConfig(
  topology: Topology,
  node: ClusterNode,
  copy: WorkingCopy,
  template: string,
  initialMaster: InitialMaster | null,
): string {
  const stale =
    copy.live !== null &&
    (hasNoMonitoredMaster(node, copy.live) || isMasterOverridden(topology, node, copy.live, initialMaster));
  if (copy.live !== null && !stale) {
    const [live, changes] = [withRedisNames(copy.live), listPendingConfChanges(copy, template)];
    const text = changes.length === 0 ? live : applyConfChanges(live, changes);
    return restoreDirDirective(
      template,
      restoreSavePoints(template, restoreAccessSettings(template, removeInvalidUsers(template, text))),
    );
  }
  if (initialMaster === null) throw createMissingConfigError(node);
  return buildResetConfig(topology, node, copy, template, initialMaster);
}

/**
 * The copy with what it says of roles, epochs and other Sentinels overruled: the node starts from `first`. Of a Redis node's
 * copy all else stays.
 */
export function buildResetConfig(
  topology: Topology,
  node: ClusterNode,
  copy: WorkingCopy,
  template: string,
  initialMaster: InitialMaster,
): string {
  const base = node.kind === "redis" ? (previewNextConfig(copy, template) ?? template) : template;
  const text = applyInitialMaster(topology, node, base, initialMaster);
  // Under another id it would be one more Sentinel to the others, and its old self one that never votes.
  const id = node.kind === "redis" ? null : /^sentinel myid .*$/m.exec(copy.live ?? "");
  return id === null ? text : `${text}${id[0]}\n`;
}

/**
 * Whether a Sentinel watches a server that is no node of ours, while the first master is to be one that is: a person has
 * overruled it (`--force-master`).
 */
function isMasterOverridden(
  topology: Topology,
  node: ClusterNode,
  conf: string,
  initialMaster: InitialMaster | null,
): boolean {
  const { master } = parseSentinelRecord(node.id, topology.name, node.kind === "sentinel" ? conf : null);
  const isManaged = (address: InitialMaster["master"]) =>
    findNodeByAddress(topology, address.host, address.port) !== null;
  return master !== null && !isManaged(master) && initialMaster !== null && isManaged(initialMaster.master);
}

/** A Sentinel writes down that it was told SENTINEL REMOVE. With our other lines about its master it would not start. */
function hasNoMonitoredMaster({ kind }: ClusterNode, conf: string): boolean {
  return kind === "sentinel" && !/^sentinel monitor /m.test(conf);
}

/** The directives that Valkey has renamed. It reads both names, and rewrites its configuration with its own. */
const VALKEY_TO_REDIS_DIRECTIVES = new Map([
  ["primaryauth", "masterauth"],
  ["primaryuser", "masteruser"],
  ["commandlog-execution-slower-than", "slowlog-log-slower-than"],
  ["commandlog-slow-execution-max-len", "slowlog-max-len"],
]);

/** A copy with the names that the template has, and with which Redis starts on the way back from Valkey. */
function withRedisNames(conf: string): string {
  return conf.replaceAll(/^[a-z-]+(?= )/gm, (name) => VALKEY_TO_REDIS_DIRECTIVES.get(name) ?? name);
}

/**
 * A copy that saves where the template has it do so. A node that is stopped is told to leave out the RDB beside its append-only
 * file (skip-save.ts), and a CONFIG REWRITE of a Sentinel's in that moment would write that down for good.
 */
function restoreSavePoints(template: string, conf: string): string {
  const noSavePattern = /^save ""$/m;
  if (!noSavePattern.test(conf) || noSavePattern.test(template)) return conf;
  const saves = template.split("\n").filter((line) => line.startsWith("save "));
  return [...conf.split("\n").filter((line) => !noSavePattern.test(line) && line !== ""), ...saves, ""].join(
    "\n",
  );
}

/**
 * A copy that says where the data is. A server whose directory was deleted leaves it out when it rewrites its configuration
 * (config.c, rewriteConfigDirOption), and would next write wherever it is started.
 */
function restoreDirDirective(template: string, conf: string): string {
  const dirPattern = /^dir .*$/m;
  const [line] = dirPattern.exec(template) ?? [];
  return line === undefined || dirPattern.test(conf) ? conf : `${conf.trimEnd()}\n${line}\n`;
}

/**
 * A copy without what Redis has written into it of users, and should not find there:
 * - rules that take rights from the user default, by which everything here logs in. Whoever set them on a running server
 *   would find them there after each start; the password stands in `requirepass`, too;
 * - any user at all beside an `aclfile`, with which the server would not start.
 */
function removeInvalidUsers(template: string, conf: string): string {
  if (/^user default /m.test(template)) return conf;
  const passwordRule = /^requirepass /m.test(conf) ? "#[0-9a-f]+" : "nopass";
  const unrestrictedDefault = new RegExp(
    `^user default on (?:sanitize-payload )?${passwordRule} (?:sanitize-payload )?~\\* &\\* \\+@all$`,
  );
  const hasAclFile = /^aclfile (?!""$)/m.test(conf);
  const shouldKeep = (line: string) =>
    !line.startsWith("user ") ||
    (!hasAclFile && (!line.startsWith("user default ") || unrestrictedDefault.test(line.trim())));
  const lines = conf.split("\n");
  const kept = lines.filter(shouldKeep);
  return kept.length === lines.length ? conf : kept.join("\n");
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

export function formatDirective(name: string, args: string[]): string {
  return formatConfLine({ name, args });
}

function createMissingConfigError(node: ClusterNode): VedetteError {
  return new VedetteError(`starting ${node.id}: it has no configuration in the state directory yet`, {
    next: "type `vedette up`, which looks at every node's records before it makes one",
  });
}
