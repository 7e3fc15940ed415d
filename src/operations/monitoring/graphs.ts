import { filledIn } from "../../render/dashboards/catalog.ts";
import { OVERVIEW } from "../../render/dashboards/overview.ts";
import type { Panel } from "../../render/dashboards/panel.ts";
import { promDuration, windowMs } from "../../render/rule-spans.ts";
import type { Context } from "../context.ts";
import { prometheusOf } from "./alerts.ts";
import { HOUR_MS } from "../../topology/units.ts";

/** One line of a graph. */
export interface Line {
  name: string;
  /** Wall clock ms, and the value then; NaN where there was none. */
  points: [number, number][];
}

/** A panel of the dashboards with its figures. */
export interface Graph extends Pick<Panel, "title" | "description" | "unit" | "max"> {
  lines: Line[];
}

/** What is looked at first, by the titles of the dashboard's own panels; who is master is drawn by the history. */
export const GRAPHS = [
  "Connected clients",
  "Commands of clients, per node",
  "Memory",
  "Memory of maxmemory",
  "Keys per database",
  "Network in",
  "Network out",
  "Replication lag in bytes",
  "Evicted and expired keys",
] as const;

export type GraphTitle = (typeof GRAPHS)[number];

const PANELS = OVERVIEW.rows.flatMap(({ panels }) => panels);

export function graphOf(title: GraphTitle, lines: Line[]): Graph {
  const panel = PANELS.find((each) => each.title === title);
  if (panel === undefined) throw new Error(`the dashboard has no panel ${title}`);
  const { description, unit, max } = panel;
  return { title, description, unit, lines, ...(max !== undefined && { max }) };
}

const STEP_MS = 30_000;

/** The last hour as Prometheus knows it, asked as the dashboards do. Throws when it does not answer. */
export async function graphsOfPrometheus(ctx: Context): Promise<Graph[]> {
  const api = await prometheusOf(ctx);
  const { name: cluster, monitoring } = ctx.topology;
  const interval = promDuration(monitoring === null ? 60_000 : windowMs(monitoring, 60));
  const to = ctx.clock.now();
  const span = { fromMs: to - HOUR_MS, toMs: to, stepMs: STEP_MS };
  return Promise.all(
    GRAPHS.map(async (title) => {
      const queries = PANELS.find((each) => each.title === title)?.queries ?? [];
      const lines = queries.map(async ({ expr, legend = "" }) => {
        const found = await api.range(filledIn(expr, { cluster, node: ".+", interval }), span);
        return found.map(({ labels, points }) => ({ name: named(legend, labels), points }));
      });
      return graphOf(title, joined((await Promise.all(lines)).flat()));
    }),
  );
}

/** What belongs to one node is several series where another label has changed, as when the master moves. */
function joined(lines: readonly Line[]): Line[] {
  const all = new Map<string, Line>();
  for (const line of lines) {
    const known = all.get(line.name)?.points;
    const points = line.points.map(([at, value], i): [number, number] => [
      at,
      Number.isNaN(value) ? (known?.[i]?.[1] ?? NaN) : value,
    ]);
    all.set(line.name, { name: line.name, points });
  }
  return [...all.values()];
}

/** A legend as Grafana writes it: `{{instance}} evicted`. */
function named(legend: string, labels: Record<string, string>): string {
  return legend.replaceAll(/\{\{(\w+)\}\}/g, (_, label: string) => labels[label] ?? "");
}
