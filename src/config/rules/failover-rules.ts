import { advise, setting } from "../../base/remedy.ts";
import { RUNTIME_TRAITS } from "../runtime-traits.ts";
import { getMinDownAfterMs } from "../settings/failover-profiles.ts";
import { getFenceTiming, getMinFenceDownAfterMs } from "../settings/fence-timing.ts";
import { getSentinelMajority, type Topology } from "../topology.ts";
import { formatDuration, parseSize } from "../../base/units.ts";
import {
  listConfiguredDirectives,
  findConfigKeyForDirective,
  type ValidationRuleContext,
} from "./validation-rule.ts";

/** Reports an error if the quorum exceeds the number of Sentinels, so that no failover could start. */

export function checkQuorumAttainable(topology: Topology, { problems }: ValidationRuleContext): void {
  if (problems.hasError("sentinel.quorum", "sentinel.count")) return;
  const { quorum, nodes } = topology.sentinel;
  if (quorum <= nodes.length) return;
  problems.error("sentinel.quorum", `is larger than the number of Sentinels (${nodes.length})`, {
    found: quorum,
    hint: `no failover could ever start; set it to ${getSentinelMajority(topology)} (a majority)`,
  });
}

/**
 * Gives advice if there are fewer than three Sentinels, if their number is even, or if the quorum is not
 * exactly a majority.
 */
export function checkSentinelCountAndQuorum(topology: Topology, { problems }: ValidationRuleContext): void {
  if (problems.hasError("sentinel.quorum", "sentinel.count")) return;
  const { quorum, nodes } = topology.sentinel;
  const count = nodes.length;
  const needed = getSentinelMajority(topology);
  if (count < 3) {
    const text = `with ${count === 1 ? "one Sentinel" : "two Sentinels"}, automatic failover is impossible if one fails`;
    problems.info("sentinel.count", text, { hint: "use three Sentinels to tolerate the loss of one" });
    return;
  }
  if (count % 2 === 0) {
    const text = `${count} Sentinels tolerate no more failures than ${count - 1} Sentinels`;
    problems.info("sentinel.count", text, { hint: "use an odd number" });
  }
  if (quorum < needed) {
    const text = `${quorum} of ${count} Sentinels can mark the master as down, but a failover needs ${needed} votes`;
    problems.info("sentinel.quorum", text, {
      hint: `a partitioned minority can start elections that it cannot win`,
    });
  }
  if (quorum > needed) {
    const text = `a failover needs ${quorum} reachable Sentinels to mark the master as down, although ${needed} are enough to elect a leader`;
    problems.info("sentinel.quorum", text, { hint: `consider ${needed} (a majority)` });
  }
}

/**
 * Reports an error if every replica has priority 0. Gives advice if there are no replicas or if their
 * priorities differ.
 */
export function checkPromotableReplicas(topology: Topology, { problems }: ValidationRuleContext): void {
  if (problems.hasError("redis.replicas")) return;
  const [, ...replicas] = topology.redis.nodes;
  const [first] = replicas;
  if (first === undefined) {
    problems.info("redis.replicas", "failover is impossible without a replica");
    return;
  }
  if (replicas.every((node) => node.priority === 0)) {
    const key =
      findConfigKeyForDirective(first, first.hidden ? "replica-announced" : "replica-priority") ??
      "redis.config";
    const setting = first.hidden ? "replica-announced: no" : "replica-priority 0";
    problems.error(key, `${setting} is set on every replica, so no replica can be promoted`, {
      hint: "remove it from at least one replica",
    });
    return;
  }
  const priorities = new Set(
    topology.redis.nodes.map((node) => node.priority).filter((priority) => priority > 0),
  );
  if (priorities.size > 1) {
    const text =
      "replicas have different priorities, and Sentinel compares priorities before replication offsets";
    problems.info("redis.nodes", text, {
      hint: "use equal priorities to promote the most up-to-date replica",
    });
  }
}

/**
 * The connections that Vedette needs on each node in addition to Sentinels and replicas: the supervisor, an
 * exporter, and commands that query every node.
 */
const VEDETTE_CONNECTIONS = 8;
/** The memory used by an idle connection, in bytes. */
const IDLE_CLIENT_BYTES = 64 * 1024;

/**
 * Reports an error if `maxclients` or `maxmemory-clients` is too low for the cluster's own connections. Redis
 * rejects any client over the limit, including a Sentinel that needs to promote the node.
 */
