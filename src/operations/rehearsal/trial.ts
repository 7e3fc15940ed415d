import type { AcceptedPasswords } from "../../runtimes/secrets.ts";
import { formatConfLine } from "../../render/conf-syntax.ts";
import type { ConfLine } from "../../topology/conf-lines.ts";
import {
  listAllNodes,
  isPersistenceDisabled,
  type ClusterNode,
  type Directive,
  type Topology,
} from "../../topology/model.ts";
import { listFeatureCommands } from "./needs.ts";
import {
  renderScriptCheckConf,
  listStubScriptPaths,
  TEST_MASTER_NAME,
  renderTestConf,
} from "./trial-conf.ts";

/** One configuration to be tried, of one node or of many that have the same. */
export interface ConfigTest {
  node: ClusterNode;
  /** `sentinel rename-command` lines: the names under which Sentinels send commands to every node. */
  renames: Directive[];
}

/** The files of a directory that assets/rehearse.sh reads, by name. */
export type ConfigTestFiles = Map<string, string>;

/** The different configurations of a topology: one of Redis and one of Sentinel, unless single nodes have their own. */
export function listConfigTests(topology: Topology, secrets: AcceptedPasswords): ConfigTest[] {
  const renames = topology.sentinel.nodes.flatMap(({ directives }) => directives.filter(isRename));
  const distinct = new Map<string, ConfigTest>();
  for (const node of listAllNodes(topology)) {
    const test = { node: { ...node, announced: null }, renames };
    const text = JSON.stringify([...renderConfigTestFiles(topology, test, secrets)]);
    if (!distinct.has(text)) distinct.set(text, test);
  }
  return [...distinct.values()];
}

function isRename({ name, args }: Directive): boolean {
  return name === "sentinel" && args[0] === "rename-command";
}

/**
 * The identifier that tells a setting of the topology file, or of a file that it includes, from every other; null for one of Vedette's
 * own.
 */
export function getSettingId({ origin }: Directive): string | null {
  if (origin.from !== "file") return null;
  return origin.included === undefined ? origin.key : `${origin.key} ${origin.included}`;
}

/** The settings that have a part in a trial, in the order of the file. */
export function listTestSettings({ node, renames }: ConfigTest): string[] {
  const getPosition = ({ origin }: Directive) =>
    origin.from === "file" ? [origin.line, origin.column] : [0, 0];
  const sorted = [...node.directives, ...renames].toSorted((a, b) => {
    const [[line = 0, column = 0], [otherLine = 0, otherColumn = 0]] = [getPosition(a), getPosition(b)];
    return line - otherLine || column - otherColumn;
  });
  return [...new Set(sorted.map(getSettingId).filter((setting) => setting !== null))];
}

/** The trial without some settings. */
export function omitSettings({ node, renames }: ConfigTest, settings: ReadonlySet<string>): ConfigTest {
  const isKept = (directive: Directive) => !settings.has(getSettingId(directive) ?? "");
  return { node: { ...node, directives: node.directives.filter(isKept) }, renames: renames.filter(isKept) };
}

export function renderConfigTestFiles(
  topology: Topology,
  test: ConfigTest,
  secrets: AcceptedPasswords,
): ConfigTestFiles {
  const { passwords } = secrets;
  const { node } = test;
  const isRedis = node.kind === "redis";
  const files: ConfigTestFiles = new Map([["conf", renderTestConf(topology, node, secrets)]]);
  const check = renderScriptCheckConf(node);
  if (check !== null) files.set("check", check);
  const scripts = listStubScriptPaths(node);
  if (scripts.length > 0) files.set("scripts", `${scripts.join("\n")}\n`);
  if (!isRedis) files.set("sentinel", "yes\n");
  if (passwords !== null) files.set("secret", `${passwords.operator}\n`);
  const users = getAclUserNames(topology);
  if (users.operator !== null) files.set("user", `${users.operator}\n`);
  files.set(
    "first",
    formatCommands([
      ...(isRedis ? listRedisTestCommands(node, users) : SENTINEL_COMMANDS),
      ...listSentinelSentCommands(test, secrets, users),
    ]),
  );
  files.set("again", formatCommands(isRedis ? [["GET", "k"]] : [["PING"]]));
  return files;
}

