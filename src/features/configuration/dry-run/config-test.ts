import type { AcceptedPasswords } from "../../../runtimes/interface/credentials.ts";
import { formatConfLine } from "../../../render/redis/conf-syntax.ts";
import type { ConfLine } from "../../../config/conf-parser.ts";
import {
  listAllNodes,
  isPersistenceDisabled,
  type ClusterNode,
  type Directive,
  type Topology,
} from "../../../config/topology.ts";
import { listRedisCommandsUsedByFeatures } from "./required-commands.ts";
import {
  renderSentinelScriptCheckConf,
  listStubScriptPaths,
  CONFIG_TEST_MASTER_NAME,
  renderTestConf,
} from "./config-test-conf.ts";

/** One configuration to test in the config dry run. It may be shared by several nodes. */
export interface ConfigTest {
  node: ClusterNode;
  /**
   * The `sentinel rename-command` lines, which define the command names that Sentinels send to every node.
   */
  renames: Directive[];
}

/** The contents of the files that `assets/config-test.sh` reads for one config test, by file name. */
export type ConfigTestFiles = Map<string, string>;

/**
 * Returns one config test for each distinct configuration of a topology: one for Redis and one for Sentinel,
 * plus one for each variant with per-node settings.
 */
export function listConfigTests(topology: Topology, secrets: AcceptedPasswords): ConfigTest[] {
  const renames = topology.sentinel.nodes.flatMap(({ directives }) => directives.filter(isRename));
  const distinct = new Map<string, ConfigTest>();
  for (const node of listAllNodes(topology)) {
    const test = { node: { ...node, announceOrigin: null }, renames };
    const text = JSON.stringify([...renderConfigTestFiles(topology, test, secrets)]);
    if (!distinct.has(text)) distinct.set(text, test);
  }
  return [...distinct.values()];
}

function isRename({ name, args }: Directive): boolean {
  return name === "sentinel" && args[0] === "rename-command";
}

/**
 * Returns a unique ID for the setting, in the configuration file or an included file, that produced a
 * directive. Returns null for a directive that Vedette generates.
 */
export function getSettingId({ origin }: Directive): string | null {
  if (origin.from !== "file") return null;
  return origin.included === undefined ? origin.key : `${origin.key} ${origin.included}`;
}

/** Returns the IDs of the user settings that affect a config test, in file order. */
export function listTestSettings({ node, renames }: ConfigTest): string[] {
  const getPosition = ({ origin }: Directive) =>
    origin.from === "file" ? [origin.line, origin.column] : [0, 0];
  const sorted = [...node.directives, ...renames].toSorted((a, b) => {
    const [[line = 0, column = 0], [otherLine = 0, otherColumn = 0]] = [getPosition(a), getPosition(b)];
    return line - otherLine || column - otherColumn;
  });
  return [...new Set(sorted.map(getSettingId).filter((setting) => setting !== null))];
}

/** Returns a copy of a config test without the given settings. */
export function omitSettings({ node, renames }: ConfigTest, settings: ReadonlySet<string>): ConfigTest {
  const isKept = (directive: Directive) => !settings.has(getSettingId(directive) ?? "");
  return { node: { ...node, directives: node.directives.filter(isKept) }, renames: renames.filter(isKept) };
}

/**
 * Renders the files for one config test: the server configuration, the credentials, and the commands to run
 * before and after the restart.
 */
export function renderConfigTestFiles(
  topology: Topology,
  test: ConfigTest,
  secrets: AcceptedPasswords,
): ConfigTestFiles {
  const { passwords } = secrets;
  const { node } = test;
  const isRedis = node.kind === "redis";
  const files: ConfigTestFiles = new Map([["conf", renderTestConf(topology, node, secrets)]]);
  const check = renderSentinelScriptCheckConf(node);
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

/**
 * The user name with which each party authenticates. It is `default` with a shared password or without
 * authentication.
 */
interface AclUserNames {
  /** Null if `AUTH` needs no user name. */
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
 * Returns the commands that Vedette and replicas need on a node, to be run before the restart. Commands that
 * would block or never return are only checked with `ACL DRYRUN`.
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
    ...listRedisCommandsUsedByFeatures().map((argv) => `${operator} ${argv.join(" ")}`),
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
    // Save explicitly, as `down` does for a node without persistence.
    ...(isPersistenceDisabled(node) ? [["SAVE"]] : []),
  ];
}

const SENTINEL_COMMANDS = [
  ["INFO"],
  ["SENTINEL", "MASTER", CONFIG_TEST_MASTER_NAME],
  ["SENTINEL", "SET", CONFIG_TEST_MASTER_NAME, "quorum", "1"],
  ["SENTINEL", "FLUSHCONFIG"],
];

/**
 * Returns the commands that Sentinels send, under their configured names (sentinelInstanceMapCommand): the
 * failover commands for a data node (sentinelSendSlaveOf), or the leader election request for another
 * Sentinel.
 */
function listSentinelSentCommands(
  { node, renames }: ConfigTest,
  { passwords }: AcceptedPasswords,
  { operator, sentinel, application }: AclUserNames,
): string[][] {
  const names = new Map(renames.map(({ args: [, , from = "", to = ""] }) => [from.toUpperCase(), to]));
  const renameCommand = (name: string, ...args: string[]) => [names.get(name) ?? name, ...args];
  const channel = "__sentinel__:hello";
  // Sentinels subscribe to data nodes, and clients subscribe to Sentinels.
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
