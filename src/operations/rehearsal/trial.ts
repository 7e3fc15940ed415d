import type { LetIn } from "../../runtimes/secrets.ts";
import { formatLine } from "../../render/conf-syntax.ts";
import type { ConfLine } from "../../topology/conf-lines.ts";
import {
  allNodes,
  keepsNothing,
  type ClusterNode,
  type Directive,
  type Topology,
} from "../../topology/model.ts";
import { questionsOfNeeds } from "./needs.ts";
import { checkConf, standIns, TRIAL_NAME, trialConf } from "./trial-conf.ts";

/** One configuration to be tried, of one node or of many that have the same. */
export interface Trial {
  node: ClusterNode;
  /** `sentinel rename-command` lines: the names under which Sentinels send commands to every node. */
  renames: Directive[];
}

/** The files of a directory that assets/rehearse.sh reads, by name. */
export type TrialFiles = Map<string, string>;

/** The different configurations of a topology: one of Redis and one of Sentinel, unless single nodes have their own. */
export function trialsOf(view: Topology, secrets: LetIn): Trial[] {
  const renames = view.sentinel.nodes.flatMap(({ directives }) => directives.filter(isRename));
  const different = new Map<string, Trial>();
  for (const node of allNodes(view)) {
    const trial = { node: { ...node, announced: null }, renames };
    const text = JSON.stringify([...trialFiles(view, trial, secrets)]);
    if (!different.has(text)) different.set(text, trial);
  }
  return [...different.values()];
}

function isRename({ name, args }: Directive): boolean {
  return name === "sentinel" && args[0] === "rename-command";
}

/**
 * The identifier that tells a setting of the topology file, or of a file that it includes, from every other; null for one of Vedette's
 * own.
 */
export function settingOf({ origin }: Directive): string | null {
  if (origin.from !== "file") return null;
  return origin.included === undefined ? origin.key : `${origin.key} ${origin.included}`;
}

/** The settings that have a part in a trial, in the order of the file. */
export function settingsOf({ node, renames }: Trial): string[] {
  const place = ({ origin }: Directive) => (origin.from === "file" ? [origin.line, origin.column] : [0, 0]);
  const inOrder = [...node.directives, ...renames].toSorted((a, b) => {
    const [[line = 0, column = 0], [other = 0, otherColumn = 0]] = [place(a), place(b)];
    return line - other || column - otherColumn;
  });
  return [...new Set(inOrder.map(settingOf).filter((setting) => setting !== null))];
}

/** The trial without some settings. */
export function without({ node, renames }: Trial, settings: ReadonlySet<string>): Trial {
  const stays = (directive: Directive) => !settings.has(settingOf(directive) ?? "");
  return { node: { ...node, directives: node.directives.filter(stays) }, renames: renames.filter(stays) };
}

export function trialFiles(view: Topology, trial: Trial, secrets: LetIn): TrialFiles {
  const { passwords } = secrets;
  const { node } = trial;
  const redis = node.kind === "redis";
  const files: TrialFiles = new Map([["conf", trialConf(view, node, secrets)]]);
  const check = checkConf(node);
  if (check !== null) files.set("check", check);
  const scripts = standIns(node);
  if (scripts.length > 0) files.set("scripts", `${scripts.join("\n")}\n`);
  if (!redis) files.set("sentinel", "yes\n");
  if (passwords !== null) files.set("secret", `${passwords.operator}\n`);
  const users = usersOf(view);
  if (users.operator !== null) files.set("user", `${users.operator}\n`);
  files.set(
    "first",
    commands([
      ...(redis ? redisCommands(node, users) : SENTINEL_COMMANDS),
      ...sentByOthers(trial, secrets, users),
    ]),
  );
  files.set("again", commands(redis ? [["GET", "k"]] : [["PING"]]));
  return files;
}

/** The user names by which nodes know the parties; `default` where there is one password for all, or none. */
interface Users {
  /** Null for who need not say it. */
  operator: string | null;
  replication: string;
  sentinel: string;
  application: string;
}

function usersOf({ security }: Topology): Users {
  return security.auth === "acl"
    ? {
        operator: "operator",
        replication: "replication",
        sentinel: "sentinel",
        application: security.application.name,
      }
    : { operator: null, replication: "default", sentinel: "default", application: "default" };
}

function commands(lines: readonly string[][]): string {
  return lines.map(([name = "", ...args]) => `${formatLine({ name, args } satisfies ConfLine)}\n`).join("");
}

/**
 * The commands that Vedette and replicas need of a node, before it is restarted. What would not come back, or waits for somebody, is
 * only asked for permission.
 */
function redisCommands(node: Extract<ClusterNode, { kind: "redis" }>, users: Users): string[][] {
  const operator = users.operator ?? "default";
  const asked = [
    `${users.replication} PSYNC x y`,
    `${users.replication} REPLCONF x y`,
    `${operator} CLIENT PAUSE 1`,
    ...questionsOfNeeds().map((words) => `${operator} ${words.join(" ")}`),
  ];
  return [
    ...["PING", "INFO", "ROLE"].map((name) => [name]),
    ["CLIENT", "LIST"],
    ["CONFIG", "SET", "min-replicas-to-write", "0"],
    ["REPLICAOF", "NO", "ONE"],
    ...asked.map((command) => `ACL DRYRUN ${command}`.split(" ")),
    ["SET", "k", "kept"],
    ["WAIT", "0", "1"],
    ["CONFIG", "REWRITE"],
    // As `down` does for a node that keeps nothing by itself.
    ...(keepsNothing(node) ? [["SAVE"]] : []),
  ];
}

const SENTINEL_COMMANDS = [
  ["INFO"],
  ["SENTINEL", "MASTER", TRIAL_NAME],
  ["SENTINEL", "SET", TRIAL_NAME, "quorum", "1"],
  ["SENTINEL", "FLUSHCONFIG"],
];

/**
 * The commands that every Sentinel sends, under the names that it was told (sentinelInstanceMapCommand): to nodes what a failover
 * takes (sentinelSendSlaveOf), to other Sentinels the question that elects a leader.
 */
function sentByOthers(
  { node, renames }: Trial,
  { passwords }: LetIn,
  { operator, sentinel, application }: Users,
): string[][] {
  const names = new Map(renames.map(({ args: [, , from = "", to = ""] }) => [from.toUpperCase(), to]));
  const send = (name: string, ...args: string[]) => [names.get(name) ?? name, ...args];
  const channel = "__sentinel__:hello";
  // Sentinels listen at nodes, and clients at Sentinels.
  const listener = node.kind === "redis" ? sentinel : application;
  const both = [
    ...(passwords === null
      ? []
      : [send("AUTH", ...(operator === null ? [] : [operator]), passwords.operator)]),
    send("PING"),
    send("INFO"),
    send("PUBLISH", channel, "x"),
    ["ACL", "DRYRUN", listener, ...send("SUBSCRIBE", channel)],
  ];
  if (node.kind === "sentinel")
    return [...both, send("SENTINEL", "IS-MASTER-DOWN-BY-ADDR", "127.0.0.1", "1", "0", "*")];
  return [
    ...both,
    send("CLIENT", "SETNAME", "sentinel"),
    send("SCRIPT", "KILL"),
    send("MULTI"),
    send("SLAVEOF", "NO", "ONE"),
    send("CONFIG", "REWRITE"),
    send("CLIENT", "KILL", "TYPE", "normal"),
    send("EXEC"),
  ];
}
