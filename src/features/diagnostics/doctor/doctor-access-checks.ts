import {
  advise,
  APPLY_CONFIG,
  CONFIG_FILE,
  joinAdvice,
  setting,
  vedette,
  type Advice,
} from "../../../base/remedy.ts";
import { describeSecretSource } from "../../../config/settings/security-settings.ts";
import { formatList } from "../../../cluster/cluster-view.ts";
import {
  createDoctorFinding,
  type DoctorContext,
  type DoctorNodeContext,
  type DoctorFinding,
} from "./diagnosis.ts";
import type { AclDenial, AclUserDiagnostics } from "../../../cluster/status/diagnostic-data.ts";
import { formatTimeAgo, isRecent } from "./relative-time.ts";
import { getAclUserName, ACL_USERS } from "../../../config/acl-users.ts";
import { listManagedUserNames } from "../../../config/topology.ts";

/** Denied logins and commands older than this are not reported (ms). */
const ACL_LOG_WINDOW_MS = 3_600_000;

/**
 * Checks for plaintext ports on a TLS cluster, wrong replication or application credentials, and recently
 * denied requests.
 */
export function diagnoseAccess(ctx: DoctorContext): DoctorFinding[] {
  const results = [...checkPlaintextPorts(ctx), ...checkMasterAuth(ctx), checkApplicationPassword(ctx)];
  return [...results, ...ctx.nodes.map((node) => checkRecentDenials(ctx, node))].filter(
    (each) => each !== null,
  );
}

function checkPlaintextPorts({ topology, nodes }: DoctorContext): DoctorFinding[] {
  if (topology.security.tls === null) return [];
  return nodes
    .filter(({ diagnostics }) => !["0", undefined].includes(diagnostics.settings["port"]))
    .map(({ id, diagnostics }) =>
      createDoctorFinding("PLAINTEXT_PORT_OPEN", "error", id, {
        message: `${id} also accepts plaintext connections on port ${diagnostics.settings["port"] ?? ""}, although security.tls is on`,
        action: vedette`doctor --fix`,
        evidence: { port: diagnostics.settings["port"] ?? "" },
        fix: { do: "set-config", node: id, settings: [["port", "0"]] },
      }),
    );
}

/**
 * Reports nodes whose `masteruser` or `masterauth` is wrong. This causes no problem until the next failover,
 * when the new master rejects the node.
 */
function checkMasterAuth({ nodes, snapshot }: DoctorContext): DoctorFinding[] {
  if (snapshot.operation !== null) return [];
  return nodes
    .filter(({ diagnostics, status }) => diagnostics.isMasterAuthValid === false && status.link !== "down")
    .map(({ id, diagnostics }) =>
      createDoctorFinding("REPLICATION_AUTH_MISMATCH", "warning", id, {
        message: `${id} has ${diagnostics.settings["masterauth"] === "" ? "no password" : "invalid credentials"} for authenticating to a master (masterauth, masteruser)`,
        action: vedette`doctor --fix`,
        evidence: { masterauth: diagnostics.settings["masterauth"] ?? "" },
        fix: { do: "use-passwords", node: id },
      }),
    );
}

/** Reports an application password that was changed in its source but not applied to the nodes. */
function checkApplicationPassword({ topology, nodes, snapshot }: DoctorContext): DoctorFinding | null {
  const { application, password } = topology.security;
  const rejecting = nodes.filter(
    ({ diagnostics: { users, pendingUsers } }) =>
      pendingUsers.includes(application.name) &&
      users?.some(({ name, isRejected: isRefused }) => isRefused && name === application.name),
  );
  const isChanging = snapshot.operation !== null || (snapshot.rotation ?? null) !== null;
  if (isChanging || rejecting.length === 0) return null;
  const names = formatList(rejecting.map(({ id }) => id));
  return createDoctorFinding("PASSWORD_NOT_APPLIED", "error", null, {
    message: `${names} ${rejecting.length === 1 ? "rejects" : "reject"} the password of user ${application.name} from ${describeSecretSource(password)}: the password was changed there but not applied to the nodes`,
    action: advise`run ${APPLY_CONFIG} to apply it, which invalidates the previous password immediately; or restore the previous password and run ${vedette`rotate password --user ${application.name}`}, which changes it without rejecting clients`,
  });
}

/**
 * Returns true for the exporter's denied `SLOWLOG GET` and `COMMAND INFO`. The exporter sends them on every scrape
 * and has no option to disable them.
 */
function isExpectedDenial({ user, object }: AclDenial): boolean {
  return user === "exporter" && (object === "slowlog|get" || object === "command|info");
}

/**
 * Returns a hint with the `security.application.channels` value that would allow all channels that were
 * denied to the application, or null if none was denied.
 *
 * Several client libraries subscribe to a pattern at startup, and Redis compares patterns with the ACL rules
 * literally (ACLCheckChannelAgainstList).
 */
