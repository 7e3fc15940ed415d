import { createPrivateKey } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { tryParseCertificate, findKeyUsageProblem } from "../../../certificates/pem.ts";
import { describeError, tryOrNull, UsageError, VedetteError } from "../../../base/errors.ts";
import { formatAdvice } from "../../../base/program-name.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { usesBridgeNetwork, type Topology } from "../../../config/topology.ts";
import { getTlsFiles, type TlsFiles, type TlsSettings } from "../../../config/settings/security-settings.ts";
import { ACL_USERS, type UserPasswords, type AclUser } from "../../../config/acl-users.ts";
import type { AdditionalPassword, Secrets } from "../../interface/credentials.ts";
import { readText, replaceFile } from "../../../state/state-files.ts";
import { validatePassword } from "../../../base/password-rules.ts";
import { ensureGeneratedPassword, generatePassword, readPassword } from "./password-source.ts";
import { getStatePaths } from "../../../state/state-paths.ts";
import { getManagedPasswordFile, readRotationPasswords } from "./password-rotation-files.ts";
import { CONTAINER_SERVER_USER } from "../../../render/compose/compose-node-service.ts";
import { readAdditionalPasswords } from "./additional-passwords.ts";
import { addAdoptedCa } from "../../../state/adopted-ca.ts";
import { ensureCertificates } from "./certificate-files.ts";
import { createServerIdentityCheck } from "./server-identity.ts";
import { findServerUserId } from "../processes/server-uid.ts";
import { dropsRootForServers, LOCAL_SERVER_UID } from "../../../config/server-user.ts";
import { createStateDir } from "../../../state/state-marker.ts";

/**
 * Reads the cluster's existing passwords and TLS files without generating missing ones.
 * @param additionalPasswords replaces the passwords of `security.users`, whose sources are then not read
 */
export function readSecrets(
  topology: Topology,
  additionalPasswords: readonly AdditionalPassword[] = readAdditionalPasswords(topology),
): Secrets {
  return { ...readSecretsWithPassword(topology, readPassword(topology)), additionalPasswords };
}

/**
 * Reads the secrets like `readSecrets`, for the plan of a command that will generate the missing ones. A random
 * password that is never stored stands in for each missing one.
 */
export function readSecretsForPlan(topology: Topology): Secrets {
  const passwords = readPasswords(topology, readPassword(topology), generatePassword);
  return {
    ...buildSecrets(topology, passwords, readRotationPasswords(topology)),
    additionalPasswords: readAdditionalPasswords(topology),
  };
}

/** @param configured the password from the source that `security` names */
function readSecretsWithPassword(topology: Topology, configured: string | null): Secrets {
  return buildSecrets(topology, readPasswords(topology, configured), readRotationPasswords(topology));
}

function buildSecrets(
  topology: Topology,
  passwords: UserPasswords | null,
  rotationPasswords: Secrets["alternatePasswords"],
): Secrets {
  const { tls } = topology.security;
  return {
    passwords,
    alternatePasswords: rotationPasswords,
    tls: tls && loadClientTls(getTlsFiles(tls, "client"), getStatePaths(topology).knownCertificates, tls),
    owners: getTrustedServerUids(topology),
  };
}

/**
 * Reads the secrets like `readSecrets`, but reports unreadable passwords as a warning and omits them.
 *
 * Use it only to observe or stop nodes. Configuring a node requires all secrets.
 */
