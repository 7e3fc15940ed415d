import { createHash } from "node:crypto";
import type {
  NodeDiagnostics,
  AclDenial,
  SlowCommand,
  AclUserDiagnostics,
} from "../../cluster/doctor/examination.ts";
import { formatPasswordHashRule } from "../../runtimes/auth-lines.ts";
import { parseSlowlog } from "../../redis/slow.ts";
import { isPasswordSetting } from "../../topology/owned-directives.ts";
import { ACL_USERS, getAclUserName } from "../../topology/users.ts";
import type { Context } from "../context.ts";
import { parseInfo } from "../../redis/info.ts";

/** `CONFIG GET *` without its secrets, and whether the login at a master is right. */
export function parseConfigReply(
  reply: unknown,
  ctx: Context,
): { settings: Record<string, string>; isMasterAuthValid: boolean | null } {
  const raw = parseKeyValueReply(reply);
  return { settings: redactPasswordSettings(raw, "(set)"), isMasterAuthValid: hasValidMasterAuth(raw, ctx) };
}

/** Whether there is a password stays to be seen. @param mark what stands in its place */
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

/** As `authLines` has it in the node's configuration. A master without a password refuses whoever comes with one. */
function hasValidMasterAuth(
  raw: ReadonlyMap<string, string>,
  { topology, secrets }: Context,
): boolean | null {
  const { passwords, also } = secrets;
  const masterAuth = raw.get("masterauth");
  if (masterAuth === undefined) return null;
  const user = topology.security.auth === "acl" ? "replication" : "";
  if ((raw.get("masteruser") ?? "") !== user) return false;
  if (passwords === null) return masterAuth === "";
  return masterAuth === passwords.replication || masterAuth === also.replication;
}

/** `ACL LIST`, without what would help to guess a password. */
export function parseAclUsers(reply: unknown, ctx: Context): AclUserDiagnostics[] | null {
  if (!Array.isArray(reply)) return null;
  const expectedHashes = getExpectedPasswordHashes(ctx);
  return reply.map((line): AclUserDiagnostics => {
    const [, name = "", ...rules] = String(line).split(" ");
    // Each server has an order of its own (acl.c, ACLDescribeSelectorCommandRules), and says what is usual or not.
    const normalizedRules = rules.filter((rule) => rule !== "sanitize-payload").toSorted();
    const fingerprint = createHash("sha256").update(normalizedRules.join(" ")).digest("hex");
    const [isEnabled, expectedHash] = [rules.includes("on"), expectedHashes.get(name)];
    const rejectsLogin = expectedHash !== undefined && !(isEnabled && rules.includes(expectedHash));
    return { name, open: isEnabled && rules.includes("nopass"), mark: fingerprint, refused: rejectsLogin };
  });
}

/** By name, what `ACL LIST` has of the password of each user of the topology. */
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

/** Newest first; only the name of a command, since its arguments are users' data. */
export function parseSlowCommands(reply: unknown): SlowCommand[] {
  return parseSlowlog(reply).map(({ time, durationMicros, command }) => ({
    time,
    ms: durationMicros / 1000,
    command: (command[0] ?? "").toUpperCase(),
  }));
}

/** `ACL LOG`; empty before Redis 6 and where it is not allowed. */
export function parseAclLog(reply: unknown, now: number): AclDenial[] {
  if (!Array.isArray(reply)) return [];
  return reply.flatMap((entry): AclDenial[] => {
    const fields = parseKeyValueReply(entry);
    const age = Number(fields.get("age-seconds"));
    if (!Number.isFinite(age)) return [];
    return [
      {
        reason: fields.get("reason") ?? "",
        what: fields.get("object") ?? "",
        user: fields.get("username") ?? "",
        count: Number(fields.get("count") ?? 1),
        time: now - age * 1000,
        client: parseClientInfo(fields.get("client-info") ?? "")["addr"] ?? null,
      },
    ];
  });
}

/** The buffered output that waits for each of a master's replicas. */
export function parseReplicaBuffers(reply: unknown): NodeDiagnostics["replicaBuffers"] {
  return parseClientList(reply).flatMap(({ addr, omem }) =>
    addr === undefined || omem === undefined
      ? []
      : [{ host: addr.slice(0, addr.lastIndexOf(":")), bytes: Number(omem) }],
  );
}

/** `CLIENT LIST`: the fields of each connection. */
export function parseClientList(reply: unknown): Record<string, string>[] {
  const lines = typeof reply === "string" ? reply.split("\n") : [];
  return lines.filter((line) => line.trim() !== "").map(parseClientInfo);
}

/** One line of it, as `ACL LOG` has it, too. */
export function parseClientInfo(line: string): Record<string, string> {
  const fields = line.trim().split(" ");
  return Object.fromEntries(
    fields.map((field) => [field.split("=", 1)[0], field.slice(field.indexOf("=") + 1)]),
  );
}

/** A flat reply of names and values. */
export function parseKeyValueReply(reply: unknown): Map<string, string> {
  const entries = new Map<string, string>();
  if (!Array.isArray(reply)) return entries;
  for (let index = 0; index + 1 < reply.length; index += 2)
    entries.set(String(reply[index]), String(reply[index + 1]));
  return entries;
}

/** All fields of an INFO reply that are numbers, by name; of an `errorstat_X` its count. */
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