function suggestChannelSetting({ topology }: DoctorContext, recent: readonly AclDenial[]): Advice | null {
  const { application } = topology.security;
  const denials = recent.filter(({ reason, user }) => reason === "channel" && user === application.name);
  if (denials.length === 0) return null;
  const all = new Set([...application.channels, ...denials.map(({ object }) => object)]);
  return advise`to allow ${application.name} to use the denied channels, set ${setting("security.application.channels", JSON.stringify([...all]))} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`;
}

function checkRecentDenials(
  ctx: DoctorContext,
  { id, diagnostics }: DoctorNodeContext,
): DoctorFinding | null {
  const { now } = ctx;
  const recent = diagnostics.aclDenials.filter(
    (entry) => isRecent(entry.time, ACL_LOG_WINDOW_MS, now) && !isExpectedDenial(entry),
  );
  const [last] = recent;
  if (last === undefined) return null;
  const count = recent.reduce((sum, entry) => sum + entry.count, 0);
  const users = [...new Set(recent.map(({ user }) => user))];
  const request = last.reason === "auth" ? "an authentication attempt" : `${last.object} (${last.reason})`;
  return createDoctorFinding("ACL_DENIALS", "warning", id, {
    message: `${id} denied ${count} ${count === 1 ? "request" : "requests"} by ${formatList(users)} in the last hour; the latest, ${formatTimeAgo(last.time, now)}, was ${request}${last.client === null ? "" : ` from ${last.client}`}`,
    action:
      suggestChannelSetting(ctx, recent) ??
      advise`correct the client's password or ACL rules (see ${vedette`acl`}), then run ${vedette`connect ${id} -- ACL LOG RESET`}`,
    evidence: { refused: count, users: users.join(", "), reason: last.reason },
  });
}

/**
 * Checks that all nodes have the same ACL users and rules, because clients must be able to authenticate to
 * any node that becomes master.
 *
 * Nodes are compared with each other, and with the topology to find permissions that it does not grant.
 */
export function diagnoseAclUsers(ctx: DoctorContext): DoctorFinding[] {
  const { topology, snapshot, nodes } = ctx;
  // A password rotation updates nodes one at a time, and different versions print the same rules differently.
  const isChanging = snapshot.operation !== null || (snapshot.rotation ?? null) !== null;
  const versions = new Set(nodes.map(({ status }) => `${status.product} ${status.version}`));
  if (topology.security.auth !== "acl" || isChanging) return [];
  const getComparableNodes = (node: DoctorNodeContext) => (versions.size > 1 ? [node] : nodes);
  const differing = nodes.flatMap(
    (node) => checkUserDrift({ ...ctx, nodes: getComparableNodes(node) }, node) ?? [],
  );
  return [...differing, ...findUnmanagedUsers(ctx, versions.size > 1)];
}

/**
 * Reports ACL users that are not in the topology. `checkUserDrift` already reports a user that only a
 * minority of nodes has, unless versions differ.
 */
function findUnmanagedUsers({ topology, nodes }: DoctorContext, hasMixedVersions: boolean): DoctorFinding[] {
  const managed = new Set(listManagedUserNames(topology));
  const users = nodes.flatMap((node) =>
    (node.diagnostics.users ?? []).filter(
      ({ name, excess }) =>
        !managed.has(name) && excess === undefined && (hasMixedVersions || !isUserOutlier(nodes, node, name)),
    ),
  );
  if (users.length === 0) return [];
  const names = [...new Set(users.map(({ name }) => name))];
  const admins = names.filter((name) => users.some((user) => user.name === name && user.isAdmin === true));
  return [
    createDoctorFinding("USER_UNMANAGED", admins.length > 0 ? "warning" : "info", null, {
      message: `the nodes have users that are not in vedette.yaml: ${formatList(names)}${admins.length > 0 ? `; ${formatList(admins)} can run administrative commands` : ""}`,
      action: advise`define your own users in ${setting("redis.config.user")}; to remove any other user, run ACL DELUSER on every node, then run ${vedette`rotate password`}`,
      evidence: { users: names.join(", ") },
    }),
  ];
}

