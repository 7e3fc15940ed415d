import {
  advise,
  APPLY_CONFIG,
  CONFIG_FILE,
  setting,
  toRemedy,
  toSuggestedAction,
  vedette,
  type Advice,
  type Remedy,
} from "../../../base/remedy.ts";
import {
  canLoadRdb,
  compareFeatureVersions,
  describeListpackRisk,
  formatRelease,
  getRdbVersion,
  type Release,
} from "../../../cluster/versions/version-compatibility.ts";
import { ACL_USERS } from "../../../config/acl-users.ts";
import type { CommandName } from "../../../data/commands/command-names.ts";
import { formatList } from "../../../cluster/cluster-view.ts";
import type { TlsPreflight } from "./tls-report.ts";
import { findMoveObstacle, type RedisToValkeyMove } from "./redis-to-valkey-decision.ts";
import { adviseLoadingModule } from "../../../config/bundled-modules.ts";

/**
 * The release, settings, modules and users of one side of a migration. A field is null if it could not be
 * read.
 */
export interface PreflightServerProfile extends Release {
  settings: ServerSettings | null;
  modules: string[] | null;
  moduleVersions?: ReadonlyMap<string, number>;
  /** By original name. Read only for an adoption, because an upgrade does not change `rename-command`. */
  commands?: ReadonlyMap<string, CommandName> | null;
  users: AclUser[] | null;
}

export interface Migration {
  kind: "adopt" | "upgrade";
  /** The current master. */
  source: PreflightServerProfile;
  clients: ConnectedClient[];
  /** Each server that can become master. */
  targets: readonly [PreflightServerProfile, ...PreflightServerProfile[]];
  /** The names given to `--accept`. */
  accepted: readonly string[];
  /** Adoption only: the source cannot show that it has applied every replicated write, which a rollback requires. */
  lacksErrorCounters?: boolean;
  /** Set only for an adoption from Redis 7.4 or later into nodes that all run Valkey 9 or later. */
  move?: RedisToValkeyMove;
}

/** A reason to refuse the migration. */
export interface PreflightBlocker {
  /** The name to pass to `--accept` to override the blocker, or null if it cannot be overridden. */
  accept: string | null;
  reason: string;
  fix: Advice;
}

/** The result of the preflight check that precedes an adoption or upgrade. */
export interface PreflightReport {
  source: Release & { rdbVersion: number | null };
  target: Release & { rdbVersion: number | null };
  /** The target can load the source's RDB format. From Redis 7.4 or later to Valkey 9, the result of the trial load. */
  rdbCompatible: boolean | null;
  /** The settings that differ, or null if the settings could not be compared. */
  settings: SettingDifference[] | null;
  /** The source's users. */
  users: AclUserMigrationCheck[] | null;
  /** Only for an adoption. */
  tls?: TlsPreflight;
  /** Whether a rollback is possible once the target has been master. */
  rollback: { possible: "yes" | "uncertain" | "no"; reason: string };
  /** The reasons for a refusal. `fix` is the remedy as text. */
  blockers: (Omit<PreflightBlocker, "fix"> & { fix: string; remedy: Remedy })[];
}

/** Compares the two sides of a migration and decides what blocks it. */
export function buildPreflightReport(migration: Migration): PreflightReport {
  const { kind, source, clients, targets, accepted, move } = migration;
  // Nodes can run different versions during an upgrade, so report the least compatible one.
  const target =
    targets.find((each) => findReleaseBlocker(kind, source, each) !== null) ??
    targets.find((each) => compareFeatureVersions(source, each) !== 0) ??
    targets[0];
  const [targetSettings, targetUsers] = [
    allOrNull(targets.map((each) => each.settings)),
    allOrNull(targets.map((each) => each.users)),
  ];
  const settings = source.settings && targetSettings && compareSettings(source.settings, targetSettings);
  const users =
    source.users && targetUsers && compareSourceAndTargetAclUsers(source.users, clients, targetUsers);
  const obstacle = move === undefined ? null : findMoveObstacle(move, source, target);
  const blockers = [
    move === undefined ? findReleaseBlocker(kind, source, target) : obstacle && { accept: null, ...obstacle },
    ...findModuleBlockers(migration),
    findCommandBlocker(migration),
    ...(settings ?? []).map(findSettingBlocker),
    ...(kind === "adopt" ? (users ?? []) : []).map(findUserBlocker),
  ].filter((blocker) => blocker !== null);
  return {
    source: describeRelease(source),
    target: describeRelease(target),
    rdbCompatible: move === undefined ? canLoadRdb(target, source) : (move.trial?.isLoaded ?? null),
    settings,
    users,
    rollback: assessRollback(migration, target),
    blockers: blockers
      .filter(({ accept }) => accept === null || !accepted.includes(accept))
      .map(({ fix, ...blocker }) => ({
        ...blocker,
        fix: toSuggestedAction(fix).action,
        remedy: toRemedy(fix),
      })),
  };
}

