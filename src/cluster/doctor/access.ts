import { describeSource } from "../../topology/security.ts";
import { listed } from "../view.ts";
import { symptom, type Case, type NodeCase, type Symptom } from "./diagnosis.ts";
import type { Refusal, UserExamined } from "./examination.ts";
import { agoOf, within } from "./ages.ts";
import { userName, USERS } from "../../topology/users.ts";

/** Refused logins and commands older than this are history: ms. */
const REFUSALS_MS = 3_600_000;

/** Access: plain text beside TLS, logins, and recent refusals. */
export function judgeAccess(given: Case): Symptom[] {
  const found = [...plainText(given), ...masterLogin(given), applicationPassword(given)];
  return [...found, ...given.nodes.map((node) => refusedOfLate(given, node))].filter((each) => each !== null);
}

function plainText({ topology, nodes }: Case): Symptom[] {
  if (topology.security.tls === null) return [];
  return nodes
    .filter(({ examined }) => !["0", undefined].includes(examined.settings["port"]))
    .map(({ id, examined }) =>
      symptom("PLAIN_TEXT_OPEN", "error", id, {
        message: `${id} also listens in plain text, on port ${examined.settings["port"] ?? ""}, though security.tls is on`,
        action: "vedette doctor --fix",
        risk: "passwords and data of whoever connects there can be read on the way",
        evidence: { port: examined.settings["port"] ?? "" },
        remedy: { do: "set-config", node: id, settings: [["port", "0"]] },
      }),
    );
}

/** Nothing is wrong today: the first failover makes this node a replica that its new master refuses. */
function masterLogin({ nodes, snapshot }: Case): Symptom[] {
  if (snapshot.operation !== null) return [];
  return nodes
    .filter(({ examined, seen }) => examined.masterLogin === false && seen.link !== "down")
    .map(({ id, examined }) =>
      symptom("MASTER_LOGIN_WRONG", "warning", id, {
        message: `${id} would go to a master with ${examined.settings["masterauth"] === "" ? "no password" : "a login that nobody lets in"} (masterauth, masteruser)`,
        action: "vedette doctor --fix",
        risk: `after the next failover ${id} cannot join the new master: it keeps old data and one replica is missing`,
        evidence: { masterauth: examined.settings["masterauth"] ?? "" },
        remedy: { do: "use-passwords", node: id },
      }),
    );
}

/** Somebody has changed it where it is kept, and nowhere else. */
function applicationPassword({ topology, nodes, snapshot }: Case): Symptom | null {
  const { application, password } = topology.security;
  const strict = nodes.filter(
    ({ examined: { users, pendingUsers } }) =>
      pendingUsers.includes(application.name) &&
      users?.some(({ name, refused: isRefused }) => isRefused && name === application.name),
  );
  const busy = snapshot.operation !== null || (snapshot.rotation ?? null) !== null;
  if (busy || strict.length === 0) return null;
  const names = listed(strict.map(({ id }) => id));
  return symptom("PASSWORD_NOT_IN_FORCE", "error", null, {
    message: `${names} ${strict.length === 1 ? "does" : "do"} not let ${application.name} in with the password in ${describeSource(password)}: it was changed there alone`,
    action: `vedette up, from which on it is the only one; or put the former one back there, and have vedette rotate password --user ${application.name} change it without refusing anybody`,
    risk: "clients that read it there are refused",
  });
}

/** The exporter has no switch for it, and asks at every scrape. */
function isMeant({ user, what }: Refusal): boolean {
  return user === "exporter" && what === "slowlog|get";
}

/**
 * The setting that lets the application listen to all that it was refused, as one line: several libraries subscribe to a pattern at their start, and
 * servers compare those with the rules letter by letter (ACLCheckChannelAgainstList).
 */
function missingChannels({ topology }: Case, recent: readonly Refusal[]): string | null {
  const { application } = topology.security;
  const refusals = recent.filter(({ reason, user }) => reason === "channel" && user === application.name);
  if (refusals.length === 0) return null;
  const all = new Set([...application.channels, ...refusals.map(({ what }) => what)]);
  return `if ${application.name} may listen there, write security.application.channels: ${JSON.stringify([...all])} into vedette.yaml, then vedette up`;
}

