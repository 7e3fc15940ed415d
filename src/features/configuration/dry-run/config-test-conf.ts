import type { AcceptedPasswords } from "../../../runtimes/interface/credentials.ts";
import { formatConfLine } from "../../../render/redis/conf-syntax.ts";
import type { ConfLine } from "../../../config/conf-parser.ts";
import { listRedisConfLines } from "../../../render/redis/redis-conf.ts";
import { listSentinelConfLines } from "../../../render/redis/sentinel-conf.ts";
import { renderSecretLines } from "../../../runtimes/shared/node-config/auth-config.ts";
import type { ClusterNode, Directive, Topology } from "../../../config/topology.ts";
import { listLoadedModules, listModuleRules } from "../../../config/bundled-modules.ts";

/**
 * Renders a node's configuration for `assets/config-test.sh`: the topology's settings, without the node's
 * addresses, paths and TLS, and with the overrides that a temporary server needs.
 */

/** Isolates the test server: it listens on a Unix socket in its working directory instead of a port. */
const SANDBOX_LINES: ConfLine[] = [
  { name: "port", args: ["0"] },
  { name: "unixsocket", args: ["s"] },
  { name: "dir", args: ["."] },
  { name: "logfile", args: [""] },
  { name: "syslog-enabled", args: ["no"] },
];

/**
 * The test server has no replicas and must exit quickly. Redis handles a shutdown signal at its next timer
 * tick, so `hz` is high.
 */
const STANDALONE_LINES: ConfLine[] = [
  { name: "min-replicas-to-write", args: ["0"] },
  { name: "hz", args: ["500"] },
];

const LOCATION_DIRECTIVES = new Set(["bind", "port", "dir", "unixsocket", "replicaof"]);
const SENTINEL_LOCATION_OPTIONS = new Set(["announce-ip", "announce-port"]);
const SCRIPT_OPTIONS = new Set(["notification-script", "client-reconfig-script"]);

/**
 * An invalid last line for a configuration that is only parsed. If the server reports this line, it has
 * accepted all previous lines.
 */
export const CONFIG_PARSE_END_MARKER = "vedette-end-of-config";

/** The master name in every config test, so that clusters that differ only by name share one result. */
export const CONFIG_TEST_MASTER_NAME = "mymaster";

/** Renders the configuration file for a config test. Redis exits at the first line that it rejects. */
export function renderTestConf(topology: Topology, node: ClusterNode, secrets: AcceptedPasswords): string {
  // Disable Vedette's own TLS: its certificates are stored with the nodes and were checked when they were
  // generated.
  const withoutTls = { ...topology, security: { ...topology.security, tls: null } };
  const lines =
    node.kind === "redis" ? listRedisConfLines(withoutTls, node) : listSentinelConfLines(withoutTls, node);
  const sanitized = lines
    .filter((line) => !isLocationLine(line))
    .map((line) => isolateLine(line, topology.name));
  const auth = renderSecretLines({ ...topology, name: CONFIG_TEST_MASTER_NAME }, node, secrets);
  const sandboxLines = node.kind === "redis" ? [...SANDBOX_LINES, ...STANDALONE_LINES] : SANDBOX_LINES;
  const all = omitRulesOfAbsentModules([...sanitized, ...auth, ...sandboxLines], topology);
  return [...all.map(formatConfLine), ""].join("\n");
}

/** A test that leaves out a module of `redis.modules` must also leave out its ACL rules, which the server would reject. */
function omitRulesOfAbsentModules(lines: readonly ConfLine[], { bundledModules }: Topology): ConfLine[] {
  const loaded = listLoadedModules(lines);
  const rules = listModuleRules(bundledModules.filter((module) => !loaded.includes(module)));
  return lines.map((line) =>
    line.name === "user" ? { ...line, args: line.args.filter((rule) => !rules.includes(rule)) } : line,
  );
}

/**
 * Renders a parse-only configuration that makes Sentinel validate the real script files. Returns null for a
 * node without scripts.
 */
export function renderSentinelScriptCheckConf(node: ClusterNode): string | null {
  const scripts = listScriptDirectives(node).map(({ args: [key = "", , path = ""] }) =>
    createSentinelLine(key, CONFIG_TEST_MASTER_NAME, path),
  );
  if (scripts.length === 0) return null;
  const lines = [DUMMY_MONITOR_LINE, ...scripts, createSentinelLine(CONFIG_PARSE_END_MARKER)];
  return `${lines.map(formatConfLine).join("\n")}\n`;
}

/**
 * Returns the paths of the stubs that replace the user's scripts in a config test. Sentinel runs a script as
 * soon as it monitors a master.
 */
export function listStubScriptPaths(node: ClusterNode): string[] {
  return listScriptDirectives(node).map(({ args }) => toStubScriptPath(args[2] ?? ""));
}

function listScriptDirectives(node: ClusterNode): Directive[] {
  return node.directives.filter(({ name, args }) => name === "sentinel" && SCRIPT_OPTIONS.has(args[0] ?? ""));
}

/**
 * Returns a stub path inside the sandbox. It keeps the special characters of the original path, which
 * Sentinel may rewrite incorrectly.
 */
function toStubScriptPath(path: string): string {
  return `./scripts.d/${path.replaceAll("/", "_").slice(-100)}`;
}

function isLocationLine({ name, args }: ConfLine): boolean {
  return (
    LOCATION_DIRECTIVES.has(name) || (name === "sentinel" && SENTINEL_LOCATION_OPTIONS.has(args[0] ?? ""))
  );
}

/**
 * Rewrites a line that would have effects outside the sandbox: monitoring the real master, running the user's
 * scripts, or opening a port.
 */
function isolateLine(line: ConfLine, masterName: string): ConfLine {
  // Redis loads certificates only if TLS is in use, so enable TLS replication instead of the port.
  if (line.name === "tls-port") return { name: "tls-replication", args: ["yes"] };
  const [key = "", target, ...rest] = line.args;
  if (line.name !== "sentinel" || target !== masterName || rest.length === 0) return line;
  if (key === "monitor") return DUMMY_MONITOR_LINE;
  return createSentinelLine(
    key,
    CONFIG_TEST_MASTER_NAME,
    ...(SCRIPT_OPTIONS.has(key) ? [toStubScriptPath(rest[0] ?? "")] : rest),
  );
}

function createSentinelLine(...args: string[]): ConfLine {
  return { name: "sentinel", args };
}

const DUMMY_MONITOR_LINE = createSentinelLine("monitor", CONFIG_TEST_MASTER_NAME, "127.0.0.1", "1", "1");