function allOrNull<T>(values: readonly (T | null)[]): T[] | null {
  const known = values.filter((value) => value !== null);
  return known.length === values.length ? known : null;
}

function describeRelease({ product, version }: Release): PreflightReport["source"] {
  return { product, version, rdbVersion: getRdbVersion({ product, version }) };
}

/** Formats a release with its RDB version, such as `Redis 8.8.0 (RDB version 14)`. */
export function formatRdbVersion(release: Release): string {
  return `${formatRelease(release)} (RDB version ${getRdbVersion(release) ?? "unknown"})`;
}

function findReleaseBlocker(
  kind: Migration["kind"],
  source: Release,
  target: Release,
): PreflightBlocker | null {
  const canLoad = canLoadRdb(target, source);
  const [from, to] = [formatRdbVersion(source), formatRdbVersion(target)];
  const fix =
    kind === "adopt"
      ? advise`run ${formatRelease(source)} or a later release in the cluster first: use ${vedette`upgrade --target VERSION`}, or ${vedette`clean`} and then ${vedette`up`}`
      : `stay on ${formatRelease(source)} or a later release, or restore a backup that ${formatRelease(target)} can load into a new cluster`;
  if (canLoad === false) return { accept: null, reason: `${to} cannot load the data of ${from}`, fix };
  if (canLoad === null)
    return { accept: "rdb-version", reason: `it is unknown whether ${to} can load the data of ${from}`, fix };
  // A downgrade moves the master first, but an adopted server stays master until the operator switches over.
  if (kind === "adopt" && (compareFeatureVersions(target, source) ?? 0) < 0)
    return { accept: null, reason: `${to} may reject commands that ${from} replicates`, fix };
  return null;
}

function findModuleBlockers({ source, targets, move }: Migration): PreflightBlocker[] {
  const describeProblem = (name: string) => {
    // Redis 8 always has modules. The trial load shows whether they hold data.
    if (move === undefined && targets.some(({ modules }) => modules?.includes(name) === false))
      return `the target does not have the module ${name} and cannot load its keys`;
    const version = source.moduleVersions?.get(name) ?? 0;
    return targets.some(({ moduleVersions }) => (moduleVersions?.get(name) ?? version) < version)
      ? `the target has a version of the module ${name} before ${version}, which may reject its keys or commands`
      : null;
  };
  return (source.modules ?? []).flatMap((name) => {
    // Valkey lists its scripting engine as a module. It stores no data.
    const reason = name === "lua" ? null : describeProblem(name);
    const fix = advise`load the source's module in ${CONFIG_FILE}: ${adviseLoadingModule(name)}`;
    return reason === null ? [] : [{ accept: `module:${name}`, reason, fix }];
  });
}

/**
 * Returns a blocker unless every target accepts each command that the source can replicate, under the same name. Valkey
 * always lacks some commands of Redis, so in that move a missing command counts only if the source has run it.
 */
function findCommandBlocker({ source: { commands }, targets, move }: Migration): PreflightBlocker | null {
  if (commands === undefined) return null;
  if (commands === null || targets.some((target) => target.commands === null))
    return {
      accept: "commands",
      reason: `it is unknown whether the target accepts every replicated command, because COMMAND failed on the ${commands === null ? "source" : "target"}`,
      fix: "allow COMMAND on that server",
    };
  const isUnused = (name: string) =>
    move?.usedCommands?.has(name) === false && targets.every((target) => !target.commands?.has(name));
  const rejected = [...commands]
    .filter(
      ([name, { sentAs, isReplicated }]) =>
        isReplicated &&
        !isUnused(name) &&
        (sentAs === null || targets.some((target) => target.commands?.get(name)?.sentAs !== sentAs)),
    )
    .map(([name]) => name.toUpperCase());
  if (rejected.length === 0) return null;
  return {
    accept: "commands",
    reason: `the source can replicate ${formatList(rejected.toSorted())}, which the target lacks or knows by another name, so those writes would be lost`,
    fix: move?.usedCommands
      ? "stop using these commands and run CONFIG RESETSTAT on the source, or rename commands identically on both sides"
      : advise`use the source's server version, and its rename-command lines in ${setting("redis.config.rename-command")} in ${CONFIG_FILE}, then run ${vedette`restart`}`,
  };
}

