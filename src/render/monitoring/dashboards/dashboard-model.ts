export type PanelKind = "stat" | "timeseries" | "stateTimeline" | "table" | "gauge";

export interface PanelQuery {
  expr: string;
  legend?: string;
}

/** Maps a metric value to its display text and color. */
export type PanelValueMapping = Readonly<Record<string, { text: string; color: string }>>;

/** A color that applies from a value upward. The first threshold has a null value and sets the base color. */
export type PanelThreshold = readonly [from: number | null, color: string];

/** The definition of a Grafana panel as plain data: its queries, description and display options. */
export interface PanelDefinition {
  title: string;
  kind: PanelKind;
  /** Explains the panel and what to do when it shows a problem. */
  description: string;
  /** The ID of a Grafana unit, such as `bytes`. */
  unit: string;
  queries: readonly PanelQuery[];
  /** The width in grid columns, out of 24. */
  width: number;
  /** The height in Grafana's grid units of about 30 pixels. */
  height: number;
  mapping?: PanelValueMapping;
  thresholds?: readonly PanelThreshold[];
  /** Selects the text of a stat panel: the value, the series name (if the value is irrelevant), or both. */
  textMode?: "value" | "name" | "value_and_name";
  /** The maximum of a gauge, or of a graph whose values have an upper bound. */
  max?: number;
  /** Maps the labels that a table shows to their column headings, in display order. */
  columns?: Readonly<Record<string, string>>;
  /** The text to show when the panel has no data. Set only if a healthy, busy cluster may lack the series. */
  noDataText?: string;
}

export interface DashboardRow {
  title: string;
  panels: readonly PanelDefinition[];
}

/**
 * Configures the variable that selects a dashboard's nodes: the job whose instances it lists, and whether several
 * can be selected.
 */
export interface DashboardNodeVariableOptions {
  /** The links between dashboards pass every variable, so each job needs its own name. */
  name: "node" | "sentinel";
  job: "redis" | "redis-sentinel";
  isMultiSelect: boolean;
}

export interface DashboardDefinition {
  uid: string;
  title: string;
  file: string;
  description: string;
  /** The variable that selects nodes, or null if the dashboard covers the entire cluster. */
  nodeVariable: DashboardNodeVariableOptions | null;
  rows: readonly DashboardRow[];
}

type PanelDefaults = Pick<PanelDefinition, "unit" | "width" | "height">;
type PanelOptions = Omit<PanelDefinition, "kind" | keyof PanelDefaults> & Partial<PanelDefaults>;

/** Returns a function that creates panels of one kind with the given defaults. */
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
/** Creates a gauge panel that shows the used fraction of a limit. */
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

/** Creates a panel query from a PromQL expression and an optional legend format. */
export function createPanelQuery(expr: string, legend?: string): PanelQuery {
  return legend === undefined ? { expr } : { expr, legend };
}
