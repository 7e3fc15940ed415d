import { join } from "node:path";
import type { Topology } from "../topology/model.ts";
import type { Monitoring } from "../topology/monitoring.ts";
import { COMPANION_HOST, companionUrl, type Watcher } from "../topology/companions.ts";
import { renderAlertmanager, type SecretLink, type SecretPath, type Through } from "./alertmanager.ts";
import { renderGrafanaIni, renderProvisioning, type GrafanaPlace } from "./grafana.ts";
import { renderPrometheus, renderRules, type Reach } from "./prometheus.ts";

/** `path` is relative to the directory that it is written to, such as a companion's own. */
export interface RenderedFile {
  path: string;
  content: string;
}

/** How a companion sees the world: from this machine, or from inside its container. */
export interface CompanionView {
  reach: Reach;
  secret: SecretPath;
  link: SecretLink;
  through: Through;
  grafana: GrafanaPlace;
}

/** The files that a kind of companion reads. The dashboards are loaded on demand: only Grafana needs them. */
export async function companionFiles(
  topology: Topology,
  monitoring: Monitoring,
  kind: Watcher["kind"],
  view: CompanionView,
): Promise<RenderedFile[]> {
  const { alertmanager, pace } = monitoring;
  switch (kind) {
    case "exporter":
      return [];
    case "prometheus":
      return [
        { path: "prometheus.yml", content: renderPrometheus(topology, monitoring, view.reach) },
        { path: "rules.yml", content: renderRules(topology, monitoring) },
      ];
    case "alertmanager":
      if (alertmanager === null) return [];
      return [{ path: "alertmanager.yml", content: renderAlertmanager(alertmanager, pace, view) }];
    case "grafana":
      return grafanaFiles(view.grafana);
  }
}

/** Grafana as a process of this machine, with all of its own in `dir`. */
export function grafanaHere(
  { grafana, prometheus }: Monitoring,
  dir: string,
  passwordFile: string | null,
): GrafanaPlace {
  return {
    host: COMPANION_HOST,
    port: grafana?.port ?? 0,
    data: join(dir, "data"),
    provisioning: join(dir, "provisioning"),
    dashboards: join(dir, "dashboards"),
    passwordFile,
    prometheusUrl: prometheus === null ? "" : companionUrl(prometheus),
  };
}

async function grafanaFiles(place: GrafanaPlace): Promise<RenderedFile[]> {
  const { dashboards } = await import("./dashboards/build.ts");
  return [
    { path: "grafana.ini", content: renderGrafanaIni(place) },
    ...renderProvisioning(place),
    ...dashboards().map(({ file, json }) => ({ path: `dashboards/${file}`, content: json })),
  ];
}
