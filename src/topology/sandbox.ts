import { isMap, parseDocument } from "yaml";
import { ALERT_NAMES, ALERTS, type AlertName } from "./alerts.ts";
import type { Topology } from "./model.ts";
import type { Monitoring } from "./monitoring.ts";
import { proxyPorts } from "./proxy.ts";

/** Where each node is reached and keeps its data is the sandbox's own affair. */
const NODE_PLACES = ["port", "bind", "announce", "dataDir"];
/** Files and programs outside the sandbox: a socket that the real node has, a script that pages somebody. */
const OUTSIDE = {
  redis: ["unixsocket", "unixsocketperm"],
  sentinel: ["notification-script", "client-reconfig-script"],
};

/** So fast that an alert which needs its condition for half a minute fires within the seconds that a drill takes. */
const PACE = 0.01;
const SCRAPE_MS = 500;
/** Replicas acknowledge once a second, so that at any pace less than this tells nothing: s. */
const LEAST_SILENCE = 2;

/** Ports that a copy needs, one after the other, from the first on. */
export function sandboxPorts(topology: Topology, watched: boolean): number {
  const { redis, sentinel } = topology;
  const nodes = redis.nodes.length + sentinel.nodes.length;
  return (watched ? 2 * nodes + 2 : nodes) + proxyPorts(topology).length;
}

/**
 * The text of a topology for a throw-away copy of the cluster: the same nodes, sizes and settings, as processes, on ports
 * and in directories of its own, on loopback. Relative paths start from the copy's file. One that is `watched` has
 * exporters and a Prometheus too, with the alerts of the original at a faster pace.
 */
export function sandboxTopology(
  text: string,
  topology: Topology,
  firstPort: number,
  watched: boolean,
): string {
  const given = parseDocument(text);
  const document = isMap(given.contents) ? given : parseDocument("{}");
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
    drop(key.split("."));
  for (const part of ["redis", "sentinel"] as const) {
    for (const name of OUTSIDE[part]) drop([part, "config", name]);
    for (const { id } of topology[part].nodes) {
      for (const place of NODE_PLACES) drop([part, "nodes", id, place]);
      for (const name of OUTSIDE[part]) drop([part, "nodes", id, "config", name]);
    }
  }
  const sentinelPort = firstPort + topology.redis.nodes.length;
  set(["name"], topology.name);
  set(["runtime"], "local");
  set(["bind"], "127.0.0.1");
  const { monitoring } = topology;
  const nodes = topology.redis.nodes.length + topology.sentinel.nodes.length;
  set(
    ["monitoring"],
    watched && monitoring !== null ? watching(monitoring, firstPort + nodes, nodes) : "off",
  );
  set(
    ["proxy"],
    leading(topology, firstPort + sandboxPorts(topology, watched) - proxyPorts(topology).length),
  );
  set(["console"], "off");
  set(["production"], false);
  set(["redis", "port"], firstPort);
  set(["sentinel", "port"], sentinelPort);
  // A password of its own, where the real one is generated; and certificates, for the real ones are not for loopback.
  const { password } = topology.security;
  if (password?.from === "file") set(["security", "passwordFile"], password.path);
  return document.toString();

  function drop(keys: string[]): void {
    const around = document.getIn(keys.slice(0, -1), true);
    if (isMap(around)) document.deleteIn(keys);
  }

  function set(keys: string[], value: unknown): void {
    const [first = ""] = keys;
    // `redis:` with nothing behind it is an empty mapping to us, and null to YAML, into which no key can be put.
    if (keys.length > 1 && !isMap(document.get(first, true))) document.delete(first);
    document.setIn(keys, value);
  }
}

/** The proxy, where there is one, on ports from this one on. */
function leading({ proxy }: Topology, port: number): unknown {
  if (proxy === null) return "off";
  const { readPort, statsPort, checkMs } = proxy;
  return {
    writePort: port,
    readPort: readPort === null ? "off" : port + 1,
    statsPort: statsPort === null ? "off" : port + (readPort === null ? 1 : 2),
    check: `${checkMs}ms`,
  };
}

function watching({ alerts }: Monitoring, port: number, nodes: number): Record<string, unknown> {
  return {
    exporters: { port },
    steward: { port: port + nodes },
    prometheus: { port: port + nodes + 1, scrapeInterval: `${SCRAPE_MS}ms` },
    grafana: "off",
    pace: PACE,
    alerts: Object.fromEntries(ALERT_NAMES.map((name) => [name, paced(name, alerts[name])])),
  };
}

/** The pace applies to how long a condition must hold, and not to what is measured. */
function paced(name: AlertName, settings: Monitoring["alerts"][AlertName]): unknown {
  if (settings === null) return "off";
  const { forMs, threshold } = settings;
  const hold = forMs === ALERTS[name].forMs ? {} : { for: `${forMs}ms` };
  if (threshold === null) return hold;
  const seconds = name === "RedisReplicaSilent";
  return { ...hold, threshold: seconds ? Math.max(LEAST_SILENCE, Math.round(threshold * PACE)) : threshold };
}
