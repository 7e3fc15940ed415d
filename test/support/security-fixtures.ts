import { NO_CREDENTIALS, type ConnectionCredentials } from "../../src/redis/access.ts";
import type { SecuritySettings } from "../../src/config/settings/security-settings.ts";
import { DEFAULT_APPLICATION_ACL, ACL_USERS, type UserPasswords } from "../../src/config/acl-users.ts";

/** Security settings without authentication or TLS. */
export const OPEN_SECURITY: SecuritySettings = {
  auth: "off",
  password: null,
  application: DEFAULT_APPLICATION_ACL,
  users: [],
  tls: null,
};

/** Returns access settings with the given password, no username and no TLS. */
export function createPasswordAccess(password: string | null): ConnectionCredentials {
  return { ...NO_CREDENTIALS, password };
}

/** Returns a password set in which every user has the same password. */
export function createUniformPasswords(password: string): UserPasswords {
  return Object.fromEntries(ACL_USERS.map((user) => [user, password])) as unknown as UserPasswords;
}
