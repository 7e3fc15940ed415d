import type { Topology } from "../topology/model.ts";
import type { Monitoring } from "../topology/monitoring.ts";
import type { Watcher } from "../topology/companions.ts";
import { renderAlertmanager, type SecretLink, type SecretPath, type Through } from "./alertmanager.ts";
import { renderGrafanaIni, renderProvisioning, type GrafanaPlace } from "./grafana.ts";
import { renderPrometheus, renderRules, type Reach } from "./prometheus.ts";

/** A file of a companion; `path` is relative to its own directory. */
export interface CompanionFile {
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

/** What a kind of companion reads. The dashboards are loaded on demand: only Grafana needs them. */
export async function companionFiles(
  topology: Topology,
  monitoring: Monitoring,
  kind: Watcher["kind"],
  view: CompanionView,
): Promise<CompanionFile[]> {
  switch (kind) {
    case "exporter":
      return [];
    case "prometheus":
      return [
        { path: "prometheus.yml", content: renderPrometheus(topology, monitoring, view.reach) },
        { path: "rules.yml", content: renderRules(topology, monitoring) },
      ];
    case "alertmanager":
      return alertmanagerFiles(monitoring, view);
    case "grafana":
      return grafanaFiles(view.grafana);
  }
}

function alertmanagerFiles({ alertmanager, pace }: Monitoring, view: CompanionView): CompanionFile[] {
  if (alertmanager === null) return [];
  return [{ path: "alertmanager.yml", content: renderAlertmanager(alertmanager, pace, view) }];
}

async function grafanaFiles(place: GrafanaPlace): Promise<CompanionFile[]> {
  const { dashboards } = await import("./dashboards/build.ts");
  return [
    { path: "grafana.ini", content: renderGrafanaIni(place) },
    ...renderProvisioning(place),
    ...dashboards().map(({ file, json }) => ({ path: `dashboards/${file}`, content: json })),
  ];
}