function findSettingBlocker({ name, source, target, risk }: SettingDifference): PreflightBlocker | null {
  if (risk === null) return null;
  return {
    accept: name,
    reason: `${name} changes from "${source}" to "${target}": ${risk}`,
    fix: advise`set ${name}: "${source}" under ${setting("redis.config")} in ${CONFIG_FILE}, then run ${name === "databases" ? vedette`restart` : APPLY_CONFIG}`,
  };
}

/**
 * Returns a blocker if a user's clients could not authenticate after the switchover. A named user blocks even
 * without a connection, because its clients may connect only briefly. The `default` user exists on every
 * server, so it blocks only if it has clients.
 */
function findUserBlocker(user: AclUserMigrationCheck): PreflightBlocker | null {
  const { name, canAuthenticate, clients } = user;
  if (canAuthenticate || (name === "default" && clients.length === 0)) return null;
  return {
    accept: `user:${name}`,
    reason: `the clients of user ${name} cannot authenticate after the switchover (${formatUserClients(user)})`,
    fix:
      name === "default"
        ? advise`give the cluster the same password (${setting("security.auth", "password")}, ${setting("security.passwordFile")}), or accept this risk and move the clients to the credentials from ${vedette`connect-info`} before the switchover`
        : advise`add "${name} RULES" to ${setting("redis.config.user")} in ${CONFIG_FILE}, with its rules from ACL LIST on the server (for the application's user of another Vedette cluster, set ${setting("security.passwordFile")}), then run ${APPLY_CONFIG}`,
  };
}

function assessRollback(
  { kind, source, lacksErrorCounters, move }: Migration,
  target: Release,
): PreflightReport["rollback"] {
  if (lacksErrorCounters === true)
    return {
      possible: "no",
      reason:
        "the source must allow LOLWUT and report unexpected_error_replies in INFO, so that Vedette can detect rejected writes",
    };
  const [from, to] = [formatRelease(source), formatRelease(target)];
  if (compareFeatureVersions(source, target) === 0) {
    const risk = describeListpackRisk(source, target);
    return risk === null
      ? { possible: "yes", reason: "both sides run the same feature release" }
      : { possible: "uncertain", reason: risk };
  }
  if (move !== undefined)
    return {
      possible: "uncertain",
      reason: `it works only while ${from} stays connected as a replica and accepts every command; it may not load the data of ${to}, so do not rely on a full resync or a backup to move the data back`,
    };
  const canLoad = canLoadRdb(source, target);
  const commands = `${from} may reject commands that ${to} replicates, and would then be missing those writes`;
  if (canLoad === true) return { possible: "uncertain", reason: commands };
  const data = `${from} ${canLoad === false ? "cannot" : "may not"} load the data of ${to}`;
  // After a switchover the adopted server continues with a partial resync, which needs no RDB.
  if (kind === "adopt")
    return { possible: "uncertain", reason: `${commands}; a full resync does not help, because ${data}` };
  return { possible: canLoad === false ? "no" : "uncertain", reason: data };
}

/**
 * Returns the risks that the operator must confirm in addition to the migration itself, as clauses for
 * `createImpactConfirmationPrompt`.
 */
export function listPreflightWarnings({ source, target, rollback, users }: PreflightReport): string[] {
  const outlook = rollback.possible === "no" ? "is impossible" : "may be impossible";
  const listpackRisk = describeListpackRisk(target, source);
  return [
    ...(listpackRisk === null ? [] : [listpackRisk]),
    ...(rollback.possible === "yes"
      ? []
      : [`a rollback ${outlook} after the switchover: ${rollback.reason}`]),
    ...(users ?? [])
      .filter(({ canAuthenticate }) => !canAuthenticate)
      .map(({ name }) => `the clients of user ${name} need new credentials before the switchover`),
  ];
}

/** Values as `CONFIG GET` returns them, by setting name. */
type ServerSettings = ReadonlyMap<string, string>;

export interface SettingDifference {
  name: string;
  source: string;
  target: string;
  /** How the target's value can lose data or events, or reject writes; null if it cannot. */
  risk: string | null;
}

