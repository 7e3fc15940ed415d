import type { NodeId } from "../../topology/model.ts";
import { evictionPolicy } from "../judge/nodes.ts";
import { within } from "./ages.ts";
import { symptom, type Case, type NodeCase, type Symptom } from "./diagnosis.ts";
import { formatSize, HOUR_MS, showBytes } from "../../topology/units.ts";

/** Of the machine's memory, for all nodes on it together: the rest is for forks, buffers and the system. */
const SHARE = 0.8;
const FRAGMENTED = { ratio: 1.4, bytes: 32 * 2 ** 20 };

export function judgeMemory(given: Case): Symptom[] {
  return [
    overcommitted(given),
    ...unlimited(given),
    ...given.nodes.map(fragmented),
    ...evicting(given),
    ...given.nodes.map((node) => endedClients(given, node)),
  ].filter((each) => each !== null);
}

function overcommitted({ nodes, examination }: Case): Symptom | null {
  const { memoryBytes } = examination.host;
  const sum = nodes.reduce((total, { seen }) => total + (seen.maxMemoryBytes || (seen.memoryBytes ?? 0)), 0);
  if (memoryBytes === null || sum <= SHARE * memoryBytes) return null;
  const fits = Math.floor((SHARE * memoryBytes) / Math.max(1, nodes.length) / 2 ** 20);
  return symptom("MEMORY_OVERCOMMITTED", "warning", null, {
    message: `the nodes on this machine may use ${showBytes(sum)} (maxmemory), and it has ${showBytes(memoryBytes)}: beyond ${SHARE * 100} % there is no room for forks and buffers`,
    action: `set maxmemory to ${fits}mb or less under redis.config in vedette.yaml, then vedette up`,
    risk: "the kernel kills a node when memory runs out, most likely during a save or a full copy",
    evidence: { maxmemorySumBytes: sum, machineBytes: memoryBytes },
  });
}

function unlimited({ nodes }: Case): Symptom[] {
  return nodes
    .filter(({ seen }) => seen.maxMemoryBytes === 0)
    .map(({ id }) =>
      symptom("MEMORY_OVERCOMMITTED", "info", id, {
        message: `${id} has no maxmemory: it grows until the machine has none left`,
        action: "set maxmemory under redis.config in vedette.yaml, then vedette up",
        risk: "the kernel kills it in place of a refused write",
        evidence: { maxmemory: 0 },
      }),
    );
}

/** Figures of the allocator alone: the ratio to rss says much of a small or swapped process and little of this. */
function fragmented({ id, seen, examined: { figures } }: NodeCase): Symptom | null {
  const ratio = figures["allocator_frag_ratio"] ?? 0;
  const wasted = figures["allocator_frag_bytes"] ?? 0;
  if (ratio < FRAGMENTED.ratio || wasted < FRAGMENTED.bytes) return null;
  const first = seen.role === "master" ? "vedette switchover, then " : "";
  return symptom("FRAGMENTED", "warning", id, {
    message: `${id} holds ${showBytes(wasted)} of memory that it cannot use (fragmentation ${ratio}): what was freed lies between what is in use`,
    action: `${first}vedette restart ${id}; where it comes back: activedefrag yes under redis.config (its build must have jemalloc of its own)`,
    risk: "it takes more of the machine than maxmemory says",
    evidence: { allocatorFragRatio: ratio, allocatorFragBytes: wasted },
  });
}

/** evictClients of Redis writes down whom it ends. What the present limit would let through is settled. */
function endedClients({ now }: Case, { id, examined: { log, settings, figures } }: NodeCase): Symptom | null {
  const limit = clientLimit(settings);
  const full = (figures["mem_clients_normal"] ?? 0) > SHARE * limit;
  const ended = log.flatMap(({ time, message }) => {
    const [, from = "", taken, user = ""] =
      /^Evicting client: .*\baddr=(\S+) .*\btot-mem=(\d+).* user=(\S+)/.exec(message) ?? [];
    const counts = taken !== undefined && within(time, HOUR_MS, now) && (full || Number(taken) > limit);
    return counts ? [{ from, user, taken: Number(taken) }] : [];
  });
  const [greediest] = ended.toSorted((one, other) => other.taken - one.taken);
  if (greediest === undefined) return null;
  const { from, user, taken } = greediest;
  return symptom("CLIENTS_ENDED", "warning", id, {
    message: `${id} has ended ${ended.length} ${ended.length === 1 ? "client" : "clients"} in the last hour: together they may take ${showBytes(limit)} (maxmemory-clients), and ${user} from ${from} took ${showBytes(taken)}`,
    action:
      "where it may: raise maxmemory-clients under redis.config in vedette.yaml (such as 50%), then vedette up",
    risk: "values and replies of that size fail, each time with a connection that closes",
    evidence: { ended: ended.length, limitBytes: limit, greediestBytes: taken },
  });
}

/** Bytes. */
function clientLimit({ maxmemory, "maxmemory-clients": clients = "0" }: Record<string, string>): number {
  const share = /^(\d+)%$/.exec(clients)?.[1];
  const limit = share === undefined ? Number(clients) : (Number(share) / 100) * Number(maxmemory);
  return limit > 0 ? limit : Infinity;
}

/** The default backlog takes at most a quarter of `maxmemory`. Above this share it is a likely reason for a full node. */
const LARGE_BACKLOG_SHARE = 1 / 3;

/** Returns the end of a message about a full node if its replication backlog takes much of `maxmemory`, otherwise "". */
export function describeLargeBacklog({ nodes }: Case, id: NodeId | null): string {
  const node = nodes.find((each) => each.id === id);
  const backlog = node?.examined.figures["mem_replication_backlog"] ?? 0;
  const maxMemory = node?.seen.maxMemoryBytes ?? 0;
  if (maxMemory === 0 || backlog <= LARGE_BACKLOG_SHARE * maxMemory) return "";
  return `; the replication backlog takes ${showBytes(backlog)} of that memory, so lower repl-backlog-size to ${formatSize(Math.floor(maxMemory / 4))} or less`;
}

function evicting(given: Case): Symptom[] {
  const { nodes, view } = given;
  return nodes
    .filter(({ seen, examined: { rates } }) => seen.role === "master" && (rates?.evicted ?? 0) > 0)
    .map(({ id, seen, examined: { rates } }): Symptom => {
      const policy = evictionPolicy(view, id);
      const severity = policy.startsWith("allkeys-") ? "info" : "warning";
      return symptom("EVICTING", severity, id, {
        message: `${id} drops ${Math.ceil(rates?.evicted ?? 0)} keys a second to stay below maxmemory ${showBytes(seen.maxMemoryBytes ?? 0)} (${policy})${describeLargeBacklog(given, id)}`,
        action:
          "raise maxmemory under redis.config in vedette.yaml, then vedette up; for data that you must keep: profile: store",
        risk: "keys vanish without an error, on all nodes",
        evidence: { evictedPerSecond: Math.ceil(rates?.evicted ?? 0), policy },
      });
    });
}
