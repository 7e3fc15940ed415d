import prettyBytes from "pretty-bytes";
import type { Finding } from "../finding.ts";
import { masterOf, symptom, type Case, type NodeCase, type Symptom, type Cause } from "./diagnosis.ts";
import { spanOf, within, timesLogged } from "./ages.ts";
import { HOUR_MS, showBytes } from "../../topology/units.ts";

/** An interruption that a backlog should bridge: a restart of a replica, or of a switch. Seconds. */
const BRIDGE_S = { warn: 10, advise: 60 };

export function judgeReplication(given: Case): Symptom[] {
  return [backlog(given), ...deadAddresses(given), proxy(given), ...writesAtReplica(given)].filter(
    (each) => each !== null,
  );
}

/** Writes that a replica missed and that are no longer in the backlog cost a full copy. */
function backlog(given: Case): Symptom | null {
  const master = masterOf(given);
  if (master === null || given.topology.redis.nodes.length < 2) return null;
  const size = master.examined.figures["repl_backlog_size"] ?? 0;
  const rate = master.examined.rates?.written ?? 0;
  const holds = rate > 0 ? size / rate : Infinity;
  const lacked = timesLogged(master.examined.log, /for lack of backlog/i, HOUR_MS, given.now);
  if (size === 0 || (holds >= BRIDGE_S.advise && lacked === 0)) return null;
  const bridges = holds === Infinity ? "" : `, ${spanOf(holds * 1000)} of writes at ${prettyBytes(rate)}/s`;
  const copies =
    lacked === 0 ? "" : `; ${lacked} replicas needed a full copy in the last hour for lack of it`;
  const wanted = Math.max(size * 2, rate * BRIDGE_S.advise * 2);
  const severity = holds < BRIDGE_S.warn || lacked > 0 ? "warning" : "info";
  return symptom("BACKLOG_SMALL", severity, master.id, {
    message: `the backlog of ${master.id} holds ${showBytes(size)}${bridges}${copies}`,
    action: `set repl-backlog-size ${Math.ceil(wanted / 2 ** 20)}mb under redis.config in vedette.yaml, then vedette up (it counts as memory used: maxmemory must hold it, too)`,
    risk: "a replica that is away for longer copies the whole data set anew, at the cost of a fork and its network",
    evidence: { backlogBytes: size, writtenBytesPerSecond: Math.round(rate), fullCopies: lacked },
  });
}

function deadAddresses({ examination }: Case): Symptom[] {
  return examination.deadAddresses.map(({ host, port, node, reason }) =>
    symptom("ADDRESS_UNREACHABLE", "warning", node, {
      message: `the Sentinels send clients to ${host}:${port} for ${node}, which cannot be reached from here: ${reason}`,
      action:
        "vedette addresses; set announce in vedette.yaml to what clients can reach, or give them a natMap: vedette connect-info; for those that cannot: docs/proxy.md",
      risk: "clients on this machine find a master that they cannot connect to",
      evidence: { address: `${host}:${port}` },
    }),
  );
}

/** A proxy that hangs, or that knows too few Sentinels. Without a master it is right to lead nowhere. */
function proxy(given: Case): Symptom | null {
  const seen = given.snapshot.companions.find(({ kind }) => kind === "proxy");
  if (seen === undefined || given.examination.proxyLeads !== false || masterOf(given) === null) return null;
  return symptom("PROXY_LEADS_NOWHERE", "error", seen.node, {
    message: `${seen.node} runs at ${seen.url}, and leads nobody to the master`,
    action: `fix what else is found here; then kill -9 ${seen.pid ?? "its process"}, which the steward starts anew; vedette logs ${seen.node}`,
    risk: "clients that know the proxy alone reach nothing",
  });
}

/** Clients by their addresses. */
const MOST_NAMED = 3;

/** A client that goes on writing to a node that is no master does not ask the Sentinels, or holds on to a connection. */
function writesAtReplica({ nodes }: Case): Symptom[] {
  return nodes
    .filter(({ seen, examined: { rates } }) => seen.role === "replica" && (rates?.readOnlyErrors ?? 0) > 0)
    .map(({ id, examined: { rates, astray } }) =>
      symptom("WRITES_AT_REPLICA", "warning", id, {
        message: `clients write to ${id}, which is a replica and refuses (${perSecond(rates?.readOnlyErrors)} READONLY errors a second)${named(astray)}`,
        action:
          "have them ask the Sentinels for the master, and connect anew on READONLY: vedette connect-info",
        risk: "these clients have not written since the last failover, and will not by themselves",
        evidence: { readOnlyErrorsPerSecond: perSecond(rates?.readOnlyErrors) },
      }),
    );
}

