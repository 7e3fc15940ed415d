import type { LetIn } from "./secrets.ts";
import { VedetteError } from "../errors.ts";
import { formatLine } from "../render/conf-syntax.ts";
import { applyChanges, confChanges, type ConfChange } from "../render/merge-conf.ts";
import { nodeAt, type ClusterNode, type Topology } from "../topology/model.ts";
import { authLines } from "./auth-lines.ts";
import { sentinelRecord } from "./records.ts";
import type { InitialMaster } from "./node-host.ts";
import { withWayInOf } from "./way-in.ts";

/** A node's own configuration, which Redis or Sentinel rewrites, and the template that was last carried over to it. */
export interface WorkingCopy {
  live: string | null;
  installed: string | null;
}

export const NO_COPY: WorkingCopy = { live: null, installed: null };

/** A rendered configuration with what only the runtime knows: its own lines, and who may come in. */
export function workingTemplate(
  topology: Topology,
  node: ClusterNode,
  rendered: string,
  own: readonly string[],
  secrets: LetIn,
): string {
  const lines = [...own, ...authLines(topology, node, secrets).map(formatLine)];
  return lines.length === 0 ? rendered : `${rendered}\n# Added by the runtime.\n${lines.join("\n")}\n`;
}

/** The changes in `template` since it was last carried over. Empty without a copy. */
export function pendingIn({ live, installed }: WorkingCopy, template: string): ConfChange[] {
  return live === null || installed === null ? [] : confChanges(installed, template);
}

/** The text that the copy would have with all that `template` changes; null without one. */
export function nextText(copy: WorkingCopy, template: string): string | null {
  const changes = pendingIn(copy, template);
  return copy.live === null || changes.length === 0 ? copy.live : applyChanges(copy.live, changes);
}

/**
 * Makes the working copy if there is none, else carries over what changed; never overwrites what its owner wrote.
 *
 * @throws VedetteError when there is none and nobody says where to start from
 */
export function broughtUpToDate(
  topology: Topology,
  node: ClusterNode,
  copy: WorkingCopy,
  template: string,
  first: InitialMaster | null,
): string {
  const stale =
    copy.live !== null && (watchesNothing(node, copy.live) || isOverruled(topology, node, copy.live, first));
  if (copy.live !== null && !stale) {
    const [live, changes] = [withRedisNames(copy.live), pendingIn(copy, template)];
    const text = changes.length === 0 ? live : applyChanges(live, changes);
    return withDirOf(template, withSavesOf(template, withWayInOf(template, withSoundUsers(template, text))));
  }
  if (first === null) throw missingCopy(node);
  return appointed(topology, node, copy, template, first);
}

/**
 * The copy with what it says of roles, epochs and other Sentinels overruled: the node starts from `first`. Of a Redis node's
 * copy all else stays.
 */
export function appointed(
  topology: Topology,
  node: ClusterNode,
  copy: WorkingCopy,
  template: string,
  first: InitialMaster,
): string {
  const from = node.kind === "redis" ? (nextText(copy, template) ?? template) : template;
  const text = startingCopy(topology, node, from, first);
  // Under another id it would be one more Sentinel to the others, and its old self one that never votes.
  const id = node.kind === "redis" ? null : /^sentinel myid .*$/m.exec(copy.live ?? "");
  return id === null ? text : `${text}${id[0]}\n`;
}

/**
 * Whether a Sentinel watches a server that is no node of ours, while the first master is to be one that is: a person has
 * overruled it (`--force-master`).
 */
function isOverruled(
  topology: Topology,
  node: ClusterNode,
  conf: string,
  first: InitialMaster | null,
): boolean {
  const { master } = sentinelRecord(node.id, topology.name, node.kind === "sentinel" ? conf : null);
  const isOurs = (at: InitialMaster["master"]) => nodeAt(topology, at.host, at.port) !== null;
  return master !== null && !isOurs(master) && first !== null && isOurs(first.master);
}

/** A Sentinel writes down that it was told SENTINEL REMOVE. With our other lines about its master it would not start. */
function watchesNothing({ kind }: ClusterNode, conf: string): boolean {
  return kind === "sentinel" && !/^sentinel monitor /m.test(conf);
}

