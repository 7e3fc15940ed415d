import type { AuxServiceStatus, Snapshot } from "../cluster/snapshot.ts";
import type { AuxServiceKind } from "../config/aux-services.ts";
import { ALERTMANAGER_USER } from "../render/monitoring/alertmanager-config.ts";
import type { Colors } from "./colors.ts";

/**
 * Renders the status lines for the proxies, the console and monitoring. Omits services that are not
 * configured.
 */
export function renderAuxServiceLines({ auxServices }: Snapshot, colors: Colors): string[] {
  const proxies = auxServices.filter(({ kind }) => kind === "proxy");
  return [
    ...proxies.map((service) =>
      isUp(service) ? `proxy: ${service.url} (routes to the master)` : formatServiceStatus(service, colors),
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
  const others = monitoringServices
    .filter(({ kind }) => kind !== "exporter")
    .map((service) => formatServiceStatus(service, colors));
  return [`monitoring: ${[upCount < exporters.length ? colors.yellow(count) : count, ...others].join(", ")}`];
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
  const absent = others.filter((service) => (service.unavailableReason ?? service.portConflict) !== null);
  const blocked = auxServices.find(
    ({ kind, portConflict: reason }) => kind === "exporter" && reason !== null,
  )?.portConflict;
  const formatPasswordHint = (kind: keyof MonitoringPasswordFiles) =>
    passwords[kind] == null ? "" : `, password in ${passwords[kind]}`;
  return [
    ...others.filter(isUp).map((service) => {
      const hints: Partial<Record<AuxServiceKind, string>> = {
        grafana: `  (user admin${formatPasswordHint("grafana")})`,
        alertmanager: `  (user ${ALERTMANAGER_USER}${formatPasswordHint("alertmanager")})`,
        proxy: "  (routes to the current master)",
      };
      const hint = hints[service.kind] ?? "";
      return `  ${service.kind.padEnd(13)}${service.url}${hint}`;
    }),
    ...(supervisor.metricsError == null ? [] : [`  ${"supervisor".padEnd(13)}${supervisor.metricsError}`]),
    ...(blocked == null ? [] : [`  ${"exporters".padEnd(13)}not started: ${blocked}`]),
    ...absent.map(
      (service) =>
        `  ${service.kind.padEnd(13)}not started: ${service.unavailableReason ?? service.portConflict}`,
    ),
  ];
}

function isUp({ state }: AuxServiceStatus): boolean {
  return state === "running";
}

function formatServiceStatus(service: AuxServiceStatus, colors: Colors): string {
  const { kind, url, unavailableReason } = service;
  if (isUp(service)) return `${kind} ${url}`;
  return unavailableReason === null
    ? `${kind} ${colors.yellow("down")}`
    : `${kind} ${colors.dim("not installed")}`;
}
