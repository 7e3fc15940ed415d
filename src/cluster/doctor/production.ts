import { allNodes, majority, type ClusterNode, type Topology } from "../../topology/model.ts";
import { waysOf } from "../../topology/monitoring.ts";
import type { Examination, NodeAccess } from "./examination.ts";
import type { Snapshot } from "../snapshot.ts";
import { listed } from "../view.ts";
import { agoOf, spanOf, within } from "./ages.ts";
import { checkVersions } from "./versions.ts";

/** When what a person should try was last tried with success: wall clock ms, null for never. */
export interface Tried {
  failover: number | null;
  restore: number | null;
}

/** One item of the checklist. `unseen`: only its owner can tell. */
export interface ChecklistItem {
  /** A stable name, for scripts. */
  item: string;
  title: string;
  result: "pass" | "fail" | "unseen";
  /** The observed state. */
  seen: string;
  /** The change that makes it pass, or how to check it; empty when it passed. */
  how: string;
}

/** A trial that is older proves little of what runs today: ms. */
const TRIAL_MS = 90 * 86_400_000;

type Judged = Pick<ChecklistItem, "result" | "seen" | "how">;
interface Given {
  topology: Topology;
  snapshot: Snapshot;
  examination: Examination;
  tried: Tried;
}

/** The High Availability Checklist, and what a Sentinel group needs beside it, as far as one can see from here. */
export function productionChecklist(given: Given): ChecklistItem[] {
  const silent = given.examination.nodes.length === 0;
  return ITEMS.map(([item, title, judge]) => ({
    item,
    title,
    ...(silent && AT_NODES.has(item) ? NO_ANSWER : judge(given)),
  }));
}

/** The checklist items that only nodes can answer. */
const AT_NODES: ReadonlySet<string> = new Set(["limits", "pooling", "writes", "memory", "versions"]);
const NO_ANSWER: Judged = { result: "unseen", seen: "no node answers", how: "vedette up" };

const ITEMS: readonly (readonly [item: string, title: string, judge: (given: Given) => Judged])[] = [
  ["authentication", "Redis authentication is on", authentication],
  ["encryption", "TLS encrypts what is said", encryption],
  ["versions", "Servers have known security fixes", checkSecurityFixes],
  ["alerts", "Alerts reach somebody", alerts],
  ["backups", "Backups are made by a schedule", backups],
  ["failover-tested", "A failover has been tried", failoverTested],
  ["runbooks", "There are runbooks for incidents", runbooks],
  ["limits", "Resources have limits", limits],
  ["application-overload", "An overloading application is contained", checkOverloadPolicy],
  ["logs", "Logs are collected elsewhere", logs],
  ["pooling", "Clients use a connection pool", pooling],
  ["restore-tested", "A restore has been tried", restoreTested],
  ["machines", "One machine may die", machines],
  ["writes", "Acknowledged writes survive a partition", writes],
  ["memory", "No key is dropped when memory is full", memory],
];

function pass(seen: string): Judged {
  return { result: "pass", seen, how: "" };
}

function fail(seen: string, how: string): Judged {
  return { result: "fail", seen, how };
}

const FINISH_MIGRATION = "update the clients (vedette connect-info), then vedette up --finish";
const APPLY_SECURITY = "vedette up applies vedette.yaml; vedette doctor reports nodes that differ from it";

/** A security check cannot pass for a node that did not answer. Null if all answered. */
function failIfUnanswered({ topology, examination: { access } }: Given): Judged | null {
  const unanswered = allNodes(topology)
    .map(({ id }) => id)
    .filter((id) => !access.nodes.some(({ node }) => node === id));
  if (unanswered.length === 0) return null;
  return fail(`cannot tell: ${listed(unanswered)} did not answer`, "vedette status, then vedette up");
}

/** Names the nodes, or all of them in short. */
function describeNodes(nodes: readonly NodeAccess[], topology: Topology): string {
  return nodes.length === allNodes(topology).length ? "all nodes" : listed(nodes.map(({ node }) => node));
}

