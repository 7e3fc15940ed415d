import { programName } from "../../render/start-facts.ts";
import { shellWord } from "../../render/shell-word.ts";
import { INSIDE_DATA, INSIDE_NODE } from "../../topology/container-view.ts";
import { containerName } from "../../topology/docker.ts";
import { settingOf, type RedisNode, type Topology } from "../../topology/model.ts";
import { replaceable } from "../replaceable.ts";
import type { RedisSeen, SentinelSeen } from "../snapshot.ts";
import { troubleOf, isFull, NOT_YET } from "../trouble.ts";
import { configured, type View } from "../view.ts";

/** The cure for a node that has ended and said why; null when its words do not tell. */
export function cureOf(view: View, { node, port, complaints }: RedisSeen | SentinelSeen): string | null {
  switch (troubleOf(complaints.end)) {
    case "newer data":
    case "missing module":
    case "few databases":
      return readAgain(view, complaints.end ?? "");
    case "damaged data":
      return rebuild(view, node, complaints.end ?? "");
    case "taken port":
      return `stop whoever listens at port ${port}, then vedette up`;
    case "full disk":
      return `free disk space, then vedette start ${node}`;
    case "closed file":
      return `let the user that runs ${node} have access to it, then vedette start ${node}`;
    case "wrong configuration":
      return `fix what vedette validate names, or the line in ${ownConf(view, node)} itself, then vedette start ${node}`;
    default:
      return null;
  }
}

/** The cure for a replica without a link. */
export function cureOfLink(node: string, master: string, complaint: string | undefined): string | null {
  if (troubleOf(complaint) === "wrong password")
    return `vedette restart ${node}, which has it log in with the password of vedette.yaml`;
  // A master that cannot write answers everybody so, its replicas too.
  const itsMasters = /\b(?:from master|MASTER aborted|MISCONF)\b/.test(complaint ?? "");
  const concerned = itsMasters ? master : node;
  return (
    cureOfFiles(concerned, complaint) ??
    cureOfWay(node, master, complaint ?? "") ??
    (itsMasters ? `vedette logs ${master}` : null)
  );
}

/** The obstacle between a replica and its master, by the words of replication.c. */
function cureOfWay(node: string, master: string, complaint: string): string | null {
  if (/DENIED|protected mode/i.test(complaint))
    return "security: on in vedette.yaml, then vedette restart --all-at-once: without a password a node lets in its own machine alone";
  if (/\bSSL\b|certificate/i.test(complaint))
    return "vedette certs show; vedette certs renew where one has run out or is not trusted";
  if (
    /refused|time(?:d |)out|no route|unreachable|host is down|reset by peer|assign requested/i.test(complaint)
  )
    return `see what keeps ${node} from ${master} (a firewall, a route, a wrong address): vedette addresses`;
  return null;
}

/** The cure for a node that runs and cannot write its files. */
export function cureOfFiles(node: string, complaint: string | undefined): string | null {
  const again = `then vedette connect ${node} -- BGSAVE`; // by itself it tries at the next `save` line that is due
  switch (troubleOf(complaint)) {
    case "full disk":
      return `free disk space where ${node} keeps its data, ${again}`;
    case "closed file":
      return `let the user that runs ${node} write there, ${again}`;
    default:
      return null;
  }
}

/** Data that is whole, and that this server cannot read: nothing of it may be replaced. */
function readAgain({ topology }: View, words: string): string {
  const again = "then vedette up: the data is well";
  const [, module] = /(?:module|module type) '([^']+)'/.exec(words) ?? [];
  if (troubleOf(words) === "missing module")
    return `load the module that has ${module ?? "its data"} again (loadmodule under redis.config), ${again}`;
  if (troubleOf(words) === "few databases")
    return `set redis.config.databases to as many as there were, ${again}`;
  const [, command] = /^Unknown command '([^']*)'/.exec(words) ?? [];
  const newer =
    topology.runtime === "local"
      ? "install the newer Redis again"
      : "set docker.images.redis to the newer Redis";
  return command === undefined
    ? `${newer} that has written its data, ${again}`
    : `${newer}, or load the module, that knows ${command}, ${again}`;
}

