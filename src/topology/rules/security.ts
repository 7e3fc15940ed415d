import { APPLICATION, DEFAULT_COMMANDS, USERS, userName } from "../users.ts";
import { writtenDirectives, type Rule } from "./rule.ts";

/** With TLS on Vedette writes these itself; two values of one would leave a node in plain text (T14). */
export const tlsIsWrittenOnce: Rule = (topology, { once }) => {
  if (topology.security.tls === null) return;
  for (const { name, key } of writtenDirectives(topology)) {
    if (!OWNED.has(name)) continue;
    once.error(key, "is set by security.tls", {
      hint: "remove it, or set security.tls: off and configure TLS yourself",
    });
  }
};

const OWNED = new Set([
  "tls-port",
  "tls-replication",
  "tls-cert-file",
  "tls-key-file",
  "tls-client-cert-file",
  "tls-client-key-file",
  "tls-ca-cert-file",
  "tls-ca-cert-dir",
  "tls-auth-clients",
]);

/** A client that may publish there can send a hello of a Sentinel's, which moves the master. */
export const helloIsClosed: Rule = ({ security }, { problems, source }) => {
  if (security.auth !== "acl") return;
  const open = security.application.channels.find((pattern) => covers(pattern, "__sentinel__:hello"));
  if (open === undefined) return;
  problems.info(source("security.application.channels"), "lets the application move the master", {
    found: open,
    hint: "a message in __sentinel__:hello is believed by every Sentinel: leave that channel out",
  });
};

/** Whether a pattern of Redis (stringmatchlen) has that name in it; `*:*` has more than one thinks. */
function covers(pattern: string, name: string): boolean {
  const parts = pattern.replaceAll(/\[[^\]]+\]|\W/g, (part) => {
    if (part === "*") return ".*";
    if (part === "?") return ".";
    return part.length > 1 ? part : `\\${part}`;
  });
  try {
    return new RegExp(`^${parts}$`, "s").test(name);
  } catch {
    return true; // a range from behind, such as [z-a], which Redis turns round
  }
}

/** As the examples of Redis have it: everything but what is dangerous. SCRIPT DEBUG is not among that. */
export const serversAreNotHeld: Rule = ({ security }, { problems, source }) => {
  if (security.auth !== "acl" || !maySend(security.application.commands, "script|debug")) return;
  problems.info(source("security.application.commands"), "lets the application stop every node for good", {
    found: security.application.commands.join(" "),
    hint: `SCRIPT DEBUG does it: begin with ${DEFAULT_COMMANDS}, which is all that applications need, or add -script|debug`,
  });
};

/** Whether rules give a command of scripts: the last one that is about it counts. */
function maySend(rules: readonly string[], command: `script|${string}`): boolean {
  const about = new Set(["@all", "@scripting", "@slow", "script", command]);
  return rules.findLast((rule) => about.has(rule.slice(1).toLowerCase()))?.startsWith("+") === true;
}

/** A module's commands are in no kind that the application is given, and nobody can tell what they do. */
export const modulesAreNamed: Rule = ({ security, redis }, { problems }) => {
  if (security.auth !== "acl" || security.application.commands.join() !== APPLICATION.commands.join()) return;
  const loaded = redis.nodes
    .flatMap(({ directives }) => directives)
    .find(({ name }) => name === "loadmodule");
  if (loaded?.origin.from !== "file") return;
  problems.info(loaded.origin.key, "adds commands that the application may not send yet", {
    found: loaded.args[0],
    hint: `name those that it needs: security.application.commands: ["${DEFAULT_COMMANDS}", "+json.set", "+json.get"]`,
  });
};

/** An ACL user of the same name would be written twice, and Redis would not start. */
export const usersAreWrittenOnce: Rule = (topology, { once }) => {
  const { auth, application } = topology.security;
  if (auth !== "acl") return;
  const ours = new Set(USERS.map((user) => userName(user, application)));
  for (const { name, args, key } of writtenDirectives(topology)) {
    const taken = name === "aclfile" || (name === "user" && ours.has(args[0] ?? ""));
    if (!taken) continue;
    once.error(key, "is Vedette's own with security.auth: acl", {
      found: args[0] ?? name,
      hint: "give the user another name; security.application says what the application may do",
    });
  }
};
