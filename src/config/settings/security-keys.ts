import { join } from "node:path";
import * as z from "zod";
import {
  defineNullableKey,
  keyWithDefault,
  defineFileKey,
  definePlainValueKey,
  type ConfigKey,
  type ConfigKeyValuePair,
} from "../config-keys.ts";
import type { ConfigProblemCollector } from "../config-problems.ts";
import {
  optionalSection,
  defineSection,
  onOffConfigSection,
  type ResolvedConfigValues,
} from "./config-sections.ts";
import {
  AUTH_MODES,
  CLIENT_CERT_MODES,
  describeSecretSource,
  type AuthMode,
  type ClientCertMode,
  type SecretSource,
  type SecuritySettings,
  type TlsSettings,
} from "./security-settings.ts";
import { zodRequirementError, enumSchema, onOffSchema, stringSchema } from "../value-schemas.ts";
import { DEFAULT_APPLICATION_ACL, DEFAULT_COMMANDS_RULE } from "../acl-users.ts";
import type { ConfigValueResolver } from "../value-resolver.ts";
import { APPLICATION_USER_NAME, getPasswordSource, PASSWORD_SOURCE_KEYS, USERS_KEY } from "./user-keys.ts";

/** The settings that `security: on` and `security: off` expand to. */
const SHORTHANDS = {
  on: { auth: "acl", tls: "on" },
  off: { auth: "off", tls: "off" },
} as const;

function stringListKey(
  item: string,
  pattern: RegExp,
  fallback: string[],
  description: string,
): ConfigKey<string[]> {
  return definePlainValueKey(
    () =>
      z.array(stringSchema(item, pattern), zodRequirementError(`be a list in which each item is ${item}`)),
    fallback,
    description,
    (items) => items.join(" "),
  );
}

