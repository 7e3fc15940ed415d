import { buildCulpritTemplate } from "./activity-alerts.ts";
import { buildAnnotationQuery } from "./annotation-query.ts";
import { MEMORY_CAUSE_TEMPLATE } from "./memory-cause.ts";
import type { PromqlRangeWindows } from "./rule-timing.ts";

/** The recorded series that exists while writes fail. Its labels are those of `vedette_write_failure`. */
export const WRITE_FAILURE_SERIES = "cluster:redis_write_failure:info";

/**
 * The PromQL for a cluster in which no exporter reports a master. If an exporter is down, its node may be the
 * master, so the Sentinels' opinion counts. A successful write probe always overrules the exporters.
 */
export const NO_MASTER_EXPR =
  'group by (cluster) (up{job="redis"})\n' +
  "unless on (cluster) redis:is_master == 1\n" +
  'unless on (cluster) (up{job="redis"} == 0 and on (cluster) redis_sentinel_master_status{job="redis-sentinel"} == 1)\n' +
  'unless on (cluster) vedette_available{job="vedette", check="writes"} == 1';

const addCause = (expr: string, cause: string) => `label_replace(${expr}, "cause", "${cause}", "", "")`;

/**
 * Returns the PromQL of `WRITE_FAILURE_SERIES`. The supervisor's write probe is authoritative. While it has no
 * result, for example because the supervisor is down, the exporters' metrics are used.
 *
 * `OOM` replies always count. Memory use fluctuates around `maxmemory`, so some probes succeed during that outage.
 */
export function buildWriteFailureExpr(window: PromqlRangeWindows["window"]): string {
  // `irate` uses only the last two samples, so a short burst of errors does not look like a lasting outage.
  const isReplying = (error: string) =>
    `irate(redis_errors_total{job="redis", err="${error}"}[${window(60)}]) > 0`;
  // The same comparison as in getMaxmemoryState (evict.c).
  const isFull =
    'redis_memory_used_bytes{job="redis"} - redis_mem_not_counted_for_eviction_bytes > (redis_memory_max_bytes > 0)' +
    ' and on (cluster, instance) redis_instance_info{maxmemory_policy="noeviction"}';
  const rejections = [
    addCause(isFull, "maxmemory"),
    addCause(isReplying("NOREPLICAS"), "min-replicas"),
    addCause(`${isReplying("MISCONF")} or redis_aof_last_write_status{job="redis"} == 0`, "persistence"),
  ].join("\nor ");
  const selectMaster = (expr: string) =>
    `label_replace((${expr})\nand on (cluster, instance) redis:is_master == 1, "node", "$1", "instance", "(.+)")`;
  return (
    'group by (cluster, node, cause) (vedette_write_failure{job="vedette"}\n' +
    `or ${selectMaster(addCause(isReplying("OOM"), "maxmemory"))}\n` +
    `or ((${selectMaster(rejections)}\nor ${addCause(NO_MASTER_EXPR, "no-master")})\n` +
    'unless on (cluster) vedette_available{job="vedette", check="writes"}))'
  );
}

const MAXMEMORY_TEMPLATE =
  `{{ range ${buildAnnotationQuery("redis_memory_max_bytes", { instance: "$node" }, " > 0")} }}` +
  " ({{ .Value | humanize1024 }}B){{ end }}";

/** A Prometheus template for each value of the `cause` label. `$node` is the master's name. */
const WRITE_FAILURE_TEXTS: Record<string, string> = {
  "no-master": "no node is master",
  down: "the master {{ $node }} is down",
  unresponsive: `the master {{ $node }} is not responding${buildCulpritTemplate("busy", "$node")}`,
  maxmemory: `{{ $node }} has reached maxmemory${MAXMEMORY_TEMPLATE}${MEMORY_CAUSE_TEMPLATE}`,
  "min-replicas": "{{ $node }} has fewer replicas in sync than min-replicas-to-write requires",
  persistence: "{{ $node }} cannot write to disk",
  "read-only": "{{ $node }} has become a replica",
  loading: "{{ $node }} is still loading its data set",
  busy: "{{ $node }} is busy running a script",
  replaced: "another cluster has replaced this one, so its clients must move there",
};

/**
 * The summary of `RedisWritesFailing`. It queries the node and the cause, because they can change during an
 * outage. As labels of the alert, each change would restart its `for` duration and page again.
 */
export const WRITE_FAILURE_SUMMARY = [
  "Writes to {{ $labels.cluster }} are failing",
  `{{ with ${buildAnnotationQuery(WRITE_FAILURE_SERIES)} }}`,
  '{{ $node := . | first | label "node" }}{{ $cause := . | first | label "cause" }}: ',
  ...Object.entries(WRITE_FAILURE_TEXTS).map(
    ([cause, text]) => `{{ if eq $cause "${cause}" }}${text}{{ end }}`,
  ),
  "{{ end }}",
].join("");