function named(clients: readonly string[]): string {
  const more = clients.length - MOST_NAMED;
  const some = clients.slice(0, MOST_NAMED).join(", ");
  return some === "" ? "" : `: ${some}${more > 0 ? ` and ${more} more` : ""}`;
}

function perSecond(rate = 0): string {
  return rate >= 10 ? String(Math.round(rate)) : rate.toFixed(1);
}

/** The cause of a lag, as far as figures tell; "" when they do not. */
export function lagCause(given: Case, { node }: Finding): string {
  const own = given.examination.nodes.find((each) => each.node === node);
  if (own === undefined) return "";
  const busy = own.slow.find(({ time, ms }) => ms >= 1000 && within(time, 120_000, given.now));
  if (busy !== undefined)
    return `; it was busy with ${busy.command} for ${spanOf(busy.ms)}, during which it read nothing`;
  const host = given.topology.redis.nodes.find(({ id }) => id === node)?.host;
  const buffers = masterOf(given)?.examined.replicaBuffers.filter((each) => each.host === host) ?? [];
  const waiting = Math.max(0, ...buffers.map(({ bytes }) => bytes));
  if (waiting > 2 ** 20)
    return `; ${prettyBytes(waiting)} wait at the master for a replica on ${host ?? "its host"}: it reads more slowly than clients write, or the network is slower`;
  if ((own.figures["aof_delayed_fsync"] ?? 0) > 0)
    return `; its disk is slow (${own.figures["aof_delayed_fsync"] ?? 0} delayed fsyncs since its start)`;
  return "";
}

/** Replicas that copy for ever; in place of REPLICA_SYNCING and REPLICA_LINK_DOWN. */
export function judgeCopies(given: Case): Symptom[] {
  return given.nodes
    .filter(({ seen }) => seen.role === "replica" && (seen.link === "down" || seen.link === "sync"))
    .flatMap((node) => syncLoop(given, node) ?? []);
}

/** The cause that a closer look finds for a replica without a link, beside its own log. */
export function linkCause(given: Case, { node }: Finding): Cause {
  const replica = given.nodes.find(({ id }) => id === node);
  if (replica === undefined) return {};
  const { unknownMaster, masterLogin, settings } = replica.examined;
  // Redis logs `Unable to connect to MASTER: Success` then: the errors of name servers are no errno.
  if (unknownMaster !== null) return { cause: `; the host name ${unknownMaster} is not known here` };
  if (masterLogin === false)
    return {
      cause: "; its login (masteruser, masterauth) is not the cluster's",
      remedy: { do: "use-passwords", node: replica.id },
    };
  const wanted = given.topology.security.tls === null ? "no" : "yes";
  const is = settings["tls-replication"] ?? "no";
  if (is === wanted) return {};
  return {
    cause: `; tls-replication is ${is}, expected ${wanted}`,
    remedy: { do: "set-config", node: replica.id, settings: [["tls-replication", wanted]] },
  };
}

const LIMIT_LINE = /overcoming of output buffer limits/i;

/** The copy takes so long that the writes meanwhile do not fit: the master closes the link and it begins anew. */
function syncLoop(given: Case, node: NodeCase): Symptom | null {
  const master = masterOf(given);
  if (master === null) return null;
  const closed = master.examined.log.filter(
    ({ time, message }) =>
      LIMIT_LINE.test(message) && / flags=S/.test(message) && within(time, 600_000, given.now),
  );
  if (closed.length === 0) return null;
  const limit = master.examined.settings["client-output-buffer-limit"] ?? "";
  const replicas = /slave (\d+ \d+ \d+)/.exec(limit)?.[1] ?? limit;
  return symptom("SYNC_LOOP", "error", node.id, {
    message: `${node.id} never gets its copy finished: ${master.id} closed it ${closed.length} times in 10 min since writes outgrew client-output-buffer-limit (replica ${replicas})`,
    action:
      "raise client-output-buffer-limit for replicas in vedette.yaml (such as replica 512mb 256mb 120), then vedette up",
    risk: "it is never in sync, and each try costs the master a fork and the network a whole copy",
    evidence: { closed: closed.length, "client-output-buffer-limit": limit },
  });
}