/** The settings that affect data or that an application can notice. None of them holds a secret. */
export const PREFLIGHT_COMPARED_SETTINGS: readonly string[] = [
  "maxmemory",
  "maxmemory-policy",
  "maxmemory-clients",
  "appendonly",
  "appendfsync",
  "no-appendfsync-on-rewrite",
  "save",
  "stop-writes-on-bgsave-error",
  "min-replicas-to-write",
  "min-replicas-max-lag",
  "notify-keyspace-events",
  "databases",
  "maxclients",
  "timeout",
  "tcp-keepalive",
  "busy-reply-threshold",
  "proto-max-bulk-len",
  "client-query-buffer-limit",
  "client-output-buffer-limit",
  "replica-read-only",
  "replica-serve-stale-data",
  "lazyfree-lazy-user-del",
  "lazyfree-lazy-user-flush",
];

/**
 * Lists the settings that differ between the source and any of the targets, once per value.
 *
 * A setting that one side does not have is left out. Every supported release has all the settings that carry a risk.
 */
function compareSettings(source: ServerSettings, targets: readonly ServerSettings[]): SettingDifference[] {
  const differences = new Map<string, SettingDifference>();
  for (const name of PREFLIGHT_COMPARED_SETTINGS)
    for (const target of targets) {
      const [before, after] = [source.get(name), target.get(name)];
      if (before === undefined || after === undefined || before === after) continue;
      const key = `${name} ${after}`;
      const risk = differences.get(key)?.risk ?? describeRisk(name, source, target);
      differences.set(key, { name, source: before, target: after, risk });
    }
  return [...differences.values()];
}

const FSYNC_BY_DURABILITY = ["no", "everysec", "always"];

function describeRisk(name: string, source: ServerSettings, target: ServerSettings): string | null {
  const [before = "", after = ""] = [source.get(name), target.get(name)];
  const hasAof = (settings: ServerSettings) => settings.get("appendonly") === "yes";
  const canEvict = getEvictionScope(target) > 0 && target.get("maxmemory") !== "0";
  const riskIf = (condition: boolean, risk: string) => (condition ? risk : null);
  switch (name) {
    case "maxmemory":
      return riskIf(
        canEvict && (before === "0" || Number(after) < Number(before)),
        "keys are evicted at a lower memory limit",
      );
    case "maxmemory-policy":
      return riskIf(
        canEvict && getEvictionScope(target) > getEvictionScope(source),
        "keys that are never evicted now can be evicted",
      );
    case "appendonly":
      return riskIf(hasAof(source), "a restart loses the writes since the last snapshot");
    case "appendfsync":
      return riskIf(
        hasAof(source) && FSYNC_BY_DURABILITY.indexOf(after) < FSYNC_BY_DURABILITY.indexOf(before),
        "a power failure loses more writes",
      );
    case "no-appendfsync-on-rewrite":
      return riskIf(hasAof(source) && after === "yes", "a power failure during a rewrite loses more writes");
    case "save":
      return riskIf(after === "" && !hasAof(target), "no data is saved to disk");
    case "min-replicas-to-write":
      return riskIf(Number(after) < Number(before), "writes are accepted with fewer replicas");
    case "databases":
      // The databases may be empty now. A replica that rejects SELECT runs the next commands in its previous database.
      return riskIf(
        Number(after) < Number(before),
        "writes to the missing databases would change or erase another database",
      );
    case "proto-max-bulk-len":
    case "client-query-buffer-limit":
      return riskIf(
        Number(after) < Number(before),
        "large values that clients can write now would be rejected",
      );
    case "notify-keyspace-events":
      return riskIf(
        losesNotifications(before, after),
        "subscribers stop receiving some keyspace notifications",
      );
    default:
      return null;
  }
}

/**
 * Ranks which keys the eviction policy can evict: 0 for none, 1 for keys with a TTL, and 2 for all keys,
 * which is also assumed for an unknown policy.
 */
function getEvictionScope(settings: ServerSettings): number {
  const policy = settings.get("maxmemory-policy") ?? "";
  if (policy === "noeviction") return 0;
  return policy.startsWith("volatile-") ? 1 : 2;
}

/** The keyspace event classes that the `A` flag includes in every release (keyspaceEventsStringToFlags). */
const ALL_EVENT_CLASSES = "g$lshzxetd";

function losesNotifications(before: string, after: string): boolean {
  // Without K or E, the server publishes nothing.
  if (!/[KE]/.test(before)) return false;
  const kept = after.replace("A", `A${ALL_EVENT_CLASSES}`);
  return before.split("").some((flag) => !kept.includes(flag));
}

/** An enabled ACL user. */
interface AclUser {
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
function compareSourceAndTargetAclUsers(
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