function checkUserDrift({ topology, nodes }: DoctorContext, node: DoctorNodeContext): DoctorFinding | null {
  const { users, pendingUsers } = node.diagnostics;
  if (users === null) return null;
  const managed = new Set(ACL_USERS.map((user) => getAclUserName(user, topology.security.application)));
  // A user that fails to authenticate has a different password anyway.
  const exceeding = users.filter(
    ({ name, isRejected, excess = [] }) => excess.length > 0 && !isRejected && !pendingUsers.includes(name),
  );
  const mismatches = {
    unknown: listMissingUsers(nodes, node, managed),
    refused: users
      .filter(({ isRejected, name }) => isRejected && !pendingUsers.includes(name))
      .map(({ name }) => name),
    open: listPasswordlessUsers(users),
    different: listDifferingUsers(nodes, node),
    exceeding: exceeding.map(({ name }) => name),
  };
  const names = Object.values(mismatches).flat();
  if (names.length === 0) return null;
  const isDefined = (name: string) =>
    managed.has(name) || name === "default" || mismatches.exceeding.includes(name);
  const unmanaged = names.filter((name) => !isDefined(name));
  const isFixable = unmanaged.length < names.length;
  const severity =
    mismatches.open.length + mismatches.refused.length + exceeding.length > 0 ? "error" : "warning";
  return createDoctorFinding("USERS_DIFFER", severity, node.id, {
    message: `${node.id} ${describeUserMismatches(mismatches, exceeding)}`,
    action: joinAdvice(
      [
        ...(isFixable ? [vedette`doctor --fix`] : []),
        ...(unmanaged.length > 0
          ? [
              advise`define ${formatList(unmanaged)} with a password in ${setting("redis.config.user")}, or run ACL DELUSER on every node`,
            ]
          : []),
      ],
      "; ",
    ),
    evidence: Object.fromEntries(
      Object.entries(mismatches).map(([kind, userNames]) => [kind, userNames.join(", ")]),
    ),
    // When rules differ, it is unknown which node is correct, so the fix applies the configured users to all
    // nodes.
    fix: isFixable
      ? { do: "set-users", nodes: mismatches.different.length > 0 ? nodes.map(({ id }) => id) : [node.id] }
      : null,
  });
}

type UserMismatchKind = "unknown" | "refused" | "open" | "different";

function describeUserMismatches(
  { unknown, refused, open, different }: Record<UserMismatchKind, string[]>,
  exceeding: readonly AclUserDiagnostics[],
): string {
  const parts = [
    unknown.length > 0 ? `has no ACL user for ${formatList(unknown)}` : null,
    refused.length > 0 ? `rejects the configured password for ${formatList(refused)}` : null,
    open.length > 0 ? `accepts ${formatList(open)} without a password` : null,
    different.length > 0
      ? `differs from the other nodes in the ACL rules or passwords of ${formatList(different)}`
      : null,
    ...exceeding.map(
      ({ name, excess = [] }) =>
        `grants ${name} more permissions than vedette.yaml defines (${excess.slice(0, 5).join(", ")}${excess.length > 5 ? ", ..." : ""})`,
    ),
  ];
  return parts.filter((part) => part !== null).join(", and ");
}

/** Lists the users that the node lacks although they are in the topology or on most other nodes. */
function listMissingUsers(
  nodes: readonly DoctorNodeContext[],
  node: DoctorNodeContext,
  managed: ReadonlySet<string>,
): string[] {
  const allNames = nodes.flatMap(({ diagnostics }) => diagnostics.users ?? []).map(({ name }) => name);
  return [...new Set([...managed, ...allNames])].filter(
    (name) =>
      getUserFingerprint(node, name) === undefined && (managed.has(name) || isUserOutlier(nodes, node, name)),
  );
}

/** Lists the users that need no password. Skips `default`, which `ANONYMOUS_ACCESS` covers. */
function listPasswordlessUsers(users: readonly AclUserDiagnostics[]): string[] {
  return users.filter((user) => user.isPasswordless && user.name !== "default").map(({ name }) => name);
}

function listDifferingUsers(nodes: readonly DoctorNodeContext[], node: DoctorNodeContext): string[] {
  const passwordProtected =
    node.diagnostics.users?.filter((user) => !user.isPasswordless && !user.isRejected) ?? [];
  return passwordProtected.map(({ name }) => name).filter((name) => isUserOutlier(nodes, node, name));
}

/**
 * Returns true if the node's definition of the user differs from that on most other nodes, or they lack the
 * user.
 *
 * Nodes that reject the user's configured password are ignored. With two nodes, both count as outliers
 * because it is unknown which is correct.
 */
function isUserOutlier(nodes: readonly DoctorNodeContext[], node: DoctorNodeContext, name: string): boolean {
  const others = nodes.filter(({ id, diagnostics }) => {
    const user = diagnostics.users?.find((each) => each.name === name);
    return id !== node.id && diagnostics.users !== null && user?.isRejected !== true;
  });
  const differing = others.filter(
    (other) => getUserFingerprint(other, name) !== getUserFingerprint(node, name),
  );
  return differing.length * 2 > others.length;
}

function getUserFingerprint({ diagnostics }: DoctorNodeContext, name: string): string | undefined {
  return diagnostics.users?.find((user) => user.name === name)?.fingerprint;
}
