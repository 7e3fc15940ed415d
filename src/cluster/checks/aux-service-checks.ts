import {
  advise,
  APPLY_CONFIG,
  CONFIG_FILE,
  listAdvice,
  setting,
  shell,
  START_PROCESSES,
  vedette,
  type Remedy,
} from "../../base/remedy.ts";
import { listAuxServices, getAuxServiceUrl, requireAuxService } from "../../config/aux-services.ts";
import type { Topology } from "../../config/topology.ts";
import { createFinding, type Finding } from "../finding.ts";
import type { AuxServiceStatus, Snapshot, SupervisorStatus } from "../snapshot.ts";
import { formatList, type SnapshotWithTopology } from "../cluster-view.ts";
import { formatReasonSuffix, getUnitStartHint } from "./remediation-hints.ts";
import { describeCrashLoop, classifyAuxServiceOutage } from "./availability-checks.ts";
import { getHostUnitName } from "../../config/settings/host-settings.ts";
import { listAlertChannels } from "../../config/settings/monitoring-settings.ts";
import { getAuxServiceComponent } from "../../render/systemd/host-units.ts";

/**
 * Reports auxiliary services that are down, cannot start, or listen on the wrong address.
 *
 * A monitoring service that is down is at most a warning: clients are unaffected, but the next failure would
 * go unreported. A proxy that is down is an error, because its clients lose access.
 */
export function checkAuxServices({ topology, snapshot }: SnapshotWithTopology): Finding[] {
  const allStopped = snapshot.auxServices.filter((service) => service.state === "stopped");
  const stopped = allStopped.filter(({ kind }) => kind !== "proxy");
  const expected = stopped.filter((service) => isExpected(service) && service.unavailableReason === null);
  return [
    ...allStopped
      .filter(({ kind }) => kind === "proxy")
      .flatMap((service) => checkStoppedProxy(topology, snapshot, service)),
    // While an edit waits for a restart, the services keep their previous TLS setting like the nodes.
    ...(snapshot.unappliedChanges == null ? snapshot.auxServices : []).map((service) =>
      checkServiceAddress(topology, service),
    ),
    checkVirtualIp(topology, snapshot),
    checkSupervisorMetrics(topology, snapshot.supervisor),
    ...expected
      .filter((service) => service.portConflict === null)
      .map((service) => createDownFinding(topology, snapshot, service)),
    ...groupByReason(expected, "portConflict").map(([reason, services]) =>
      createPortConflictFinding(reason, services),
    ),
    // Grafana is optional, and `up` and `status` already mention briefly that it is not installed.
    ...groupByReason(
      stopped.filter(({ kind }) => kind !== "grafana"),
      "unavailableReason",
    ).map(([reason, services]) => createNotInstalledFinding(topology, reason, services)),
  ].filter((service) => service !== null);
}

/** Returns true if a proxy is running, and every host has reported that it does not have the virtual IP. */
export function isVirtualIpUnassigned(auxServices: readonly AuxServiceStatus[]): boolean {
  const proxies = auxServices.filter(({ kind }) => kind === "proxy");
  return (
    proxies.some(({ pid }) => pid !== null) && proxies.every(({ hasVirtualIp }) => hasVirtualIp === false)
  );
}

/** Reports a virtual IP that no host has, or that several hosts have. */
function checkVirtualIp({ name, proxy }: Topology, { auxServices, master }: Snapshot): Finding | null {
  const address = proxy?.virtualIp ?? null;
  if (address === null) return null;
  const holders = auxServices.filter(({ hasVirtualIp }) => hasVirtualIp === true);
  if (holders.length > 1)
    return createFinding("VIRTUAL_IP_CONFLICT", "warning", null, {
      message: `hosts ${formatList(holders.map(({ node, hostName }) => hostName ?? node))} each have the virtual IP ${address}`,
      action: "allow VRRP (IP protocol 112) between the hosts",
    });
  // Without a master, every host gives up the address on purpose.
  if (
    master === null ||
    holders.length > 0 ||
    !auxServices.some(({ kind, pid }) => kind === "proxy" && pid !== null)
  )
    return null;
  return createFinding("VIRTUAL_IP_MISSING", isVirtualIpUnassigned(auxServices) ? "error" : "warning", null, {
    message: `no reachable host has the virtual IP ${address}`,
    action: advise`run ${shell`journalctl -u ${getHostUnitName(name, "keepalived")}`} on a host to find the cause, then run ${APPLY_CONFIG}`,
  });
}

