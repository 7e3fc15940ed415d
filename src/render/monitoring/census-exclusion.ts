import { CENSUS_COMMANDS, CENSUS_MARKER } from "./census-commands.ts";
import { buildCommandsRegex } from "./write-commands.ts";

/** The recorded counter of the keyspace hits that no key census caused. */
export const CLIENT_HITS_SERIES = "redis:client_keyspace_hits:total";

/**
 * Returns the PromQL for `CLIENT_HITS_SERIES`. It subtracts the counters of one scrape. The difference of their rates would
 * miss a node's first census, because a command has no series before its first call.
 */
export function buildClientHitsExpr(): string {
  const hits = 'redis_keyspace_hits_total{job="redis"}';
  const calls = `redis_commands_total{job="redis", cmd="${CENSUS_MARKER.command}"}`;
  return `${hits} - ignoring (cmd) ${CENSUS_MARKER.hitsPerCall} * ${calls}\nor ${hits}`;
}

/**
 * Returns the PromQL for the clients' hits per second. It is absent while another tool's `MEMORY USAGE` lowers the counter,
 * which `rate` would take for a restart.
 *
 * @param selector label matchers in braces
 */
export function buildClientHitRateExpr(selector: string, window: string): string {
  const range = `${selector}[${window}]`;
  return `(rate(${CLIENT_HITS_SERIES}${range}) unless resets(${CLIENT_HITS_SERIES}${range}) > resets(redis_keyspace_hits_total${range}))`;
}

/**
 * Returns the PromQL for the rate of a counter with a `cmd` label, without the commands of a key census on a replica.
 * @param matchers label matchers without braces, for the labels `cluster` and `instance`
 */
export function buildRateWithoutCensusExpr(metric: string, matchers: string, window: string): string {
  const census = `rate(${metric}{job="redis", ${matchers}, cmd=~"${buildCommandsRegex(CENSUS_COMMANDS)}"}[${window}])`;
  const onReplicas = `${census} and on (cluster, instance) redis:is_master{${matchers}} == 0`;
  return `(rate(${metric}{job="redis", ${matchers}}[${window}]) unless (${onReplicas}))`;
}
