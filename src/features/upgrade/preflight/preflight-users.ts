import { ACL_USERS } from "../../../config/acl-users.ts";

/** An enabled ACL user. */
export interface AclUser {
  name: string;
  /** SHA-256 of each password; null for `nopass`. */
  hashes: string[] | null;
}

/** One entry of `CLIENT LIST`. */
export interface ConnectedClient {
  user: string;
  host: string;
  name: string;
}

export interface AclUserMigrationCheck {
  name: string;
  /** Whether this user's clients can authenticate after the migration with their current credentials. */
  canAuthenticate: boolean;
  clients: { host: string; name: string; connections: number }[];
}

/** Returns the enabled users in the lines of `ACL LIST`. */
export function parseEnabledAclUsers(lines: readonly string[]): AclUser[] {
  return lines.flatMap((line) => {
    const [, name = "", ...rules] = line.split(" ");
    if (!rules.includes("on")) return [];
    return [{ name, hashes: rules.includes("nopass") ? null : rules.filter((rule) => rule.startsWith("#")) }];
  });
}

const INTERNAL_USERS: readonly string[] = ACL_USERS.filter((user) => user !== "application");

/**
 * Lists the source's users with their clients, and whether they can authenticate on every target. Omits
 * Vedette's internal users if the source is a Vedette cluster.
 *
 * @param targets the enabled users of each node that can become master
 */
export function compareSourceAndTargetAclUsers(
  users: readonly AclUser[],
  clients: readonly ConnectedClient[],
  targets: readonly (readonly AclUser[])[],
): AclUserMigrationCheck[] {
  const enabled = users.map(({ name }) => name);
  const isVedette = INTERNAL_USERS.every((name) => enabled.includes(name));
  // The connections of a user stay open when the user is disabled.
  const names = new Set([...enabled, ...clients.map(({ user }) => user)]);
  return [...names]
    .filter((name) => !(isVedette && INTERNAL_USERS.includes(name)))
    .map((name) => {
      const findUser = (candidates: readonly AclUser[]) => candidates.find((user) => user.name === name);
      return {
        name,
        canAuthenticate: targets.every((target) => acceptsCredentials(findUser(target), findUser(users))),
        clients: groupClients(clients.filter(({ user }) => user === name)),
      };
    });
}

/**
 * Returns true if the target user accepts every password of the source user. All are required, because the
 * server does not report which one a client used.
 */
function acceptsCredentials(target: AclUser | undefined, source: AclUser | undefined): boolean {
  if (target === undefined || source === undefined) return false;
  // `AUTH password` is an error while the default user has no password.
  if (target.hashes === null) return source.hashes === null || source.name !== "default";
  return source.hashes?.every((hash) => target.hashes?.includes(hash)) ?? false;
}

function groupClients(clients: readonly ConnectedClient[]): AclUserMigrationCheck["clients"] {
  const groups = new Map<string, AclUserMigrationCheck["clients"][number]>();
  for (const { host, name } of clients) {
    const key = `${host} ${name}`;
    groups.set(key, { host, name, connections: (groups.get(key)?.connections ?? 0) + 1 });
  }
  return [...groups.values()];
}

const MAX_LISTED_CLIENTS = 10;

/** Formats a user's client connections, such as `2 from 10.0.0.7 (checkout), 1 from 10.0.0.8`. */
export function formatUserClients({ clients }: AclUserMigrationCheck): string {
  if (clients.length === 0) return "none connected";
  const listed = clients
    .slice(0, MAX_LISTED_CLIENTS)
    .map(({ host, name, connections }) => `${connections} from ${host}${name === "" ? "" : ` (${name})`}`);
  const omitted = clients.length - listed.length;
  return [...listed, ...(omitted > 0 ? [`${omitted} more in --json`] : [])].join(", ");
}
