import { isMap, parseDocument } from "yaml";
import { ALERT_NAMES, ALERT_DEFAULTS, type AlertName } from "./alerts.ts";
import type { Topology } from "./model.ts";
import type { MonitoringSettings } from "./monitoring.ts";
import { listProxyPorts } from "./proxy.ts";

/** Where each node is reached and keeps its data is the sandbox's own affair. */
const NODE_LOCATION_KEYS = ["port", "bind", "announce", "dataDir"];
/** Files and programs outside the sandbox: a socket that the real node has, a script that pages somebody. */
const EXTERNAL_DIRECTIVES = {
  redis: ["unixsocket", "unixsocketperm"],
  sentinel: ["notification-script", "client-reconfig-script"],
};

/** So fast that an alert which needs its condition for half a minute fires within the seconds that a drill takes. */
const ALERT_TIME_SCALE = 0.01;
const SCRAPE_INTERVAL_MS = 500;
/** Replicas acknowledge once a second, so that at any pace less than this tells nothing: s. */
const MIN_REPLICA_SILENCE_S = 2;

/** Ports that a copy needs, one after the other, from the first on. */
export function countSandboxPorts(topology: Topology, withMonitoring: boolean): number {
  const { redis, sentinel } = topology;
  const nodeCount = redis.nodes.length + sentinel.nodes.length;
  return (withMonitoring ? 2 * nodeCount + 2 : nodeCount) + listProxyPorts(topology).length;
}

/**
 * The text of a topology for a throw-away copy of the cluster: the same nodes, sizes and settings, as processes, on ports
 * and in directories of its own, on loopback. Relative paths start from the copy's file. One that is `watched` has
 * exporters and a Prometheus too, with the alerts of the original at a faster pace.
 */
export function renderSandboxConfig(
  text: string,
  topology: Topology,
  firstPort: number,
  withMonitoring: boolean,
): string {
  const parsed = parseDocument(text);
  const document = isMap(parsed.contents) ? parsed : parseDocument("{}");
  // Backups of a copy among those of its original would be taken for theirs.
  for (const key of [
    "stateDir",
    "backupDir",
    "backup",
    "announce",
    "docker",
    "redis.dataDir",
    "security.certificates",
  ])
    deleteKey(key.split("."));
  for (const part of ["redis", "sentinel"] as const) {
    for (const name of EXTERNAL_DIRECTIVES[part]) deleteKey([part, "config", name]);
    for (const { id } of topology[part].nodes) {
      for (const locationKey of NODE_LOCATION_KEYS) deleteKey([part, "nodes", id, locationKey]);
      for (const name of EXTERNAL_DIRECTIVES[part]) deleteKey([part, "nodes", id, "config", name]);
    }
  }
  const sentinelPort = firstPort + topology.redis.nodes.length;
  setKey(["name"], topology.name);
  setKey(["runtime"], "local");
  setKey(["bind"], "127.0.0.1");
  const { monitoring } = topology;
  const nodeCount = topology.redis.nodes.length + topology.sentinel.nodes.length;
  setKey(
    ["monitoring"],
    withMonitoring && monitoring !== null
      ? createMonitoringSection(monitoring, firstPort + nodeCount, nodeCount)
      : "off",
  );
  setKey(
    ["proxy"],
    createProxySection(
      topology,
      firstPort + countSandboxPorts(topology, withMonitoring) - listProxyPorts(topology).length,
    ),
  );
  setKey(["console"], "off");
  setKey(["production"], false);
  setKey(["redis", "port"], firstPort);
  setKey(["sentinel", "port"], sentinelPort);
  // A password of its own, where the real one is generated; and certificates, for the real ones are not for loopback.
  const { password } = topology.security;
  if (password?.from === "file") setKey(["security", "passwordFile"], password.path);
  return document.toString();

  function deleteKey(keys: string[]): void {
    const parent = document.getIn(keys.slice(0, -1), true);
    if (isMap(parent)) document.deleteIn(keys);
  }

  function setKey(keys: string[], value: unknown): void {
    const [first = ""] = keys;
    // `redis:` with nothing behind it is an empty mapping to us, and null to YAML, into which no key can be put.
    if (keys.length > 1 && !isMap(document.get(first, true))) document.delete(first);
    document.setIn(keys, value);
  }
}

/** The proxy, where there is one, on ports from this one on. */
function createProxySection({ proxy }: Topology, port: number): unknown {
  if (proxy === null) return "off";
  const { readPort, statsPort, checkMs } = proxy;
  return {
    writePort: port,
    readPort: readPort === null ? "off" : port + 1,
    statsPort: statsPort === null ? "off" : port + (readPort === null ? 1 : 2),
    check: `${checkMs}ms`,
  };
}

function createMonitoringSection(
  { alerts }: MonitoringSettings,
  port: number,
  nodeCount: number,
): Record<string, unknown> {
  return {
    exporters: { port },
    steward: { port: port + nodeCount },
    prometheus: { port: port + nodeCount + 1, scrapeInterval: `${SCRAPE_INTERVAL_MS}ms` },
    grafana: "off",
    pace: ALERT_TIME_SCALE,
    alerts: Object.fromEntries(ALERT_NAMES.map((name) => [name, createAlertSection(name, alerts[name])])),
  };
}

/** The pace applies to how long a condition must hold, and not to what is measured. */
function createAlertSection(name: AlertName, settings: MonitoringSettings["alerts"][AlertName]): unknown {
  if (settings === null) return "off";
  const { forMs, threshold } = settings;
  const forOverride = forMs === ALERT_DEFAULTS[name].forMs ? {} : { for: `${forMs}ms` };
  if (threshold === null) return forOverride;
  const isDuration = name === "RedisReplicaSilent";
  return {
    ...forOverride,
    threshold: isDuration
      ? Math.max(MIN_REPLICA_SILENCE_S, Math.round(threshold * ALERT_TIME_SCALE))
      : threshold,
  };
}
