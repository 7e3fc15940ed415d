import { createHash } from "node:crypto";
import type { ConfLine } from "../topology/conf-lines.ts";
import type { ClusterNode, Topology } from "../topology/model.ts";
import type { LetIn } from "./secrets.ts";
import { nodeRules, sentinelRules, USERS, userName, type Passwords } from "../topology/users.ts";

/**
 * The lines of a node's configuration that say who may come in, and as whom it goes to others. Empty without authentication.
 *
 * Every data node gets `masterauth`: the first master cannot rejoin as a replica without it.
 */
export function authLines(topology: Topology, node: ClusterNode, { passwords, also }: LetIn): ConfLine[] {
  if (passwords === null) return [];
  if (topology.security.auth === "acl")
    return [...userLines(topology, node.kind, passwords, also), ...loginLines(topology, node, passwords)];
  const shared = sharedLines(topology, node, passwords.operator);
  return also.application === undefined
    ? shared
    : [...shared, bothLine(passwords.application, also.application)];
}

/** All users that the topology defines for a node, including those in `redis.config.user`. Each is its name, then its rules. */
export function listTopologyUsers(topology: Topology, node: ClusterNode, secrets: LetIn): string[][] {
  const lines = [...authLines(topology, node, secrets), ...node.directives];
  return lines.filter(({ name }) => name === "user").map(({ args }) => args);
}

/** The user of those who give a password alone; `requirepass` knows one only. */
function bothLine(password: string, another: string): ConfLine {
  const rules = ["on", passwordHash(password), passwordHash(another), "~*", "&*", "+@all"];
  return { name: "user", args: ["default", ...rules] };
}

function sharedLines({ name }: Topology, { kind }: ClusterNode, password: string): ConfLine[] {
  const line = (directive: string, ...args: string[]): ConfLine => ({ name: directive, args });
  if (kind === "redis") return [line("requirepass", password), line("masterauth", password)];
  return [
    line("requirepass", password),
    line("sentinel", "sentinel-pass", password),
    line("sentinel", "auth-pass", name, password),
  ];
}

/**
 * Off, so that nobody comes in as it, but with all rights at data nodes: their append-only file is loaded as this user, and
 * what it may not do within a transaction or a script is left out of the data (execCommand checks again).
 */
const DEFAULT_OFF = { redis: ["off", "resetpass", "~*", "&*", "+@all"], sentinel: ["off"] };

/** The users of a data node or a Sentinel, by the hashes of their passwords; `default` is off. */
function userLines(
  topology: Topology,
  kind: ClusterNode["kind"],
  passwords: Passwords,
  also: Partial<Passwords>,
): ConfLine[] {
  const { application } = topology.security;
  const lines = USERS.flatMap((user): ConfLine[] => {
    const rules = kind === "redis" ? nodeRules(user, application) : sentinelRules(user);
    if (rules === null) return [];
    const valid = [passwords[user], also[user]].filter((each) => each !== undefined);
    return [
      { name: "user", args: [userName(user, application), "on", ...valid.map(passwordHash), ...rules] },
    ];
  });
  return [{ name: "user", args: ["default", ...DEFAULT_OFF[kind]] }, ...lines];
}

function loginLines({ name }: Topology, { kind }: ClusterNode, passwords: Passwords): ConfLine[] {
  if (kind === "redis")
    return [
      { name: "masteruser", args: ["replication"] },
      { name: "masterauth", args: [passwords.replication] },
    ];
  const sentinel = (...args: string[]): ConfLine => ({ name: "sentinel", args });
  return [
    sentinel("sentinel-user", "sentinel"),
    sentinel("sentinel-pass", passwords.sentinel),
    sentinel("auth-user", name, "sentinel"),
    sentinel("auth-pass", name, passwords.sentinel),
  ];
}

/** A password as an ACL rule that does not tell it. */
export function passwordHash(password: string): string {
  return `#${createHash("sha256").update(password).digest("hex")}`;
}