/**
 * Reports that the supervisor cannot serve its metrics. Prometheus might then scrape another cluster's
 * supervisor on that port and attribute its metrics to this cluster.
 */
function checkSupervisorMetrics(
  topology: Topology,
  { running, metricsError: reason, isMetricsBindMissing }: SupervisorStatus,
): Finding | null {
  if (!running || reason == null) return null;
  const bind = topology.monitoring?.metricsBind ?? null;
  // The supervisor listens on loopback separately, so the local Prometheus is not affected.
  if (bind !== null && isMetricsBindMissing === true)
    return createFinding("AUX_SERVICE_DOWN", "warning", null, {
      message: `other hosts cannot scrape metrics: monitoring.metricsBind is ${bind}, which is not an address of this host`,
      action: advise`set ${setting("monitoring.metricsBind")} to an address of this host or to 0.0.0.0, then run ${APPLY_CONFIG}`,
    });
  return createFinding("AUX_SERVICE_PORT_CONFLICT", "warning", null, {
    message: `Prometheus cannot scrape the supervisor: ${reason}`,
    action: advise`set ${setting("monitoring.supervisor.port")} to a free port, then run ${APPLY_CONFIG}`,
  });
}

/**
 * Reports a service that still listens on its previous address. Clients of the configured address would reach
 * nothing, or send their data to a foreign process.
 */
function checkServiceAddress(topology: Topology, service: AuxServiceStatus): Finding | null {
  const { node, kind, state, url } = service;
  const config = listAuxServices(topology).find(({ id }) => id === node);
  const expectedUrl = config === undefined ? url : getAuxServiceUrl(topology, config);
  if (state === "stopped" || url === expectedUrl) return null;
  const { code, severity } = classifyAuxServiceOutage(service);
  return createFinding(code, severity, node, {
    message: `${node} is still listening on ${url} instead of ${expectedUrl}${kind === "proxy" ? ": clients that use the new address cannot reach this cluster" : ""}`,
    action: advise`${APPLY_CONFIG}; if the service cannot be moved, the command reports why`,
  });
}

/** Groups services by the reason why they cannot run, so that each reason produces one finding. */
function groupByReason(
  services: readonly AuxServiceStatus[],
  key: "unavailableReason" | "portConflict",
): [why: string, all: AuxServiceStatus[]][] {
  const reasons = new Set(services.flatMap((service) => service[key] ?? []));
  return [...reasons].map((reason) => [reason, services.filter((service) => service[key] === reason)]);
}

/** Returns true unless Vedette has stopped the service. One that was stopped through systemd is still missing. */
function isExpected({ shouldRun, isUnitStopped }: AuxServiceStatus): boolean {
  return shouldRun || isUnitStopped === true;
}

function createDownFinding(topology: Topology, snapshot: Snapshot, service: AuxServiceStatus): Finding {
  const { node, reason, isInBackoff, isUnitStopped, hostName } = service;
  const startHint =
    isUnitStopped === true
      ? getUnitStartHint(topology, getAuxServiceComponent(requireAuxService(topology, node)), hostName)
      : START_PROCESSES;
  return createFinding("AUX_SERVICE_DOWN", "warning", node, {
    message: isInBackoff
      ? describeCrashLoop(service, snapshot)
      : `${node} is not running${formatReasonSuffix(reason)}`,
    action: isInBackoff
      ? advise`fix the reported error (see ${vedette`logs ${node}`}), then run ${APPLY_CONFIG}`
      : startHint,
  });
}

function checkStoppedProxy(topology: Topology, snapshot: Snapshot, service: AuxServiceStatus): Finding[] {
  const { node, url, unavailableReason, portConflict } = service;
  const impact = `clients cannot connect through ${url}`;

  if (unavailableReason !== null) {
    const action = advise`install the missing binary and run ${APPLY_CONFIG}, or set ${setting("proxy", "off")}`;
    return [
      createFinding("PROXY_MISSING", "error", node, {
        message: `${node} cannot run: ${unavailableReason}; ${impact}`,
        action,
      }),
    ];
  }
  if (!isExpected(service)) return [];
  if (portConflict !== null) {
    const action = advise`set a free address and ports (${setting("proxy.bind")}, ${setting("proxy.writePort")}, ${setting("proxy.readPort")}), then run ${APPLY_CONFIG}`;
    return [
      createFinding("PROXY_DOWN", "error", node, {
        message: `${node} cannot run: ${portConflict}; ${impact}`,
        action,
      }),
    ];
  }
  const downFinding = createDownFinding(topology, snapshot, service);
  return [
    { ...downFinding, code: "PROXY_DOWN", severity: "error", message: `${downFinding.message}; ${impact}` },
  ];
}

