import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { errorCode, explain } from "../../errors.ts";
import type { Secrets } from "../../runtimes/secrets.ts";
import type { Topology } from "../../topology/model.ts";
import { secretFile } from "../../topology/security.ts";
import type { Missing } from "./part.ts";

/** Everything of this cluster that nobody else may see. */
export class KnownSecrets {
  /** By what they are, for MANIFEST.json. */
  private readonly found = new Map<string, Set<string>>();
  /** Places that could not be read: what is in them is found by its looks alone. */
  readonly unread: Missing[] = [];

  add(what: string, values: readonly (string | null | undefined)[]): void {
    const known = this.found.get(what) ?? new Set();
    for (const value of values) if (value) known.add(value);
    if (known.size > 0) this.found.set(what, known);
  }

  /** The kinds of secrets that there are, without the values themselves. */
  get kinds(): { what: string; count: number }[] {
    return [...this.found].map(([what, values]) => ({ what, count: values.size }));
  }

  /** As they are. */
  get values(): string[] {
    return [...new Set([...this.found.values()].flatMap((each) => [...each]))];
  }

  /** In every form in which they may stand somewhere. */
  get forms(): string[] {
    return this.values.flatMap(formsOf);
  }
}

/** Reads all that is within reach. Never throws. */
export function knownSecrets(topology: Topology, secrets: Secrets, env: NodeJS.ProcessEnv): KnownSecrets {
  const known = new KnownSecrets();
  const { passwords, also, tls } = secrets;
  known.add("passwords in use", [...Object.values(passwords ?? {}), ...Object.values(also)]);
  const key = tls?.options.key;
  if (typeof key === "string") known.add("private keys", secretsOf(key, "pem"));
  known.add("the webhook of Alertmanager", [topology.monitoring?.alertmanager?.webhook]);
  for (const name of secretVariables(topology)) known.add("variables of the environment", [env[name]]);
  const awsFile = env["AWS_SHARED_CREDENTIALS_FILE"] || join(homedir(), ".aws", "credentials");
  for (const place of secretPlaces(topology, awsFile)) readPlace(place, known);
  return known;
}

/** A place that is not there holds no secret; one that cannot be read is noted. */
function readPlace({ what, path, names, form }: SecretPlace, known: KnownSecrets): void {
  try {
    if (names === undefined) return known.add(what, secretsOf(readFileSync(path, "utf8"), form));
    for (const entry of readdirSync(path, { recursive: true, withFileTypes: true }))
      if (names.test(entry.name) && !entry.isDirectory())
        readPlace({ what, path: join(entry.parentPath, entry.name), form }, known);
  } catch (error) {
    if (errorCode(error) !== "ENOENT" && errorCode(error) !== "ENOTDIR")
      known.unread.push({ part: path, why: explain(error) });
  }
}

/** Where the secrets of a cluster are kept on this machine. */
interface SecretPlace {
  /** For people: whose or what for; never the secret itself. */
  what: string;
  /** Absolute path of a file or, with `names`, of a directory. */
  path: string;
  /** Of a directory: those of its files, also in directories below. */
  names?: RegExp;
  /** `lines`: every line is a secret; `pem`: what lies between its first line and its last; `aws`: a file of profiles. */
  form: "lines" | "pem" | "aws";
}

/** @param awsFile where profiles with the keys of a bucket are */
function secretPlaces(topology: Topology, awsFile: string): SecretPlace[] {
  const { stateDir, security, monitoring, backup } = topology;
  const file = (
    what: string,
    path: string | null | undefined,
    form: SecretPlace["form"] = "lines",
  ): SecretPlace[] => (path == null ? [] : [{ what, path, form }]);
  const state = (path: string) => join(stateDir, path);
  return [
    { what: "passwords of users", path: state("secrets"), names: /./, form: "lines" },
    { what: "private keys", path: state("tls"), names: /\.key$/, form: "pem" },
    { what: "private keys in containers", path: state("docker/tls"), names: /\.key$/, form: "pem" },
    ...file("the password that containers have", state("docker/secret")),
    ...file("Grafana's password in its container", state("docker/grafana-password")),
    ...file("Grafana's password", state("grafana/admin-password")),
    ...file("the password of security.passwordFile", secretFile(security.password)),
    ...file("the key of security.certificates", security.tls?.own?.key, "pem"),
    ...file("Grafana's password of the topology", monitoring?.grafana?.passwordFile),
    ...file("the mail server's password", monitoring?.alertmanager?.email?.passwordFile),
    ...file("Alertmanager's password", state("alertmanager/password")),
    ...file("the webhook of Alertmanager", monitoring?.alertmanager?.webhookFile),
    ...file("Slack's webhook", monitoring?.alertmanager?.slack?.urlFile),
    ...file("the identity that opens backups", backup.identityFile, "pem"),
    ...(backup.s3 === null ? [] : file("the keys of the bucket", awsFile, "aws")),
  ];
}

/** Variables that may hold secrets of this cluster. */
function secretVariables({ security, backup }: Topology): string[] {
  const own = security.password?.from === "environment" ? [security.password.name] : [];
  const bucket = ["AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_ACCESS_KEY_ID"];
  return ["REDISCLI_AUTH", ...own, ...(backup.s3 === null ? [] : bucket)];
}

/** The secrets in the text of a file, each of one line. */
export function secretsOf(text: string, form: SecretPlace["form"]): string[] {
  const lines = text.split(/\r?\n/).map((line) => line.trim());
  if (form === "aws")
    return lines.flatMap((line) => /^aws_\w*(?:key|token|id)\w*\s*=\s*(\S+)/i.exec(line)?.[1] ?? []);
  if (form === "lines") return lines.filter((line) => line !== "");
  // Short ones are the end of a key, and of its padding: they tell nothing and stand everywhere.
  return lines.filter((line) => line.length >= 16 && !/^(?:-----|#|age1)|[ :]/.test(line));
}

/** A secret as it is and in other packing: in links, in JSON as different programs write it, as the word of a request, hashed. */
export function formsOf(secret: string): string[] {
  const json = JSON.stringify(secret).slice(1, -1);
  const ofGo = json.replaceAll("&", "\\u0026").replaceAll("<", "\\u003c").replaceAll(">", "\\u003e");
  const base64 = Buffer.from(secret, "utf8").toString("base64");
  const hash = createHash("sha256").update(secret).digest("hex");
  return [...new Set([secret, encodeURIComponent(secret), json, ofGo, base64, hash])];
}
