import { HEARTBEAT_KIND, listAlertChannels } from "../settings/monitoring-settings.ts";
import { advise, setting, vedette, type Advice } from "../../base/remedy.ts";
import { ALERT_DEFAULTS, ALERT_NAMES, type AlertDefault } from "../settings/alert-defaults.ts";
import { listAllNodes, type Topology, type RuntimeKind } from "../topology.ts";
import { listMonitoringServices } from "../aux-services.ts";
import { CONSOLE_ID, isConsoleOnLoopback } from "../settings/console-settings.ts";
import { PROXY_ID, listProxyPorts } from "../settings/proxy-settings.ts";
import { formatDuration } from "../../base/units.ts";
import type { ValidationRuleContext, ValidationRule } from "./validation-rule.ts";
import { parseBindEntry, isLoopback, isWildcardAddress } from "../names-and-addresses.ts";

/** A port on which an auxiliary service or the supervisor listens, with the key that configures it. */
export interface AuxListener {
  service: string;
  port: number;
  key: string;
}

/**
 * Returns the ports of the auxiliary services and of the supervisor.
 * @param hostName selects one entry in `hosts`; undefined with other runtimes
 */
export function listAuxListeners(topology: Topology, hostName?: string): AuxListener[] {
  const { monitoring, console: consoleSettings } = topology;
  const proxyAndConsole = [
    ...listProxyPorts(topology).map(({ key, port }) => ({ service: PROXY_ID, port, key })),
    ...(consoleSettings === null
      ? []
      : [{ service: CONSOLE_ID, port: consoleSettings.port, key: "console.port" }]),
  ];
  if (monitoring === null) return proxyAndConsole;
  const monitoringListeners = listMonitoringServices(topology)
    .filter((service) => service.hostName === hostName)
    .map(({ id, kind, port }) => ({
      service: id,
      port,
      key: kind === "exporter" ? "monitoring.exporters.port" : `monitoring.${kind}.port`,
    }));
  return [
    ...proxyAndConsole,
    ...monitoringListeners,
    {
      service: "the supervisor",
      port: monitoring.supervisorPort,
      key: "monitoring.supervisor.port",
    },
  ];
}

/**
 * Reports an error if the port of an auxiliary service or of the supervisor is above 65535 or conflicts with
 * another port of the cluster.
 */
export function checkAuxServicePorts(
  topology: Topology,
  { problems, oncePerKey }: ValidationRuleContext,
): void {
  if (["monitoring", "proxy", "console"].some((key) => problems.hasError(key))) return;
  // All hosts use the same ports, and only a witness uses fewer.
  const hostName = topology.redis.nodes[0].hostName;
  const usedPorts = new Map(listAllNodes(topology).map(({ id, port }) => [port, id]));
  for (const { service, port, key } of listAuxListeners(topology, hostName)) {
    const other = usedPorts.get(port);
    usedPorts.set(port, service);
    if (port > 65_535) {
      oncePerKey.error(key, `assigns ${service} a port above the maximum of 65535`, { found: port });
    } else if (other !== undefined) {
      oncePerKey.error(key, `${service} and ${other} use the same port`, {
        found: port,
        hint: "change one of the ports, or disable the service",
      });
    }
  }
}

/**
 * The allowed range of the scrape interval, in ms. Above it, a rate would lack its two samples when one
 * scrape is missed. Below it, the few ms of exporter CPU time per scrape add up.
 */
const SCRAPE_INTERVAL_RANGE_MS = { min: 250, max: 60_000 };
/**
 * The longest allowed retention, in ms. Prometheus stores durations as 63-bit nanosecond counts and exits at
 * startup if they overflow.
 */
const MAX_RETENTION_MS = 3650 * 86_400_000;

/** Reports an error if the Prometheus scrape interval or retention is out of range. */
export function checkPrometheusDurations(
  { monitoring }: Topology,
  { problems }: ValidationRuleContext,
): void {
  const prometheus = monitoring?.prometheus ?? null;
  if (prometheus === null) return;
  const { scrapeMs, retentionMs } = prometheus;
  if (scrapeMs > SCRAPE_INTERVAL_RANGE_MS.max || scrapeMs < SCRAPE_INTERVAL_RANGE_MS.min)
    problems.error("monitoring.prometheus.scrapeInterval", "must be between 250ms and 1m", {
      found: formatDuration(scrapeMs),
      hint: "the alert rules evaluate 5-minute windows",
    });
  if (retentionMs > MAX_RETENTION_MS)
    problems.error("monitoring.prometheus.retention", "must be at most 3650d", {
      found: formatDuration(retentionMs),
    });
}