/** The directives that Valkey has renamed. It reads both names, and rewrites its configuration with its own. */
const REDIS_NAMES = new Map([
  ["primaryauth", "masterauth"],
  ["primaryuser", "masteruser"],
  ["commandlog-execution-slower-than", "slowlog-log-slower-than"],
  ["commandlog-slow-execution-max-len", "slowlog-max-len"],
]);

/** A copy with the names that the template has, and with which Redis starts on the way back from Valkey. */
function withRedisNames(conf: string): string {
  return conf.replaceAll(/^[a-z-]+(?= )/gm, (name) => REDIS_NAMES.get(name) ?? name);
}

/**
 * A copy that saves where the template has it do so. A node that is stopped is told to leave out the RDB beside its append-only
 * file (skip-save.ts), and a CONFIG REWRITE of a Sentinel's in that moment would write that down for good.
 */
function withSavesOf(template: string, conf: string): string {
  const never = /^save ""$/m;
  if (!never.test(conf) || never.test(template)) return conf;
  const saves = template.split("\n").filter((line) => line.startsWith("save "));
  return [...conf.split("\n").filter((line) => !never.test(line) && line !== ""), ...saves, ""].join("\n");
}

/**
 * A copy that says where the data is. A server whose directory was deleted leaves it out when it rewrites its configuration
 * (config.c, rewriteConfigDirOption), and would next write wherever it is started.
 */
function withDirOf(template: string, conf: string): string {
  const place = /^dir .*$/m;
  const [line] = place.exec(template) ?? [];
  return line === undefined || place.test(conf) ? conf : `${conf.trimEnd()}\n${line}\n`;
}

/**
 * A copy without what Redis has written into it of users, and should not find there:
 * - rules that take rights from the user default, by which everything here logs in. Whoever set them on a running server
 *   would find them there after each start; the password stands in `requirepass`, too;
 * - any user at all beside an `aclfile`, with which the server would not start.
 */
function withSoundUsers(template: string, conf: string): string {
  if (/^user default /m.test(template)) return conf;
  const open = /^requirepass /m.test(conf) ? "#[0-9a-f]+" : "nopass";
  const whole = new RegExp(
    `^user default on (?:sanitize-payload )?${open} (?:sanitize-payload )?~\\* &\\* \\+@all$`,
  );
  const listed = /^aclfile (?!""$)/m.test(conf);
  const stays = (line: string) =>
    !line.startsWith("user ") || (!listed && (!line.startsWith("user default ") || whole.test(line.trim())));
  const lines = conf.split("\n");
  const kept = lines.filter(stays);
  return kept.length === lines.length ? conf : kept.join("\n");
}

function startingCopy(topology: Topology, node: ClusterNode, text: string, first: InitialMaster): string {
  const { host, port } = first.master;
  const isMaster = node.host === host && node.port === port;
  if (node.kind === "redis") {
    const withoutMaster = text.replace(/^(replicaof|slaveof) .*\n/gm, "");
    return isMaster ? withoutMaster : `${withoutMaster}${confLine("replicaof", [host, String(port)])}\n`;
  }
  const monitor = confLine("sentinel", [
    "monitor",
    topology.name,
    host,
    String(port),
    String(topology.sentinel.quorum),
  ]);
  const epochs =
    first.epoch > 0
      ? [
          confLine("sentinel", ["config-epoch", topology.name, String(first.epoch)]),
          confLine("sentinel", ["leader-epoch", topology.name, String(first.epoch)]),
          confLine("sentinel", ["current-epoch", String(first.epoch)]),
        ]
      : [];
  return `${text.replace(/^sentinel monitor .*$/m, () => monitor)}${epochs.join("\n")}\n`;
}

export function confLine(name: string, args: string[]): string {
  return formatLine({ name, args });
}

function missingCopy(node: ClusterNode): VedetteError {
  return new VedetteError(`starting ${node.id}: it has no configuration in the state directory yet`, {
    next: "type `vedette up`, which looks at every node's records before it makes one",
  });
}
