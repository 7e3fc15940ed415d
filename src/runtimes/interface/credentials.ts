import type { ConnectionOptions } from "node:tls";
import type { ConnectionCredentials } from "../../redis/access.ts";
import type { Topology } from "../../config/topology.ts";
import type { TlsFiles } from "../../config/settings/security-settings.ts";
import { getAclUserName, type UserPasswords, type AclUser } from "../../config/acl-users.ts";

/** The password of a user from `security.users`. */
export interface AdditionalPassword {
  user: string;
  password: string;
}

/** The credentials that Vedette needs to authenticate to nodes and to configure their users. */
export interface Secrets {
  /** Null if authentication is off, and before the first start generates the passwords. */
  passwords: UserPasswords | null;
  /**
   * The second valid password of each user during a rotation: the new password before the switch, and the old
   * one after it.
   */
  alternatePasswords: Partial<UserPasswords>;
  /** A user without an entry is configured without a password, so no client can authenticate as it. */
  additionalPasswords?: readonly AdditionalPassword[];
  /** Vedette's client certificate and the CA that it trusts. Null without TLS. */
  tls: {
    files: TlsFiles;
    options: ConnectionOptions;
    /** The certificate file's content, which `options` omits if it is not valid for clients. A change restarts the supervisor. */
    certificate?: string;
  } | null;
  /** The uids of the local users whose servers may be sent passwords. See `ConnectOptions`. */
  owners?: readonly number[];
}

/** The passwords that nodes accept. A user has two during a rotation. */
export type AcceptedPasswords = Pick<Secrets, "passwords" | "alternatePasswords" | "additionalPasswords">;

export const NO_SECRETS: Secrets = { passwords: null, alternatePasswords: {}, tls: null };

/** Returns the username, password and TLS options with which a user connects. */
export function getUserConnectionCredentials(
  { security }: Topology,
  { passwords, tls, owners }: Secrets,
  user: AclUser,
): ConnectionCredentials {
  const usesAcl = security.auth === "acl" && passwords !== null;
  return {
    username: usesAcl ? getAclUserName(user, security.application) : null,
    password: passwords?.[user] ?? null,
    tls: tls?.options ?? null,
    ...(owners && { trustedUids: owners }),
  };
}
