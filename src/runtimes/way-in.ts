import type { Access } from "../redis/access.ts";
import { directiveName, type ConfChange } from "../render/merge-conf.ts";
import { parseConf } from "../topology/conf-lines.ts";
import type { Dialled, NodeId } from "../topology/model.ts";
import type { TlsSettings } from "../topology/security.ts";
import { passwordHash } from "./auth-lines.ts";

/** Where running nodes are reached and how they let us in, which an edited topology file no longer tells. */
export interface InForce {
  nodes: ReadonlyMap<NodeId, Dialled>;
  access: Access;
  /** Null where they speak plain text. */
  tls: TlsSettings | null;
}

/**
 * As whom Vedette comes in at a node that runs with this configuration.
 *
 * @param known passwords that may be its own, of which the configuration has hashes alone
 */
export function loginIn(conf: string, known: readonly string[]): Pick<Access, "username" | "password"> {
  const lines = parseConf(conf);
  const operator = lines.find(({ name, args }) => name === "user" && args[0] === "operator");
  const shared = lines.find(({ name }) => name === "requirepass")?.args[0] || null;
  if (operator === undefined) return { username: null, password: shared };
  const password = known.find((each) => operator.args.includes(passwordHash(each))) ?? null;
  return { username: "operator", password };
}

/** As whom a node goes to others, and with which password it lets in who gives no name. */
const LOGIN = new Set([
  "requirepass",
  "masterauth",
  "masteruser",
  "sentinel auth-pass",
  "sentinel auth-user",
  "sentinel sentinel-pass",
  "sentinel sentinel-user",
]);

/** Without these replicas and Sentinels do not find one another's doors open. */
const TLS = new Set(["tls-replication", "tls-ca-cert-file"]);

/** Where a node listens, and what it tells others of that. */
const PLACE = new Set([
  "port",
  "tls-port",
  "replica-announce-ip",
  "replica-announce-port",
  "tls-cert-file",
  "tls-key-file",
  "tls-auth-clients",
]);

/** Whether a changed setting is about how others come to a node, or it comes to them. Redis takes all of these while it runs. */
export function isWay({ name }: ConfChange): boolean {
  return PLACE.has(name) || LOGIN.has(name) || TLS.has(name) || name.startsWith("user ");
}

/** Whether changed settings must come into force on all nodes at once: a node alone could neither follow nor be followed. */
export function changesWayIn(changes: readonly ConfChange[]): boolean {
  return changes.some(({ name }) => LOGIN.has(name) || TLS.has(name));
}

/**
 * A configuration that lets in and logs in as the template has it, whatever was set on the running server: a node that has
 * lost its password for others, or rules of ours, would keep replicas or Sentinels out after each start. Other users stay.
 */
export function withWayInOf(template: string, conf: string): string {
  const own = template.split("\n").filter((line) => isWayIn(line));
  const names = new Set(own.map(directiveName));
  const isOurs = (line: string) => isLogin(line) || names.has(directiveName(line));
  const [lines, before] = [conf.split("\n"), conf.split("\n").filter(isOurs)];
  if (before.join("\n") === own.join("\n")) return conf;
  const kept = lines.filter((line) => !isOurs(line));
  while (kept.at(-1) === "") kept.pop();
  return [...kept, ...own, ""].join("\n");
}

function isWayIn(line: string): boolean {
  return isLogin(line) || line.startsWith("user ");
}

function isLogin(line: string): boolean {
  return LOGIN.has(directiveName(line) ?? "");
}
