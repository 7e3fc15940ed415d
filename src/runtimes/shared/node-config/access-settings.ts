import type { ConnectionCredentials } from "../../../redis/access.ts";
import type { ConfChange } from "../../../render/redis/conf-merge.ts";
import { parseWorkingConf } from "../../../config/conf-parser.ts";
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
  const lines = parseWorkingConf(conf);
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
