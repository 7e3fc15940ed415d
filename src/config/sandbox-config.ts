import { isMap } from "yaml";
import { ALERT_NAMES, ALERT_DEFAULTS, type AlertName } from "./settings/alert-defaults.ts";
import { listRedisNodeIds, listSentinelIds } from "./names-and-addresses.ts";
import { RUNTIME_TRAITS } from "./runtime-traits.ts";
import type { Topology } from "./topology.ts";
import type { MonitoringSettings } from "./settings/monitoring-settings.ts";
import { listProxyPorts } from "./settings/proxy-settings.ts";
import { parseYamlSyntax } from "./yaml-document.ts";

/** Per-node address and directory keys, which the sandbox removes so that it can assign its own. */
const NODE_LOCATION_KEYS = ["port", "bind", "announce", "dataDir"];
/**
 * Directives that would have effects outside the sandbox, such as using the real node's socket or running a
 * paging script.
 */
const EXTERNAL_DIRECTIVES = {
  redis: ["unixsocket", "unixsocketperm"],
  sentinel: ["notification-script", "client-reconfig-script"],
};

/**
 * The time scale for alert rules in a sandbox. An alert with a `for` of 30 s then fires within the few
 * seconds that a drill lasts.
 */
const ALERT_TIME_SCALE = 0.01;
const SCRAPE_INTERVAL_MS = 500;
/**
 * The minimum threshold of `RedisReplicaUnresponsive` at any time scale, in seconds. Replicas acknowledge only once
 * per second, so a lower value is meaningless.
 */
const MIN_REPLICA_SILENCE_S = 2;

/** Returns how many consecutive ports a sandbox copy of the cluster needs. */
export function countSandboxPorts(topology: Topology, withMonitoring: boolean): number {
  const { redis, sentinel } = topology;
  const nodeCount = redis.nodes.length + sentinel.nodes.length;
  return (withMonitoring ? 2 * nodeCount + 2 : nodeCount) + listProxyPorts(topology).length;
}

/**
 * Returns the configuration file for a disposable copy of a cluster.
 *
 * The copy has the same nodes, sizes and settings, but runs as local processes on loopback with its own ports
 * and directories. Relative paths are resolved against the copy's file.
 *
 * @param withMonitoring whether to also run exporters and Prometheus, with the original's alerts on a faster
 *   time scale
 */
export function renderSandboxConfig(
  text: string,
  topology: Topology,
  firstPort: number,
  withMonitoring: boolean,
): string {
  const parsed = parseYamlSyntax(text);
  const document = isMap(parsed.contents) ? parsed : parseYamlSyntax("{}");
  // Remove the original's locations. In a shared backup store, the copy's backups would be mistaken for the
  // original's.
  for (const key of [
    "hosts",
    "sshConfig",
    "agentPort",
    "stateDir",
    "backup",
    "announce",
    "images",
    "resources",
    "docker",
    "kubernetes",
    "logs.dir",
    "logs.group",
    "redis.dataDir",
    "security.certificates",
    "security.users",
  ])
    deleteKey(key.split("."));
  for (const part of ["redis", "sentinel"] as const) {
    for (const name of EXTERNAL_DIRECTIVES[part]) deleteKey([part, "config", name]);
    for (const { id } of topology[part].nodes) {
      for (const locationKey of NODE_LOCATION_KEYS) deleteKey([part, "nodes", id, locationKey]);
      for (const name of EXTERNAL_DIRECTIVES[part]) deleteKey([part, "nodes", id, "config", name]);
    }
  }
  if (RUNTIME_TRAITS[topology.runtime].runsCommandsInCluster) replaceRuntimeDefaults();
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
  setKey(["backup", "schedule"], "off");
  setKey(["production"], false);
  setKey(["redis", "port"], firstPort);
  setKey(["sentinel", "port"], sentinelPort);
  // A password file is shared with the original. Generated passwords are generated again, and so are
  // certificates, because the original's are not valid for loopback.
  const { password } = topology.security;
  if (password?.from === "file") setKey(["security", "passwordFile"], password.path);
  return document.toString();

  /** Sets the values that the runtime implies, and gives the per-node settings the names of the copy's nodes. */
  function replaceRuntimeDefaults(): void {
    const { redis, sentinel, security } = topology;
    setKey(["naming"], "numbered");
    setKey(["redis", "replicas"], redis.nodes.length - 1);
    setKey(["sentinel", "count"], sentinel.nodes.length);
    // On Kubernetes, the read-only role can reach every loopback port of the pod in which the copy runs.
    setKey(["security", "auth"], security.auth === "off" ? "acl" : security.auth);
    setKey(["security", "tls"], security.tls === null ? "off" : "on");
    const newIds = {
      redis: listRedisNodeIds(redis.nodes.length - 1, "numbered"),
      sentinel: listSentinelIds(sentinel.nodes.length),
    };
    for (const part of ["redis", "sentinel"] as const) {
      const overrides = document.getIn([part, "nodes"], true);
      for (const pair of isMap(overrides) ? overrides.items : [])
        pair.key = newIds[part][topology[part].nodes.findIndex(({ id }) => id === String(pair.key))];
    }
  }

  function deleteKey(keys: string[]): void {
    const parent = document.getIn(keys.slice(0, -1), true);
    if (isMap(parent)) document.deleteIn(keys);
  }

  function setKey(keys: string[], value: unknown): void {
    const [first = ""] = keys;
    // YAML parses an empty section such as a bare `redis:` as null, and a key cannot be set inside null.
    if (keys.length > 1 && !isMap(document.get(first, true))) document.delete(first);
    document.setIn(keys, value);
  }
}

/**
 * Returns the sandbox's `proxy` section with consecutive ports starting at `port`, or `off` if the original
 * has no proxy.
 */
function createProxySection({ proxy }: Topology, port: number): unknown {
  if (proxy === null) return "off";
  const { readPort, checkIntervalMs } = proxy;
  return {
    writePort: port,
    readPort: readPort === null ? "off" : port + 1,
    checkInterval: `${checkIntervalMs}ms`,
  };
}

function createMonitoringSection(
  { alerts }: MonitoringSettings,
  port: number,
  nodeCount: number,
): Record<string, unknown> {
  return {
    exporters: { port },
    supervisor: { port: port + nodeCount },
    prometheus: { port: port + nodeCount + 1, scrapeInterval: `${SCRAPE_INTERVAL_MS}ms` },
    grafana: "off",
    timeScale: ALERT_TIME_SCALE,
    alerts: Object.fromEntries(ALERT_NAMES.map((name) => [name, createAlertSection(name, alerts[name])])),
  };
}

/**
 * Returns an alert's settings for the sandbox. `monitoring.timeScale` scales `for` but not thresholds, so the
 * threshold of `RedisReplicaUnresponsive`, which is a duration, is scaled here.
 */
function createAlertSection(name: AlertName, settings: MonitoringSettings["alerts"][AlertName]): unknown {
  if (settings === null) return "off";
  const { forMs, threshold, isExplicit } = settings;
  const isDuration = name === "RedisReplicaUnresponsive";
  if (!isExplicit && !isDuration) return null;
  const forOverride = forMs === ALERT_DEFAULTS[name].forMs ? {} : { for: `${forMs}ms` };
  if (threshold === null) return forOverride;
  return {
    ...forOverride,
    threshold: isDuration
      ? Math.max(MIN_REPLICA_SILENCE_S, Math.round(threshold * ALERT_TIME_SCALE))
      : threshold,
  };
}
