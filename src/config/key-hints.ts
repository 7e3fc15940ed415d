import { advise, setting, type Advice, type Remedy } from "../base/remedy.ts";
import { getDirectiveValueFormat, normalizeDirectiveName } from "./directives.ts";
import { getReservedDirectiveHint } from "./reserved-directives.ts";

const PASSWORD_HINT = advise`set ${setting("security.auth")}, and for your own password ${setting("security.passwordFile")}`;

/** What to use instead of a commonly mistaken key, by dotted key. */
export const KEY_HINTS: Readonly<Record<string, Remedy>> = {
  replicas: advise`set ${setting("redis.replicas")}`,
  modules: advise`set ${setting("redis.modules")}`,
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
  if (/^[\w-]+(?:\.[\w-]+)+$/.test(key)) return explainDottedKey(dottedKey, key);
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

/** Explains a key such as `backup.schedule`, which is how advice and the documentation name a nested key. */
function explainDottedKey(fullKey: string, writtenKey: string): Advice {
  const lastDot = fullKey.lastIndexOf(".");
  const hint = findKeyHint(fullKey.slice(0, lastDot), fullKey.slice(lastDot + 1));
  if (hint !== null) return advise`${hint}; a dot stands for a nested key`;
  const nested = writtenKey.split(".").reduceRight((value, name) => `{ ${name}: ${value} }`, "VALUE");
  return `a dot stands for a nested key, so write ${nested.slice(2, -2)}`;
}
