import {
  canLoadRdb,
  compareFeatureVersions,
  formatRelease,
  getRdbVersion,
  type Release,
} from "../../../cluster/version-compatibility.ts";
import { VedetteError } from "../../../base/errors.ts";
import { compareSettings, type SettingDifference, type ServerSettings } from "./preflight-settings.ts";
import {
  compareSourceAndTargetAclUsers,
  formatUserClients,
  type AclUser,
  type ConnectedClient,
  type AclUserMigrationCheck,
} from "./preflight-users.ts";

/**
 * The release, settings, modules and users of one side of a migration. A field is null if it could not be
 * read.
 */
export interface PreflightServerProfile extends Release {
  settings: ServerSettings | null;
  modules: string[] | null;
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
}

/** A reason to refuse the migration. */
export interface PreflightBlocker {
  /** The name to pass to `--accept` to override the blocker, or null if it cannot be overridden. */
  accept: string | null;
  reason: string;
  fix: string;
}

/** The result of the preflight check that precedes an adoption or upgrade. See docs/reference/json-output.md. */
export interface PreflightReport {
  source: Release & { rdbVersion: number | null };
  target: Release & { rdbVersion: number | null };
  /** Whether the target can load the source's RDB; null if unknown. */
  rdbCompatible: boolean | null;
  /** The settings that differ, or null if the settings could not be compared. */
  settings: SettingDifference[] | null;
  users: AclUserMigrationCheck[] | null;
  /** Whether a rollback is possible once the target has been master. */
  rollback: { possible: "yes" | "uncertain" | "no"; reason: string };
  blockers: PreflightBlocker[];
}

/** Compares the two sides of a migration and decides what blocks it. */
export function buildPreflightReport(migration: Migration): PreflightReport {
  const { kind, source, clients, targets, accepted } = migration;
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
  const blockers = [
    findReleaseBlocker(kind, source, target),
    ...findModuleBlockers(source, targets),
    ...(settings ?? []).map(findSettingBlocker),
    ...(kind === "adopt" ? (users ?? []) : []).map(findUserBlocker),
  ].filter((blocker) => blocker !== null);
  return {
    source: describeRelease(source),
    target: describeRelease(target),
    rdbCompatible: canLoadRdb(target, source),
    settings,
    users,
    rollback: assessRollback(migration, target),
    blockers: blockers.filter(({ accept }) => accept === null || !accepted.includes(accept)),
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
      ? `run ${formatRelease(source)} or a later release in the cluster first: use \`vedette upgrade --to\`, or \`vedette clean\` and then \`vedette up\``
      : `stay on ${formatRelease(source)} or a later release, or restore a backup that ${formatRelease(target)} can load into a new cluster`;
  if (canLoad === false) return { accept: null, reason: `${to} cannot load the data of ${from}`, fix };
  if (canLoad === null)
    return { accept: "rdb-version", reason: `it is unknown whether ${to} can load the data of ${from}`, fix };
  // A downgrade moves the master first, but an adopted server stays master until the operator switches over.
  if (kind === "adopt" && (compareFeatureVersions(target, source) ?? 0) < 0)
    return { accept: null, reason: `${to} may reject commands that ${from} replicates`, fix };
  return null;
}

function findModuleBlockers(
  source: PreflightServerProfile,
  targets: readonly PreflightServerProfile[],
): PreflightBlocker[] {
  // Valkey lists its scripting engine as a module. It stores no data.
  const isMissing = (name: string) =>
    name !== "lua" && targets.some(({ modules }) => modules?.includes(name) === false);
  return (source.modules ?? []).filter(isMissing).map((name) => ({
    accept: `module:${name}`,
    reason: `the target does not have the module ${name} and cannot load its keys`,
    fix: "load the module with redis.config.loadmodule in vedette.yaml",
  }));
}

function findSettingBlocker({ name, source, target, risk }: SettingDifference): PreflightBlocker | null {
  if (risk === null) return null;
  return {
    accept: name,
    reason: `${name} changes from "${source}" to "${target}": ${risk}`,
    fix: `set ${name}: "${source}" under redis.config in vedette.yaml, then run \`vedette up\``,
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
        ? "give the cluster the same password (security.auth: password, security.passwordFile), or accept this risk and move the clients to the credentials from `vedette connect-info` before the switchover"
        : `add "${name} RULES" to redis.config.user in vedette.yaml, with its rules from ACL LIST on the server (for the application's user of another Vedette cluster, set security.passwordFile), then run \`vedette up\``,
  };
}

function assessRollback(
  { kind, source, lacksErrorCounters }: Migration,
  target: Release,
): PreflightReport["rollback"] {
  if (lacksErrorCounters === true)
    return {
      possible: "no",
      reason:
        "the source must allow LOLWUT and report unexpected_error_replies in INFO, so that Vedette can detect rejected writes",
    };
  const [from, to] = [formatRelease(source), formatRelease(target)];
  if (compareFeatureVersions(source, target) === 0)
    return { possible: "yes", reason: "both sides run the same feature release" };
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
export function listPreflightWarnings({ rollback, users }: PreflightReport): string[] {
  const outlook = rollback.possible === "no" ? "is impossible" : "may be impossible";
  return [
    ...(rollback.possible === "yes"
      ? []
      : [`a rollback ${outlook} after the switchover: ${rollback.reason}`]),
    ...(users ?? [])
      .filter(({ canAuthenticate }) => !canAuthenticate)
      .map(({ name }) => `the clients of user ${name} need new credentials before the switchover`),
  ];
}

/** The error for a migration that failed the preflight check. It carries the report. */
export class PreflightRefusal extends VedetteError {
  readonly report: PreflightReport;

  constructor(action: string, report: PreflightReport) {
    const { blockers } = report;
    const lines = blockers.map(({ reason, fix }) => `\n  ${reason}\n    fix: ${fix}`).join("");
    const names = allOrNull(blockers.map(({ accept }) => accept));
    super(`${action}: the preflight check failed; nothing was changed${lines}`, {
      next: names && `to continue despite these risks, add --accept ${[...new Set(names)].join(",")}`,
    });
    this.report = report;
  }
}

/** Throws a `PreflightRefusal` if the report has a blocker. */
export function assertPreflightPassed(action: string, report: PreflightReport): void {
  if (report.blockers.length > 0) throw new PreflightRefusal(action, report);
}
