import { advise, vedette } from "../../base/remedy.ts";
import { describeIsolation } from "../availability/availability.ts";
import { formatList, type SnapshotWithTopology } from "../cluster-view.ts";
import { createFinding, type Finding } from "../finding.ts";
import {
  formatHostNames,
  hasReplied,
  listUnreachableHosts,
  type UnreachableHost,
} from "../status/host-status.ts";
import { getUnreachableHostHint } from "./remediation-hints.ts";

/**
 * Returns one finding if this host cannot see enough of the cluster to evaluate it. It replaces all other findings,
 * which would describe a cluster that may be healthy as broken.
 */
export function checkHostIsolated({ snapshot }: SnapshotWithTopology): Finding | null {
  const message = describeIsolation(snapshot);
  if (message === null) return null;
  return createFinding("HOST_ISOLATED", "error", null, {
    message,
    action: advise`run ${vedette`status`} on another host; if that host sees a master, repair this host's network, and otherwise bring the other hosts back`,
  });
}

/** Returns one finding for each host whose agent does not respond. */
export function checkUnreachableHosts(view: SnapshotWithTopology): Finding[] {
  return listUnreachableHosts(view.snapshot).map((host) => {
    const text = { message: describeUnreachableHost(host), action: getUnreachableHostHint(view, host) };
    return host.condition === "agent-down"
      ? createFinding("AGENT_DOWN", "warning", null, text)
      : createFinding("HOST_UNREACHABLE", "error", null, text);
  });
}

/** Returns one finding for the hosts that may lack the current configuration or cluster state. */
export function checkOutdatedHosts({ snapshot: { outdatedHosts } }: SnapshotWithTopology): Finding | null {
  if (outdatedHosts === undefined) return null;
  return createFinding("HOST_OUTDATED", "warning", null, {
    message: `the settings, passwords and certificates on ${formatHostNames([...outdatedHosts])} may be outdated: the host missed a deployment or the last operation, or its cluster state is missing`,
    action: advise`run ${vedette`up`} from a workstation`,
  });
}

function describeUnreachableHost({ name, reason, condition, servers }: UnreachableHost): string {
  const names = formatList(servers.map(({ node }) => node));
  const replying = servers.filter(hasReplied).map(({ node }) => node);
  switch (condition) {
    case "agent-down":
      return `Vedette cannot manage host ${name}: ${reason}; ${formatList(replying)} still ${replying.length === 1 ? "responds" : "respond"}`;
    case "refusing":
      return `host ${name} refuses connections to ${names}: ${reason}`;
    case "silent":
      return `host ${name} is unreachable, and the state of ${names} is unknown: ${reason}`;
  }
}

/**
 * Returns true if a finding only says that a node does not reply, and `HOST_UNREACHABLE` reports its host.
 * `MASTER_DOWN` is kept, because it says whether a failover follows.
 */
export function isCausedByUnreachableHost(
  { snapshot }: SnapshotWithTopology,
  { code, node }: Finding,
): boolean {
  if (code !== "NODE_UNREACHABLE" && code !== "SENTINEL_DOWN") return false;
  return listUnreachableHosts(snapshot).some(
    ({ condition, servers }) => condition !== "agent-down" && servers.some((each) => each.node === node),
  );
}
