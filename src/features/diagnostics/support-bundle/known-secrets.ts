import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { listReceiverFiles } from "../../../config/settings/alert-receivers.ts";
import { getErrorCode, describeError } from "../../../base/errors.ts";
import type { Secrets } from "../../../runtimes/interface/credentials.ts";
import type { Topology } from "../../../config/topology.ts";
import { AGENT_KEY_FILE } from "../../../config/settings/host-settings.ts";
import { getSecretFilePath, listPasswordVariables } from "../../../config/settings/security-settings.ts";
import type { MissingSupportBundleFile } from "./bundle-file.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";

/** The secret values of a cluster, collected so that they can be redacted from a support bundle. */
export class SecretsToRedact {
  /** Secret values by kind. The kinds are listed in `MANIFEST.json`. */
  private readonly valuesByKind = new Map<string, Set<string>>();
  /** The paths that could not be read. Secrets stored there can only be redacted by pattern. */
  readonly unreadable: MissingSupportBundleFile[] = [];

  add(kind: string, values: readonly (string | null | undefined)[]): void {
    const kindValues = this.valuesByKind.get(kind) ?? new Set();
    for (const value of values) if (value) kindValues.add(value);
    if (kindValues.size > 0) this.valuesByKind.set(kind, kindValues);
  }

  /** The kinds of secrets and the number of each, without their values. */
  get kinds(): { kind: string; count: number }[] {
    return [...this.valuesByKind].map(([what, values]) => ({ kind: what, count: values.size }));
  }

  /** The distinct secret values, unencoded. */
  get values(): string[] {
    return [...new Set([...this.valuesByKind.values()].flatMap((each) => [...each]))];
  }

  /** Every secret value in every encoding in which it may appear. */
  get encodedValues(): string[] {
    return this.values.flatMap(listSecretEncodings);
  }
}

/**
 * Collects the cluster's secrets from the loaded credentials, the environment and all readable secret files.
 * Never throws.
 */
export function collectSecretsToRedact(
  topology: Topology,
  secrets: Secrets,
  env: NodeJS.ProcessEnv,
): SecretsToRedact {
  const known = new SecretsToRedact();
  const { passwords, alternatePasswords, additionalPasswords = [], tls } = secrets;
  known.add("passwords in use", [
    ...Object.values(passwords ?? {}),
    ...Object.values(alternatePasswords),
    ...additionalPasswords.map(({ password }) => password),
  ]);
  const key = tls?.options.key;
  if (typeof key === "string") known.add("private keys", parseSecrets(key, "pem"));
  known.add("Alertmanager webhook", [topology.monitoring?.alertmanager?.webhook]);
  for (const name of listSecretEnvVars(topology)) known.add("environment variables", [env[name]]);
  const awsFile = env["AWS_SHARED_CREDENTIALS_FILE"] || join(homedir(), ".aws", "credentials");
  for (const location of listSecretLocations(topology, awsFile)) readSecretLocation(location, known);
  return known;
}

/**
 * Adds the secrets in a file or directory to `known`. Ignores a missing path and records an unreadable one.
 */
function readSecretLocation(
  { kind, path, namePattern, format }: SecretLocation,
  known: SecretsToRedact,
): void {
  try {
    if (namePattern === undefined) return known.add(kind, parseSecrets(readFileSync(path, "utf8"), format));
    for (const entry of readdirSync(path, { recursive: true, withFileTypes: true }))
      if (namePattern.test(entry.name) && !entry.isDirectory())
        readSecretLocation({ kind, path: join(entry.parentPath, entry.name), format }, known);
  } catch (error) {
    if (getErrorCode(error) !== "ENOENT" && getErrorCode(error) !== "ENOTDIR")
      known.unreadable.push({ path, reason: describeError(error) });
  }
}

/** A file or directory on this host that contains secrets of the cluster. */
interface SecretLocation {
  /** A human-readable description of the secret's owner or purpose. Never contains the secret. */
  kind: string;
  /** The absolute path of a file, or of a directory if `SecretLocation.namePattern` is set. */
  path: string;
  /** For a directory: selects the files to read by name, recursively. */
  namePattern?: RegExp;
  /**
   * `lines`: each line is a secret. `pem`: the lines between header and footer are secrets. `aws`: an AWS
   * credentials file.
   */
  format: "lines" | "pem" | "aws";
}