/** From another node if there is one, since that loses nothing. */
function rebuild(view: View, id: string, words: string): string | null {
  const { topology, snapshot, master, masterUp } = view;
  const node = configured(view, id);
  if (node === null) return null;
  const reinit = `vedette reinit ${id}`;
  const alone = topology.redis.nodes.length === 1;
  if (!alone && master?.node !== id) return masterUp ? reinit : `once there is a master again: ${reinit}`;
  if (!alone && replaceable(topology, snapshot, id))
    return `vedette status --watch; once another node is master: ${reinit}`;
  return mendFiles(view, node, words);
}

/**
 * An append-only file begins with an RDB, its base, of which nothing can be cut off. Whatever is changed is set aside before:
 * it may be all that there is.
 */
function mendFiles({ topology }: View, node: RedisNode, words: string): string {
  const place = topology.runtime === "local" ? node.dataDir : INSIDE_DATA;
  // A pod whose server does not start has no container in which to type.
  if (topology.runtime === "kubernetes" || !node.appendOnly || /\bRDB\b|base/.test(words))
    return `vedette restore latest, which keeps the damaged data aside; without a backup copy ${place} before you try to fix it`;
  const dir = `${place}/${settingOf(node, "appenddirname") ?? "appendonlydir"}`;
  const manifest = `${dir}/${settingOf(node, "appendfilename") ?? "appendonly.aof"}.manifest`;
  // The manifest comes first because older checkers mistake an increment with a key such as "file:1" for a manifest.
  const fallback =
    "if it rejects the base file, as Valkey 9.1 does, pass it the last file that the manifest lists instead";
  return `${checkAof(topology, node, dir, manifest)}, which cuts off what cannot be read (${fallback}), then vedette start ${node.id}`;
}

function checkAof(topology: Topology, node: RedisNode, dir: string, manifest: string): string {
  const { engine, images } = topology.docker;
  const docker = topology.runtime === "docker";
  const program = docker ? programName(engine, "redis-check-aof") : "redis-check-aof";
  const mend = `cp -a ${shellWord(dir)} ${shellWord(`${dir}.damaged`)} && ${program} --fix ${shellWord(manifest)}`;
  if (!docker) return mend;
  const container = containerName(topology.name, node.id);
  return `docker run --rm -it --volumes-from ${container} ${images.redis} sh -c ${shellWord(mend)}`;
}

/** The configuration that the server reads and rewrites. */
function ownConf({ topology }: View, id: string): string {
  const kind = topology.sentinel.nodes.some((node) => node.id === id) ? "sentinel" : "redis";
  return topology.runtime === "local"
    ? `${topology.stateDir}/${kind}/${id}/${kind}.conf`
    : `${INSIDE_NODE}/${kind}.conf of its container`;
}

/** A reason as the end of a sentence, where there is one. */
export function because(reason: string | null | undefined): string {
  return reason == null ? "" : `: ${reason}`;
}

/** The command that brings missing Sentinels back. */
export function cureOfQuorum({ snapshot }: View): string {
  const hung = snapshot.sentinels.filter(hangs).map(({ node }) => node);
  return hung.length === 0 ? "vedette up" : hung.map((id) => `vedette restart ${id}`).join(", then ");
}

function hangs(sentinel: SentinelSeen): boolean {
  const { up, pid, authError, reason } = sentinel;
  return !up && pid !== null && !authError && !isFull(sentinel) && reason !== NOT_YET;
}

/** The way out for a node that safe start holds back. To start it does nothing: its process is there. */
export function cureOfWaiting(view: View, { node, reason }: RedisSeen): string {
  const { quorum } = view.snapshot;
  if (quorum.reachable < quorum.needed)
    return `${cureOfQuorum(view)}: it goes on by itself once the Sentinels answer`;
  // Beside a living master a forced one would be a second. A failover gives the Sentinels an epoch that every node trusts.
  if (view.masterUp) return "vedette sentinel-status; if waiting does not end: vedette switchover";
  // As master it would empty all others.
  const forced = /data directory is empty/.test(reason ?? "")
    ? "vedette up --force-master NODE, with the node that has the data"
    : `if ${node} holds the data that you want: vedette start ${node} --force-master`;
  return `vedette sentinel-status; if waiting does not end, ${forced}`;
}