function refusedOfLate(given: Case, { id, examined }: NodeCase): Symptom | null {
  const { now } = given;
  const recent = examined.refusals.filter((each) => within(each.time, REFUSALS_MS, now) && !isMeant(each));
  const [last] = recent;
  if (last === undefined) return null;
  const count = recent.reduce((sum, each) => sum + each.count, 0);
  const users = [...new Set(recent.map(({ user }) => user))];
  const what = last.reason === "auth" ? "a login" : `${last.what} (${last.reason})`;
  return symptom("LOGINS_REFUSED", "warning", id, {
    message: `${id} has refused ${count} ${count === 1 ? "request" : "requests"} of ${listed(users)} in the last hour; the last, ${agoOf(last.time, now)}, was ${what}${last.client === null ? "" : ` from ${last.client}`}`,
    action:
      missingChannels(given, recent) ??
      `give that client the right password or rule (vedette acl), then vedette connect ${id} -- ACL LOG RESET`,
    risk: "a client with an old password or too few rights fails, or somebody tries passwords",
    evidence: { refused: count, users: users.join(", "), reason: last.reason },
  });
}

/**
 * Does every node let in the same users, with the same rules? A client follows the master, and must be known there. Nodes are
 * compared with each other, and with the topology for anything that they grant beyond it.
 */
export function judgeUsers(given: Case): Symptom[] {
  const { topology, snapshot, nodes } = given;
  // While passwords are rotated nodes take turns; and each version has its own words for the same rules.
  const busy = snapshot.operation !== null || (snapshot.rotation ?? null) !== null;
  const versions = new Set(nodes.map(({ seen }) => `${seen.product} ${seen.version}`));
  if (topology.security.auth !== "acl" || busy) return [];
  const comparable = (node: NodeCase) => (versions.size > 1 ? [node] : nodes);
  const differing = nodes.flatMap((node) => usersDiffer({ ...given, nodes: comparable(node) }, node) ?? []);
  return [...differing, ...findUnmanagedUsers(given, versions.size > 1)];
}

/** Users outside the topology. `usersDiffer` already reports one that only a minority of nodes has, unless versions differ. */
function findUnmanagedUsers({ topology, snapshot, nodes }: Case, hasMixedVersions: boolean): Symptom[] {
  if (snapshot.oldWay != null) return []; // an access migration keeps the previous users on purpose
  const managed = new Set(["default", ...USERS.map((user) => userName(user, topology.security.application))]);
  const users = nodes.flatMap((node) =>
    (node.examined.users ?? []).filter(
      ({ name, excess }) =>
        !managed.has(name) && excess === undefined && (hasMixedVersions || !isAlone(nodes, node, name)),
    ),
  );
  if (users.length === 0) return [];
  const names = [...new Set(users.map(({ name }) => name))];
  const admins = names.filter((name) => users.some((user) => user.name === name && user.isAdmin === true));
  return [
    symptom("USER_UNMANAGED", admins.length > 0 ? "warning" : "info", null, {
      message: `the nodes have users that are not in vedette.yaml: ${listed(names)}${admins.length > 0 ? `; ${listed(admins)} may run administrative commands` : ""}`,
      action:
        "define your own users in redis.config.user; for any other, run ACL DELUSER and CONFIG REWRITE on every node, then vedette rotate password",
      risk: "such a user keeps its access when passwords are rotated",
      evidence: { users: names.join(", ") },
    }),
  ];
}

