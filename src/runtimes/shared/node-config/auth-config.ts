import { createHash } from "node:crypto";
import { listStaticDirectives } from "../../../config/additional-users.ts";
import type { ConfLine } from "../../../config/conf-parser.ts";
import type { ClusterNode, Topology } from "../../../config/topology.ts";
import type { AcceptedPasswords } from "../../interface/credentials.ts";
import {
  getDataNodeAclRules,
  getSentinelAclRules,
  ACL_USERS,
  getAclUserName,
  type UserPasswords,
} from "../../../config/acl-users.ts";
import { getAclContext } from "../../../config/server-user.ts";

/**
 * Renders the directives that define a node's users and the credentials that it uses with other nodes.
 * Returns none if authentication is off.
 *
 * Every data node gets `masterauth`, because the initial master needs it to rejoin as a replica.
 */
export function renderAuthLines(
  topology: Topology,
  node: ClusterNode,
  { passwords, alternatePasswords }: AcceptedPasswords,
): ConfLine[] {
  if (passwords === null) return [];
  if (topology.security.auth === "acl")
    return [
      ...renderUserLines(topology, node.kind, passwords, alternatePasswords),
      ...renderLoginLines(topology, node, passwords),
    ];
  const shared = renderSharedPasswordLines(topology, node, passwords.operator);
  return alternatePasswords.application === undefined
    ? shared
    : [...shared, renderDualPasswordUser(passwords.application, alternatePasswords.application)];
}

/** Renders all directives of a node that depend on secrets: those of `renderAuthLines`, and the users of `security.users`. */
export function renderSecretLines(
  topology: Topology,
  node: ClusterNode,
  secrets: AcceptedPasswords,
): ConfLine[] {
  const userLines = node.directives
    .filter(({ needsPassword }) => needsPassword)
    .map(({ name, args: [user = "", ...rules] }): ConfLine => {
      const password = secrets.additionalPasswords?.find((each) => each.user === user)?.password;
      const hashes = password === undefined ? [] : [formatPasswordHashRule(password)];
      return { name, args: [user, ...hashes, ...rules] };
    });
  return [...renderAuthLines(topology, node, secrets), ...userLines];
}

/** All users that the topology defines for a node, including the additional ones. Each is its name, then its rules. */
export function listTopologyAclUsers(
  topology: Topology,
  node: ClusterNode,
  secrets: AcceptedPasswords,
): string[][] {
  const lines = [...renderSecretLines(topology, node, secrets), ...listStaticDirectives(node)];
  return lines.filter(({ name }) => name === "user").map(({ args }) => args);
}

/** Renders the `default` user with two passwords, because `requirepass` accepts only one. */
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
 * ACL rules that disable the `default` user. On data nodes the user keeps all permissions: Redis loads the
 * AOF as this user, and would skip the commands in a transaction or script that it may not run (`execCommand`
 * checks the ACL again).
 */
const DISABLED_DEFAULT_USER_RULES = { redis: ["off", "resetpass", "~*", "&*", "+@all"], sentinel: ["off"] };

/** Renders the ACL users of a data node or Sentinel with hashed passwords. The `default` user is disabled. */
function renderUserLines(
  topology: Topology,
  kind: ClusterNode["kind"],
  passwords: UserPasswords,
  alternatePasswords: Partial<UserPasswords>,
): ConfLine[] {
  const { application } = topology.security;
  const lines = ACL_USERS.flatMap((user): ConfLine[] => {
    const rules =
      kind === "redis"
        ? getDataNodeAclRules(user, getAclContext(topology))
        : getSentinelAclRules(user, getAclContext(topology));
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

/** Returns the ACL rule that sets a password by its SHA-256 hash, so that the password is not exposed. */
export function formatPasswordHashRule(password: string): string {
  return `#${createHash("sha256").update(password).digest("hex")}`;
}