function authentication(given: Given): Judged {
  const { topology, snapshot, examination } = given;
  const hasLegacyUsers = snapshot.oldWay?.hasUsers === true;
  const apply = hasLegacyUsers ? FINISH_MIGRATION : APPLY_SECURITY;
  const how =
    topology.security.auth === "acl"
      ? apply
      : "security.auth: acl in vedette.yaml, then vedette up: clients go on as before until they are told";
  const { nodes } = examination.access;
  const open = nodes.filter(({ enabledUsers }) => enabledUsers.some(({ needsPassword }) => !needsPassword));
  if (open.length > 0) return fail(`passwordless access is allowed on ${describeNodes(open, topology)}`, how);
  const shared = nodes.filter(({ enabledUsers }) => enabledUsers.some(({ name }) => name === "default"));
  if (shared.length > 0)
    return fail(`the shared default user is enabled on ${describeNodes(shared, topology)}`, how);
  if (hasLegacyUsers) return fail("previous users or passwords are still valid", FINISH_MIGRATION);
  return failIfUnanswered(given) ?? pass("every node and Sentinel requires an ACL user with a password");
}

function encryption(given: Given): Judged {
  const { topology, snapshot, examination } = given;
  const plaintext = examination.access.nodes.filter(({ acceptsPlaintext }) => acceptsPlaintext);
  if (plaintext.length > 0)
    return fail(
      `plaintext is accepted on ${describeNodes(plaintext, topology)}`,
      topology.security.tls === null
        ? "security.tls: on in vedette.yaml, then vedette up; see docs/security.md for the migration"
        : APPLY_SECURITY,
    );
  if (snapshot.oldWay?.doors.some(({ plain }) => plain))
    return fail("the previous ports still accept plaintext", FINISH_MIGRATION);
  if (examination.access.proxyAcceptsPlaintext) return fail("the proxy accepts plaintext", FINISH_MIGRATION);
  return failIfUnanswered(given) ?? pass("nodes and Sentinels speak TLS");
}

function checkSecurityFixes(given: Given): Judged {
  const found = checkVersions(given);
  const outdated = found.find(({ code }) => code === "VERSION_OUTDATED");
  if (outdated !== undefined) return fail(outdated.message, outdated.action);
  const [unverified] = found;
  return unverified === undefined
    ? pass("every server that answers has at least the minimum version of its release line")
    : { result: "unseen", seen: unverified.message, how: unverified.action };
}

function alerts({ topology, snapshot }: Given): Judged {
  const { monitoring } = topology;
  const runs = (kind: string) =>
    snapshot.companions.some((each) => each.kind === kind && each.state === "running");
  if (monitoring === null || !runs("prometheus"))
    return fail("no Prometheus watches the cluster", "monitoring in vedette.yaml, then vedette up");
  const { alertmanager } = monitoring;
  if (alertmanager === null || waysOf(alertmanager).length === 0)
    return fail(
      "alerts fire in Prometheus, and nobody is told",
      "monitoring.alertmanager with a webhook, email or slack",
    );
  return runs("alertmanager")
    ? pass("Alertmanager runs and has a receiver")
    : fail("Alertmanager does not run", "vedette up");
}

function backups({ topology, examination: { backups: found, examinedAt } }: Given): Judged {
  if (topology.backup.schedule === null)
    return fail("there is no schedule", 'backup.schedule: "0 2 * * *" in vedette.yaml, then vedette up');
  if ("failed" in found)
    return fail(`the backups cannot be asked for: ${found.failed}`, "vedette backup list");
  const { newestGood, expectedEveryMs } = found;
  if (newestGood === null) return fail("no backup has been proven good", "vedette backup");
  if (expectedEveryMs !== null && examinedAt - newestGood.time > 2 * expectedEveryMs)
    return fail(
      `the newest good one is from ${agoOf(newestGood.time, examinedAt)}`,
      "vedette logs steward, then vedette backup",
    );
  return pass(
    `every ${spanOf(expectedEveryMs ?? 0)}, the newest good one from ${agoOf(newestGood.time, examinedAt)}`,
  );
}

function failoverTested({ tried, examination }: Given): Judged {
  return trial(
    tried.failover,
    examination.examinedAt,
    "vedette test-failover, or vedette drill all --sandbox",
  );
}

function restoreTested({ tried, examination }: Given): Judged {
  return trial(
    tried.restore,
    examination.examinedAt,
    'vedette drill restore --sandbox; backup.drill: "0 3 1 * *" does it monthly',
  );
}

function trial(time: number | null, now: number, how: string): Judged {
  if (time === null) return fail("never, as far as the history goes", how);
  const seen = `${agoOf(time, now)}, with success`;
  return within(time, TRIAL_MS, now) ? pass(seen) : fail(seen, how);
}

function runbooks({ topology }: Given): Judged {
  const { monitoring } = topology;
  if (monitoring === null)
    return fail("no alert links to one", "monitoring in vedette.yaml, then vedette up");
  return pass(`each alert links to its page under ${monitoring.runbooks}`);
}