/**
 * Returns the files and directories that may contain secrets of the cluster.
 * @param awsFile the path of the AWS credentials file
 */
function listSecretLocations(topology: Topology, awsFile: string): SecretLocation[] {
  const { stateDir, security, monitoring, backup } = topology;
  const toLocation = (
    kind: string,
    path: string | null | undefined,
    format: SecretLocation["format"] = "lines",
  ): SecretLocation[] => (path == null ? [] : [{ kind, path, format }]);
  const getStatePath = (path: string) => join(stateDir, path);
  return [
    { kind: "user passwords", path: getStatePath("secrets"), namePattern: /./, format: "lines" },
    { kind: "private keys", path: getStatePath("tls"), namePattern: /\.key$/, format: "pem" },
    {
      kind: "private keys in containers",
      path: getStatePath("docker/tls"),
      namePattern: /\.key$/,
      format: "pem",
    },
    ...(RUNTIME_TRAITS[topology.runtime].hasHostAgents
      ? toLocation("agent key", join(topology.baseDir, AGENT_KEY_FILE))
      : []),
    ...toLocation("password in containers", getStatePath("docker/secret")),
    ...toLocation("Grafana password in its container", getStatePath("docker/grafana-password")),
    ...toLocation("Grafana password", getStatePath("grafana/admin-password")),
    ...toLocation("password from security.passwordFile", getSecretFilePath(security.password)),
    ...security.users.flatMap(({ password }) =>
      toLocation("password from security.users", getSecretFilePath(password)),
    ),
    ...toLocation("private key from security.certificates", security.tls?.providedFiles?.key, "pem"),
    ...toLocation("Grafana password from the configured file", monitoring?.grafana?.passwordFile),
    ...toLocation("SMTP password", monitoring?.alertmanager?.email?.passwordFile),
    ...toLocation("metrics token", getStatePath("metrics/token")),
    ...toLocation("console password", getStatePath("console/password")),
    ...toLocation("Alertmanager password", getStatePath("alertmanager/password")),
    ...toLocation("Alertmanager webhook", monitoring?.alertmanager?.webhookFile),
    ...toLocation("Slack webhook", monitoring?.alertmanager?.slack?.urlFile),
    ...toLocation("heartbeat URL", monitoring?.alertmanager?.heartbeatFile),
    ...listReceiverFiles(monitoring?.alertmanager?.receivers ?? []).flatMap((file) =>
      toLocation("secret of an alert receiver", file),
    ),
    ...toLocation("backup decryption key", backup.identityFile, "pem"),
    ...(backup.s3 === null ? [] : toLocation("S3 access keys", awsFile, "aws")),
  ];
}

/** Returns the names of the environment variables that may hold secrets of the cluster. */
function listSecretEnvVars({ security, backup }: Topology): string[] {
  const passwordVars = listPasswordVariables(security);
  const awsVars = ["AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_ACCESS_KEY_ID"];
  return ["REDISCLI_AUTH", ...passwordVars, ...(backup.s3 === null ? [] : awsVars)];
}

/** Extracts the secrets from the contents of a file. Each returned secret is a single line. */
export function parseSecrets(text: string, format: SecretLocation["format"]): string[] {
  const lines = text.split(/[\r\n]/).map((line) => line.trim());
  if (format === "aws")
    return lines.flatMap((line) => /^aws_\w*(?:key|token|id)\w*\s*=\s*(\S+)/i.exec(line)?.[1] ?? []);
  if (format === "lines") return lines.filter((line) => line !== "");
  // Skip short lines, such as the end of a key with its padding: they reveal nothing and would match
  // unrelated text.
  return lines.filter((line) => line.length >= 16 && !/^(?:-----|#|age1)|[ :]/.test(line));
}

/**
 * Returns a secret in every encoding in which it may appear: plain, URL-encoded, JSON-escaped (by Node.js and
 * by Go), Base64 and SHA-256.
 */
export function listSecretEncodings(secret: string): string[] {
  const json = JSON.stringify(secret).slice(1, -1);
  const goJson = json.replaceAll("&", "\\u0026").replaceAll("<", "\\u003c").replaceAll(">", "\\u003e");
  const base64 = Buffer.from(secret, "utf8").toString("base64");
  const hash = createHash("sha256").update(secret).digest("hex");
  return [...new Set([secret, encodeURIComponent(secret), json, goJson, base64, hash])];
}
