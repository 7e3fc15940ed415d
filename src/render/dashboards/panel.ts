export type PanelKind = "stat" | "timeseries" | "stateTimeline" | "table" | "gauge";

export interface Query {
  expr: string;
  legend?: string;
}

/** The display name of a value, and its colour. */
export type Mapping = Readonly<Record<string, { text: string; color: string }>>;

/** From this value on; the first one, without a value, is where everything starts. */
export type Threshold = readonly [from: number | null, color: string];

/** A panel as plain data: what is asked, and what it tells people. */
export interface Panel {
  title: string;
  kind: PanelKind;
  /** The panel's meaning, and what to do when it looks bad. */
  description: string;
  /** Grafana's name of a unit. */
  unit: string;
  queries: readonly Query[];
  /** Of 24 columns. */
  width: number;
  /** In Grafana's grid units of about 30 pixels. */
  height: number;
  mapping?: Mapping;
  thresholds?: readonly Threshold[];
  /** The text that a stat shows large: the value, or the name of the series whose value is beside the point. */
  show?: "value" | "name" | "value_and_name";
  /** Of a gauge, and of a graph of which nothing can be above it. */
  max?: number;
  /** The labels that a table shows, in their order, and what its headings call them. */
  columns?: Readonly<Record<string, string>>;
  /** Why a healthy and busy cluster may have no such series; none when it always has. */
  idle?: string;
}

export interface Row {
  title: string;
  panels: readonly Panel[];
}

/** The variable `node`: of which job it offers the instances, and whether several may be chosen. */
export interface NodeChoice {
  job: "redis" | "redis-sentinel";
  many: boolean;
}

export interface Board {
  uid: string;
  title: string;
  file: string;
  description: string;
  /** Null: the board is about the whole cluster. */
  choice: NodeChoice | null;
  rows: readonly Row[];
}

type Usual = Pick<Panel, "unit" | "width" | "height">;
type Given = Omit<Panel, "kind" | keyof Usual> & Partial<Usual>;

/** Makes panels of a kind, with what holds for them where nothing else is said. */
function panels(kind: PanelKind, usual: Usual & Partial<Panel>): (given: Given) => Panel {
  return (given) => ({ kind, ...usual, ...given });
}

const AT_RISK = [
  [null, "green"],
  [0.8, "orange"],
  [0.95, "red"],
] as const;

export const stat = panels("stat", { unit: "none", width: 4, height: 4 });
/** How much of a limit is used. */
export const share = panels("gauge", {
  unit: "percentunit",
  width: 5,
  height: 4,
  max: 1,
  thresholds: AT_RISK,
});
export const series = panels("timeseries", { unit: "short", width: 12, height: 8 });
export const states = panels("stateTimeline", { unit: "none", width: 24, height: 6 });
export const table = panels("table", { unit: "none", width: 12, height: 7 });

export function query(expr: string, legend?: string): Query {
  return legend === undefined ? { expr } : { expr, legend };
}
