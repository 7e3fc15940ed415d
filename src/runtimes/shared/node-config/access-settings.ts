import type { ConnectionCredentials } from "../../../redis/access.ts";
import { parseDirectiveName, type ConfChange } from "../../../render/redis/conf-merge.ts";
import { parseRedisConf } from "../../../config/conf-parser.ts";
import type { ServerEndpoint, NodeId } from "../../../config/topology.ts";
import { formatPasswordHashRule } from "./auth-config.ts";

/**
 * The addresses and access settings that the running nodes actually use. They can differ from an edited
 * configuration file.
 */
export interface EffectiveAccess {
  nodes: ReadonlyMap<NodeId, ServerEndpoint>;
  access: ConnectionCredentials;
}

/**
 * Returns the credentials with which Vedette authenticates to a node that runs with this configuration.
 *
 * @param candidates the candidate passwords to compare with the hashes in the configuration
 */
export function findVedetteCredentials(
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

/** The directives for a node's credentials on other nodes, and for the password of its default user. */
const LOGIN_DIRECTIVES = new Set([
  "requirepass",
  "masterauth",
  "masteruser",
  "sentinel auth-pass",
  "sentinel auth-user",
  "sentinel sentinel-pass",
  "sentinel sentinel-user",
]);

/** The TLS directives that must match for replicas and Sentinels to connect to each other. */
const PEER_TLS_DIRECTIVES = new Set(["tls-replication", "tls-ca-cert-file"]);

/**
 * Names the settings among the changes that must take effect on all nodes together, because a node that applied them
 * alone could not replicate to or from the others.
 * @param isRotating true during a password rotation, in which every node accepts both passwords
 */
export function listChangedPeerSettings(changes: readonly ConfChange[], isRotating: boolean): string[] {
  const hasChanged = (directives: ReadonlySet<string>) => changes.some(({ name }) => directives.has(name));
  return [
    ...(!isRotating && hasChanged(LOGIN_DIRECTIVES) ? ["a password in `security`"] : []),
    ...(hasChanged(PEER_TLS_DIRECTIVES) ? ["the CA in `security`"] : []),
  ];
}

/**
 * Returns the configuration with the template's users and credentials restored, overriding changes made on
 * the running server. A node that had lost its replication password or the managed ACL rules would otherwise
 * break replication or block Sentinels after every start. Other users are kept.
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
