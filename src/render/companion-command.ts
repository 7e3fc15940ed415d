import type { Topology, ClusterNode } from "../topology/model.ts";
import type { Monitoring } from "../topology/monitoring.ts";
import type { TlsFiles } from "../topology/security.ts";
import type { Companion, Watcher } from "../topology/companions.ts";
import { lookbackMs, promDuration, scrapeTimeoutMs } from "./rule-spans.ts";
import { authority } from "../topology/names.ts";

/** Where a companion's files are and where it listens: absolute paths, on this machine or in its container. */
export interface CompanionPlace {
  /** host:port */
  listen: string;
  /** Its configuration. */
  config: string;
  /** The directory of the data that it keeps. */
  data: string;
  /** The list of users who may ask Alertmanager: the file that `renderAlertmanagerWeb` gives. */
  web: string;
  /** The files with which exporters speak TLS to their nodes; null for plain text. */
  tls: TlsFiles | null;
}

/** The arguments of a companion's program. Secrets are elsewhere: arguments are seen by everybody. */
export function companionArgs(
  topology: Topology,
  monitoring: Monitoring,
  companion: Watcher,
  place: CompanionPlace,
): string[] {
  const byKind: Record<Watcher["kind"], () => string[]> = {
    exporter: () => exporterArgs(topology, monitoring, askedBy(companion), place),
    prometheus: () => prometheusArgs(monitoring, place),
    alertmanager: () => [
      `--config.file=${place.config}/alertmanager.yml`,
      `--storage.path=${place.data}`,
      `--web.listen-address=${place.listen}`,
      `--web.config.file=${place.web}`,
      "--cluster.listen-address=", // it is alone: no gossip, and no port for it
      "--log.level=warn",
    ],
    grafana: () => [`--config=${place.config}/grafana.ini`],
  };
  return byKind[companion.kind]();
}

/**
 * With one dash: every version takes that. `--append-instance-role-label` (1.82) is left out on purpose: it gives every
 * series another identity at a failover, so that rates begin anew and joins find two partners.
 */
export function exporterArgs(
  { security }: Topology,
  monitoring: Monitoring,
  of: ClusterNode,
  { listen, tls }: Pick<CompanionPlace, "listen" | "tls">,
): string[] {
  return [
    ...(security.auth === "off" ? [`-redis.addr=${exporterAddress(of, tls !== null)}`] : []),
    // CONFIG GET shows masterauth, and who has that can copy all data: without this it would be refused at every scrape.
    ...(security.auth === "acl" ? ["-config-command=-"] : []),
    ...(tls === null ? [] : exporterTls(tls)),
    `-web.listen-address=${listen}`,
    // Before Prometheus gives up: of a Redis that hangs it hears `redis_up 0` then, and not that the exporter is silent.
    `-connection-timeout=${promDuration(0.8 * scrapeTimeoutMs(monitoring))}`,
    "-log-format=txt",
  ];
}

/** The node of an exporter. */
export function askedBy({ of }: Companion): ClusterNode {
  if (of === null) throw new Error("an exporter asks a node");
  return of;
}

/** Prometheus is reloaded by SIGHUP: its lifecycle interface would let anybody on this machine end it. */
function prometheusArgs(monitoring: Monitoring, { listen, config, data }: CompanionPlace): string[] {
  const { prometheus } = monitoring;
  return [
    `--config.file=${config}/prometheus.yml`,
    `--storage.tsdb.path=${data}`,
    `--storage.tsdb.retention.time=${promDuration(prometheus?.retentionMs ?? 0)}`,
    `--storage.tsdb.retention.size=${prometheus?.maxBytes ?? 0}B`,
    `--query.lookback-delta=${promDuration(lookbackMs(monitoring))}`,
    `--web.listen-address=${listen}`,
    "--log.level=warn",
  ];
}

function exporterTls({ ca, cert, key }: TlsFiles): string[] {
  return [`-tls-ca-cert-file=${ca}`, `-tls-client-cert-file=${cert}`, `-tls-client-key-file=${key}`];
}

/**
 * The node that an exporter asks, and how it gets in there. Whoever reaches an exporter may have it ask any other server
 * (`/scrape?target=`), and it would say a password of its own (`-redis.password`) to all of them, or read keys of this node for
 * him. What stands in the address is said at this address alone, and to no request that names a target.
 *
 * @param login `user:password`, encoded for a URL; null where nobody asks
 */
export function exporterAddress(
  node: { host: string; port: number },
  tls: boolean,
  login: string | null = null,
): string {
  return `${tls ? "rediss" : "redis"}://${login === null ? "" : `${login}@`}${authority(node)}`;
}

/** As whom an exporter goes to its node: the part of a login before the colon. */
export function exporterUser({ security }: Topology): string {
  return security.auth === "acl" ? "exporter" : "";
}

/** Where an exporter finds an address with a password in it, which must not stand in its arguments. */
export const EXPORTER_ADDRESS = "REDIS_ADDR";
