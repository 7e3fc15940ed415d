import type { AcceptedPasswords } from "../../runtimes/secrets.ts";
import { formatConfLine } from "../../render/conf-syntax.ts";
import type { ConfLine } from "../../topology/conf-lines.ts";
import { listRedisConfLines } from "../../render/redis-conf.ts";
import { listSentinelConfLines } from "../../render/sentinel-conf.ts";
import { renderAuthLines } from "../../runtimes/auth-lines.ts";
import type { ClusterNode, Directive, Topology } from "../../topology/model.ts";

/** A node's configuration as assets/rehearse.sh tries it: all that the topology says, and nothing of its place. */

/** The socket on which it listens instead of a port, in the directory in which it runs. */
const SANDBOX_LINES: ConfLine[] = [
  { name: "port", args: ["0"] },
  { name: "unixsocket", args: ["s"] },
  { name: "dir", args: ["."] },
  { name: "logfile", args: [""] },
  { name: "syslog-enabled", args: ["no"] },
];

/** It has no replicas and no time: a signal to end waits for the next tick of this clock. */
const STANDALONE_LINES: ConfLine[] = [
  { name: "min-replicas-to-write", args: ["0"] },
  { name: "hz", args: ["500"] },
];

const LOCATION_DIRECTIVES = new Set(["bind", "port", "dir", "unixsocket", "replicaof"]);
const SENTINEL_LOCATION_OPTIONS = new Set(["announce-ip", "announce-port"]);
const SCRIPT_OPTIONS = new Set(["notification-script", "client-reconfig-script"]);

/** The last line of a configuration that is only read: everything before it was accepted if it is complained about. */
export const PARSE_CHECK_MARKER = "vedette-has-read-it-all";

/** The master's name in a trial: clusters that differ in nothing else are tried once. */
export const TEST_MASTER_NAME = "mymaster";

/** The text of the configuration. Redis ends at the first line that it does not accept. */
export function renderTestConf(topology: Topology, node: ClusterNode, secrets: AcceptedPasswords): string {
  // Vedette's own certificates are where the nodes are, and were checked when they were made.
  const withoutTls = { ...topology, security: { ...topology.security, tls: null } };
  const lines =
    node.kind === "redis" ? listRedisConfLines(withoutTls, node) : listSentinelConfLines(withoutTls, node);
  const sanitized = lines
    .filter((line) => !isLocationLine(line))
    .map((line) => isolateLine(line, topology.name));
  const auth = renderAuthLines({ ...topology, name: TEST_MASTER_NAME }, node, secrets);
  const sandboxLines = node.kind === "redis" ? [...SANDBOX_LINES, ...STANDALONE_LINES] : SANDBOX_LINES;
  return [...sanitized.map(formatConfLine), ...[...auth, ...sandboxLines].map(formatConfLine), ""].join("\n");
}

/** The lines that name scripts, for a look at the scripts themselves; null for a node without any. */
export function renderScriptCheckConf(node: ClusterNode): string | null {
  const scripts = listScriptDirectives(node).map(({ args: [key = "", , path = ""] }) =>
    createSentinelLine(key, TEST_MASTER_NAME, path),
  );
  if (scripts.length === 0) return null;
  const lines = [DUMMY_MONITOR_LINE, ...scripts, createSentinelLine(PARSE_CHECK_MARKER)];
  return `${lines.map(formatConfLine).join("\n")}\n`;
}

/** Paths of the files that stand in for scripts: Sentinel calls one as soon as it watches a master. */
export function listStubScriptPaths(node: ClusterNode): string[] {
  return listScriptDirectives(node).map(({ args }) => toStubScriptPath(args[2] ?? ""));
}

function listScriptDirectives(node: ClusterNode): Directive[] {
  return node.directives.filter(({ name, args }) => name === "sentinel" && SCRIPT_OPTIONS.has(args[0] ?? ""));
}

/** A name with every character that Sentinel may write back wrongly, in a directory of ours. */
function toStubScriptPath(path: string): string {
  return `./scripts.d/${path.replaceAll("/", "_").slice(-100)}`;
}

function isLocationLine({ name, args }: ConfLine): boolean {
  return (
    LOCATION_DIRECTIVES.has(name) || (name === "sentinel" && SENTINEL_LOCATION_OPTIONS.has(args[0] ?? ""))
  );
}

/** Without what would reach out of the trial: the cluster's master, people's scripts, a port. */
function isolateLine(line: ConfLine, masterName: string): ConfLine {
  // Redis reads certificates only if something uses them.
  if (line.name === "tls-port") return { name: "tls-replication", args: ["yes"] };
  const [key = "", target, ...rest] = line.args;
  if (line.name !== "sentinel" || target !== masterName || rest.length === 0) return line;
  if (key === "monitor") return DUMMY_MONITOR_LINE;
  return createSentinelLine(
    key,
    TEST_MASTER_NAME,
    ...(SCRIPT_OPTIONS.has(key) ? [toStubScriptPath(rest[0] ?? "")] : rest),
  );
}

function createSentinelLine(...args: string[]): ConfLine {
  return { name: "sentinel", args };
}

const DUMMY_MONITOR_LINE = createSentinelLine("monitor", TEST_MASTER_NAME, "127.0.0.1", "1", "1");
