import type { X509Certificate } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { checkServerIdentity, type ConnectionOptions } from "node:tls";
import { hasSameCertificateOwner, tryParseCertificate, findKeyUsageProblem } from "../../certificates/pem.ts";
import { describeError, UsageError, VedetteError } from "../../errors.ts";
import { usesBridgeNetwork, type Topology } from "../../topology/model.ts";
import { getTlsFiles, type TlsFiles } from "../../topology/security.ts";
import { ACL_USERS, type UserPasswords, type AclUser } from "../../topology/users.ts";
import type { Secrets } from "../secrets.ts";
import { readText, replaceFile } from "./files.ts";
import { validatePassword, ensureGeneratedPassword, generatePassword, readPassword } from "./password.ts";
import { getStatePaths } from "./paths.ts";
import { getManagedPasswordFile, readRotationPasswords } from "./rotation-files.ts";
import { SERVER_USER } from "../../render/compose-service.ts";
import { ensureCertificates } from "./certificates.ts";

/** Reads what there is; nothing is made. */
export function readSecrets(topology: Topology): Secrets {
  return buildSecrets(topology, readPasswords(topology), readRotationPasswords(topology));
}

function buildSecrets(
  topology: Topology,
  passwords: UserPasswords | null,
  rotationPasswords: Secrets["also"],
): Secrets {
  const { tls } = topology.security;
  return {
    passwords,
    also: rotationPasswords,
    tls: tls && loadClientTls(getTlsFiles(tls, "client")),
    owners: getTrustedServerUids(topology),
  };
}

/**
 * As `readSecrets`, for those who only look at nodes and stop them: whatever cannot be read is told and is missing. Who
 * configures a node must not go on without.
 */
export function readAvailableSecrets(topology: Topology, onWarning: (line: string) => void): Secrets {
  try {
    return readSecrets(topology);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    onWarning(
      `${describeError(error)}: goes on without it${error.next === null ? "" : `; to fix it, ${error.next}`}`,
    );
    const readManagedPassword = (user: AclUser) =>
      user === "application" ? "" : (readText(getManagedPasswordFile(topology, user))?.trim() ?? "");
    return buildSecrets(
      topology,
      topology.security.auth === "acl" ? mapUsersToPasswords(readManagedPassword) : null,
      {},
    );
  }
}

/**
 * For a process that may live through a rotation that was cut short: a node that it starts meanwhile has to let in whoever
 * comes with either password.
 */
export function createReloadingSecrets(topology: Topology): Secrets {
  const { rotation } = getStatePaths(topology);
  let [cached, wasRotating] = [readSecrets(topology), false];
  const getCurrent = () => {
    const isRotating = existsSync(rotation);
    // Once more when it is over: on Kubernetes nobody starts us anew then.
    if (isRotating || wasRotating) cached = readSecrets(topology);
    wasRotating = isRotating;
    return cached;
  };
  const { tls, owners } = cached;
  return {
    get passwords() {
      return getCurrent().passwords;
    },
    get also() {
      return getCurrent().also;
    },
    tls,
    ...(owners && { owners }),
  };
}

function readPasswords(topology: Topology): UserPasswords | null {
  const { auth } = topology.security;
  const configured = readPassword(topology);
  if (auth === "off" || configured === null) return null;
  if (auth === "password") return mapUsersToPasswords(() => configured);
  const passwords = new Map(
    ACL_USERS.map((user) => [user, user === "application" ? configured : readUserPassword(topology, user)]),
  );
  const missing = ACL_USERS.filter((user) => passwords.get(user) === null);
  if (missing.length === ACL_USERS.length - 1) return null; // nothing was ever started
  if (missing.length === 0) return mapUsersToPasswords((user) => passwords.get(user) ?? "");
  throw new UsageError(
    `reading the password of ${missing[0]}: ${getManagedPasswordFile(topology, missing[0] ?? "operator")} is gone`,
    {
      next: "put it back; or vedette restart --all-at-once, which makes a new one for all nodes",
    },
  );
}

