import { basename, join } from "node:path";
import { ACL_USERS, type AclUser, type ApplicationAcl } from "../acl-users.ts";
import type { FileOrigin } from "../value-resolver.ts";

export const AUTH_MODES = ["off", "password", "acl"] as const;
export type AuthMode = (typeof AUTH_MODES)[number];

/** The client certificate modes, which correspond to `tls-auth-clients` no, optional and yes. */
export const CLIENT_CERT_MODES = ["off", "optional", "required"] as const;
export type ClientCertMode = (typeof CLIENT_CERT_MODES)[number];

/** The source of a secret. Paths are absolute. */
export type SecretSource =
  | { from: "file"; path: string }
  /** Stored in the state directory: generated once by `vedette up`, or copied from a Secret when a pod starts. */
  | { from: "generated"; path: string }
  | { from: "environment"; name: string }
  /** The first line of the command's output. The command runs in the directory of the configuration file. */
  | { from: "command"; command: string };

/** The absolute paths of the PEM files for TLS. */
export interface TlsFiles {
  ca: string;
  cert: string;
  key: string;
}

export interface TlsSettings {
  clients: ClientCertMode;
  /**
   * The user-provided certificate, shared by all nodes and Vedette's own clients; null if each gets a
   * generated certificate.
   */
  providedFiles: TlsFiles | null;
  /** The Kubernetes Secret from which pods mount the certificate. Absent with other runtimes. */
  secret?: { name: string; from: "user" | "vedette up" };
  /** The absolute path of the directory for generated certificates. */
  dir: string;
}

/** The directory with the additional users' passwords, in a pod's `secrets` volume and below `secrets` in its state directory. */
export const ADDITIONAL_PASSWORDS_DIR = "additional-users";

/** An ACL user from `security.users`. */
export interface AdditionalUser {
  name: string;
  /** The user's permissions on the data nodes, in which `+@default` is not expanded yet. */
  rules: string[];
  password: SecretSource;
  /** The Kubernetes Secret from which each pod copies the password to `password`; null with other sources. */
  secret: string | null;
  rulesOrigin: FileOrigin;
  /** The key that names the password's source. */
  passwordOrigin: FileOrigin;
}

export interface SecuritySettings {
  auth: AuthMode;
  /**
   * The source of the password that all nodes and Sentinels share or, with `acl`, of the application's
   * password. Null if authentication is off.
   */
  password: SecretSource | null;
  application: ApplicationAcl;
  users: AdditionalUser[];
  /** The TLS settings; null if nodes use plaintext. */
  tls: TlsSettings | null;
}

/**
 * Returns the paths of the TLS files for a node ID, or for `client`, which is Vedette's own client identity.
 */
export function getTlsFiles({ providedFiles, dir }: TlsSettings, identity: string): TlsFiles {
  return (
    providedFiles ?? {
      ca: join(dir, "ca.crt"),
      cert: join(dir, `${identity}.crt`),
      key: join(dir, `${identity}.key`),
    }
  );
}

/** Returns the paths of the generated CA's certificate and key. */
export function getCaFiles({ dir }: TlsSettings): Pick<TlsFiles, "cert" | "key"> {
  return { cert: join(dir, "ca.crt"), key: join(dir, "ca.key") };
}

/**
 * Describes where the user must replace a provided TLS file: its path, or its entry in a Kubernetes Secret.
 */
export function describeTlsFileLocation({ secret }: TlsSettings, file: string): string {
  return secret === undefined ? file : `${basename(file)} in the Secret ${secret.name}`;
}

/**
 * Returns the path of the file that holds a secret, for mounting it into a container; null if the secret is
 * not in a file.
 */
export function getSecretFilePath(source: SecretSource | null): string | null {
  return source?.from === "file" || source?.from === "generated" ? source.path : null;
}

/** Returns true if the file names a password source, instead of leaving all passwords to Vedette. */
export function hasOwnPassword({ password }: SecuritySettings): boolean {
  return password !== null && password.from !== "generated";
}

/** Lists the users that have a password of their own, each with the name of its file in `secrets/` and its key in a Secret. */
export function listPasswordNames({
  auth,
  application,
}: SecuritySettings): { user: AclUser; name: string }[] {
  if (auth !== "acl") return auth === "off" ? [] : [{ user: "application", name: "password" }];
  return ACL_USERS.map((user) => ({ user, name: user === "application" ? application.name : user }));
}

/** Returns the environment variables that hold the passwords of the application and the additional users. */
export function listPasswordVariables({ password, users }: SecuritySettings): string[] {
  const sources = [password, ...users.map((user) => user.password)];
  return sources.flatMap((source) => (source?.from === "environment" ? [source.name] : []));
}

/** Describes a secret's source for display, such as a path, `$REDIS_PASSWORD` or `pass show redis`. */
export function describeSecretSource(source: SecretSource | null): string {
  if (source === null) return "none";
  if (source.from === "environment") return `$${source.name}`;
  return source.from === "command" ? source.command : source.path;
}

/**
 * Returns the security settings with the paths of generated passwords and certificates resolved against the
 * state directory.
 */
export function resolveSecretPaths(
  { password, tls, ...security }: SecuritySettings,
  stateDir: string,
): SecuritySettings {
  const resolve = (source: SecretSource): SecretSource =>
    source.from === "generated" ? { ...source, path: join(stateDir, source.path) } : source;
  return {
    ...security,
    password: password && resolve(password),
    users: security.users.map((user) => ({ ...user, password: resolve(user.password) })),
    tls: tls && { ...tls, dir: join(stateDir, tls.dir) },
  };
}
