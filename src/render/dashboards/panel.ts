export type PanelKind = "stat" | "timeseries" | "stateTimeline" | "table" | "gauge";

export interface PanelQuery {
  expr: string;
  legend?: string;
}

/** The display name of a value, and its colour. */
export type PanelValueMapping = Readonly<Record<string, { text: string; color: string }>>;

/** From this value on; the first one, without a value, is where everything starts. */
export type PanelThreshold = readonly [from: number | null, color: string];

/** A panel as plain data: what is asked, and what it tells people. */
export interface PanelDefinition {
  title: string;
  kind: PanelKind;
  /** The panel's meaning, and what to do when it looks bad. */
  description: string;
  /** Grafana's name of a unit. */
  unit: string;
  queries: readonly PanelQuery[];
  /** Of 24 columns. */
  width: number;
  /** In Grafana's grid units of about 30 pixels. */
  height: number;
  mapping?: PanelValueMapping;
  thresholds?: readonly PanelThreshold[];
  /** The text that a stat shows large: the value, or the name of the series whose value is beside the point. */
  textMode?: "value" | "name" | "value_and_name";
  /** Of a gauge, and of a graph of which nothing can be above it. */
  max?: number;
  /** The labels that a table shows, in their order, and what its headings call them. */
  columns?: Readonly<Record<string, string>>;
  /** Why a healthy and busy cluster may have no such series; none when it always has. */
  noDataText?: string;
}

export interface DashboardRow {
  title: string;
  panels: readonly PanelDefinition[];
}

/** The variable `node`: of which job it offers the instances, and whether several may be chosen. */
export interface NodeVariableOptions {
  job: "redis" | "redis-sentinel";
  isMultiSelect: boolean;
}

export interface DashboardDefinition {
  uid: string;
  title: string;
  file: string;
  description: string;
  /** Null: the board is about the whole cluster. */
  nodeVariable: NodeVariableOptions | null;
  rows: readonly DashboardRow[];
}

type PanelDefaults = Pick<PanelDefinition, "unit" | "width" | "height">;
type PanelOptions = Omit<PanelDefinition, "kind" | keyof PanelDefaults> & Partial<PanelDefaults>;

/** Makes panels of a kind, with what holds for them where nothing else is said. */
function createPanelFactory(
  kind: PanelKind,
  defaults: PanelDefaults & Partial<PanelDefinition>,
): (options: PanelOptions) => PanelDefinition {
  return (options) => ({ kind, ...defaults, ...options });
}

const USAGE_THRESHOLDS = [
  [null, "green"],
  [0.8, "orange"],
  [0.95, "red"],
] as const;

export const createStatPanel = createPanelFactory("stat", { unit: "none", width: 4, height: 4 });
/** How much of a limit is used. */
export const createUsageGauge = createPanelFactory("gauge", {
  unit: "percentunit",
  width: 5,
  height: 4,
  max: 1,
  thresholds: USAGE_THRESHOLDS,
});
export const createTimeSeriesPanel = createPanelFactory("timeseries", {
  unit: "short",
  width: 12,
  height: 8,
});
export const createStateTimelinePanel = createPanelFactory("stateTimeline", {
  unit: "none",
  width: 24,
  height: 6,
});
export const createTablePanel = createPanelFactory("table", { unit: "none", width: 12, height: 7 });

export function createPanelQuery(expr: string, legend?: string): PanelQuery {
  return legend === undefined ? { expr } : { expr, legend };
}
