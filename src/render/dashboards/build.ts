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
import { createPanelBuilder, PROMETHEUS_DATA_SOURCE } from "./builders.ts";
import { DASHBOARD_DEFINITIONS } from "./catalog.ts";
import type { DashboardDefinition, NodeVariableOptions, PanelDefinition, DashboardRow } from "./panel.ts";

const TAGS = ["redis", "vedette"];

/** The dashboards as Grafana reads them: made with Grafana's own SDK, so that their shape is checked by its types. */
export function renderDashboards(): { file: string; json: string }[] {
  return DASHBOARD_DEFINITIONS.map((definition) => ({
    file: definition.file,
    json: `${JSON.stringify(buildDashboard(definition), omitMenuPlacement, 2)}\n`,
  }));
}

/** The SDK puts links and annotations into a menu where nobody would look for them, and has no way to say otherwise. */
function omitMenuPlacement(key: string, value: unknown): unknown {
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
 * Every move of the master is a line in every panel, at the moment of which the steward tells. Grafana's Prometheus
 * data source reads these settings beside the query, not in a `target`.
 */
function createMasterChangeAnnotation(): AnnotationQueryBuilder {
  return new AnnotationQueryBuilder()
    .name("Moves of the master")
    .datasource(PROMETHEUS_DATA_SOURCE)
    .enable(true)
    .iconColor("red")
    .expr('vedette_last_move_timestamp_seconds{cluster="$cluster"} * 1000')
    .step("15s")
    .useValueForTime(true)
    .titleFormat("{{kind}}")
    .textFormat("{{from}} -> {{to}}")
    .tagKeys("kind,from,to");
}

/** To all dashboards of ours, of the same cluster and the same time. */
function createDashboardLinks(): DashboardLinkBuilder {
  return new DashboardLinkBuilder("Redis")
    .type(DashboardLinkType.Dashboards)
    .tags(["vedette"])
    .asDropdown(false)
    .includeVars(true)
    .keepTime(true);
}

function createVariables(
  nodeVariable: NodeVariableOptions | null,
): (DatasourceVariableBuilder | QueryVariableBuilder)[] {
  const source = new DatasourceVariableBuilder("datasource").label("Data source").type("prometheus");
  const cluster = createQueryVariable("cluster", "Cluster", "label_values(redis_up, cluster)");
  if (nodeVariable === null) return [source, cluster];
  const instances = `label_values(redis_up{job="${nodeVariable.job}",cluster="$cluster"}, instance)`;
  const node = createQueryVariable("node", nodeVariable.isMultiSelect ? "Sentinel" : "Node", instances);
  // Without a choice of its own a dashboard that is opened for the first time would show the first Sentinel alone.
  if (nodeVariable.isMultiSelect) {
    node
      .multi(true)
      .includeAll(true)
      .allValue(".+")
      .current({ text: ["All"], value: ["$__all"] });
  }
  return [source, cluster, node];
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

/** Rows below each other; in each, panels from left to right, and on to the next line where one does not fit. */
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
