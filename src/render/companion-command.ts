import type { Topology, ClusterNode } from "../topology/model.ts";
import type { MonitoringSettings } from "../topology/monitoring.ts";
import type { TlsFiles } from "../topology/security.ts";
import type { AuxService, MonitoringService } from "../topology/companions.ts";
import { getLookbackDeltaMs, formatPromDuration, getScrapeTimeoutMs } from "./rule-spans.ts";
import { formatHostPort } from "../topology/names.ts";

/** Where a companion's files are and where it listens: absolute paths, on this machine or in its container. */
export interface MonitoringServicePaths {
  /** host:port */
  listen: string;
  /** Its configuration. */
  configDir: string;
  /** The directory of the data that it keeps. */
  dataDir: string;
  /** The list of users who may ask Alertmanager: the file that `renderAlertmanagerWeb` gives. */
  webConfigFile: string;
  /** The files with which exporters speak TLS to their nodes; null for plain text. */
  tls: TlsFiles | null;
}

/** The arguments of a companion's program. Secrets are elsewhere: arguments are seen by everybody. */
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
      "--cluster.listen-address=", // it is alone: no gossip, and no port for it
      "--log.level=warn",
    ],
    grafana: () => [`--config=${paths.configDir}/grafana.ini`],
  };
  return byKind[service.kind]();
}

/**
 * With one dash: every version takes that. `--append-instance-role-label` (1.82) is left out on purpose: it gives every
 * series another identity at a failover, so that rates begin anew and joins find two partners.
 */
export function buildExporterArgs(
  { security }: Topology,
  monitoring: MonitoringSettings,
  node: ClusterNode,
  { listen, tls }: Pick<MonitoringServicePaths, "listen" | "tls">,
): string[] {
  return [
    ...(security.auth === "off" ? [`-redis.addr=${formatExporterRedisUrl(node, tls !== null)}`] : []),
    // CONFIG GET shows masterauth, and who has that can copy all data: without this it would be refused at every scrape.
    ...(security.auth === "acl" ? ["-config-command=-"] : []),
    ...(tls === null ? [] : buildExporterTlsArgs(tls)),
    `-web.listen-address=${listen}`,
    // Before Prometheus gives up: of a Redis that hangs it hears `redis_up 0` then, and not that the exporter is silent.
    `-connection-timeout=${formatPromDuration(0.8 * getScrapeTimeoutMs(monitoring))}`,
    "-log-format=txt",
  ];
}

/** The node of an exporter. */
export function getExporterTarget({ target }: AuxService): ClusterNode {
  if (target === null) throw new Error("an exporter asks a node");
  return target;
}

/** Prometheus is reloaded by SIGHUP: its lifecycle interface would let anybody on this machine end it. */
function buildPrometheusArgs(
  monitoring: MonitoringSettings,
  { listen, configDir, dataDir }: MonitoringServicePaths,
): string[] {
  const { prometheus } = monitoring;
  return [
    `--config.file=${configDir}/prometheus.yml`,
    `--storage.tsdb.path=${dataDir}`,
    `--storage.tsdb.retention.time=${formatPromDuration(prometheus?.retentionMs ?? 0)}`,
    `--storage.tsdb.retention.size=${prometheus?.maxBytes ?? 0}B`,
    `--query.lookback-delta=${formatPromDuration(getLookbackDeltaMs(monitoring))}`,
    `--web.listen-address=${listen}`,
    "--log.level=warn",
  ];
}

function buildExporterTlsArgs({ ca, cert, key }: TlsFiles): string[] {
  return [`-tls-ca-cert-file=${ca}`, `-tls-client-cert-file=${cert}`, `-tls-client-key-file=${key}`];
}

/**
 * The node that an exporter asks, and how it gets in there. Whoever reaches an exporter may have it ask any other server
 * (`/scrape?target=`), and it would say a password of its own (`-redis.password`) to all of them, or read keys of this node for
 * him. What stands in the address is said at this address alone, and to no request that names a target.
 *
 * @param login `user:password`, encoded for a URL; null where nobody asks
 */
export function formatExporterRedisUrl(
  node: { host: string; port: number },
  tls: boolean,
  credentials: string | null = null,
): string {
  return `${tls ? "rediss" : "redis"}://${credentials === null ? "" : `${credentials}@`}${formatHostPort(node)}`;
}

/** As whom an exporter goes to its node: the part of a login before the colon. */
export function getExporterUserName({ security }: Topology): string {
  return security.auth === "acl" ? "exporter" : "";
}

/** Where an exporter finds an address with a password in it, which must not stand in its arguments. */
export const EXPORTER_ADDRESS_ENV = "REDIS_ADDR";