function usersDiffer({ topology, snapshot, nodes }: Case, node: NodeCase): Symptom | null {
  const { users, pendingUsers } = node.examined;
  if (users === null) return null;
  const ours = new Set(USERS.map((user) => userName(user, topology.security.application)));
  // A refused user has another password, and an access migration keeps the previous ones on purpose.
  const exceeding = users.filter(
    ({ name, refused, excess = [] }) =>
      excess.length > 0 && !refused && !pendingUsers.includes(name) && snapshot.oldWay == null,
  );
  const wrong = {
    unknown: missing(nodes, node, ours),
    refused: users
      .filter(({ refused, name }) => refused && !pendingUsers.includes(name))
      .map(({ name }) => name),
    open: open(users),
    unlike: unlike(nodes, node),
    exceeding: exceeding.map(({ name }) => name),
  };
  const names = Object.values(wrong).flat();
  if (names.length === 0) return null;
  const isDefined = (name: string) => ours.has(name) || name === "default" || wrong.exceeding.includes(name);
  const strangers = names.filter((name) => !isDefined(name));
  const mends = strangers.length < names.length;
  const severity = wrong.open.length + wrong.refused.length + exceeding.length > 0 ? "error" : "warning";
  return symptom("USERS_DIFFER", severity, node.id, {
    message: `${node.id} ${inWords(wrong, exceeding)}`,
    action: [
      ...(mends ? ["vedette doctor --fix"] : []),
      ...(strangers.length > 0
        ? [`have ${listed(strangers)} at every node or at none (ACL SETUSER, ACL DELUSER), with a password`]
        : []),
    ].join("; "),
    risk: "after a failover clients are refused, or may do what they should not",
    evidence: Object.fromEntries(Object.entries(wrong).map(([what, who]) => [what, who.join(", ")])),
    // Of nodes that differ in rules nobody can tell which is right, but all can be made so.
    remedy: mends
      ? { do: "set-users", nodes: wrong.unlike.length > 0 ? nodes.map(({ id }) => id) : [node.id] }
      : null,
  });
}

type Wrong = "unknown" | "refused" | "open" | "unlike";

function inWords(
  { unknown, refused, open, unlike }: Record<Wrong, string[]>,
  exceeding: readonly UserExamined[],
): string {
  const parts = [
    unknown.length > 0 ? `does not know ${listed(unknown)}` : null,
    refused.length > 0 ? `refuses ${listed(refused)}, with the password of vedette.yaml` : null,
    open.length > 0 ? `lets ${listed(open)} in without a password` : null,
    unlike.length > 0 ? `has other rules or passwords for ${listed(unlike)} than the other nodes` : null,
    ...exceeding.map(
      ({ name, excess = [] }) =>
        `grants ${name} more than vedette.yaml does (${excess.slice(0, 5).join(", ")}${excess.length > 5 ? ", ..." : ""})`,
    ),
  ];
  return parts.filter((part) => part !== null).join(", and ");
}

/** Users of the topology, and those that most other nodes know. */
function missing(nodes: readonly NodeCase[], node: NodeCase, ours: ReadonlySet<string>): string[] {
  const anywhere = nodes.flatMap(({ examined }) => examined.users ?? []).map(({ name }) => name);
  return [...new Set([...ours, ...anywhere])].filter(
    (name) => markAt(node, name) === undefined && (ours.has(name) || isAlone(nodes, node, name)),
  );
}

/** Of `default` OPEN_TO_ALL tells. */
function open(users: readonly UserExamined[]): string[] {
  return users.filter((user) => user.open && user.name !== "default").map(({ name }) => name);
}

function unlike(nodes: readonly NodeCase[], node: NodeCase): string[] {
  const closed = node.examined.users?.filter((user) => !user.open && !user.refused) ?? [];
  return closed.map(({ name }) => name).filter((name) => isAlone(nodes, node, name));
}

/** Whether most others that do not refuse this user have it in another way, or not at all; of two nobody can tell which is right. */
function isAlone(nodes: readonly NodeCase[], node: NodeCase, name: string): boolean {
  const others = nodes.filter(({ id, examined }) => {
    const user = examined.users?.find((each) => each.name === name);
    return id !== node.id && examined.users !== null && user?.refused !== true;
  });
  const unlike = others.filter((other) => markAt(other, name) !== markAt(node, name));
  return unlike.length * 2 > others.length;
}

function markAt({ examined }: NodeCase, name: string): string | undefined {
  return examined.users?.find((user) => user.name === name)?.mark;
}