/** Reports an error if Alertmanager is enabled without a receiver, or has one whose deliveries cannot be counted. */
export function checkAlertmanagerHasReceiver(
  { monitoring }: Topology,
  { problems }: ValidationRuleContext,
): void {
  const settings = monitoring?.alertmanager;
  if (settings == null) return;
  const conflicting = settings.receivers.find(({ kind }) => kind === HEARTBEAT_KIND);
  if (conflicting !== undefined && settings.heartbeatFile !== null)
    problems.error(conflicting.key, "cannot be combined with heartbeatFile, which uses that integration", {
      hint: "use slack_configs with Discord's Slack-compatible URL",
    });
  if (listAlertChannels(settings).length > 0) return;
  problems.error("monitoring.alertmanager", "has no receiver", {
    hint: "configure webhook, email, slack or receivers, or remove the section",
  });
}

/** Whether the runtime can run Alertmanager and Grafana. If it cannot, its own rules reject these keys. */
const HAS_MONITORING_ADD_ONS: Record<RuntimeKind, boolean> = {
  local: true,
  docker: true,
  kubernetes: false,
  hosts: true,
};

/** Reports an error if the file enables Alertmanager or Grafana while Prometheus is off. */
export function checkAddOnsRequirePrometheus(
  { monitoring, runtime }: Topology,
  { problems }: ValidationRuleContext,
): void {
  if (monitoring === null || monitoring.prometheus !== null || !HAS_MONITORING_ADD_ONS[runtime]) return;
  for (const part of ["alertmanager", "grafana"] as const) {
    const key = `monitoring.${part}`;
    if (monitoring[part] === null || !problems.positions.keys.has(key)) continue;
    problems.error(key, "requires Prometheus, which is disabled", {
      hint: advise`set ${setting("monitoring.prometheus", "on")}`,
    });
  }
}

/**
 * Reports an error if a threshold is set on an alert that has none, or if a ratio threshold is greater than
 * 1.
 */
export function checkAlertThresholds({ monitoring }: Topology, { problems }: ValidationRuleContext): void {
  for (const name of ALERT_NAMES) {
    const key = `monitoring.alerts.${name}.threshold`;
    if (!problems.positions.keys.has(key)) continue;
    const { threshold, isRatio }: AlertDefault = ALERT_DEFAULTS[name];
    const configured = monitoring?.alerts[name]?.threshold ?? 0;
    if (threshold === null)
      problems.error(key, "is not supported: this alert has no threshold", { hint: "remove it" });
    else if (isRatio === true && configured > 1)
      problems.error(key, "must be a ratio between 0 and 1", { found: configured, hint: "for 80%, use 0.8" });
  }
}

/**
 * Reports an error if the proxy binds a non-loopback address without authentication. Nodes see all proxied
 * connections as local, regardless of the client's address.
 */
export const checkExposedProxyRequiresAuth: ValidationRule = ({ proxy, security }, { problems }) => {
  if (proxy === null || security.auth !== "off" || problems.hasError("security")) return;
  const exposed = proxy.bind.find((address) => !isLoopback(parseBindEntry(address)));
  if (exposed === undefined) return;
  problems.error("proxy.bind", "exposes the proxy to other hosts without authentication", {
    found: exposed,
    hint: advise`set ${setting("security", "on")}, or bind to 127.0.0.1`,
  });
};

/** Reports an error if metrics are served to other hosts without authentication, or without TLS by default. */
export const checkExposedMetricsRequireAuth: ValidationRule = ({ monitoring, security }, { problems }) => {
  const bind = monitoring?.metricsBind ?? null;
  if (bind === null || isLoopback(bind) || problems.hasError("security")) return;
  if (security.auth === "off")
    problems.error("monitoring.metricsBind", "requires authentication on a non-loopback address", {
      found: bind,
      hint: advise`set ${setting("security", "on")}, or remove the key and use an SSH tunnel (ssh -L)`,
    });
  else if (security.tls === null && !problems.positions.keys.has("security.tls"))
    problems.error("monitoring.metricsBind", "would receive its token in clear text, because TLS is off", {
      found: bind,
      hint: advise`set ${setting("security.tls", "on")}, or ${setting("security.tls", "off")} to accept that on a trusted network`,
    });
};

