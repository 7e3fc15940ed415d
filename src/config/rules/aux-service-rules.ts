import { ALERT_DEFAULTS, ALERT_NAMES, type AlertDefault } from "../settings/alert-defaults.ts";
import { listAllNodes, type Topology } from "../topology.ts";
import { listMonitoringServices } from "../aux-services.ts";
import { CONSOLE_ID, isConsoleOnLoopback } from "../settings/console-settings.ts";
import { PROXY_ID, listProxyPorts } from "../settings/proxy-settings.ts";
import { formatDuration } from "../../base/units.ts";
import type { RuleContext, ValidationRule } from "./validation-rule.ts";
import { parseBindEntry, isLoopback } from "../names-and-addresses.ts";

/** A port on which an auxiliary service or the supervisor listens, with the key that configures it. */

interface Listener {
  service: string;
  port: number;
  key: string;
}

function listListeners(topology: Topology): Listener[] {
  const { monitoring, console: consoleSettings } = topology;
  const proxyAndConsole = [
    ...listProxyPorts(topology).map(({ key, port }) => ({ service: PROXY_ID, port, key })),
    ...(consoleSettings === null
      ? []
      : [{ service: CONSOLE_ID, port: consoleSettings.port, key: "console.port" }]),
  ];
  if (monitoring === null) return proxyAndConsole;
  const monitoringListeners = listMonitoringServices(topology).map(({ id, kind, port }) => ({
    service: id,
    port,
    key: kind === "exporter" ? "monitoring.exporters.port" : `monitoring.${kind}.port`,
  }));
  return [
    ...proxyAndConsole,
    ...monitoringListeners,
    {
      service: "Vedette's supervisor",
      port: monitoring.supervisorPort,
      key: "monitoring.supervisor.port",
    },
  ];
}

/**
 * Reports an error if the port of an auxiliary service or of the supervisor is above 65535 or conflicts with
 * another port of the cluster.
 */
export function checkAuxServicePorts(topology: Topology, { problems, oncePerKey }: RuleContext): void {
  if (["monitoring", "proxy", "console"].some((key) => problems.hasError(key))) return;
  const usedPorts = new Map(listAllNodes(topology).map(({ id, port }) => [port, id]));
  for (const { service, port, key } of listListeners(topology)) {
    const other = usedPorts.get(port);
    usedPorts.set(port, service);
    if (port > 65_535) {
      oncePerKey.error(key, `leaves no port for ${service}: ports end at 65535`, { found: port });
    } else if (other !== undefined) {
      oncePerKey.error(key, `${service} and ${other} have the same port`, {
        found: port,
        hint: "give one of them another port, or switch one off",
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
export function checkPrometheusDurations({ monitoring }: Topology, { problems }: RuleContext): void {
  const prometheus = monitoring?.prometheus ?? null;
  if (prometheus === null) return;
  const { scrapeMs, retentionMs } = prometheus;
  if (scrapeMs > SCRAPE_INTERVAL_RANGE_MS.max || scrapeMs < SCRAPE_INTERVAL_RANGE_MS.min)
    problems.error("monitoring.prometheus.scrapeInterval", "must be from 250ms to 1m", {
      found: formatDuration(scrapeMs),
      hint: "the rules look at spans of five minutes",
    });
  if (retentionMs > MAX_RETENTION_MS)
    problems.error("monitoring.prometheus.retention", "must be at most 3650d", {
      found: formatDuration(retentionMs),
    });
}

/** Reports an error if Alertmanager is enabled without a webhook, email or Slack receiver. */
export function checkAlertmanagerHasReceiver({ monitoring }: Topology, { problems }: RuleContext): void {
  const settings = monitoring?.alertmanager;
  if (
    settings == null ||
    [settings.webhook, settings.webhookFile, settings.email, settings.slack].some(
      (receiver) => receiver !== null,
    )
  )
    return;
  problems.error("monitoring.alertmanager", "has nobody to tell", {
    hint: "give it a webhook, an email or a slack, or leave it out",
  });
}

/** Reports an error if the file enables Alertmanager or Grafana while Prometheus is off. */
export function checkPrometheusDependents(
  { monitoring, runtime }: Topology,
  { problems }: RuleContext,
): void {
  if (monitoring === null || monitoring.prometheus !== null || runtime === "kubernetes") return;
  for (const part of ["alertmanager", "grafana"] as const) {
    const key = `monitoring.${part}`;
    if (monitoring[part] === null || !problems.positions.keys.has(key)) continue;
    problems.error(key, "needs Prometheus, which is off", { hint: "set monitoring.prometheus: on" });
  }
}

/**
 * Reports an error if a threshold is set on an alert that has none, or if a ratio threshold is greater than
 * 1.
 */
export function checkAlertThresholds({ monitoring }: Topology, { problems }: RuleContext): void {
  for (const name of ALERT_NAMES) {
    const key = `monitoring.alerts.${name}.threshold`;
    if (!problems.positions.keys.has(key)) continue;
    const { threshold, isRatio }: AlertDefault = ALERT_DEFAULTS[name];
    const configured = monitoring?.alerts[name]?.threshold ?? 0;
    if (threshold === null)
      problems.error(key, "has no meaning: this alert compares nothing", { hint: "leave it out" });
    else if (isRatio === true && configured > 1)
      problems.error(key, "must be a share from 0 to 1", { found: configured, hint: "80 % is 0.8" });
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
  problems.error("proxy.bind", "lets other machines in without a password", {
    found: exposed,
    hint: "set security: on, or bind 127.0.0.1",
  });
};

/**
 * Reports an error if the proxy's health check interval is out of range. Clients stay connected to a demoted
 * master until the next check.
 */
export const checkProxyCheckInterval: ValidationRule = ({ proxy }, { problems }) => {
  if (proxy === null || (proxy.checkIntervalMs >= 50 && proxy.checkIntervalMs <= 10_000)) return;
  problems.error("proxy.checkInterval", "must be from 50ms to 10s", { found: formatDuration(proxy.checkIntervalMs) });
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
  problems.error("console.bind", "would have passwords read on their way", {
    found: consoleSettings.bind,
    hint: "set security: on, or bind 127.0.0.1 and come by ssh -L",
  });
};