const PORT_SETTINGS: Record<AuxServiceStatus["kind"], Remedy> = {
  console: setting("console.port"),
  proxy: setting("proxy.writePort"),
  exporter: setting("monitoring.exporters.port"),
  prometheus: setting("monitoring.prometheus.port"),
  alertmanager: setting("monitoring.alertmanager.port"),
  grafana: setting("monitoring.grafana.port"),
};

function createPortConflictFinding(reason: string, services: readonly AuxServiceStatus[]): Finding {
  const consoles = services.filter(({ kind }) => kind === "console");
  const monitors = services.filter(({ kind }) => kind !== "console");
  const keys = new Set([...consoles, ...monitors].map(({ kind }) => PORT_SETTINGS[kind]));
  const disableSettings = [
    ...(consoles.length > 0 ? [setting("console", "off")] : []),
    ...(monitors.length > 0 ? [setting("monitoring", "off")] : []),
  ];
  // A console that cannot start affects neither clients nor alerting.
  const severity = monitors.length === 0 ? "info" : "warning";
  return createFinding("AUX_SERVICE_PORT_CONFLICT", severity, getSoleServiceId(services), {
    message: `${formatServiceList(services)} cannot run: ${reason}`,
    action: advise`set ${listAdvice([...keys])} to ${keys.size === 1 ? "a free port" : "free ports"} and run ${APPLY_CONFIG}, or set ${listAdvice(disableSettings)}`,
  });
}

function createNotInstalledFinding(
  { monitoring }: Topology,
  reason: string,
  services: readonly AuxServiceStatus[],
): Finding {
  const disabled =
    services[0]?.kind === "alertmanager"
      ? setting("monitoring.alertmanager", "off")
      : setting("monitoring", "off");
  // Monitoring is on by default, but an operator who configured a receiver relies on its notifications.
  const hasReceiver = monitoring?.alertmanager != null;
  return createFinding("AUX_SERVICE_MISSING", hasReceiver ? "warning" : "info", getSoleServiceId(services), {
    message: `${formatServiceList(services)} cannot run: ${reason}${hasReceiver ? "; failures may go unreported" : ""}`,
    action: advise`install the missing binary and run ${APPLY_CONFIG}, or set ${disabled}`,
  });
}

function getSoleServiceId([first, ...others]: readonly AuxServiceStatus[]): string | null {
  return others.length > 0 ? null : (first?.node ?? null);
}

/** Lists services by name and summarizes many exporters, for example `7 exporters and redis-prometheus`. */
function formatServiceList(services: readonly AuxServiceStatus[]): string {
  const exporters = services.filter(({ kind }) => kind === "exporter");
  const others = services.filter(({ kind }) => kind !== "exporter").map(({ node }) => node);
  return formatList([
    ...(exporters.length > 3 ? [`${exporters.length} exporters`] : exporters.map(({ node }) => node)),
    ...others,
  ]);
}

/**
 * Reports alerts that could not be delivered. Monitoring can be fully running and still notify no receiver.
 */
export function checkAlertDelivery({
  topology,
  snapshot: { alertDeliveryFailures },
}: SnapshotWithTopology): Finding | null {
  const settings = topology.monitoring?.alertmanager ?? null;
  if (settings === null || !alertDeliveryFailures) return null;
  const receivers = listAlertChannels(settings);
  const failures = receivers.flatMap(({ id, name }) => {
    const failure = alertDeliveryFailures.receivers.find((entry) => entry.id === id);
    return failure === undefined
      ? []
      : [`${name}: ${failure.reason ?? "the log of redis-alertmanager has the reason"}`];
  });
  if (failures.length === 0) return null;
  const scopeText =
    failures.length === receivers.length
      ? "cannot be delivered to any receiver"
      : "cannot be delivered to some receivers";
  return createFinding("ALERTS_UNDELIVERED", "warning", null, {
    message: `alerts ${scopeText}: ${failures.join("; ")}`,
    action: advise`fix ${setting("monitoring.alertmanager")} in ${CONFIG_FILE}, run ${APPLY_CONFIG}, then verify with ${vedette`alerts --test`}`,
  });
}
