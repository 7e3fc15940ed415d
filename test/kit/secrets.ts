import { NO_CREDENTIALS, type ConnectionCredentials } from "../../src/redis/access.ts";
import type { SecuritySettings } from "../../src/topology/security.ts";
import { DEFAULT_APPLICATION_ACL, ACL_USERS, type UserPasswords } from "../../src/topology/users.ts";

/** No authentication, plain text. */
export const OPEN_SECURITY: SecuritySettings = {
  auth: "off",
  password: null,
  application: DEFAULT_APPLICATION_ACL,
  tls: null,
};

export function createPasswordAccess(password: string | null): ConnectionCredentials {
  return { ...NO_CREDENTIALS, password };
}

/** One password for all. */
export function createUniformPasswords(password: string): UserPasswords {
  return Object.fromEntries(ACL_USERS.map((user) => [user, password])) as unknown as UserPasswords;
}
