import { advise, setting, vedette, type Advice, type Remedy } from "../base/remedy.ts";
import { getDirectiveValueFormat, normalizeDirectiveName } from "./directives.ts";
import { getReservedDirectiveHint } from "./reserved-directives.ts";

const PASSWORD_HINT = advise`set ${setting("security.auth")}, and for your own password ${setting("security.passwordFile")}`;

/** What to use instead of removed keys and of usual mistakes, by dotted key. */
export const KEY_HINTS: Readonly<Record<string, Remedy>> = {
  // Removed
  "supervisor.restrictApplication": advise`delete it; Vedette only reports an application that overloads the cluster. To limit its commands, set ${setting("security.application.commands")}`,
  "proxy.statsPort": advise`delete it; ${vedette`doctor`} checks that the proxy routes to the master`,
  "logs.level": advise`delete it, and filter by level in your log shipper; see ${setting("logs.format")}`,
  "logs.mode": advise`delete it; to let another user read the logs, set ${setting("logs.group")}`,

  // Usual mistakes
  replicas: advise`set ${setting("redis.replicas")}`,
  port: advise`set ${setting("redis.port")}`,
  sentinels: advise`set ${setting("sentinel.count")}`,
  quorum: advise`set ${setting("sentinel.quorum")}`,
  auth: advise`set ${setting("security.auth")}`,
  tls: advise`set ${setting("security.tls")}`,
  password: PASSWORD_HINT,
  "redis.password": PASSWORD_HINT,
  "redis.image": advise`set ${setting("images.redis")}`,
};

/**
 * Returns what to use instead of an unknown key, or null if nothing is known about it.
 * @param section the dotted key of the mapping that contains it; empty at the top level
 */
export function findKeyHint(section: string, key: string): Advice | null {
  const dottedKey = section === "" ? key : `${section}.${key}`;
  if (Object.hasOwn(KEY_HINTS, dottedKey)) return KEY_HINTS[dottedKey] ?? null;
  const file = section === "" ? "redis" : section;
  if (file !== "redis" && file !== "sentinel") return null;
  const directive = normalizeDirectiveName(key);
  return (
    getReservedDirectiveHint(file, directive) ??
    (getDirectiveValueFormat(file, directive) === null
      ? null
      : advise`it is a directive of ${file}.conf, so set ${[{ type: "setting", key: `${file}.config.${directive}` }]}`)
  );
}