const applicationSection = defineSection(
  {
    name: keyWithDefault(
      () =>
        stringSchema(
          "a name that consists of letters, digits, - or _ and is not reserved by Vedette",
          APPLICATION_USER_NAME,
        ),
      DEFAULT_APPLICATION_ACL.name,
      "The application's user name",
    ),
    keys: stringListKey(
      "a key pattern without spaces",
      /^[^\s"'\\]+$/,
      DEFAULT_APPLICATION_ACL.keys,
      "The patterns of the keys that the application may access; default: all keys",
    ),
    channels: stringListKey(
      "a channel pattern without spaces",
      /^[^\s"'\\]+$/,
      DEFAULT_APPLICATION_ACL.channels,
      `The patterns of the Pub/Sub channels that the application may use; default: ${DEFAULT_APPLICATION_ACL.channels.map((pattern) => `\`${pattern}\``).join(", ")}`,
    ),
    commands: stringListKey(
      "an ACL rule such as +@default, +sort or -script|load",
      /^[+-]@?[a-z][a-z0-9_|.-]*$/i,
      [DEFAULT_COMMANDS_RULE],
      "The ACL rules for the commands that the application may run, where +@default adds the default rules, including those for redis.modules; default: data, scripting and connection commands",
    ),
  },
  "The application's permissions with auth: acl",
);

/**
 * The keys of the `security` section. An unset key resolves to null, and its effective value is derived from
 * the other keys.
 */
const KEYS = {
  auth: defineNullableKey(
    () => enumSchema(AUTH_MODES),
    "How clients, replicas and Sentinels authenticate; default: acl",
  ),
  passwordFile: defineFileKey(
    "A file with the application's password, or the shared password with auth: password; default: generated",
  ),
  ...PASSWORD_SOURCE_KEYS,
  application: optionalSection(applicationSection),
  users: USERS_KEY,
  tls: defineNullableKey(onOffSchema, "Use TLS for all connections and disable plaintext; default: off"),
  clientCertificates: defineNullableKey(
    () => enumSchema(CLIENT_CERT_MODES),
    "Whether clients must present a certificate; default: optional, or off with your own certificates",
  ),
  certificates: optionalSection(
    defineSection(
      {
        ca: defineFileKey("The CA certificate used to verify all certificates"),
        cert: defineFileKey("The certificate of every node and Sentinel"),
        key: defineFileKey("The certificate's private key"),
      },
      "Your own certificates, to use instead of generated ones",
    ),
  ),
};

const securitySection = defineSection(KEYS);
type SecurityInput = ResolvedConfigValues<typeof KEYS>;

const switchableSecurity = onOffConfigSection(
  securitySection,
  "off",
  "Authentication and encryption (on enables ACL users and TLS, off disables both; see docs/guides/security.md); default: ACL users without TLS",
);

/** The `security` key. The paths of generated secrets that it returns are relative to the state directory. */
export const SECURITY_SECTION: ConfigKey<SecuritySettings> = {
  createSchema: (raw) => switchableSecurity.createSchema(raw),
  read: readSecurity,
  toRows: listSecurityRows,
};

/** Resolves the `security` section. Authentication without a password source generates the passwords. */
function readSecurity(raw: unknown, _path: string, values: ConfigValueResolver): SecuritySettings {
  const { problems } = values;
  const shorthand = raw === "on" || raw === "off" ? SHORTHANDS[raw] : null;
  const origin = shorthand === null ? undefined : values.getFileOrigin("security");
  const settings = securitySection.read(shorthand === null ? raw : {}, "security", values);
  const [first, second] = (["passwordFile", "passwordEnv", "passwordCommand"] as const).filter(
    (sourceKey) => settings[sourceKey] !== null,
  );
  if (first !== undefined && second !== undefined)
    problems.error(`security.${second}`, `conflicts with ${first}: only one password source is allowed`, {
      hint: "remove one of them",
    });
  if (first !== undefined && settings.auth === "off")
    problems.error("security.auth", `is off, but security.${first} sets a password`, {
      hint: `remove ${first}, or set auth: acl`,
    });
  const auth =
    settings.auth ?? values.resolve<AuthMode>("security.auth", undefined, shorthand?.auth ?? "acl", origin);
  const tls =
    settings.tls ?? values.resolve<"on" | "off">("security.tls", undefined, shorthand?.tls ?? "off", origin);
  if (settings.application !== null && auth !== "acl")
    problems.error("security.application", `requires auth: acl, but auth is ${auth}`, {
      hint: "set auth: acl, or remove it",
    });
  if (settings.users.length > 0 && auth !== "acl")
    problems.error("security.users", `requires auth: acl, but auth is ${auth}`, {
      atKey: true,
      hint: "set auth: acl, or remove it",
    });
  // `resolveTopology` expands the default rule, which depends on `redis.modules`.
  const application = settings.application ?? {
    ...DEFAULT_APPLICATION_ACL,
    commands: [DEFAULT_COMMANDS_RULE],
  };
  const path = join("secrets", auth === "acl" ? application.name : "password");
  const generated: SecretSource | null = auth === "off" ? null : { from: "generated", path };
  return {
    auth,
    password: getPasswordSource(settings) ?? generated,
    application,
    users: settings.users,
    tls: resolveTlsSettings(settings, tls === "on", problems),
  };
}

function resolveTlsSettings(
  settings: SecurityInput,
  isEnabled: boolean,
  problems: ConfigProblemCollector,
): TlsSettings | null {
  const providedFiles = resolveProvidedFiles(settings, problems);
  if (isEnabled)
    return {
      clients: resolveClientCertMode(settings.clientCertificates, providedFiles, problems),
      providedFiles,
      dir: "tls",
    };
  for (const key of ["clientCertificates", "certificates"] as const)
    if (settings[key] !== null)
      problems.error(`security.${key}`, "requires TLS, which is disabled", {
        hint: "set tls: on, or remove it",
      });
  return null;
}

/**
 * Returns the effective client certificate mode. With user-provided certificates, `optional` becomes `off`.
 *
 * Nodes are clients of each other, and public CAs issue server-only certificates. A node that requests client
 * certificates would reject those, at the latest after a renewal. The `optional` mode blocks no client, so
 * nothing is lost.
 */
function resolveClientCertMode(
  configured: ClientCertMode | null,
  providedFiles: TlsSettings["providedFiles"],
  problems: ConfigProblemCollector,
): ClientCertMode {
  if (providedFiles === null) return configured ?? "optional";
  if (configured === "optional")
    problems.info(
      "security.clientCertificates",
      "optional is treated as off when you provide your own certificates",
      {
        hint: "nodes would reject each other's certificates if they are valid only for server authentication; if yours also allow client authentication, you can set required",
      },
    );
  return configured === "required" ? configured : "off";
}

function resolveProvidedFiles(
  { certificates }: SecurityInput,
  problems: ConfigProblemCollector,
): TlsSettings["providedFiles"] {
  if (certificates === null) return null;
  const { ca, cert, key } = certificates;
  if (ca !== null && cert !== null && key !== null) return { ca, cert, key };
  const missing = (["ca", "cert", "key"] as const).filter((part) => certificates[part] === null);
  problems.error("security.certificates", `is missing ${missing.join(" and ")}`, {
    hint: "set ca, cert and key, or remove certificates to use generated ones",
  });
  return null;
}

/** Returns the `vedette config show` rows for authentication and TLS. */
function listSecurityRows({
  auth,
  password,
  application: rules,
  users,
  tls,
}: SecuritySettings): ConfigKeyValuePair[] {
  const providedFiles = Object.entries(tls?.providedFiles ?? {});
  return [
    ["security.auth", auth],
    [getPasswordKey(password), describeSecretSource(password)],
    ...(auth === "acl" ? applicationSection.toRows(rules, "security.application") : []),
    ...USERS_KEY.toRows(users, "security.users"),
    ["security.tls", tls === null ? "off" : "on"],
    ...(tls === null ? [] : [["security.clientCertificates", tls.clients] satisfies ConfigKeyValuePair]),
    ...providedFiles.map(([part, path]): ConfigKeyValuePair => [`security.certificates.${part}`, path]),
  ];
}

/** Returns the configuration key that corresponds to a password source. */
function getPasswordKey(source: SecretSource | null): string {
  if (source?.from === "environment") return "security.passwordEnv";
  return source?.from === "command" ? "security.passwordCommand" : "security.passwordFile";
}
