import { join } from "node:path";
import * as z from "zod";
import { defineFileKey, defineNullableKey, defineRequiredKey, type ConfigKey } from "../config-keys.ts";
import type { ConfigValueResolver } from "../value-resolver.ts";
import { stringSchema, YAML_MAPPING_REQUIRED_ERROR } from "../value-schemas.ts";
import { defineSection } from "./config-sections.ts";
import { secretNameSchema } from "./kubernetes-settings.ts";
import {
  ADDITIONAL_PASSWORDS_DIR,
  describeSecretSource,
  type AdditionalUser,
  type SecretSource,
} from "./security-settings.ts";

/** Matches the name of an application's ACL user. */
export const APPLICATION_USER_NAME =
  /^(?!(?:default|operator|replication|sentinel|exporter|backup)$)[A-Za-z][\w-]{0,63}$/;

/** Matches an ACL rule that changes how a client authenticates, also in a selector (`ACLSetUser` in acl.c). */
const LOGIN_RULE = /^\(?(?:[<>#!]|(?:on|off|nopass|resetpass|reset)\)?$)/i;

/** The keys that name a password's source, apart from a file. */
export const PASSWORD_SOURCE_KEYS = {
  passwordEnv: defineNullableKey(
    () => stringSchema("the name of an environment variable", /^[A-Za-z_]\w*$/),
    "The environment variable that contains the password",
  ),
  passwordCommand: defineNullableKey(
    () => stringSchema("a command", /\S/),
    "A command that prints the password, such as: pass show redis",
  ),
};

/** Returns the source that the first non-null key names, or null if none is set. */
export function getPasswordSource({
  passwordFile,
  passwordEnv,
  passwordCommand,
}: Record<"passwordFile" | "passwordEnv" | "passwordCommand", string | null>): SecretSource | null {
  if (passwordFile !== null) return { from: "file", path: passwordFile };
  if (passwordEnv !== null) return { from: "environment", name: passwordEnv };
  return passwordCommand === null ? null : { from: "command", command: passwordCommand };
}

const USER_SOURCE_KEYS = ["passwordFile", "passwordEnv", "passwordCommand", "passwordSecret"] as const;

const userSection = defineSection({
  rules: defineRequiredKey(
    () => stringSchema("ACL rules, such as ~billing:* +@default", /\S/),
    "The user's permissions as rules of ACL SETUSER, where +@default adds the application's default commands",
  ),
  passwordFile: defineFileKey("A file with the user's password"),
  ...PASSWORD_SOURCE_KEYS,
  passwordSecret: defineNullableKey(
    secretNameSchema,
    "On Kubernetes, an existing Secret whose key `password` has the user's password",
  ),
});

/** The `security.users` key. Invalid users are reported and omitted. */
export const USERS_KEY: ConfigKey<AdditionalUser[]> = {
  createSchema: () =>
    z
      .record(z.string(), userSection.createMappingSchema(), YAML_MAPPING_REQUIRED_ERROR)
      .describe("Additional ACL users by name, each with one password source; requires auth: acl")
      .nullish(),
  read: (raw, path, values) =>
    Object.entries(raw ?? {}).flatMap(
      ([name, user]) => readUser(name, user, `${path}.${name}`, values) ?? [],
    ),
  toRows: (users, path) =>
    users.flatMap(({ name, rules, password, secret, passwordOrigin }) => [
      [`${path}.${name}.rules`, rules.join(" ")],
      [passwordOrigin.key, secret ?? describeSecretSource(password)],
    ]),
};

function readUser(
  name: string,
  raw: unknown,
  path: string,
  values: ConfigValueResolver,
): AdditionalUser | null {
  const { problems } = values;
  const settings = userSection.read(raw, path, values);
  const rules = settings.rules.trim().split(/\s+/);
  const [first, ...others] = USER_SOURCE_KEYS.filter((key) => settings[key] !== null);
  // An invalid or misspelled source has already been reported.
  if (first === undefined && !problems.hasError(path))
    problems.error(path, "has no password source", {
      atKey: true,
      hint: "set passwordFile, passwordEnv or passwordCommand, or passwordSecret on Kubernetes",
    });
  for (const key of others)
    problems.error(`${path}.${key}`, `conflicts with ${first}: only one password source is allowed`, {
      hint: "remove one of them",
    });
  // The value is not shown, because it may contain a password.
  const hasLoginRule = rules.some((rule) => LOGIN_RULE.test(rule));
  if (hasLoginRule)
    problems.error(`${path}.rules`, "must contain only permissions", {
      hint: "remove passwords, hashes, on, off, nopass, resetpass and reset; Vedette enables the user and sets its password",
    });
  const hasValidName = APPLICATION_USER_NAME.test(name);
  if (!hasValidName)
    problems.error(path, "is not a valid user name", {
      atKey: true,
      hint: "use up to 64 letters, digits, - or _, start with a letter, and avoid default and the names of Vedette's own users",
    });
  if (first === undefined || hasLoginRule || !hasValidName) return null;
  return {
    name,
    rules,
    password: getPasswordSource(settings) ?? {
      from: "generated",
      path: join("secrets", ADDITIONAL_PASSWORDS_DIR, name),
    },
    secret: first === "passwordSecret" ? settings.passwordSecret : null,
    rulesOrigin: values.getFileOrigin(`${path}.rules`),
    passwordOrigin: values.getFileOrigin(`${path}.${first}`),
  };
}