export function readAvailableSecrets(topology: Topology, onWarning: (line: string) => void): Secrets {
  const warn = (error: unknown) => {
    if (!(error instanceof UsageError)) throw error;
    onWarning(
      `${describeError(error)}; continuing without the password${error.remedy === null ? "" : `; to fix this, ${formatAdvice(error.remedy)}`}`,
    );
  };
  let additionalPasswords: AdditionalPassword[] = [];
  try {
    additionalPasswords = readAdditionalPasswords(topology);
  } catch (error) {
    warn(error);
  }
  try {
    return readSecrets(topology, additionalPasswords);
  } catch (error) {
    warn(error);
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
 * Returns secrets that are reread during a password rotation, for long-running processes. A node started
 * during an interrupted rotation must accept both passwords.
 */
export function createReloadingSecrets(topology: Topology): Secrets {
  const { rotation } = getStatePaths(topology);
  const initialPassword = readPassword(topology);
  // A rotation cannot change the output of `passwordCommand`, and running it again would block the event loop.
  const isFromCommand = topology.security.password?.from === "command";
  let [cached, wasRotating] = [readSecretsWithPassword(topology, initialPassword), false];
  const getCurrent = () => {
    const isRotating = existsSync(rotation);
    // Read once more after the rotation ends, because on Kubernetes this process is not restarted.
    if (isRotating || wasRotating)
      cached = readSecretsWithPassword(topology, isFromCommand ? initialPassword : readPassword(topology));
    wasRotating = isRotating;
    return cached;
  };
  const { tls, owners } = cached;
  return {
    get passwords() {
      return getCurrent().passwords;
    },
    get alternatePasswords() {
      return getCurrent().alternatePasswords;
    },
    tls,
    ...(owners && { owners }),
    additionalPasswords: readAdditionalPasswords(topology),
  };
}

function readPasswords(
  topology: Topology,
  configured: string | null,
  createStandIn?: () => string,
): UserPasswords | null {
  const { auth } = topology.security;
  if (auth === "off" || configured === null) return null;
  if (auth === "password") return mapUsersToPasswords(() => configured);
  const passwords = new Map(
    ACL_USERS.map((user) => [user, user === "application" ? configured : readUserPassword(topology, user)]),
  );
  const missing = ACL_USERS.filter((user) => passwords.get(user) === null);
  if (missing.length === ACL_USERS.length - 1) return null; // the cluster was never started
  if (missing.length === 0 || createStandIn !== undefined)
    return mapUsersToPasswords((user) => passwords.get(user) ?? createStandIn?.() ?? "");
  throw new UsageError(
    `reading the password of ${missing[0]}: ${getManagedPasswordFile(topology, missing[0] ?? "operator")} is missing`,
    {
      next: advise`restore the file, or run ${vedette`restart --all-at-once`} to generate a new password for all nodes`,
    },
  );
}

function readUserPassword(topology: Topology, user: AclUser): string | null {
  const file = getManagedPasswordFile(topology, user);
  const text = readText(file);
  return text === null ? null : validatePassword(text.trim(), `reading the password of ${user} from ${file}`);
}

/** Generates all managed passwords that do not exist yet. Call this before starting a cluster. */
export function ensurePasswords(topology: Topology): void {
  ensureGeneratedPassword(topology);
  if (topology.security.auth !== "acl") return;
  for (const user of ACL_USERS) {
    const file = getManagedPasswordFile(topology, user);
    if (user !== "application" && readText(file) === null) replaceFile(file, `${generatePassword()}\n`);
  }
}

/**
 * Reads the secrets mounted in a container, from the paths in the start script's environment variables. A
 * container has only Vedette's own password.
 */
export function readMountedSecrets(env: NodeJS.ProcessEnv): Secrets {
  const { SECRET_FILE: file, TLS_CA: ca, TLS_CERT: cert, TLS_KEY: key } = env;
  const password = file === undefined ? null : (readText(file)?.trim() ?? null);
  return {
    passwords: password === null ? null : mapUsersToPasswords(() => password),
    alternatePasswords: {},
    tls: ca && cert && key ? loadClientTls({ ca, cert, key }) : null,
  };
}

/**
 * Loads the CA, certificate and key, and builds the TLS options for connecting to nodes.
 * @param knownFile see `createServerIdentityCheck`
 * @param settings if given, the CAs of an adoption are trusted too
 */
export function loadClientTls(
  files: TlsFiles,
  knownFile: string | null = null,
  settings?: TlsSettings,
): NonNullable<Secrets["tls"]> {
  const [ca, cert, key] = [readPem(files.ca), readPem(files.cert), readPem(files.key)];
  const certificate = cert === null ? null : tryParseCertificate(cert);
  // Omit a server-only certificate and a broken key pair. A node that asks for one would reject them, and the other
  // nodes stay reachable, so that `status` can report the failed renewal.
  const sendCertificate =
    certificate !== null &&
    findKeyUsageProblem(certificate, ["clientAuth"]) === null &&
    tryOrNull(() => certificate.checkPrivateKey(createPrivateKey(key ?? ""))) === true;
  return {
    files,
    ...(cert && { certificate: cert }),
    options: {
      rejectUnauthorized: true, // the default depends on NODE_TLS_REJECT_UNAUTHORIZED
      ...(ca && { ca: settings === undefined ? ca : addAdoptedCa(settings, ca) }),
      ...(sendCertificate && cert && key && { cert, key }),
      checkServerIdentity: createServerIdentityCheck(certificate, files.cert, knownFile),
    },
  };
}

/** Reads a PEM file. Returns null if it does not exist yet; the first start creates it. */
function readPem(file: string): string | null {
  try {
    return readText(file);
  } catch (cause) {
    throw new VedetteError(`reading the certificate ${file}`, {
      cause,
      next: "make the file readable by your user",
    });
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
 * Returns the UIDs that may own a node's process: root, the current user, the server user, and the owner of
 * the state directory (root may run commands for that user).
 *
 * On the host network, containers listen as the user inside the container, so that UID is included too.
 */
export function getTrustedServerUids(topology: Topology): number[] {
  const stateOwner = statSync(topology.stateDir, { throwIfNoEntry: false })?.uid;
  const containerUids =
    topology.runtime === "docker" && !usesBridgeNetwork(topology)
      ? [parseInt(CONTAINER_SERVER_USER, 10)]
      : [];
  return [
    ...new Set([
      0,
      process.getuid?.() ?? 0,
      stateOwner ?? 0,
      findServerUserId(topology) ?? 0,
      dropsRootForServers(topology, process.geteuid?.()) ? LOCAL_SERVER_UID : 0,
      ...containerUids,
    ]),
  ];
}

/**
 * Generates the passwords and certificates that the topology needs and that do not exist yet. Call this
 * before starting a cluster.
 *
 * @param onWarning receives warnings that do not prevent the start
 */
export async function ensureSecrets(
  topology: Topology,
  now: number,
  onWarning: (line: string) => void = () => {},
): Promise<void> {
  const { auth, tls } = topology.security;
  if (auth !== "off" || tls !== null) createStateDir(topology.stateDir);
  ensurePasswords(topology);
  await ensureCertificates(topology, now, { onWarning });
}