/** The user names by which nodes know the parties; `default` where there is one password for all, or none. */
interface AclUserNames {
  /** Null for who need not say it. */
  operator: string | null;
  replication: string;
  sentinel: string;
  application: string;
}

function getAclUserNames({ security }: Topology): AclUserNames {
  return security.auth === "acl"
    ? {
        operator: "operator",
        replication: "replication",
        sentinel: "sentinel",
        application: security.application.name,
      }
    : { operator: null, replication: "default", sentinel: "default", application: "default" };
}

function formatCommands(lines: readonly string[][]): string {
  return lines
    .map(([name = "", ...args]) => `${formatConfLine({ name, args } satisfies ConfLine)}\n`)
    .join("");
}

/**
 * The commands that Vedette and replicas need of a node, before it is restarted. What would not come back, or waits for somebody, is
 * only asked for permission.
 */
function listRedisTestCommands(
  node: Extract<ClusterNode, { kind: "redis" }>,
  users: AclUserNames,
): string[][] {
  const operator = users.operator ?? "default";
  const dryRunCommands = [
    `${users.replication} PSYNC x y`,
    `${users.replication} REPLCONF x y`,
    `${operator} CLIENT PAUSE 1`,
    ...listFeatureCommands().map((argv) => `${operator} ${argv.join(" ")}`),
  ];
  return [
    ...["PING", "INFO", "ROLE"].map((name) => [name]),
    ["CLIENT", "LIST"],
    ["CONFIG", "SET", "min-replicas-to-write", "0"],
    ["REPLICAOF", "NO", "ONE"],
    ...dryRunCommands.map((command) => `ACL DRYRUN ${command}`.split(" ")),
    ["SET", "k", "kept"],
    ["WAIT", "0", "1"],
    ["CONFIG", "REWRITE"],
    // As `down` does for a node that keeps nothing by itself.
    ...(isPersistenceDisabled(node) ? [["SAVE"]] : []),
  ];
}

const SENTINEL_COMMANDS = [
  ["INFO"],
  ["SENTINEL", "MASTER", TEST_MASTER_NAME],
  ["SENTINEL", "SET", TEST_MASTER_NAME, "quorum", "1"],
  ["SENTINEL", "FLUSHCONFIG"],
];

/**
 * The commands that every Sentinel sends, under the names that it was told (sentinelInstanceMapCommand): to nodes what a failover
 * takes (sentinelSendSlaveOf), to other Sentinels the question that elects a leader.
 */
function listSentinelSentCommands(
  { node, renames }: ConfigTest,
  { passwords }: AcceptedPasswords,
  { operator, sentinel, application }: AclUserNames,
): string[][] {
  const names = new Map(renames.map(({ args: [, , from = "", to = ""] }) => [from.toUpperCase(), to]));
  const renameCommand = (name: string, ...args: string[]) => [names.get(name) ?? name, ...args];
  const channel = "__sentinel__:hello";
  // Sentinels listen at nodes, and clients at Sentinels.
  const subscriber = node.kind === "redis" ? sentinel : application;
  const common = [
    ...(passwords === null
      ? []
      : [renameCommand("AUTH", ...(operator === null ? [] : [operator]), passwords.operator)]),
    renameCommand("PING"),
    renameCommand("INFO"),
    renameCommand("PUBLISH", channel, "x"),
    ["ACL", "DRYRUN", subscriber, ...renameCommand("SUBSCRIBE", channel)],
  ];
  if (node.kind === "sentinel")
    return [...common, renameCommand("SENTINEL", "IS-MASTER-DOWN-BY-ADDR", "127.0.0.1", "1", "0", "*")];
  return [
    ...common,
    renameCommand("CLIENT", "SETNAME", "sentinel"),
    renameCommand("SCRIPT", "KILL"),
    renameCommand("MULTI"),
    renameCommand("SLAVEOF", "NO", "ONE"),
    renameCommand("CONFIG", "REWRITE"),
    renameCommand("CLIENT", "KILL", "TYPE", "normal"),
    renameCommand("EXEC"),
  ];
}