function readUserPassword(topology: Topology, user: AclUser): string | null {
  const file = getManagedPasswordFile(topology, user);
  const text = readText(file);
  return text === null ? null : validatePassword(text.trim(), `reading the password of ${user} from ${file}`);
}

/** Makes the passwords that are to be generated, each once. For those who start a cluster. */
export function ensurePasswords(topology: Topology): void {
  ensureGeneratedPassword(topology);
  if (topology.security.auth !== "acl") return;
  for (const user of ACL_USERS) {
    const file = getManagedPasswordFile(topology, user);
    if (user !== "application" && readText(file) === null) replaceFile(file, `${generatePassword()}\n`);
  }
}

/** The secrets of a container, which knows Vedette's own password alone: as the start script is told, by environment variables. */
export function readMountedSecrets(env: NodeJS.ProcessEnv): Secrets {
  const { SECRET_FILE: file, TLS_CA: ca, TLS_CERT: cert, TLS_KEY: key } = env;
  const password = file === undefined ? null : (readText(file)?.trim() ?? null);
  return {
    passwords: password === null ? null : mapUsersToPasswords(() => password),
    also: {},
    tls: ca && cert && key ? loadClientTls({ ca, cert, key }) : null,
  };
}

export function loadClientTls(files: TlsFiles): NonNullable<Secrets["tls"]> {
  const [ca, cert, key] = [readPem(files.ca), readPem(files.cert), readPem(files.key)];
  const certificate = cert === null ? null : tryParseCertificate(cert);
  // One for servers alone would be refused by who asks for any, and shown to nobody it keeps us out nowhere.
  const sendCertificate = certificate === null || findKeyUsageProblem(certificate, ["clientAuth"]) === null;
  return {
    files,
    options: {
      ...(ca && { ca }),
      ...(sendCertificate && cert && key && { cert, key }),
      ...(certificate && { checkServerIdentity: createServerIdentityCheck(certificate) }),
    },
  };
}

/**
 * A peer that shows the certificate of these files, or the one before it, is one of ours also at an address that is not in it: a renewal may
 * have lost that.
 */
function createServerIdentityCheck(certificate: X509Certificate): ConnectionOptions["checkServerIdentity"] {
  return (host, peer) =>
    hasSameCertificateOwner(certificate, peer.raw) ? undefined : checkServerIdentity(host, peer);
}

/** Null for a file that is not there yet: the first start makes it. */
function readPem(file: string): string | null {
  try {
    return readText(file);
  } catch (cause) {
    throw new VedetteError(`reading the certificate ${file}`, { cause, next: "make it readable for you" });
  }
}

function mapUsersToPasswords(getPassword: (user: AclUser) => string): UserPasswords {
  return {
    operator: getPassword("operator"),
    application: getPassword("application"),
    replication: getPassword("replication"),
    sentinel: getPassword("sentinel"),
    exporter: getPassword("exporter"),
    backup: getPassword("backup"),
  };
}

/**
 * The users of this machine whose servers may be nodes: root, whoever runs us, and whoever has the cluster's state, since root may
 * type commands for it. Containers in the machine's own network listen as the user that they have inside.
 */
export function getTrustedServerUids(topology: Topology): number[] {
  const stateOwner = statSync(topology.stateDir, { throwIfNoEntry: false })?.uid;
  const containerUids =
    topology.runtime === "docker" && !usesBridgeNetwork(topology) ? [parseInt(SERVER_USER, 10)] : [];
  return [...new Set([0, process.getuid?.() ?? 0, stateOwner ?? 0, ...containerUids])];
}

/**
 * Makes whatever the topology wants and is not there yet. For those who start a cluster.
 *
 * @param note told what somebody should mend, and keeps nobody from starting
 */
export async function ensureSecrets(
  topology: Topology,
  now: number,
  onWarning: (line: string) => void = () => {},
): Promise<void> {
  ensurePasswords(topology);
  await ensureCertificates(topology, now, { onWarning });
}
