import { advise, APPLY_CONFIG, CONFIG_FILE, setting, START_PROCESSES, vedette } from "../../base/remedy.ts";
import { formatRelease } from "../versions/version-compatibility.ts";
import { createFinding, type Finding } from "../finding.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { getSentinelMajority, isPersistenceDisabled } from "../../config/topology.ts";
import { describeFailoverPause } from "../failover/failover-pause.ts";
import { formatList, type SnapshotWithTopology } from "../cluster-view.ts";
import type { SupervisorStatus } from "../snapshot.ts";
import { getEvictionPolicy } from "./memory-checks.ts";
import { getUnitStartHint } from "./remediation-hints.ts";
import { getExpectations } from "../expectations.ts";

/**
 * Reports deployment properties that are worth knowing even if they are intended, such as node placement and
 * disabled persistence. All are `info`, except a stopped supervisor and mixed versions.
 */
export function checkDeploymentBestPractices(view: SnapshotWithTopology): Finding[] {
  return [
    ...checkSupervisorsRunning(view),
    checkFailoverPause(view),
    checkMixedVersions(view),
    checkSingleHost(view),
    checkSentinelPlacement(view),
    checkDataNodePlacement(view),
    checkSentinelCount(view),
    checkReplicaCount(view),
    checkAllKeysEviction(view),
    checkPersistenceEnabled(view),
  ].filter((each) => each !== null);
}

/** Reports each supervisor that is stopped or hung. */
export function checkSupervisorsRunning(view: SnapshotWithTopology): Finding[] {
  const { supervisor } = view.snapshot;
  return (supervisor.perHost ?? [supervisor]).flatMap((each) => checkSupervisorRunning(view, each) ?? []);
}

function checkSupervisorRunning(
  { topology, snapshot }: SnapshotWithTopology,
  { running, pid, hungSince, hostName, isUnitStopped }: SupervisorStatus,
): Finding | null {
  if (running) return null;
  const subject = hostName === undefined ? "the supervisor" : `the supervisor on host ${hostName}`;
  // On plain hosts, systemd restarts the nodes.
  const consequence = !getExpectations(snapshot).master
    ? "it cannot feed the standby"
    : hostName === undefined
      ? "crashed nodes are not restarted, and failover waits for Sentinel's down-after timeout"
      : "while that host has the master, repairs and scheduled jobs do not run, and failover waits for Sentinel's down-after timeout";
  const state =
    hungSince === undefined
      ? "is not running"
      : `(PID ${pid}) has not responded since ${new Date(hungSince).toISOString()}`;
  return createFinding("SUPERVISOR_DOWN", "warning", null, {
    message: `${subject} ${state}: ${consequence}`,
    action: isUnitStopped === true ? getUnitStartHint(topology, "supervisor", hostName) : START_PROCESSES,
  });
}

/**
 * Reports a failover pause as `info`. The user requested it and it expires on its own, so it must not fail
 * health checks during maintenance.
 */
function checkFailoverPause({ snapshot: { pause, observedAt } }: SnapshotWithTopology): Finding | null {
  if (pause === null) return null;
  return createFinding("PAUSED", "info", null, {
    message: `${describeFailoverPause(pause, observedAt)}; automatic failover and restarts are disabled during the pause`,
    action: advise`${vedette`resume`}, when the maintenance is complete`,
  });
}

/**
 * Reports data nodes that run different versions. A replica that is older than its master may be unable to
 * load the master's data.
 */
function checkMixedVersions({ snapshot }: SnapshotWithTopology): Finding | null {
  const byVersion = new Map<string, string[]>();
  for (const { node, product, version } of snapshot.nodes) {
    const release = formatRelease({ product, version });
    if (version !== null) byVersion.set(release, [...(byVersion.get(release) ?? []), node]);
  }
  if (byVersion.size < 2) return null;
  const groups = [...byVersion].map(([version, nodes]) => `${version} on ${formatList(nodes)}`);
  return createFinding("VERSION_MIX", "warning", null, {
    message: `the nodes run different versions: ${groups.join("; ")}`,
    action: advise`run ${vedette`upgrade`} to move all nodes to the installed version, replicas first`,
  });
}

function checkSingleHost({ topology, snapshot: { hostByNode } }: SnapshotWithTopology): Finding | null {
  const [first, ...others] = topology.redis.nodes.map(({ id, host }) => hostByNode?.get(id) ?? host);
  if (others.length === 0 || others.some((host) => host !== first)) return null;
  return createFinding("ONE_HOST", "info", null, {
    message: `all nodes are on ${first}: the cluster survives process failures, but not a host failure`,
    action: RUNTIME_TRAITS[topology.runtime].spansHosts
      ? "to survive a host failure, run replicas and Sentinels on other hosts"
      : "to survive a host failure, run the cluster on three hosts; see docs/guides/hosts.md",
  });
}