/** Reports an error if a service's address, which applies to every plain host, cannot work on all of them. */
export const checkServiceAddressesOnHosts: ValidationRule = (topology, { problems }) => {
  const { hosts, proxy, monitoring, console: consoleSettings } = topology;
  if (hosts.length === 0) return;
  const metricsBind = monitoring?.metricsBind ?? null;
  const binds = {
    "proxy.bind": proxy?.bind ?? [],
    "monitoring.metricsBind": metricsBind === null ? [] : [metricsBind],
  };
  for (const [key, entries] of Object.entries(binds)) {
    const specific = entries
      .map(parseBindEntry)
      .find((address) => !isLoopback(address) && !isWildcardAddress(address));
    if (specific !== undefined)
      problems.error(key, "applies to every host, so it cannot be the address of one host", {
        found: specific,
        hint: "remove the key to use each host's own address, or use 0.0.0.0 or 127.0.0.1",
      });
  }
  if (metricsBind !== null && isLoopback(metricsBind) && monitoring?.prometheus != null)
    problems.error(
      "monitoring.metricsBind",
      "prevents each host's Prometheus from scraping the other hosts",
      {
        found: metricsBind,
        hint: advise`remove the key, or set ${setting("monitoring.prometheus", "off")}`,
      },
    );
  if (consoleSettings !== null && !isConsoleOnLoopback(consoleSettings))
    problems.error("console.bind", "must be a loopback address with hosts", {
      found: consoleSettings.bind,
      hint: advise`remove the key; ${vedette`console`} forwards the console over SSH`,
    });
};

/** Reports an error if the virtual IP cannot be used. */
export const checkVirtualIp: ValidationRule = ({ hosts, proxy, security }, { problems }) => {
  const found = proxy?.virtualIp ?? null;
  if (found === null || problems.hasError("proxy")) return;
  const reportError = (message: string, hint: Advice) =>
    problems.error("proxy.virtualIp", message, { found, hint });
  const owner = hosts.find(({ address, bind }) => [address, ...bind.map(parseBindEntry)].includes(found));
  const unusedHint = "use an unused address in the hosts' network";
  if (hosts.length === 0) reportError("requires hosts", "remove the key");
  else if (owner !== undefined) reportError(`is the address of host ${owner.name}`, unusedHint);
  else if (isLoopback(found) || isWildcardAddress(found) || Number(found.split(".")[0]) >= 224)
    reportError("must be a unicast address that other hosts can reach", unusedHint);
  else if (security.auth === "off" && !problems.hasError("security"))
    reportError("exposes the proxy to other hosts without authentication", "set security: on");
};

/**
 * Reports an error if the proxy's health check interval is out of range. Clients stay connected to a demoted
 * master until the next check.
 */
export const checkProxyCheckInterval: ValidationRule = ({ proxy }, { problems }) => {
  if (proxy === null || (proxy.checkIntervalMs >= 50 && proxy.checkIntervalMs <= 10_000)) return;
  problems.error("proxy.checkInterval", "must be between 50ms and 10s", {
    found: formatDuration(proxy.checkIntervalMs),
  });
};

/**
 * Reports an error if the console binds a non-loopback address without TLS, because its connections carry the
 * login password and administrative requests.
 */
export const checkExposedConsoleRequiresTls: ValidationRule = (
  { console: consoleSettings, security },
  { problems },
) => {
  if (
    consoleSettings === null ||
    isConsoleOnLoopback(consoleSettings) ||
    security.tls !== null ||
    problems.hasError("security")
  )
    return;
  problems.error(
    "console.bind",
    "requires TLS on a non-loopback address, because passwords would be sent in plaintext",
    {
      found: consoleSettings.bind,
      hint: advise`set ${setting("security", "on")}, or bind to 127.0.0.1 and use an SSH tunnel (ssh -L)`,
    },
  );
};
