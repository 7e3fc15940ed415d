import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { getErrorCode, describeError } from "../../errors.ts";
import type { Secrets } from "../../runtimes/secrets.ts";
import type { Topology } from "../../topology/model.ts";
import { getSecretFilePath } from "../../topology/security.ts";
import type { MissingBundleFile } from "./part.ts";

/** Everything of this cluster that nobody else may see. */
export class KnownSecrets {
  /** By what they are, for MANIFEST.json. */
  private readonly valuesByKind = new Map<string, Set<string>>();
  /** Places that could not be read: what is in them is found by its looks alone. */
  readonly unreadable: MissingBundleFile[] = [];

  add(kind: string, values: readonly (string | null | undefined)[]): void {
    const kindValues = this.valuesByKind.get(kind) ?? new Set();
    for (const value of values) if (value) kindValues.add(value);
    if (kindValues.size > 0) this.valuesByKind.set(kind, kindValues);
  }

  /** The kinds of secrets that there are, without the values themselves. */
  get kinds(): { what: string; count: number }[] {
    return [...this.valuesByKind].map(([what, values]) => ({ what, count: values.size }));
  }

  /** As they are. */
  get values(): string[] {
    return [...new Set([...this.valuesByKind.values()].flatMap((each) => [...each]))];
  }

  /** In every form in which they may stand somewhere. */
  get encodedValues(): string[] {
    return this.values.flatMap(listSecretEncodings);
  }
}

/** Reads all that is within reach. Never throws. */
export function collectKnownSecrets(
  topology: Topology,
  secrets: Secrets,
  env: NodeJS.ProcessEnv,
): KnownSecrets {
  const known = new KnownSecrets();
  const { passwords, also, tls } = secrets;
  known.add("passwords in use", [...Object.values(passwords ?? {}), ...Object.values(also)]);
  const key = tls?.options.key;
  if (typeof key === "string") known.add("private keys", parseSecrets(key, "pem"));
  known.add("the webhook of Alertmanager", [topology.monitoring?.alertmanager?.webhook]);
  for (const name of listSecretEnvVars(topology)) known.add("variables of the environment", [env[name]]);
  const awsFile = env["AWS_SHARED_CREDENTIALS_FILE"] || join(homedir(), ".aws", "credentials");
  for (const location of listSecretLocations(topology, awsFile)) readSecretLocation(location, known);
  return known;
}

/** A place that is not there holds no secret; one that cannot be read is noted. */
function readSecretLocation({ kind, path, namePattern, format }: SecretLocation, known: KnownSecrets): void {
  try {
    if (namePattern === undefined) return known.add(kind, parseSecrets(readFileSync(path, "utf8"), format));
    for (const entry of readdirSync(path, { recursive: true, withFileTypes: true }))
      if (namePattern.test(entry.name) && !entry.isDirectory())
        readSecretLocation({ kind, path: join(entry.parentPath, entry.name), format }, known);
  } catch (error) {
    if (getErrorCode(error) !== "ENOENT" && getErrorCode(error) !== "ENOTDIR")
      known.unreadable.push({ part: path, why: describeError(error) });
  }
}

/** Where the secrets of a cluster are kept on this machine. */
interface SecretLocation {
  /** For people: whose or what for; never the secret itself. */
  kind: string;
  /** Absolute path of a file or, with `names`, of a directory. */
  path: string;
  /** Of a directory: those of its files, also in directories below. */
  namePattern?: RegExp;
  /** `lines`: every line is a secret; `pem`: what lies between its first line and its last; `aws`: a file of profiles. */
  format: "lines" | "pem" | "aws";
}

/** @param awsFile where profiles with the keys of a bucket are */
function listSecretLocations(topology: Topology, awsFile: string): SecretLocation[] {
  const { stateDir, security, monitoring, backup } = topology;
  const toLocation = (
    kind: string,
    path: string | null | undefined,
    format: SecretLocation["format"] = "lines",
  ): SecretLocation[] => (path == null ? [] : [{ kind, path, format }]);
  const getStatePath = (path: string) => join(stateDir, path);
  return [
    { kind: "passwords of users", path: getStatePath("secrets"), namePattern: /./, format: "lines" },
    { kind: "private keys", path: getStatePath("tls"), namePattern: /\.key$/, format: "pem" },
    {
      kind: "private keys in containers",
      path: getStatePath("docker/tls"),
      namePattern: /\.key$/,
      format: "pem",
    },
    ...toLocation("the password that containers have", getStatePath("docker/secret")),
    ...toLocation("Grafana's password in its container", getStatePath("docker/grafana-password")),
    ...toLocation("Grafana's password", getStatePath("grafana/admin-password")),
    ...toLocation("the password of security.passwordFile", getSecretFilePath(security.password)),
    ...toLocation("the key of security.certificates", security.tls?.own?.key, "pem"),
    ...toLocation("Grafana's password of the topology", monitoring?.grafana?.passwordFile),
    ...toLocation("the mail server's password", monitoring?.alertmanager?.email?.passwordFile),
    ...toLocation("Alertmanager's password", getStatePath("alertmanager/password")),
    ...toLocation("the webhook of Alertmanager", monitoring?.alertmanager?.webhookFile),
    ...toLocation("Slack's webhook", monitoring?.alertmanager?.slack?.urlFile),
    ...toLocation("the identity that opens backups", backup.identityFile, "pem"),
    ...(backup.s3 === null ? [] : toLocation("the keys of the bucket", awsFile, "aws")),
  ];
}

/** Variables that may hold secrets of this cluster. */
function listSecretEnvVars({ security, backup }: Topology): string[] {
  const passwordVars = security.password?.from === "environment" ? [security.password.name] : [];
  const awsVars = ["AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_ACCESS_KEY_ID"];
  return ["REDISCLI_AUTH", ...passwordVars, ...(backup.s3 === null ? [] : awsVars)];
}

/** The secrets in the text of a file, each of one line. */
export function parseSecrets(text: string, format: SecretLocation["format"]): string[] {
  const lines = text.split(/\r?\n/).map((line) => line.trim());
  if (format === "aws")
    return lines.flatMap((line) => /^aws_\w*(?:key|token|id)\w*\s*=\s*(\S+)/i.exec(line)?.[1] ?? []);
  if (format === "lines") return lines.filter((line) => line !== "");
  // Short ones are the end of a key, and of its padding: they tell nothing and stand everywhere.
  return lines.filter((line) => line.length >= 16 && !/^(?:-----|#|age1)|[ :]/.test(line));
}

/** A secret as it is and in other packing: in links, in JSON as different programs write it, as the word of a request, hashed. */
export function listSecretEncodings(secret: string): string[] {
  const json = JSON.stringify(secret).slice(1, -1);
  const goJson = json.replaceAll("&", "\\u0026").replaceAll("<", "\\u003c").replaceAll(">", "\\u003e");
  const base64 = Buffer.from(secret, "utf8").toString("base64");
  const hash = createHash("sha256").update(secret).digest("hex");
  return [...new Set([secret, encodeURIComponent(secret), json, goJson, base64, hash])];
}
