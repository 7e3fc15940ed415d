import { createHash } from "node:crypto";
import type { NodeExamined, Refusal, SlowCommand, UserExamined } from "../../cluster/doctor/examination.ts";
import { passwordHash } from "../../runtimes/auth-lines.ts";
import { parseSlowlog } from "../../redis/slow.ts";
import { isPassword } from "../../topology/owned-directives.ts";
import { USERS, userName } from "../../topology/users.ts";
import type { Context } from "../context.ts";
import { parseInfo } from "../../redis/info.ts";

/** `CONFIG GET *` without its secrets, and whether the login at a master is right. */
export function settingsOf(
  reply: unknown,
  ctx: Context,
): { settings: Record<string, string>; masterLogin: boolean | null } {
  const raw = pairs(reply);
  return { settings: withoutPasswords(raw, "(set)"), masterLogin: loginIsRight(raw, ctx) };
}

/** Whether there is a password stays to be seen. @param mark what stands in its place */
export function withoutPasswords(
  settings: ReadonlyMap<string, string>,
  mark: string,
): Record<string, string> {
  const shown = [...settings].map(([name, value]) => [name, isPassword(name) && value !== "" ? mark : value]);
  return Object.fromEntries(shown) as Record<string, string>;
}

/** As `authLines` has it in the node's configuration. A master without a password refuses whoever comes with one. */
function loginIsRight(raw: ReadonlyMap<string, string>, { topology, secrets }: Context): boolean | null {
  const { passwords, also } = secrets;
  const login = raw.get("masterauth");
  if (login === undefined) return null;
  const user = topology.security.auth === "acl" ? "replication" : "";
  if ((raw.get("masteruser") ?? "") !== user) return false;
  if (passwords === null) return login === "";
  return login === passwords.replication || login === also.replication;
}

/** `ACL LIST`, without what would help to guess a password. */
export function usersOf(reply: unknown, ctx: Context): UserExamined[] | null {
  if (!Array.isArray(reply)) return null;
  const own = ownLogins(ctx);
  return reply.map((line): UserExamined => {
    const [, name = "", ...rules] = String(line).split(" ");
    // Each server has an order of its own (acl.c, ACLDescribeSelectorCommandRules), and says what is usual or not.
    const told = rules.filter((rule) => rule !== "sanitize-payload").toSorted();
    const mark = createHash("sha256").update(told.join(" ")).digest("hex");
    const [on, login] = [rules.includes("on"), own.get(name)];
    const refused = login !== undefined && !(on && rules.includes(login));
    return { name, open: on && rules.includes("nopass"), mark, refused };
  });
}

/** By name, what `ACL LIST` has of the password of each user of the topology. */
function ownLogins({ topology: { security }, secrets: { passwords } }: Context): Map<string, string> {
  if (security.auth !== "acl" || passwords === null) return new Map();
  return new Map(
    USERS.map((user) => [userName(user, security.application), passwordHash(passwords[user])] as const),
  );
}

/** Newest first; only the name of a command, since its arguments are users' data. */
export function slowOf(reply: unknown): SlowCommand[] {
  return parseSlowlog(reply).map(({ time, micros, command }) => ({
    time,
    ms: micros / 1000,
    command: (command[0] ?? "").toUpperCase(),
  }));
}

/** `ACL LOG`; empty before Redis 6 and where it is not allowed. */
export function refusalsOf(reply: unknown, now: number): Refusal[] {
  if (!Array.isArray(reply)) return [];
  return reply.flatMap((entry): Refusal[] => {
    const fields = pairs(entry);
    const age = Number(fields.get("age-seconds"));
    if (!Number.isFinite(age)) return [];
    return [
      {
        reason: fields.get("reason") ?? "",
        what: fields.get("object") ?? "",
        user: fields.get("username") ?? "",
        count: Number(fields.get("count") ?? 1),
        time: now - age * 1000,
        client: clientIn(fields.get("client-info") ?? "")["addr"] ?? null,
      },
    ];
  });
}

/** The buffered output that waits for each of a master's replicas. */
export function bufferedReplicas(reply: unknown): NodeExamined["replicaBuffers"] {
  return clientsIn(reply).flatMap(({ addr, omem }) =>
    addr === undefined || omem === undefined
      ? []
      : [{ host: addr.slice(0, addr.lastIndexOf(":")), bytes: Number(omem) }],
  );
}

/** `CLIENT LIST`: the fields of each connection. */
export function clientsIn(reply: unknown): Record<string, string>[] {
  const lines = typeof reply === "string" ? reply.split("\n") : [];
  return lines.filter((line) => line.trim() !== "").map(clientIn);
}

/** One line of it, as `ACL LOG` has it, too. */
export function clientIn(line: string): Record<string, string> {
  const fields = line.trim().split(" ");
  return Object.fromEntries(
    fields.map((field) => [field.split("=", 1)[0], field.slice(field.indexOf("=") + 1)]),
  );
}

/** A flat reply of names and values. */
export function pairs(reply: unknown): Map<string, string> {
  const found = new Map<string, string>();
  if (!Array.isArray(reply)) return found;
  for (let at = 0; at + 1 < reply.length; at += 2) found.set(String(reply[at]), String(reply[at + 1]));
  return found;
}

/** All fields of an INFO reply that are numbers, by name; of an `errorstat_X` its count. */
export function figuresOf(text: string): Record<string, number> {
  const figures: Record<string, number> = {};
  for (const fields of parseInfo(text).values()) {
    for (const [name, value] of fields) {
      const plain = name.startsWith("errorstat_") ? value.replace(/^count=/, "") : value;
      if (/^-?\d+(\.\d+)?$/.test(plain)) figures[name] = Number(plain);
    }
  }
  return figures;
}