/**
 * Reports a host whose loss would leave no Sentinel majority to promote the replicas on other hosts. Only
 * `info`, because it is unavoidable with two hosts.
 */
function checkSentinelPlacement({
  topology,
  snapshot: { hostByNode },
}: SnapshotWithTopology): Finding | null {
  const { nodes } = topology.sentinel;
  const sharedHost = [...new Set(hostByNode?.values())].find((host) => {
    const remaining = nodes.filter(({ id }) => hostByNode?.get(id) !== host).length;
    return remaining < getSentinelMajority(topology) && nodes.length - remaining > 1;
  });
  if (sharedHost === undefined) return null;
  const colocated = nodes.filter(({ id }) => hostByNode?.get(id) === sharedHost).map(({ id }) => id);
  return createFinding("SENTINELS_COLOCATED", "info", null, {
    message: `${formatList(colocated)} are on ${sharedHost}: if that host fails, the Sentinels lose their majority and cannot fail over`,
    action: advise`when another host is available, run ${getRelocationHint(colocated.at(-1))}`,
  });
}

const getRelocationHint = (node = "") =>
  advise`${vedette`restart ${node}`} (if its volume is local to the host, delete its PersistentVolumeClaim first)`;

/**
 * Reports a host that runs so many data nodes that its loss would stop writes.
 *
 * Kubernetes spreads pods only as far as there are hosts: with four nodes on three hosts, two
 * share a host.
 */
function checkDataNodePlacement({
  topology,
  snapshot: { hostByNode },
}: SnapshotWithTopology): Finding | null {
  const { nodes } = topology.redis;
  const needed = Math.max(...nodes.map(({ minReplicas }) => minReplicas.toWrite));
  const listNodesOn = (host: string) =>
    nodes.filter(({ id }) => hostByNode?.get(id) === host).map(({ id }) => id);
  const sharedHost = [...new Set(hostByNode?.values())].find((host) => {
    const colocatedCount = listNodesOn(host).length;
    const remaining = nodes.length - colocatedCount;
    return colocatedCount >= 2 && remaining > 0 && remaining - 1 < needed;
  });
  if (sharedHost === undefined) return null;
  return createFinding("NODES_COLOCATED", "info", null, {
    message: `${formatList(listNodesOn(sharedHost))} are on ${sharedHost}: if that host fails, too few replicas remain, and the master rejects all writes`,
    action: advise`lower ${setting("redis.replicas")} to at most one data node per host; or, when another host is available, run ${getRelocationHint(listNodesOn(sharedHost).at(-1))}`,
  });
}

function checkSentinelCount({ topology }: SnapshotWithTopology): Finding | null {
  const count = topology.sentinel.nodes.length;
  if (count >= 3) return null;
  const setCount = advise`set ${setting("sentinel.count")} to 3`;
  const changes = { local: setCount, docker: setCount, kubernetes: setCount, hosts: "list three hosts" };
  return createFinding("FEW_SENTINELS", "info", null, {
    message: `with only ${count} Sentinel${count > 1 ? "s" : ""}, losing one makes failover impossible; at least 3 are needed to tolerate a failure`,
    action: advise`${changes[topology.runtime]} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
  });
}

function checkReplicaCount({ topology }: SnapshotWithTopology): Finding | null {
  if (topology.redis.nodes.length > 1) return null;
  const setCount = advise`set ${setting("redis.replicas")}`;
  const changes = {
    local: setCount,
    docker: setCount,
    kubernetes: setCount,
    hosts: "add a host that is not a witness",
  };
  return createFinding("NO_REPLICAS", "info", null, {
    message: "the cluster has no replicas, so no failover is possible if the master fails",
    action: advise`${changes[topology.runtime]} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
  });
}

function checkAllKeysEviction(view: SnapshotWithTopology): Finding | null {
  const evicting = view.topology.redis.nodes.filter((node) =>
    getEvictionPolicy(view, node.id).startsWith("allkeys-"),
  );
  const [first] = evicting;
  if (first === undefined) return null;
  const evicted = view.master?.evictedKeys ?? 0;
  return createFinding("EVICTION_ENABLED", "info", null, {
    message: `maxmemory-policy ${getEvictionPolicy(view, first.id)} can evict any key without an error when memory is full (${evicted} evicted so far)`,
    action: advise`no action is needed for a cache; if the data must not be lost, set ${setting("profile", "store")} in ${CONFIG_FILE}`,
  });
}

function checkPersistenceEnabled({ topology }: SnapshotWithTopology): Finding | null {
  const nonPersistent = topology.redis.nodes.filter(isPersistenceDisabled).map((node) => node.id);
  if (nonPersistent.length === 0) return null;
  return createFinding("PERSISTENCE_OFF", "info", null, {
    message: `${formatList(nonPersistent)} ${nonPersistent.length > 1 ? "have" : "has"} persistence disabled: the data is lost when the processes exit`,
    action: advise`no action is needed for a cache; otherwise set appendonly yes in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
  });
}
