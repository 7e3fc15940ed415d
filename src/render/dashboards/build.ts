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
import { panelOf, SOURCE } from "./builders.ts";
import { BOARDS } from "./catalog.ts";
import type { Board, NodeChoice, Panel, Row } from "./panel.ts";

const TAGS = ["redis", "vedette"];

/** The dashboards as Grafana reads them: made with Grafana's own SDK, so that their shape is checked by its types. */
export function dashboards(): { file: string; json: string }[] {
  return BOARDS.map((board) => ({
    file: board.file,
    json: `${JSON.stringify(build(board), inSight, 2)}\n`,
  }));
}

/** The SDK puts links and annotations into a menu where nobody would look for them, and has no way to say otherwise. */
function inSight(key: string, value: unknown): unknown {
  return key === "placement" && value === "inControlsMenu" ? undefined : value;
}

function build(board: Board): Dashboard {
  const dashboard = new DashboardBuilder(board.title)
    .uid(board.uid)
    .description(board.description)
    .tags(TAGS)
    .refresh("15s")
    .time({ from: "now-1h", to: "now" })
    .timezone("browser")
    .tooltip(DashboardCursorSync.Crosshair)
    .annotation(moves())
    .link(links());
  for (const variable of variables(board.choice)) dashboard.withVariable(variable);
  let id = 0;
  for (const row of arrange(board.rows)) {
    dashboard.withRow(new RowBuilder(row.title).id(++id).gridPos(row.place));
    for (const { panel, place } of row.panels) dashboard.withPanel(panelOf(panel, ++id, place));
  }
  return dashboard.build();
}

/**
 * Every move of the master is a line in every panel, at the moment of which the steward tells. Grafana's Prometheus
 * data source reads these settings beside the query, not in a `target`.
 */
function moves(): AnnotationQueryBuilder {
  return new AnnotationQueryBuilder()
    .name("Moves of the master")
    .datasource(SOURCE)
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
function links(): DashboardLinkBuilder {
  return new DashboardLinkBuilder("Redis")
    .type(DashboardLinkType.Dashboards)
    .tags(["vedette"])
    .asDropdown(false)
    .includeVars(true)
    .keepTime(true);
}

function variables(choice: NodeChoice | null): (DatasourceVariableBuilder | QueryVariableBuilder)[] {
  const source = new DatasourceVariableBuilder("datasource").label("Data source").type("prometheus");
  const cluster = values("cluster", "Cluster", "label_values(redis_up, cluster)");
  if (choice === null) return [source, cluster];
  const instances = `label_values(redis_up{job="${choice.job}",cluster="$cluster"}, instance)`;
  const node = values("node", choice.many ? "Sentinel" : "Node", instances);
  // Without a choice of its own a dashboard that is opened for the first time would show the first Sentinel alone.
  if (choice.many) {
    node
      .multi(true)
      .includeAll(true)
      .allValue(".+")
      .current({ text: ["All"], value: ["$__all"] });
  }
  return [source, cluster, node];
}

function values(name: string, label: string, query: string): QueryVariableBuilder {
  return new QueryVariableBuilder(name)
    .label(label)
    .datasource(SOURCE)
    .query(query)
    .definition(query)
    .refresh(VariableRefresh.OnTimeRangeChanged)
    .sort(VariableSort.AlphabeticalAsc);
}

const COLUMNS = 24;

interface PlacedPanel {
  panel: Panel;
  place: GridPos;
}

/** Rows below each other; in each, panels from left to right, and on to the next line where one does not fit. */
function arrange(rows: readonly Row[]): { title: string; place: GridPos; panels: PlacedPanel[] }[] {
  let top = 0;
  return rows.map(({ title, panels }) => {
    const place = { x: 0, y: top, w: COLUMNS, h: 1 };
    const placed = line(panels, top + 1);
    top = Math.max(...placed.map(({ place: { y, h } }) => y + h));
    return { title, place, panels: placed };
  });
}

function line(panels: readonly Panel[], top: number): PlacedPanel[] {
  let [x, y, tallest] = [0, top, 0];
  return panels.map((panel) => {
    const { width: w, height: h } = panel;
    if (x + w > COLUMNS) [x, y, tallest] = [0, y + tallest, 0];
    const place = { x, y, w, h };
    x += w;
    tallest = Math.max(tallest, h);
    return { panel, place };
  });
}
