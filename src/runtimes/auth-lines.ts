import { createHash } from "node:crypto";
import type { ConfLine } from "../topology/conf-lines.ts";
import type { ClusterNode, Topology } from "../topology/model.ts";
import type { AcceptedPasswords } from "./secrets.ts";
import {
  getDataNodeAclRules,
  getSentinelAclRules,
  ACL_USERS,
  getAclUserName,
  type UserPasswords,
} from "../topology/users.ts";

/**
 * The lines of a node's configuration that say who may come in, and as whom it goes to others. Empty without authentication.
 *
 * Every data node gets `masterauth`: the first master cannot rejoin as a replica without it.
 */
export function renderAuthLines(
  topology: Topology,
  node: ClusterNode,
  { passwords, also }: AcceptedPasswords,
): ConfLine[] {
  if (passwords === null) return [];
  if (topology.security.auth === "acl")
    return [
      ...renderUserLines(topology, node.kind, passwords, also),
      ...renderLoginLines(topology, node, passwords),
    ];
  const shared = renderSharedPasswordLines(topology, node, passwords.operator);
  return also.application === undefined
    ? shared
    : [...shared, renderDualPasswordUser(passwords.application, also.application)];
}

/** All users that the topology defines for a node, including those in `redis.config.user`. Each is its name, then its rules. */
export function listTopologyUsers(
  topology: Topology,
  node: ClusterNode,
  secrets: AcceptedPasswords,
): string[][] {
  const lines = [...renderAuthLines(topology, node, secrets), ...node.directives];
  return lines.filter(({ name }) => name === "user").map(({ args }) => args);
}

/** The user of those who give a password alone; `requirepass` knows one only. */
function renderDualPasswordUser(password: string, alternate: string): ConfLine {
  const rules = [
    "on",
    formatPasswordHashRule(password),
    formatPasswordHashRule(alternate),
    "~*",
    "&*",
    "+@all",
  ];
  return { name: "user", args: ["default", ...rules] };
}

function renderSharedPasswordLines({ name }: Topology, { kind }: ClusterNode, password: string): ConfLine[] {
  const buildLine = (directive: string, ...args: string[]): ConfLine => ({ name: directive, args });
  if (kind === "redis") return [buildLine("requirepass", password), buildLine("masterauth", password)];
  return [
    buildLine("requirepass", password),
    buildLine("sentinel", "sentinel-pass", password),
    buildLine("sentinel", "auth-pass", name, password),
  ];
}

/**
 * Off, so that nobody comes in as it, but with all rights at data nodes: their append-only file is loaded as this user, and
 * what it may not do within a transaction or a script is left out of the data (execCommand checks again).
 */
const DISABLED_DEFAULT_USER_RULES = { redis: ["off", "resetpass", "~*", "&*", "+@all"], sentinel: ["off"] };

/** The users of a data node or a Sentinel, by the hashes of their passwords; `default` is off. */
function renderUserLines(
  topology: Topology,
  kind: ClusterNode["kind"],
  passwords: UserPasswords,
  alternatePasswords: Partial<UserPasswords>,
): ConfLine[] {
  const { application } = topology.security;
  const lines = ACL_USERS.flatMap((user): ConfLine[] => {
    const rules = kind === "redis" ? getDataNodeAclRules(user, application) : getSentinelAclRules(user);
    if (rules === null) return [];
    const valid = [passwords[user], alternatePasswords[user]].filter((each) => each !== undefined);
    return [
      {
        name: "user",
        args: [getAclUserName(user, application), "on", ...valid.map(formatPasswordHashRule), ...rules],
      },
    ];
  });
  return [{ name: "user", args: ["default", ...DISABLED_DEFAULT_USER_RULES[kind]] }, ...lines];
}

function renderLoginLines({ name }: Topology, { kind }: ClusterNode, passwords: UserPasswords): ConfLine[] {
  if (kind === "redis")
    return [
      { name: "masteruser", args: ["replication"] },
      { name: "masterauth", args: [passwords.replication] },
    ];
  const buildSentinelLine = (...args: string[]): ConfLine => ({ name: "sentinel", args });
  return [
    buildSentinelLine("sentinel-user", "sentinel"),
    buildSentinelLine("sentinel-pass", passwords.sentinel),
    buildSentinelLine("auth-user", name, "sentinel"),
    buildSentinelLine("auth-pass", name, passwords.sentinel),
  ];
}

/** A password as an ACL rule that does not tell it. */
export function formatPasswordHashRule(password: string): string {
  return `#${createHash("sha256").update(password).digest("hex")}`;
}
