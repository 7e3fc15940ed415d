import { basename, join } from "node:path";
import type { ApplicationAcl } from "./users.ts";

export const AUTH_MODES = ["off", "password", "acl"] as const;
export type AuthMode = (typeof AUTH_MODES)[number];

/** `tls-auth-clients` calls them no, optional and yes. */
export const CLIENT_CERT_MODES = ["off", "optional", "required"] as const;
export type ClientCertMode = (typeof CLIENT_CERT_MODES)[number];

/** Where a secret comes from. Paths are absolute. */
export type SecretSource =
  | { from: "file"; path: string }
  /** Made once, by `up`, and kept in the state directory. */
  | { from: "generated"; path: string }
  | { from: "environment"; name: string }
  /** The first line that it prints, in the directory of the topology file. */
  | { from: "command"; command: string };

/** PEM files; absolute paths. */
export interface TlsFiles {
  ca: string;
  cert: string;
  key: string;
}

export interface TlsSettings {
  clients: ClientCertMode;
  /** The user's own, for every node and every client of Vedette's; null where each gets one that is made. */
  own: TlsFiles | null;
  /** The Secret of Kubernetes from which pods have `own`; absent elsewhere. */
  secret?: { name: string; from: "user" | "vedette up" };
  /** Where those are kept that are made. Absolute. */
  dir: string;
}

export interface SecuritySettings {
  auth: AuthMode;
  /** Of the password of every node and Sentinel, with `acl` of the application's; null without one. */
  password: SecretSource | null;
  application: ApplicationAcl;
  /** Null where nodes speak plain text. */
  tls: TlsSettings | null;
}

/** The files of a node's certificate, or of `client`: Vedette's own. */
export function getTlsFiles({ own, dir }: TlsSettings, identity: string): TlsFiles {
  return (
    own ?? { ca: join(dir, "ca.crt"), cert: join(dir, `${identity}.crt`), key: join(dir, `${identity}.key`) }
  );
}

/** Where one of `own` is to be changed, for people. */
export function describeTlsFileLocation({ secret }: TlsSettings, file: string): string {
  return secret === undefined ? file : `${basename(file)} of the Secret ${secret.name}`;
}

/** The file that holds a secret, for those who mount it; null when it is in none. */
export function getSecretFilePath(source: SecretSource | null): string | null {
  return source?.from === "file" || source?.from === "generated" ? source.path : null;
}

/** Where a secret is, for people: a path, `$REDIS_PASSWORD`, `pass show redis`. */
export function describeSecretSource(source: SecretSource | null): string {
  if (source === null) return "none";
  if (source.from === "environment") return `$${source.name}`;
  return source.from === "command" ? source.command : source.path;
}

/** Passwords and certificates that Vedette makes are in the state directory. */
export function resolveSecretPaths(
  { password, tls, ...security }: SecuritySettings,
  stateDir: string,
): SecuritySettings {
  return {
    ...security,
    password:
      password?.from === "generated" ? { ...password, path: join(stateDir, password.path) } : password,
    tls: tls && { ...tls, dir: join(stateDir, tls.dir) },
  };
}
