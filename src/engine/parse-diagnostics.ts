import { createHash } from "node:crypto";
import { toNamePattern } from "../base/untrusted-names.ts";
import type {
  NodeDiagnostics,
  AclDenial,
  SlowCommand,
  AclUserDiagnostics,
} from "../cluster/status/diagnostic-data.ts";
import { formatPasswordHashRule } from "../runtimes/shared/node-config/auth-config.ts";
import { parseSlowlog } from "../redis/diagnostic-replies.ts";
import { isPasswordSetting } from "../config/reserved-directives.ts";
import { ACL_USERS, getAclUserName } from "../config/acl-users.ts";
import type { Context } from "./context.ts";
import { parseInfo } from "../redis/info.ts";

/**
 * Parses the reply to `CONFIG GET *`. Returns the settings with passwords redacted, and whether the node's
 * replication credentials are correct.
 */
export function parseConfigReply(
  reply: unknown,
  ctx: Context,
): { settings: Record<string, string>; isMasterAuthValid: boolean | null } {
  const raw = parseKeyValueReply(reply);
  return { settings: redactPasswordSettings(raw, "(set)"), isMasterAuthValid: hasValidMasterAuth(raw, ctx) };
}

/**
 * Replaces non-empty passwords in the settings with a placeholder, so that the result still shows whether a
 * password is set.
 */
export function redactPasswordSettings(
  settings: ReadonlyMap<string, string>,
  placeholder: string,
): Record<string, string> {
  const entries = [...settings].map(([name, value]) => [
    name,
    isPasswordSetting(name) && value !== "" ? placeholder : value,
  ]);
  return Object.fromEntries(entries) as Record<string, string>;
}

/**
 * Returns whether `masteruser` and `masterauth` match what `renderAuthLines` generates, or null if the node
 * does not report them. Without authentication, `masterauth` must be empty, because a master that has no
 * password rejects `AUTH`.
 */
function hasValidMasterAuth(
  raw: ReadonlyMap<string, string>,
  { topology, secrets }: Context,
): boolean | null {
  const { passwords, alternatePasswords } = secrets;
  const masterAuth = raw.get("masterauth");
  if (masterAuth === undefined) return null;
  const user = topology.security.auth === "acl" ? "replication" : "";
  if ((raw.get("masteruser") ?? "") !== user) return false;
  if (passwords === null) return masterAuth === "";
  return masterAuth === passwords.replication || masterAuth === alternatePasswords.replication;
}

/** Parses the reply to `ACL LIST`. The result omits anything that would help an attacker guess a password. */
export function parseAclUsers(reply: unknown, ctx: Context): AclUserDiagnostics[] | null {
  if (!Array.isArray(reply)) return null;
  const expectedHashes = getExpectedPasswordHashes(ctx);
  return reply.map((line): AclUserDiagnostics => {
    const [, name = "", ...rules] = String(line).split(" ");
    // Normalize the rules: servers differ in rule order (acl.c, ACLDescribeSelectorCommandRules) and in
    // whether they list defaults.
    const normalizedRules = rules.filter((rule) => rule !== "sanitize-payload").toSorted();
    const fingerprint = createHash("sha256").update(normalizedRules.join(" ")).digest("hex");
    const [isEnabled, expectedHash] = [rules.includes("on"), expectedHashes.get(name)];
    const rejectsLogin = expectedHash !== undefined && !(isEnabled && rules.includes(expectedHash));
    return {
      name,
      isPasswordless: isEnabled && rules.includes("nopass"),
      fingerprint,
      isRejected: rejectsLogin,
    };
  });
}

/** Maps the name of each user in the topology to its password hash, in the form that `ACL LIST` shows. */
function getExpectedPasswordHashes({
  topology: { security },
  secrets: { passwords },
}: Context): Map<string, string> {
  if (security.auth !== "acl" || passwords === null) return new Map();
  return new Map(
    ACL_USERS.map(
      (user) =>
        [getAclUserName(user, security.application), formatPasswordHashRule(passwords[user])] as const,
    ),
  );
}

/**
 * Parses the reply to `SLOWLOG GET`, newest first. Keeps only command names, because the arguments are user
 * data.
 */
export function parseSlowCommands(reply: unknown): SlowCommand[] {
  return parseSlowlog(reply).map(({ time, durationMicros, command, client, clientName }) => ({
    time,
    ms: durationMicros / 1000,
    command: (command[0] ?? "").toUpperCase(),
    ...(client !== null && {
      client: clientName === null ? client : `${toNamePattern(clientName)} at ${client}`,
    }),
  }));
}

/**
 * Parses the reply to `ACL LOG`. Returns an empty array before Redis 6 or if the command is not permitted.
 */
export function parseAclLog(reply: unknown, now: number): AclDenial[] {
  if (!Array.isArray(reply)) return [];
  return reply.flatMap((entry): AclDenial[] => {
    const fields = parseKeyValueReply(entry);
    const age = Number(fields.get("age-seconds"));
    if (!Number.isFinite(age)) return [];
    return [
      {
        reason: fields.get("reason") ?? "",
        object: fields.get("object") ?? "",
        user: fields.get("username") ?? "",
        count: Number(fields.get("count") ?? 1),
        time: now - age * 1000,
        client: parseClientInfo(fields.get("client-info") ?? "")["addr"] ?? null,
      },
    ];
  });
}

/** Returns the output buffer size of each replica, in bytes, from a master's `CLIENT LIST` reply. */
export function parseReplicaBuffers(reply: unknown): NodeDiagnostics["replicaBuffers"] {
  return parseClientList(reply).flatMap(({ addr, omem }) =>
    addr === undefined || omem === undefined
      ? []
      : [{ host: addr.slice(0, addr.lastIndexOf(":")), bytes: Number(omem) }],
  );
}

/** Parses the reply to `CLIENT LIST` into the fields of each connection. */
export function parseClientList(reply: unknown): Record<string, string>[] {
  const lines = typeof reply === "string" ? reply.split("\n") : [];
  return lines.filter((line) => line.trim() !== "").map(parseClientInfo);
}

/** Parses one line of `CLIENT LIST`. The `client-info` field of `ACL LOG` has the same format. */
export function parseClientInfo(line: string): Record<string, string> {
  const fields = line.trim().split(" ");
  return Object.fromEntries(
    fields.map((field) => [field.split("=", 1)[0], field.slice(field.indexOf("=") + 1)]),
  );
}

/** Converts a flat array reply of alternating names and values into a map. */
export function parseKeyValueReply(reply: unknown): Map<string, string> {
  const entries = new Map<string, string>();
  if (!Array.isArray(reply)) return entries;
  for (let index = 0; index + 1 < reply.length; index += 2)
    entries.set(String(reply[index]), String(reply[index + 1]));
  return entries;
}

/**
 * Returns all numeric fields of an `INFO` reply by name. For an `errorstat_X` field, the value is its count.
 */
export function parseInfoMetrics(text: string): Record<string, number> {
  const metrics: Record<string, number> = {};
  for (const fields of parseInfo(text).values()) {
    for (const [name, value] of fields) {
      const numberText = name.startsWith("errorstat_") ? value.replace(/^count=/, "") : value;
      if (/^-?\d+(\.\d+)?$/.test(numberText)) metrics[name] = Number(numberText);
    }
  }
  return metrics;
}

/** The `cmd` of a connection in `CLIENT LIST` that has sent no command, not even `AUTH`, such as a probe of a pod. */
export const NO_COMMAND = "NULL";
