import { advise, setting } from "../../base/remedy.ts";
import { DEFAULT_COMMANDS_RULE, ACL_USERS, getAclUserName } from "../acl-users.ts";
import { listAdditionalUsers, listStaticDirectives } from "../additional-users.ts";
import type { RuntimeKind } from "../topology.ts";
import { listConfiguredDirectives, type ValidationRule } from "./validation-rule.ts";
import { hasOwnPassword } from "../settings/security-settings.ts";

/**
 * Reports an error if the file sets a TLS directive that Vedette writes when `security.tls` is on.
 * Conflicting values could leave a node on plaintext.
 */
export const checkManagedTlsDirectives: ValidationRule = (topology, { oncePerKey }) => {
  if (topology.security.tls === null) return;
  for (const { name, key } of listConfiguredDirectives(topology)) {
    // Redis 8.10 would refuse every replication link.
    if (name === "tls-expected-peer-name" && topology.security.tls.providedFiles === null)
      oncePerKey.error(key, "requires your own certificate, which has that name", {
        hint: advise`remove it, or set ${setting("security.certificates")}`,
      });
    if (!MANAGED_TLS_DIRECTIVES.has(name)) continue;
    oncePerKey.error(key, "is managed by security.tls", {
      hint: advise`remove it, or set ${setting("security.tls", "off")} and configure TLS yourself`,
    });
  }
};

const MANAGED_TLS_DIRECTIVES = new Set([
  "tls-port",
  "tls-replication",
  "tls-cert-file",
  "tls-key-file",
  "tls-client-cert-file",
  "tls-client-key-file",
  "tls-ca-cert-file",
  "tls-ca-cert-dir",
  "tls-auth-clients",
  "tls-alt-cert-file",
  "tls-alt-key-file",
]);

/**
 * Gives advice if an application may publish to `__sentinel__:hello`, where a forged Sentinel hello message
 * can change the master.
 */
export const checkHelloChannelAccess: ValidationRule = ({ security, redis }, { problems, getSourceKey }) => {
  if (security.auth !== "acl") return;
  const checkPatterns = (key: string, subject: string, patterns: readonly string[]) => {
    const found = patterns.find((pattern) => matchesGlob(pattern, "__sentinel__:hello"));
    if (found === undefined) return;
    problems.info(key, `allows ${subject} to change which node is master`, {
      found,
      hint: "exclude the channel __sentinel__:hello, because Sentinels trust every message published there",
    });
  };
  checkPatterns(
    getSourceKey("security.application.channels"),
    "the application",
    security.application.channels,
  );
  for (const {
    args: [user, ...rules],
    origin,
  } of listAdditionalUsers(redis.nodes)) {
    const patterns = rules.flatMap(
      (rule) => /^\(?&(.+?)\)?$/.exec(rule.replace(/allchannels/i, "&*"))?.[1] ?? [],
    );
    if (origin.from === "file") checkPatterns(origin.key, `the user ${user}`, patterns);
  }
};

/**
 * Returns whether a Redis glob pattern (`stringmatchlen`) matches a name. For example, `*:*` also matches
 * `__sentinel__:hello`.
 */
function matchesGlob(pattern: string, name: string): boolean {
  const regexSource = pattern.replaceAll(/\[[^\]]+\]|\W/g, (part) => {
    if (part === "*") return ".*";
    if (part === "?") return ".";
    return part.length > 1 ? part : `\\${part}`;
  });
  try {
    return new RegExp(`^${regexSource}$`, "s").test(name);
  } catch {
    return true; // Assume a match for a reversed range such as `[z-a]`, which Redis accepts.
  }
}

/**
 * Gives advice if the application may run SCRIPT DEBUG, which can block a node indefinitely. The common rules
 * `+@all -@dangerous` from the Redis examples allow it.
 */
export const checkScriptDebugAccess: ValidationRule = ({ security }, { problems, getSourceKey }) => {
  if (security.auth !== "acl" || !isScriptCommandAllowed(security.application.commands, "script|debug"))
    return;
  problems.info(
    getSourceKey("security.application.commands"),
    "allows the application to block any node indefinitely with SCRIPT DEBUG",
    {
      found: security.application.commands.join(" "),
      hint: `start the list with ${DEFAULT_COMMANDS_RULE}, which covers the commands that applications need, or add -script|debug`,
    },
  );
};

/** Returns whether ACL rules allow a SCRIPT subcommand. The last rule that applies to it wins. */
function isScriptCommandAllowed(rules: readonly string[], command: `script|${string}`): boolean {
  const relevant = new Set(["@all", "@scripting", "@slow", "script", command]);
  return rules.findLast((rule) => relevant.has(rule.slice(1).toLowerCase()))?.startsWith("+") === true;
}

/**
 * Reports an error if the file sets `aclfile` or defines an ACL user that Vedette manages. Redis refuses to
 * start when a user is defined twice.
 */
export const checkManagedAclUsers: ValidationRule = (topology, { oncePerKey }) => {
  const { auth, application } = topology.security;
  if (auth !== "acl") return;
  const unmanaged = hasOwnPassword(topology.security)
    ? setting("security.auth", "password")
    : setting("security", "off");
  const managedUsers = new Set(ACL_USERS.map((user) => getAclUserName(user, application)));
  for (const { name, args, key } of listConfiguredDirectives(topology)) {
    const isConflict = name === "aclfile" || (name === "user" && managedUsers.has(args[0] ?? ""));
    if (!isConflict) continue;
    oncePerKey.error(key, "conflicts with the ACL users that Vedette manages with security.auth: acl", {
      found: args[0] ?? name,
      hint: advise`use another user name and no aclfile; set the application's permissions in ${setting("security.application")}; or set ${unmanaged} to manage all users yourself`,
    });
  }
};

const SINGLE_HOST_PASSWORD_KEYS = ["passwordFile", "passwordEnv", "passwordCommand"];

/** The keys from which each runtime can read the password of a user in `security.users`. */
const USER_PASSWORD_KEYS: Record<RuntimeKind, readonly string[]> = {
  local: SINGLE_HOST_PASSWORD_KEYS,
  docker: SINGLE_HOST_PASSWORD_KEYS,
  hosts: ["passwordFile"],
  kubernetes: ["passwordSecret"],
};

/**
 * Reports an error for each user in `security.users` whose password the runtime cannot read, or whose name is taken.
 * Redis refuses to start when a user is defined twice.
 */
export const checkAdditionalUsers: ValidationRule = ({ security, redis, runtime }, { problems }) => {
  const directives = redis.nodes.flatMap(listStaticDirectives);
  const supported = USER_PASSWORD_KEYS[runtime];
  for (const { name, passwordOrigin } of security.users) {
    const path = `security.users.${name}`;
    if (!supported.some((key) => passwordOrigin.key === `${path}.${key}`))
      problems.error(passwordOrigin.key, `does not apply to the runtime ${runtime}`, {
        atKey: true,
        hint: `use ${supported.join(" or ")} instead`,
      });
    if (directives.some((each) => each.name === "user" && each.args[0] === name))
      problems.error(path, "is also defined by a user directive", {
        atKey: true,
        hint: advise`remove its line from ${setting("redis.config.user")}`,
      });
  }
};
