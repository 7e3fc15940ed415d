import type { ConnectionCredentials } from "../redis/access.ts";
import { parseDirectiveName, type ConfChange } from "../render/merge-conf.ts";
import { parseRedisConf } from "../topology/conf-lines.ts";
import type { ServerEndpoint, NodeId } from "../topology/model.ts";
import type { TlsSettings } from "../topology/security.ts";
import { formatPasswordHashRule } from "./auth-lines.ts";

/** Where running nodes are reached and how they let us in, which an edited topology file no longer tells. */
export interface EffectiveAccess {
  nodes: ReadonlyMap<NodeId, ServerEndpoint>;
  access: ConnectionCredentials;
  /** Null where they speak plain text. */
  tls: TlsSettings | null;
}

/**
 * As whom Vedette comes in at a node that runs with this configuration.
 *
 * @param known passwords that may be its own, of which the configuration has hashes alone
 */
export function findOperatorLogin(
  conf: string,
  candidates: readonly string[],
): Pick<ConnectionCredentials, "username" | "password"> {
  const lines = parseRedisConf(conf);
  const operator = lines.find(({ name, args }) => name === "user" && args[0] === "operator");
  const sharedPassword = lines.find(({ name }) => name === "requirepass")?.args[0] || null;
  if (operator === undefined) return { username: null, password: sharedPassword };
  const password = candidates.find((each) => operator.args.includes(formatPasswordHashRule(each))) ?? null;
  return { username: "operator", password };
}

/** As whom a node goes to others, and with which password it lets in who gives no name. */
const LOGIN_DIRECTIVES = new Set([
  "requirepass",
  "masterauth",
  "masteruser",
  "sentinel auth-pass",
  "sentinel auth-user",
  "sentinel sentinel-pass",
  "sentinel sentinel-user",
]);

/** Without these replicas and Sentinels do not find one another's doors open. */
const PEER_TLS_DIRECTIVES = new Set(["tls-replication", "tls-ca-cert-file"]);

/** Where a node listens, and what it tells others of that. */
const LISTENER_DIRECTIVES = new Set([
  "port",
  "tls-port",
  "replica-announce-ip",
  "replica-announce-port",
  "tls-cert-file",
  "tls-key-file",
  "tls-auth-clients",
]);

/** Whether a changed setting is about how others come to a node, or it comes to them. Redis takes all of these while it runs. */
export function isAccessChange({ name }: ConfChange): boolean {
  return (
    LISTENER_DIRECTIVES.has(name) ||
    LOGIN_DIRECTIVES.has(name) ||
    PEER_TLS_DIRECTIVES.has(name) ||
    name.startsWith("user ")
  );
}

/** Whether changed settings must come into force on all nodes at once: a node alone could neither follow nor be followed. */
export function needsAccessMigration(changes: readonly ConfChange[]): boolean {
  return changes.some(({ name }) => LOGIN_DIRECTIVES.has(name) || PEER_TLS_DIRECTIVES.has(name));
}

/**
 * A configuration that lets in and logs in as the template has it, whatever was set on the running server: a node that has
 * lost its password for others, or rules of ours, would keep replicas or Sentinels out after each start. Other users stay.
 */
export function restoreAccessSettings(template: string, conf: string): string {
  const managedLines = template.split("\n").filter((line) => isAccessLine(line));
  const names = new Set(managedLines.map(parseDirectiveName));
  const isManaged = (line: string) => isLoginLine(line) || names.has(parseDirectiveName(line));
  const [lines, before] = [conf.split("\n"), conf.split("\n").filter(isManaged)];
  if (before.join("\n") === managedLines.join("\n")) return conf;
  const kept = lines.filter((line) => !isManaged(line));
  while (kept.at(-1) === "") kept.pop();
  return [...kept, ...managedLines, ""].join("\n");
}

function isAccessLine(line: string): boolean {
  return isLoginLine(line) || line.startsWith("user ");
}

function isLoginLine(line: string): boolean {
  return LOGIN_DIRECTIVES.has(parseDirectiveName(line) ?? "");
}
