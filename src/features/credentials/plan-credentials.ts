import { createRefusalError, type VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import type { PemKeyPair } from "../../certificates/pem.ts";
import { formatList } from "../../cluster/cluster-view.ts";
import type { AclUser } from "../../config/acl-users.ts";
import { listPasswordNames, type AdditionalUser } from "../../config/settings/security-settings.ts";
import type { Topology } from "../../config/topology.ts";
import type { ClusterCredentials } from "../../data/catalog/credentials-format.ts";

/** The saved credentials for which a cluster's configuration has a use. */
export interface CredentialsPlan {
  /** The passwords of the application and of Vedette's own users. */
  passwords: { user: AclUser; name: string; password: string }[];
  additionalPasswords: { user: AdditionalUser; password: string }[];
  /** Null unless the cluster would otherwise generate a CA. */
  ca: PemKeyPair | null;
  /** Describes the clients that will need more than new addresses. */
  warnings: string[];
}

/**
 * Matches saved credentials to the users of a cluster. Every name in the plan comes from the configuration.
 * @throws {VedetteError} if the cluster needs a password that was not saved
 */
export function planCredentials(
  { name: cluster, security }: Topology,
  { passwords: saved, ca }: ClusterCredentials,
): CredentialsPlan {
  const savedByName = new Map(Object.entries(saved.users));
  const passwords = listPasswordNames(security).map(({ user, name }) => {
    const password = savedByName.get(name);
    if (password !== undefined) return { user, name, password };
    throw createRefusalError(
      `starting cluster ${cluster}: the saved credentials have no password for ${security.auth === "acl" ? `the user ${name}` : "auth: password"}`,
      advise`use the lost cluster's ${setting("security.auth")} and ${setting("security.application.name")} in ${CONFIG_FILE}`,
    );
  });
  const additionalPasswords = security.users.flatMap((user) => {
    const found = saved.additionalUsers.find((each) => each.user === user.name);
    return found === undefined ? [] : [{ user, password: found.password }];
  });
  const dropped = saved.additionalUsers
    .map(({ user }) => user)
    .filter((user) => !security.users.some(({ name }) => name === user));
  const { tls } = security;
  const generatesCa = tls !== null && (tls.providedFiles === null || tls.secret?.from === "vedette up");
  const warnings = [
    dropped.length > 0 && `security.users lacks ${formatList(dropped)}, whose clients cannot authenticate`,
    security.auth === "off" &&
      savedByName.size > 0 &&
      "the saved passwords are not used, because authentication is off",
    generatesCa && ca === null && "no CA was saved, so clients need this cluster's own CA certificate",
    !generatesCa &&
      ca !== null &&
      `the saved CA is not used, because ${tls === null ? "TLS is off" : "you supply the certificates"}`,
  ].filter((warning) => warning !== false);
  return { passwords, additionalPasswords, ca: generatesCa ? ca : null, warnings };
}

/** Describes a password that the operator supplies, and that is not the saved one. */
export function describeChangedPassword(name: string, source: string): string {
  return `the password of ${name} in ${source} is not the saved one; this cluster uses yours, so the clients need it too`;
}

/**
 * Returns the refusal for a cluster that already has other credentials.
 * @param places the files or Secrets that differ
 */
export function createOtherCredentialsError({ name }: Topology, places: readonly string[]): VedetteError {
  return createRefusalError(
    `starting cluster ${name}: it already has other passwords or another CA, in ${formatList([...new Set(places)])}`,
    advise`omit --credentials-from to keep them; or, if this cluster has no data that you need, delete it with ${vedette`clean`} and run the command again`,
  );
}
