import {
  AnnotationQueryBuilder,
  DashboardBuilder,
  DashboardCursorSync,
  DashboardLinkBuilder,
  DashboardLinkType,
  DatasourceVariableBuilder,
  QueryVariableBuilder,
  RowBuilder,
  VariableRefresh,
  VariableSort,
  type Dashboard,
  type GridPos,
} from "@grafana/grafana-foundation-sdk/dashboard";
import { scopePromql } from "../promql-scope.ts";
import { createPanelBuilder, PROMETHEUS_DATA_SOURCE } from "./panel-builders.ts";
import { DASHBOARD_DEFINITIONS } from "./dashboard-catalog.ts";
import type {
  DashboardDefinition,
  DashboardNodeVariableOptions,
  PanelDefinition,
  DashboardRow,
} from "./dashboard-model.ts";

const TAGS = ["redis", "vedette"];
const SCOPE = { cluster: "$cluster", namespace: "$namespace" };

/** Renders every dashboard as Grafana JSON. Uses Grafana's SDK, whose types check the structure. */
export function renderDashboards(): { file: string; json: string }[] {
  return DASHBOARD_DEFINITIONS.map((definition) => ({
    file: definition.file,
    json: `${JSON.stringify(buildDashboard(definition), adjustDashboardField, 2)}\n`,
  }));
}

/**
 * A JSON replacer that restricts every query to the selected cluster, and keeps links and annotations visible.
 * The SDK moves those into the controls menu and has no option to prevent that.
 */
function adjustDashboardField(key: string, value: unknown): unknown {
  if (key === "expr" && typeof value === "string") return scopePromql(value, SCOPE);
  return key === "placement" && value === "inControlsMenu" ? undefined : value;
}

function buildDashboard(definition: DashboardDefinition): Dashboard {
  const dashboard = new DashboardBuilder(definition.title)
    .uid(definition.uid)
    .description(definition.description)
    .tags(TAGS)
    .refresh("15s")
    .time({ from: "now-1h", to: "now" })
    .timezone("browser")
    .tooltip(DashboardCursorSync.Crosshair)
    .annotation(createMasterChangeAnnotation())
    .link(createDashboardLinks());
  for (const variable of createVariables(definition.nodeVariable)) dashboard.withVariable(variable);
  let id = 0;
  for (const row of layOutRows(definition.rows)) {
    dashboard.withRow(new RowBuilder(row.title).id(++id).gridPos(row.position));
    for (const { panel, position } of row.panels)
      dashboard.withPanel(createPanelBuilder(panel, ++id, position));
  }
  return dashboard.build();
}

/**
 * Returns the annotation that marks each master change in every panel, at the time that the supervisor
 * reports. Grafana's Prometheus data source reads these settings from the annotation itself, not from a
 * `target`.
 */
function createMasterChangeAnnotation(): AnnotationQueryBuilder {
  return new AnnotationQueryBuilder()
    .name("Master changes")
    .datasource(PROMETHEUS_DATA_SOURCE)
    .enable(true)
    .iconColor("red")
    .expr('vedette_last_master_change_timestamp_seconds{cluster="$cluster"} * 1000')
    .step("15s")
    .useValueForTime(true)
    .titleFormat("{{kind}}")
    .textFormat("{{from}} -> {{to}}")
    .tagKeys("kind,from,to");
}

/** Returns links to all Vedette dashboards that keep the selected cluster and time range. */
function createDashboardLinks(): DashboardLinkBuilder {
  return new DashboardLinkBuilder("Redis")
    .type(DashboardLinkType.Dashboards)
    .tags(["vedette"])
    .asDropdown(false)
    .includeVars(true)
    .keepTime(true);
}

function createVariables(
  nodeVariable: DashboardNodeVariableOptions | null,
): (DatasourceVariableBuilder | QueryVariableBuilder)[] {
  const source = new DatasourceVariableBuilder("datasource").label("Data source").type("prometheus");
  const cluster = createQueryVariable("cluster", "Cluster", "label_values(redis_up, cluster)");
  // Outside Kubernetes, this variable has no values and is empty, which matches a series without the label.
  const namespace = createQueryVariable(
    "namespace",
    "Namespace",
    'label_values(redis_up{cluster="$cluster"}, namespace)',
  );
  if (nodeVariable === null) return [source, cluster, namespace];
  const instances = `label_values(redis_up{job="${nodeVariable.job}",cluster="$cluster",namespace="$namespace"}, instance)`;
  const node = createQueryVariable(
    nodeVariable.name,
    nodeVariable.isMultiSelect ? "Sentinel" : "Node",
    instances,
  );
  // Select "All" by default. Otherwise, a newly opened dashboard would show only the first Sentinel.
  if (nodeVariable.isMultiSelect) {
    node
      .multi(true)
      .includeAll(true)
      .allValue(".+")
      .current({ text: ["All"], value: ["$__all"] });
  }
  return [source, cluster, namespace, node];
}

function createQueryVariable(name: string, label: string, query: string): QueryVariableBuilder {
  return new QueryVariableBuilder(name)
    .label(label)
    .datasource(PROMETHEUS_DATA_SOURCE)
    .query(query)
    .definition(query)
    .refresh(VariableRefresh.OnTimeRangeChanged)
    .sort(VariableSort.AlphabeticalAsc);
}

const GRID_COLUMNS = 24;

interface PlacedPanel {
  panel: PanelDefinition;
  position: GridPos;
}

/**
 * Assigns grid positions. Rows are stacked vertically, and each row's panels run from left to right and wrap
 * when they do not fit.
 */
function layOutRows(
  rows: readonly DashboardRow[],
): { title: string; position: GridPos; panels: PlacedPanel[] }[] {
  let top = 0;
  return rows.map(({ title, panels }) => {
    const position = { x: 0, y: top, w: GRID_COLUMNS, h: 1 };
    const placed = layOutPanels(panels, top + 1);
    top = Math.max(...placed.map(({ position: { y, h } }) => y + h));
    return { title, position, panels: placed };
  });
}

function layOutPanels(panels: readonly PanelDefinition[], top: number): PlacedPanel[] {
  let [x, y, tallest] = [0, top, 0];
  return panels.map((panel) => {
    const { width: w, height: h } = panel;
    if (x + w > GRID_COLUMNS) [x, y, tallest] = [0, y + tallest, 0];
    const position = { x, y, w, h };
    x += w;
    tallest = Math.max(tallest, h);
    return { panel, position };
  });
}