function limits({ topology, examination }: Given): Judged {
  const open = examination.nodes
    .filter(({ settings }) => settings["maxmemory"] === "0")
    .map(({ node }) => node);
  if (open.length > 0)
    return fail(
      `${open.join(", ")} may take all memory`,
      "maxmemory under redis.config in vedette.yaml, then vedette up",
    );
  const { docker, runtime } = topology;
  if (runtime === "docker" && (docker.memoryBytes === null || docker.cpus === null))
    return fail(
      "maxmemory is set, but containers have no limits",
      "docker.memory and docker.cpus in vedette.yaml, then vedette up",
    );
  return pass(
    runtime === "docker" ? "maxmemory, and the containers' memory and processors" : "maxmemory is set",
  );
}

/** Reporting without acting is a valid choice, so the default does not fail the checklist. */
function checkOverloadPolicy({ topology: { supervise, security } }: Given): Judged {
  if (!supervise.restrictApplication)
    return {
      result: "unseen",
      seen: "the supervisor only reports it; an outage lasts until an operator stops the client",
      how: "make sure that an operator responds to alerts, or set supervise.restrictApplication: on (docs/security.md)",
    };
  return security.auth === "acl"
    ? pass("the supervisor restricts it (supervise.restrictApplication: on)")
    : fail(
        "supervise.restrictApplication is on, but without ACL users the supervisor can only flush scripts",
        "security.auth: acl in vedette.yaml, then vedette up",
      );
}

function logs({ topology }: Given): Judged {
  const where =
    topology.runtime === "docker" ? "the containers' logs" : `the files in ${topology.stateDir}/log`;
  return {
    result: "unseen",
    seen: "they are rotated, and kept on this machine",
    how: `have your collector read ${where}`,
  };
}

function pooling({ examination }: Given): Judged {
  const rates = examination.nodes.map(({ rates: seen }) => seen?.connections ?? 0);
  const most = Math.round(Math.max(0, ...rates));
  const seen = `${most} new connections a second at most, in the second that was looked at`;
  return most < 20 ? pass(seen) : fail(seen, "keep connections open in the client: vedette connect-info");
}

function machines({ topology, snapshot }: Given): Judged {
  if (topology.runtime !== "kubernetes")
    return fail(
      "all nodes are on this machine",
      "run replicas and Sentinels on at least three machines (runtime: kubernetes); until then backups must lie on another one (backup.s3)",
    );
  const of = ({ id }: ClusterNode) => snapshot.machines?.get(id);
  const all = new Set(allNodes(topology).flatMap((node) => of(node) ?? []));
  const beside = (machine: string, nodes: readonly ClusterNode[]) =>
    nodes.filter((node) => (of(node) ?? machine) !== machine).length;
  const needed = [...all].find(
    (each) =>
      beside(each, topology.redis.nodes) === 0 || beside(each, topology.sentinel.nodes) < majority(topology),
  );
  return all.size > 0 && needed === undefined
    ? pass(`nodes and Sentinels are on ${all.size} machines`)
    : fail(
        `without ${needed ?? "a machine"} no data node is left, or no majority of the Sentinels`,
        "have three machines; vedette status says who is to move",
      );
}

function writes({ topology, examination }: Given): Judged {
  const isConfigured = topology.redis.nodes.every(({ minReplicas }) => minReplicas.toWrite > 0);
  if (
    isConfigured &&
    examination.nodes.every(({ settings }) => Number(settings["min-replicas-to-write"]) > 0)
  )
    return pass(`durability: ${topology.durability}; a master without replicas refuses writes`);
  return fail(
    `a master that is cut off goes on taking writes${topology.runtime === "kubernetes" ? " for some seconds" : ""}`,
    "durability: fenced (or confirmed) in vedette.yaml, then vedette up",
  );
}

function memory({ examination }: Given): Judged {
  const policies = new Set(
    examination.nodes.map(({ settings }) => settings["maxmemory-policy"] ?? "unknown"),
  );
  const seen = `maxmemory-policy ${[...policies].join(", ") || "unknown"}`;
  const keeps = [...policies].every((policy) => policy === "noeviction" || policy.startsWith("volatile-"));
  return keeps && policies.size > 0
    ? pass(seen)
    : fail(seen, "profile: store in vedette.yaml, then vedette up; right as it is for a cache");
}

export function isReady(items: readonly ChecklistItem[]): boolean {
  return items.every(({ result }) => result !== "fail");
}

export function checklistJson(cluster: string, items: readonly ChecklistItem[]) {
  return { schema: 1, cluster, ready: isReady(items), items };
}
