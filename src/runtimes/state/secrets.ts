import type { X509Certificate } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { checkServerIdentity, type ConnectionOptions } from "node:tls";
import { isSameOwners, parsed, whyNotFor } from "../../certificates/pem.ts";
import { explain, UsageError, VedetteError } from "../../errors.ts";
import { isBridged, type Topology } from "../../topology/model.ts";
import { tlsFilesOf, type TlsFiles } from "../../topology/security.ts";
import { USERS, type Passwords, type User } from "../../topology/users.ts";
import type { Secrets } from "../secrets.ts";
import { readText, replaceFile } from "./files.ts";
import { checked, makePassword, newPassword, readPassword } from "./password.ts";
import { statePaths } from "./paths.ts";
import { ownFile, readAlso } from "./rotation-files.ts";
import { SERVER_USER } from "../../render/compose-service.ts";
import { makeCertificates } from "./certificates.ts";

/** Reads what there is; nothing is made. */
export function readSecrets(topology: Topology): Secrets {
  return secretsWith(topology, readPasswords(topology), readAlso(topology));
}

function secretsWith(topology: Topology, passwords: Passwords | null, also: Secrets["also"]): Secrets {
  const { tls } = topology.security;
  return { passwords, also, tls: tls && tlsFrom(tlsFilesOf(tls, "client")), owners: serverOwners(topology) };
}

/**
 * As `readSecrets`, for those who only look at nodes and stop them: whatever cannot be read is told and is missing. Who
 * configures a node must not go on without.
 */
export function secretsAtHand(topology: Topology, note: (line: string) => void): Secrets {
  try {
    return readSecrets(topology);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    note(`${explain(error)}: goes on without it${error.next === null ? "" : `; to fix it, ${error.next}`}`);
    const own = (user: User) =>
      user === "application" ? "" : (readText(ownFile(topology, user))?.trim() ?? "");
    return secretsWith(topology, topology.security.auth === "acl" ? every(own) : null, {});
  }
}

/**
 * For a process that may live through a rotation that was cut short: a node that it starts meanwhile has to let in whoever
 * comes with either password.
 */
export function followSecrets(topology: Topology): Secrets {
  const { rotation } = statePaths(topology);
  let [known, wasUnderWay] = [readSecrets(topology), false];
  const now = () => {
    const isUnderWay = existsSync(rotation);
    // Once more when it is over: on Kubernetes nobody starts us anew then.
    if (isUnderWay || wasUnderWay) known = readSecrets(topology);
    wasUnderWay = isUnderWay;
    return known;
  };
  const { tls, owners } = known;
  return {
    get passwords() {
      return now().passwords;
    },
    get also() {
      return now().also;
    },
    tls,
    ...(owners && { owners }),
  };
}

function readPasswords(topology: Topology): Passwords | null {
  const { auth } = topology.security;
  const given = readPassword(topology);
  if (auth === "off" || given === null) return null;
  if (auth === "password") return every(() => given);
  const own = new Map(
    USERS.map((user) => [user, user === "application" ? given : ownPassword(topology, user)]),
  );
  const missing = USERS.filter((user) => own.get(user) === null);
  if (missing.length === USERS.length - 1) return null; // nothing was ever started
  if (missing.length === 0) return every((user) => own.get(user) ?? "");
  throw new UsageError(
    `reading the password of ${missing[0]}: ${ownFile(topology, missing[0] ?? "operator")} is gone`,
    {
      next: "put it back; or vedette restart --all-at-once, which makes a new one for all nodes",
    },
  );
}

function ownPassword(topology: Topology, user: User): string | null {
  const file = ownFile(topology, user);
  const text = readText(file);
  return text === null ? null : checked(text.trim(), `reading the password of ${user} from ${file}`);
}

/** Makes the passwords that are to be generated, each once. For those who start a cluster. */
export function makePasswords(topology: Topology): void {
  makePassword(topology);
  if (topology.security.auth !== "acl") return;
  for (const user of USERS) {
    const file = ownFile(topology, user);
    if (user !== "application" && readText(file) === null) replaceFile(file, `${newPassword()}\n`);
  }
}

/** The secrets of a container, which knows Vedette's own password alone: as the start script is told, by environment variables. */
export function mountedSecrets(env: NodeJS.ProcessEnv): Secrets {
  const { SECRET_FILE: file, TLS_CA: ca, TLS_CERT: cert, TLS_KEY: key } = env;
  const password = file === undefined ? null : (readText(file)?.trim() ?? null);
  return {
    passwords: password === null ? null : every(() => password),
    also: {},
    tls: ca && cert && key ? tlsFrom({ ca, cert, key }) : null,
  };
}

export function tlsFrom(files: TlsFiles): NonNullable<Secrets["tls"]> {
  const [ca, cert, key] = [pem(files.ca), pem(files.cert), pem(files.key)];
  const own = cert === null ? null : parsed(cert);
  // One for servers alone would be refused by who asks for any, and shown to nobody it keeps us out nowhere.
  const shown = own === null || whyNotFor(own, ["clientAuth"]) === null;
  return {
    files,
    options: {
      ...(ca && { ca }),
      ...(shown && cert && key && { cert, key }),
      ...(own && { checkServerIdentity: knownOrNamed(own) }),
    },
  };
}

/**
 * A peer that shows the certificate of these files, or the one before it, is one of ours also at an address that is not in it: a renewal may
 * have lost that.
 */
function knownOrNamed(own: X509Certificate): ConnectionOptions["checkServerIdentity"] {
  return (host, peer) => (isSameOwners(own, peer.raw) ? undefined : checkServerIdentity(host, peer));
}

/** Null for a file that is not there yet: the first start makes it. */
function pem(file: string): string | null {
  try {
    return readText(file);
  } catch (cause) {
    throw new VedetteError(`reading the certificate ${file}`, { cause, next: "make it readable for you" });
  }
}

function every(of: (user: User) => string): Passwords {
  return {
    operator: of("operator"),
    application: of("application"),
    replication: of("replication"),
    sentinel: of("sentinel"),
    exporter: of("exporter"),
    backup: of("backup"),
  };
}

/**
 * The users of this machine whose servers may be nodes: root, whoever runs us, and whoever has the cluster's state, since root may
 * type commands for it. Containers in the machine's own network listen as the user that they have inside.
 */
export function serverOwners(topology: Topology): number[] {
  const keeper = statSync(topology.stateDir, { throwIfNoEntry: false })?.uid;
  const inside = topology.runtime === "docker" && !isBridged(topology) ? [parseInt(SERVER_USER, 10)] : [];
  return [...new Set([0, process.getuid?.() ?? 0, keeper ?? 0, ...inside])];
}

/**
 * Makes whatever the topology wants and is not there yet. For those who start a cluster.
 *
 * @param note told what somebody should mend, and keeps nobody from starting
 */
export async function makeSecrets(
  topology: Topology,
  now: number,
  note: (line: string) => void = () => {},
): Promise<void> {
  makePasswords(topology);
  await makeCertificates(topology, now, { note });
}
