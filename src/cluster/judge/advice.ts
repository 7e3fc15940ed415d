import { formatRelease } from "../compatibility.ts";
import { finding, type Finding } from "../finding.ts";
import { majority, keepsNothing } from "../../topology/model.ts";
import { pauseSentence } from "../pause.ts";
import { listed, type View } from "../view.ts";
import { evictionPolicy } from "./nodes.ts";

/** Findings about states that are as configured and still worth knowing. Only the steward and a mix of versions are more than advice. */
export function judgeCluster(view: View): Finding[] {
  return [
    stewardDown(view),
    paused(view),
    versionMix(view),
    oneHost(view),
    sentinelsTogether(view),
    nodesTogether(view),
    fewSentinels(view),
    noReplicas(view),
    eviction(view),
    persistenceOff(view),
  ].filter((each) => each !== null);
}

function stewardDown({ snapshot }: View): Finding | null {
  if (snapshot.steward.running) return null;
  return finding("STEWARD_DOWN", "warning", null, {
    message:
      "Vedette's supervisor (steward) is not running: nobody restarts a node that dies, and failover takes Sentinel's own pace",
    action: "vedette up",
  });
}

/** Somebody asked for it and it ends by itself: no reason to fail a health check in the middle of maintenance. */
function paused({ snapshot: { pause, observedAt } }: View): Finding | null {
  if (pause === null) return null;
  return finding("PAUSED", "info", null, {
    message: `${pauseSentence(pause, observedAt)}; until then nobody is promoted and nothing is restarted`,
    action: "vedette resume, as soon as you are done",
  });
}

/** A replica that is older than its master may not be able to read what it sends. */
function versionMix({ snapshot }: View): Finding | null {
  const byVersion = new Map<string, string[]>();
  for (const { node, product, version } of snapshot.nodes) {
    const release = formatRelease({ product, version });
    if (version !== null) byVersion.set(release, [...(byVersion.get(release) ?? []), node]);
  }
  if (byVersion.size < 2) return null;
  const groups = [...byVersion].map(([version, nodes]) => `${version} on ${listed(nodes)}`);
  return finding("VERSION_MIX", "warning", null, {
    message: `the nodes run different versions: ${groups.join("; ")}`,
    action: "vedette upgrade has each run the version that is installed, replicas first",
  });
}

function oneHost({ topology, snapshot: { machines } }: View): Finding | null {
  const [first, ...others] = topology.redis.nodes.map(({ id, host }) => machines?.get(id) ?? host);
  if (others.length === 0 || others.some((place) => place !== first)) return null;
  return finding("ONE_HOST", "info", null, {
    message: `all nodes are on ${first}: the cluster survives the death of processes, not of the machine`,
    action: "for more, put replicas and Sentinels on other machines",
  });
}

/** Replicas elsewhere are no help then: nobody could promote them. Advice alone, for with two machines there is no other way. */
function sentinelsTogether({ topology, snapshot: { machines } }: View): Finding | null {
  const { nodes } = topology.sentinel;
  const machine = [...new Set(machines?.values())].find((place) => {
    const left = nodes.filter(({ id }) => machines?.get(id) !== place).length;
    return left < majority(topology) && nodes.length - left > 1;
  });
  if (machine === undefined) return null;
  const there = nodes.filter(({ id }) => machines?.get(id) === machine).map(({ id }) => id);
  return finding("SENTINELS_TOGETHER", "info", null, {
    message: `${listed(there)} are on ${machine}: when that machine dies, no majority is left, and nobody takes over`,
    action: `once there is another machine: ${moved(there.at(-1))}`,
  });
}

const moved = (node = "") =>
  `vedette restart ${node}, after deleting its PersistentVolumeClaim where that disk is the machine's own`;

/** Kubernetes spreads pods as far as there are machines: of the default's four nodes two share one of three. */
function nodesTogether({ topology, snapshot: { machines } }: View): Finding | null {
  const { nodes } = topology.redis;
  const needed = Math.max(...nodes.map(({ minReplicas }) => minReplicas.toWrite));
  const on = (place: string) => nodes.filter(({ id }) => machines?.get(id) === place).map(({ id }) => id);
  const costOf = (there: number) => {
    const left = nodes.length - there;
    if (there < 2 || left === 0) return null;
    if (left - 1 < needed)
      return "when that machine dies, too few replicas are left, and all writes are refused";
    // A master that most of its replicas hear takes itself for within reach (assets/pod.sh, `guard`).
    return (there - 1) * 2 > nodes.length - 1
      ? "when that machine is cut off, a master there goes on taking writes that the failover throws away"
      : null;
  };
  const machine = [...new Set(machines?.values())].find((place) => costOf(on(place).length) !== null);
  if (machine === undefined) return null;
  return finding("NODES_TOGETHER", "info", null, {
    message: `${listed(on(machine))} are on ${machine}: ${costOf(on(machine).length)}`,
    action: `have no more data nodes than machines (redis.replicas); or, once there is another one: ${moved(on(machine).at(-1))}`,
  });
}

function fewSentinels({ topology }: View): Finding | null {
  const count = topology.sentinel.nodes.length;
  if (count >= 3) return null;
  return finding("FEW_SENTINELS", "info", null, {
    message: `with ${count} Sentinel${count > 1 ? "s" : ""} the loss of one ends failover: three are the least that survive it`,
    action: "set sentinel.count to 3 in vedette.yaml, then vedette up",
  });
}

function noReplicas({ topology }: View): Finding | null {
  if (topology.redis.nodes.length > 1) return null;
  return finding("NO_REPLICAS", "info", null, {
    message: "there is no replica: when the master dies nobody can take over",
    action: "set redis.replicas in vedette.yaml, then vedette up",
  });
}

function eviction(view: View): Finding | null {
  const evicting = view.topology.redis.nodes.filter((node) =>
    evictionPolicy(view, node.id).startsWith("allkeys-"),
  );
  const [first] = evicting;
  if (first === undefined) return null;
  const evicted = view.master?.evictedKeys ?? 0;
  return finding("EVICTION", "info", null, {
    message: `maxmemory-policy ${evictionPolicy(view, first.id)} drops any key without an error when memory is full (${evicted} so far)`,
    action: "right for a cache; for data you must keep set profile: store in vedette.yaml",
  });
}

function persistenceOff({ topology }: View): Finding | null {
  const off = topology.redis.nodes.filter(keepsNothing).map((node) => node.id);
  if (off.length === 0) return null;
  return finding("PERSISTENCE_OFF", "info", null, {
    message: `${listed(off)} keep${off.length > 1 ? "" : "s"} nothing on disk: data lives only as long as the processes do`,
    action: "right for a cache; else set appendonly yes in vedette.yaml, then vedette up",
  });
}
