import { advise, setting } from "../../base/remedy.ts";
import { getSentinelMajority, type ClusterNode, type Topology } from "../topology.ts";
import type { ValidationRuleContext } from "./validation-rule.ts";

/**
 * Describes each failure domain whose loss would stop writes or failovers, one clause each. A failure domain is a
 * zone, or a host that has no zone.
 */
export function listCriticalFailureDomains(topology: Topology): string[] {
  const domains = new Map(
    topology.hosts.map(({ name, zone }) => [name, zone === null ? `host ${name}` : `zone ${zone}`]),
  );
  return [...new Set(domains.values())].flatMap((domain) => {
    const survives = ({ hostName = "" }: ClusterNode) => domains.get(hostName) !== domain;
    const consequence = describeLoss(topology, survives);
    return consequence === null ? [] : `the cluster would not survive the loss of ${domain}: ${consequence}`;
  });
}

/** Returns why the surviving nodes could not elect a master that accepts writes, or null if they could. */
function describeLoss(topology: Topology, survives: (node: ClusterNode) => boolean): string | null {
  const { redis, sentinel } = topology;
  const dataNodes = redis.nodes.filter(survives);
  if (dataNodes.length === 0) return "no data node would remain";
  const sentinelCount = sentinel.nodes.filter(survives).length;
  const votes = Math.max(getSentinelMajority(topology), sentinel.quorum);
  if (sentinelCount < votes)
    return `${sentinelCount} of ${sentinel.nodes.length} Sentinels would remain, but a failover requires ${votes}`;
  const candidates = dataNodes.filter(({ priority }) => priority > 0);
  if (candidates.length === 0) return "every remaining data node has replica-priority 0";
  const minReplicas = Math.max(...candidates.map((node) => node.minReplicas.toWrite));
  if (dataNodes.length - 1 >= minReplicas) return null;
  return `the master would reject writes, because min-replicas-to-write is ${minReplicas} and ${dataNodes.length - 1} replicas would remain`;
}

/** Gives advice for each zone or host whose loss the cluster would not survive. */
export function checkFailureDomains(topology: Topology, { problems }: ValidationRuleContext): void {
  if (problems.hasError("hosts", "sentinel.quorum")) return;
  for (const text of listCriticalFailureDomains(topology))
    problems.info("hosts", text, {
      hint: advise`use three data hosts in three zones, and the default quorum and priorities; the third can be a witness only with ${setting("durability", "async")} and without ${setting("profile", "store")}`,
    });
}
