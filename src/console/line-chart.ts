import { html } from "hono/html";
import prettyBytes from "pretty-bytes";
import type { Graph, Line } from "../operations/monitoring/graphs.ts";
import { byClock, fitting, nice, round, timeGrid, x, type Axis } from "./axis.ts";
import type { Html } from "./html.ts";

const WIDTH = 440;
const LEFT = 58;
const TOP = 10;
const BOTTOM = 130;
/** Looks that the stylesheet has: a colour with a pattern of its own, for those to whom colours say little. */
const LOOKS = 9;
/** Of so many lines those are left out that are 0 all the time. */
const MANY = 4;
/** Of a line's name: characters. */
const LONGEST = 26;

/**
 * A panel as lines over time.
 *
 * @param nodes in one order for all charts: a node looks the same in each
 */
export function lineChart(graph: Graph, nodes: readonly string[], fromMs: number, toMs: number): Html {
  const { title, description, unit } = graph;
  const isSeen = ({ points }: Line) => points.some(([, value]) => value > 0);
  const lines = graph.lines.length > MANY ? graph.lines.filter(isSeen) : graph.lines;
  const values = lines.flatMap(({ points }) => points.map(([, value]) => value)).filter(Number.isFinite);
  const most = graph.max ?? nice(Math.max(unit === "bytes" ? 1_000 : 1, ...values));
  const axis: Axis = { ...byClock(fromMs, toMs), left: LEFT, width: WIDTH - LEFT - 14, whole: WIDTH };
  const y = (value: number) => round(BOTTOM - (Math.min(value, most) * (BOTTOM - TOP)) / most);
  const look = ({ name }: Line, at: number) => {
    const node = nodes.findIndex((id) => name === id || name.startsWith(`${id} `));
    return `line${(node === -1 ? at : node) % LOOKS}`;
  };
  return html`<figure>
    <figcaption title="${description}">${title}</figcaption>
    ${
      values.length === 0
        ? html`<p class="soft">${graph.lines.length === 0 ? "No figures yet." : "None."}</p>`
        : html`<svg class="lines" viewBox="0 0 ${WIDTH} ${BOTTOM + 22}" role="img" aria-label="${title}">
            ${timeGrid(axis, TOP, BOTTOM)}
            ${[0, most / 2, most].map(
              (value) =>
                html`<line class="grid" x1="${LEFT}" x2="${WIDTH - 14}" y1="${y(value)}" y2="${y(value)}" />
                  <text class="tick" x="${LEFT - 6}" y="${y(value) + 4}" text-anchor="end">
                    ${amount(value, unit)}
                  </text>`,
            )}
            ${lines.map((line, at) => html`<path class="${look(line, at)}" d="${path(line, axis, y)}" />`)}
          </svg>`
    }
    <ul class="legend">
      ${lines.map(
        (line, at) =>
          html`<li>
            <svg viewBox="0 0 22 8"><path class="${look(line, at)}" d="M0 4H22" /></svg
            ><span title="${line.name}">${fitting(line.name, LONGEST)}</span>
            <b>${amount(line.points.at(-1)?.[1] ?? NaN, unit)}</b>
          </li>`,
      )}
    </ul>
  </figure>`;
}

/** With a hole where there was no value; what stays the same needs no points. */
function path({ points }: Line, axis: Axis, y: (value: number) => number): string {
  const seen = points.map(([ms, value]) =>
    Number.isFinite(value) ? { at: x(axis, ms), y: y(value) } : null,
  );
  return seen
    .map((point, i) => {
      const [before, after] = [seen[i - 1] ?? null, seen[i + 1] ?? null];
      if (point === null || (before?.y === point.y && after?.y === point.y)) return "";
      return `${before === null ? "M" : "L"}${point.at} ${point.y}${before === null && after === null ? "h1" : ""}`;
    })
    .join("");
}

/** A value as Grafana's unit has it. */
function amount(value: number, unit: string): string {
  if (!Number.isFinite(value)) return "–";
  if (unit === "bytes") return prettyBytes(Math.round(value));
  if (unit === "Bps") return `${prettyBytes(Math.round(value))}/s`;
  if (unit === "percentunit") return `${Math.round(value * 100)} %`;
  const short = prettyBytes(Math.round(value * 10) / 10).replace(/ ?B$/, "");
  return unit === "ops" ? `${short}/s` : short;
}
