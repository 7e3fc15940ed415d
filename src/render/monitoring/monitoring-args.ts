import type { Topology, ClusterNode } from "../../config/topology.ts";
import type { MonitoringSettings } from "../../config/settings/monitoring-settings.ts";
import type { TlsFiles } from "../../config/settings/security-settings.ts";
import type { AuxService, MonitoringService } from "../../config/aux-services.ts";
import { getLookbackDeltaMs, formatPromDuration, getScrapeTimeoutMs } from "./rule-timing.ts";
import { formatHostPort } from "../../config/names-and-addresses.ts";

/** A local Alertmanager's web configuration file, next to its main configuration. */
export const WEB_CONFIG_FILE = "web.yml";

/** The user name with which operators and Prometheus authenticate to Alertmanager. */
export const ALERTMANAGER_USER = "vedette";

/** The listen address and absolute paths of a monitoring service, either on the host or in its container. */
export interface MonitoringServicePaths {
  /** The listen address, as `host:port`. */
  listen: string;
  /** The service's configuration directory. */
  configDir: string;
  /** The service's data directory. */
  dataDir: string;
  /**
   * The path of Alertmanager's web configuration, which lists its users. See `renderAlertmanagerWebConfig`.
   */
  webConfigFile: string;
  /** The directory of the manual, which contains `runbooks/`. Prometheus serves it under `/user`. */
  docsDir: string;
  /** The TLS files with which exporters connect to their nodes; null for plaintext. */
  tls: TlsFiles | null;
}

/**
 * Returns the command-line arguments of a monitoring service. They contain no secrets, because every local
 * user can read process arguments.
 */
export function buildMonitoringServiceArgs(
  topology: Topology,
  monitoring: MonitoringSettings,
  service: MonitoringService,
  paths: MonitoringServicePaths,
): string[] {
  const byKind: Record<MonitoringService["kind"], () => string[]> = {
    exporter: () => buildExporterArgs(topology, monitoring, getExporterTarget(service), paths),
    prometheus: () => buildPrometheusArgs(monitoring, paths),
    alertmanager: () => [
      `--config.file=${paths.configDir}/alertmanager.yml`,
      `--storage.path=${paths.dataDir}`,
      `--web.listen-address=${paths.listen}`,
      `--web.config.file=${paths.webConfigFile}`,
      "--cluster.listen-address=", // Disable clustering: a single instance needs no gossip port.
      "--log.level=warn",
    ],
    grafana: () => [`--config=${paths.configDir}/grafana.ini`],
  };
  return byKind[service.kind]();
}

/**
 * Returns the arguments of `redis_exporter`. Flags use a single dash, which every version accepts.
 *
 * `--append-instance-role-label` (1.82) is omitted on purpose. It changes the identity of every series at a
 * failover, which resets rates and makes joins match twice.
 */
export function buildExporterArgs(
  { security }: Topology,
  monitoring: MonitoringSettings,
  node: ClusterNode,
  { listen, tls }: Pick<MonitoringServicePaths, "listen" | "tls">,
): string[] {
  return [
    ...(security.auth === "off" ? [`-redis.addr=${formatExporterRedisUrl(node, tls !== null)}`] : []),
    // `CONFIG GET *` would fail at every scrape: Sentinels lack it, and the exporter's ACL forbids it because it
    // reveals `masterauth`. `INFO GET *` returns nothing instead. The value `-` needs exporter 1.61.
    ...(security.auth === "acl" || node.kind === "sentinel" ? ["-config-command=INFO"] : []),
    ...(tls === null ? [] : buildExporterTlsArgs(tls)),
    `-web.listen-address=${listen}`,
    // Time out before Prometheus does, so that a hung Redis is reported as `redis_up 0` rather than as a
    // failed exporter.
    `-connection-timeout=${formatPromDuration(0.8 * getScrapeTimeoutMs(monitoring))}`,
    "-log-format=txt",
  ];
}

/**
 * The environment of a Sentinel's exporter. Sentinels have no `LATENCY` command, and the exporter would log that
 * as an error. Exporters before 1.60 ignore the variable, whereas they would reject the flag.
 */
export const SENTINEL_EXPORTER_ENV = { REDIS_EXPORTER_EXCLUDE_LATENCY_HISTOGRAM_METRICS: "true" };

/**
 * Returns the node that an exporter scrapes.
 * @throws if the service is not an exporter
 */
export function getExporterTarget({ target }: AuxService): ClusterNode {
  if (target === null) throw new Error("the service has no target node, so it is not an exporter");
  return target;
}

/**
 * Returns Prometheus's arguments. The lifecycle API stays disabled because any local user could use it to
 * stop Prometheus; reloads use SIGHUP.
 */
function buildPrometheusArgs(
  monitoring: MonitoringSettings,
  { listen, configDir, dataDir, docsDir }: MonitoringServicePaths,
): string[] {
  const { prometheus } = monitoring;
  return [
    `--config.file=${configDir}/prometheus.yml`,
    `--storage.tsdb.path=${dataDir}`,
    `--storage.tsdb.retention.time=${formatPromDuration(prometheus?.retentionMs ?? 0)}`,
    `--storage.tsdb.retention.size=${prometheus?.maxBytes ?? 0}B`,
    `--web.user-assets=${docsDir}`,
    `--query.lookback-delta=${formatPromDuration(getLookbackDeltaMs(monitoring))}`,
    `--web.listen-address=${listen}`,
    "--log.level=warn",
  ];
}

function buildExporterTlsArgs({ ca, cert, key }: TlsFiles): string[] {
  return [`-tls-ca-cert-file=${ca}`, `-tls-client-cert-file=${cert}`, `-tls-client-key-file=${key}`];
}

/**
 * Returns the Redis URL that an exporter scrapes, including its credentials.
 *
 * Any client of the exporter can point it at another server (`/scrape?target=`). With `-redis.password`, the
 * exporter would send the password to that server, or read this node's keys for the client. Credentials in
 * the URL are used only for this address, never for a request that names a target.
 *
 * @param credentials URL-encoded `user:password`, or null without authentication
 */
export function formatExporterRedisUrl(
  node: { host: string; port: number },
  tls: boolean,
  credentials: string | null = null,
): string {
  return `${tls ? "rediss" : "redis"}://${credentials === null ? "" : `${credentials}@`}${formatHostPort(node)}`;
}

/** Returns the user name with which an exporter authenticates to its node; empty without ACL users. */
export function getExporterUserName({ security }: Topology): string {
  return security.auth === "acl" ? "exporter" : "";
}

/**
 * The environment variable that passes the Redis URL to an exporter. The URL contains a password, so it must
 * not be an argument.
 */
export const EXPORTER_ADDRESS_ENV = "REDIS_ADDR";