export function checkClientLimits(topology: Topology, { oncePerKey }: ValidationRuleContext): void {
  const { runtime, redis, sentinel } = topology;
  const fenceProbes = RUNTIME_TRAITS[runtime].fencesIsolatedMaster ? redis.nodes.length : 0;
  const minimum = 2 * sentinel.nodes.length + redis.nodes.length + fenceProbes + VEDETTE_CONNECTIONS;
  const limits: [name: string, tooLow: (value: string) => boolean, hint: string][] = [
    ["maxclients", (value) => Number(value) < minimum, "the Redis default is 10000"],
    [
      "maxmemory-clients",
      (value) => isBelow(value, minimum * IDLE_CLIENT_BYTES),
      "use a percentage of maxmemory, such as 25%",
    ],
  ];
  for (const { name, args, key } of listConfiguredDirectives(topology)) {
    const limit = limits.find(([limited]) => limited === name);
    if (limit === undefined || !limit[1](args[0] ?? "")) continue;
    oncePerKey.error(
      key,
      `${name} is too low to allow clients: the cluster itself uses up to ${minimum} connections per node`,
      {
        found: args[0],
        hint: limit[2],
      },
    );
  }
}

function isBelow(size: string, minimum: number): boolean {
  const bytes = parseSize(size);
  return bytes !== null && bytes > 0 && bytes < minimum;
}

/**
 * Reports an error if down-after is too short for the ping period. Sentinel would then mark a healthy new
 * master as down and fail over again.
 */
export function checkMinDownAfter(topology: Topology, { problems }: ValidationRuleContext): void {
  if (problems.hasError("sentinel.downAfter", "sentinel.periods.ping")) return;
  const { downAfterMs, periods } = topology.sentinel;
  const minimum = getMinDownAfterMs(periods.ping);
  if (downAfterMs >= minimum) return;
  problems.error("sentinel.downAfter", `must be at least ${formatDuration(minimum)}`, {
    found: formatDuration(downAfterMs),
    hint: advise`the minimum is ${setting("sentinel.periods.ping")} plus 200ms; with less, Sentinel can mark a healthy new master as down and fail over again`,
  });
}

/**
 * Reports an error if five ping periods do not cover the INFO period plus a margin.
 *
 * `sentinelSelectSlave` rejects replicas whose last INFO is older than five ping periods; while the master is
 * down, the INFO period is at most 1 s. If all replicas are rejected, the failover aborts with
 * `no-good-slave` and is retried only after twice the failover timeout.
 */
export function checkMinPingPeriod(topology: Topology, { problems }: ValidationRuleContext): void {
  if (problems.hasError("sentinel.periods")) return;
  const { ping, info } = topology.sentinel.periods;
  const minimum = Math.min(info, 1000) + 400;
  if (5 * ping >= minimum) return;
  problems.error("sentinel.periods.ping", `must be at least ${formatDuration(Math.ceil(minimum / 5))}`, {
    found: formatDuration(ping),
    hint: advise`5 times ${setting("sentinel.periods.ping")} must be at least the INFO period (capped at 1s) plus 400ms, or Sentinel finds no replica eligible for promotion`,
  });
}

/**
 * Gives advice if the failover timeout exceeds one minute, because a failed attempt is retried only after
 * twice that time.
 */
export function checkFailoverTimeoutLength(topology: Topology, { problems }: ValidationRuleContext): void {
  const { failoverTimeoutMs } = topology.sentinel;
  if (failoverTimeoutMs <= 60_000) return;
  const retryDelay = formatDuration(2 * failoverTimeoutMs);
  problems.info("sentinel.failoverTimeout", `a failed failover is not retried for ${retryDelay}`, {
    found: formatDuration(failoverTimeoutMs),
    hint: "consider the default of 10s",
  });
}

/**
 * Reports an error if an isolated master could still accept writes when a replica is promoted, or if a healthy new
 * master would fence itself.
 */
export function checkDownAfterAllowsFence(
  { runtime, sentinel: { downAfterMs, periods } }: Topology,
  { problems }: ValidationRuleContext,
): void {
  if (!RUNTIME_TRAITS[runtime].fencesIsolatedMaster) return;
  if (problems.hasError("sentinel.downAfter", "sentinel.periods.ping")) return;
  const minimum = getMinFenceDownAfterMs(periods.ping);
  if (downAfterMs >= minimum) return;
  const { latestFenceMs, earliestPromotionMs } = getFenceTiming(downAfterMs);
  problems.error(
    "sentinel.downAfter",
    `must be at least ${formatDuration(minimum)} with runtime: ${runtime}`,
    {
      found: formatDuration(downAfterMs),
      hint:
        latestFenceMs > earliestPromotionMs
          ? "with less, the Sentinels can promote a replica while an isolated master still accepts writes"
          : advise`with less, a healthy new master can consider itself isolated and reject writes; raise it, or lower ${setting("sentinel.periods.ping")}`,
    },
  );
}
