import { filledIn } from "../../render/dashboards/catalog.ts";
import { OVERVIEW } from "../../render/dashboards/overview.ts";
import type { Panel } from "../../render/dashboards/panel.ts";
import { promDuration, windowMs } from "../../render/rule-spans.ts";
import type { Context } from "../context.ts";
import { prometheusOf } from "./prometheus.ts";
import { HOUR_MS } from "../../topology/units.ts";
import type { RedisSeen, Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId, RedisNode } from "../../topology/model.ts";
import { countersOf, difference, type Counters, type NodeRates } from "./rates.ts";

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

const PANELS = OVERVIEW.rows.flatMap(({ panels }) => panels);

function panelOf(title: string): Panel {
  const panel = PANELS.find((each) => each.title === title);
  if (panel === undefined) throw new Error(`the dashboard has no panel ${title}`);
  return panel;
}

export function graphOf(title: string, lines: Line[]): Graph {
  const { description, unit, max } = panelOf(title);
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
      const lines = panelOf(title).queries.map(async ({ expr, legend = "" }) => {
        const found = await api.range(filledIn(expr, { cluster, node: ".+", interval }), span);
        return found.map(({ labels, points }) => ({ name: named(legend, labels), points }));
      });
      return graphOf(title, joined((await Promise.all(lines)).flat()));
    }),
  );
}

/** The line of one node is several series where another label has changed, as when the master moves. */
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

const EVERY_MS = 15_000;

interface Moment {
  /** Wall clock ms. */
  at: number;
  nodes: { seen: ReturnType<typeof kept>; rates: NodeRates | null }[];
}

/** By the last part of a line's name; "": the node's name says it. */
type Values = (node: Moment["nodes"][number], isMaster: boolean) => Record<string, number | null>;

/** The values that are looked at first, by the titles of the dashboard's own panels; who is master is drawn by the history. */
const VALUES: Record<string, Values> = {
  "Connected clients": ({ seen }) => ({ "": seen.clients }),
  "Commands of clients, per node": ({ rates }) => ({ "": rates?.commands ?? null }),
  Memory: ({ seen }) => ({ "": seen.memoryBytes }),
  "Memory of maxmemory": ({ seen: { memoryBytes, maxMemoryBytes } }) =>
    maxMemoryBytes ? { "": (memoryBytes ?? NaN) / maxMemoryBytes } : {},
  "Keys per database": ({ seen }, isMaster) => (isMaster ? (seen.keys ?? {}) : {}),
  "Network in": ({ rates }) => ({ "": rates?.input ?? null }),
  "Network out": ({ rates }) => ({ "": rates?.output ?? null }),
  "Replication lag in bytes": ({ seen }) => (seen.role === "replica" ? { "": seen.lagBytes } : {}),
  "Evicted and expired keys": ({ rates }) => ({
    evicted: rates?.evicted ?? null,
    expired: rates?.expired ?? null,
  }),
};

export const GRAPHS = Object.keys(VALUES);

/** The figures of the last hour where no Prometheus keeps them: some numbers a node, each time somebody adds a look. */
export class LastHour {
  private moments: Moment[] = [];
  private counted = new Map<NodeId, { at: number; counters: Counters | null }>();

  /** @param look one of a few seconds ago does as well */
  constructor(
    private readonly ctx: Context,
    private readonly look: () => Promise<Snapshot>,
  ) {}

  /** Looks now and then until `signal` aborts, whether somebody watches or not: who comes wants to see what was. */
  async keep(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.look().then(
        (snapshot) => this.add(snapshot),
        () => {}, // a hole in the lines says it, and the next look may succeed
      );
      await this.ctx.clock.sleep(EVERY_MS, signal);
    }
  }

  async add({ nodes, observedAt }: Snapshot): Promise<void> {
    const measured = async (node: RedisNode) => [node.id, await this.ratesOf(node)] as const;
    const rates = new Map(await Promise.all(this.ctx.topology.redis.nodes.map(measured)));
    // A clock that was set back leaves moments behind that seem to be yet to come.
    const last = this.moments.filter(({ at }) => at > observedAt - HOUR_MS && at < observedAt);
    this.moments = [
      ...last,
      {
        at: observedAt,
        nodes: nodes.map((seen) => ({ seen: kept(seen), rates: rates.get(seen.node) ?? null })),
      },
    ];
  }

  graphs(): Graph[] {
    return Object.entries(VALUES).map(([title, values]) => graphOf(title, this.lines(title, values)));
  }

  /** Since the look before; null unless it has answered both times. */
  private async ratesOf(node: RedisNode): Promise<NodeRates | null> {
    const counters = await countersOf(this.ctx, node);
    const at = this.ctx.clock.monotonic();
    const before = this.counted.get(node.id);
    this.counted.set(node.id, { at, counters });
    if (before?.counters == null || counters === null) return null;
    return difference(before.counters, counters, Math.max(0.001, (at - before.at) / 1000));
  }

  private lines(title: string, values: Values): Line[] {
    const lines = new Map<string, Line>();
    for (const { at, nodes } of this.moments) {
      for (const node of nodes) {
        const { role, node: id } = node.seen;
        for (const [part, value] of Object.entries(values(node, role === "master"))) {
          const name = title === "Keys per database" ? part : part === "" ? id : `${id} ${part}`;
          const line = lines.get(name) ?? { name, points: [] };
          lines.set(name, line);
          line.points.push([at, value ?? NaN]);
        }
      }
    }
    return [...lines.values()];
  }
}

/** Of a look, what is drawn: all of it would take megabytes by the end of the hour. */
function kept({ node, role, clients, memoryBytes, maxMemoryBytes, keys, lagBytes }: RedisSeen) {
  return { node, role, clients, memoryBytes, maxMemoryBytes, keys, lagBytes };
}
