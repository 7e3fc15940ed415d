import { formatAdvice } from "../base/program-name.ts";
import { vedette } from "../base/remedy.ts";
import type { AuxServiceStatus, Snapshot } from "../cluster/snapshot.ts";
import type { AuxServiceKind } from "../config/aux-services.ts";
import type { Topology } from "../config/topology.ts";
import { ALERTMANAGER_USER } from "../render/monitoring/monitoring-args.ts";
import type { Colors } from "./colors.ts";
import { RUNTIME_TRAITS } from "../config/runtime-traits.ts";

/**
 * Renders the status lines for the proxies, the console and monitoring. Omits services that are not
 * configured.
 */
export function renderAuxServiceLines({ auxServices }: Snapshot, colors: Colors): string[] {
  const proxies = auxServices.filter(({ kind }) => kind === "proxy");
  return [
    ...proxies.map((service) =>
      isUp(service)
        ? `proxy: ${service.url}${service.hasVirtualIp === true ? " (has the virtual IP)" : ""}`
        : formatServiceStatus(service, colors),
    ),
    ...auxServices
      .filter(({ kind }) => kind === "console")
      .map((service) => formatServiceStatus(service, colors)),
    ...renderMonitoringLines(auxServices, colors),
  ];
}

function renderMonitoringLines(auxServices: readonly AuxServiceStatus[], colors: Colors): string[] {
  const monitoringServices = auxServices.filter(({ kind }) => kind !== "proxy" && kind !== "console");
  if (monitoringServices.length === 0) return [];
  const exporters = monitoringServices.filter(({ kind }) => kind === "exporter");
  const upCount = exporters.filter(isUp).length;
  const count = `${upCount} of ${exporters.length} exporters`;
  const servers = monitoringServices.filter(({ kind }) => kind !== "exporter");
  const others = [...new Set(servers.map(({ kind }) => kind))].flatMap((kind) =>
    formatInstances(
      servers.filter((service) => service.kind === kind),
      colors,
    ),
  );
  return [`monitoring: ${[upCount < exporters.length ? colors.yellow(count) : count, ...others].join(", ")}`];
}

/** Formats the instances of one service. Those that run on plain hosts have the same loopback URL, and share one entry. */
function formatInstances(instances: readonly AuxServiceStatus[], colors: Colors): string[] {
  const running = instances.filter(isUp);
  return [
    ...running.slice(0, 1).map(({ kind, url }) => `${kind} ${url}${formatHosts(running)}`),
    ...instances.filter((service) => !isUp(service)).map((service) => formatServiceStatus(service, colors)),
  ];
}

/** Returns a suffix such as ` on db1, db2`, which is empty unless the services run on plain hosts. */
function formatHosts(services: readonly AuxServiceStatus[]): string {
  const names = services.flatMap(({ hostName }) => hostName ?? []);
  return names.length === 0 ? "" : ` on ${names.join(", ")}`;
}

/** The paths of the login password files for Grafana and Alertmanager. */
export type MonitoringPasswordFiles = Partial<Record<"grafana" | "alertmanager", string>>;

/**
 * Renders the auxiliary services' URLs for the summary of `vedette up`, with the reason for each service that
 * could not start.
 */
export function renderAuxServiceUrls(
  { auxServices, supervisor }: Pick<Snapshot, "auxServices" | "supervisor">,
  passwords: MonitoringPasswordFiles,
): string[] {
  const others = auxServices.filter(({ kind }) => kind !== "exporter");
  const running = others.filter(isUp);
  const absent = others.filter((service) => (service.unavailableReason ?? service.portConflict) !== null);
  const blocked = auxServices.find(
    ({ kind, portConflict: reason }) => kind === "exporter" && reason !== null,
  )?.portConflict;
  const formatPasswordHint = (kind: keyof MonitoringPasswordFiles) =>
    passwords[kind] == null ? "" : `, password in ${passwords[kind]}`;
  return [
    ...running
      .filter((service) => service === running.find(({ url }) => url === service.url))
      .map((service) => {
        const hints: Partial<Record<AuxServiceKind, string>> = {
          grafana: `  (user admin${formatPasswordHint("grafana")})`,
          alertmanager: `  (user ${ALERTMANAGER_USER}${formatPasswordHint("alertmanager")})`,
          proxy: "  (routes to the current master)",
        };
        const hint = hints[service.kind] ?? "";
        const hosts = formatHosts(running.filter(({ url }) => url === service.url));
        return `  ${service.kind.padEnd(13)}${service.url}${hosts}${hint}`;
      }),
    ...(supervisor.metricsError == null ? [] : [`  ${"supervisor".padEnd(13)}${supervisor.metricsError}`]),
    ...(blocked == null ? [] : [`  ${"exporters".padEnd(13)}not started: ${blocked}`]),
    ...absent.map(
      (service) =>
        `  ${service.kind.padEnd(13)}not started${formatHosts([service])}: ${service.unavailableReason ?? service.portConflict}`,
    ),
  ];
}

/** Renders the virtual IP and the metrics port for the summary of `vedette up`. Empty unless on plain hosts. */
export function renderHostsServiceUrls({ runtime, proxy, monitoring, security }: Topology): string[] {
  const formatLine = (label: string, text: string) => `  ${label.padEnd(13)}${text}`;
  const scheme = security.tls === null ? "redis" : "rediss";
  return [
    ...(monitoring === null || !RUNTIME_TRAITS[runtime].hasServicesPerHost
      ? []
      : [
          formatLine(
            "metrics",
            `port ${monitoring.supervisorPort} on each host  (${formatAdvice(vedette`render`)} writes the scrape configuration)`,
          ),
        ]),
    ...(proxy?.virtualIp == null
      ? []
      : [
          formatLine(
            "virtual IP",
            `${scheme}://${proxy.virtualIp}:${proxy.writePort}  (moves to a host with a working proxy)`,
          ),
        ]),
  ];
}

function isUp({ state }: AuxServiceStatus): boolean {
  return state === "running";
}

function formatServiceStatus(service: AuxServiceStatus, colors: Colors): string {
  const { kind, url, unavailableReason } = service;
  if (isUp(service)) return `${kind} ${url}`;
  const state =
    unavailableReason === null
      ? colors.yellow(service.state === "unknown" ? "unknown" : "down")
      : colors.dim("not installed");
  return `${kind} ${state}${formatHosts([service])}`;
}
