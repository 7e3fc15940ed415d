import type { ConnectionOptions } from "node:tls";
import type { ConnectionCredentials } from "../redis/access.ts";
import type { Topology } from "../topology/model.ts";
import type { TlsFiles } from "../topology/security.ts";
import { getAclUserName, type UserPasswords, type AclUser } from "../topology/users.ts";

/** All that is needed to get in, and to let others in. */
export interface Secrets {
  /** Null without authentication, and before the first start: then nobody has any. */
  passwords: UserPasswords | null;
  /** The other password that lets a user in while passwords are rotated: the new one before, the old one after they changed places. */
  also: Partial<UserPasswords>;
  /** Vedette's own certificate and the authority that it trusts; null for plain text. */
  tls: { files: TlsFiles; options: ConnectionOptions } | null;
  /** Users of this machine whose servers are told passwords: see `ConnectOptions`. */
  owners?: readonly number[];
}

/** The passwords that let users in: two a user while they are rotated. */
export type AcceptedPasswords = Pick<Secrets, "passwords" | "also">;

export const NO_SECRETS: Secrets = { passwords: null, also: {}, tls: null };

/** How one of the users gets in. */
export function getUserAccess(
  { security }: Topology,
  { passwords, tls, owners }: Secrets,
  user: AclUser,
): ConnectionCredentials {
  const usesAcl = security.auth === "acl" && passwords !== null;
  return {
    username: usesAcl ? getAclUserName(user, security.application) : null,
    password: passwords?.[user] ?? null,
    tls: tls?.options ?? null,
    ...(owners && { owners }),
  };
}
