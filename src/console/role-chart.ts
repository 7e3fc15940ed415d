import { html } from "hono/html";
import type { Stretch } from "../operations/history/lanes.ts";
import type { ObservedRole } from "../operations/drill/record.ts";
import { fitting, round, timeGrid, x, type Axis } from "./axis.ts";
import type { Html } from "./html.ts";
import type { Gap } from "../operations/history/gaps.ts";

const TOP = 8;
const LANE = 26;
const BAR = 16;
/** Of a lane's name. */
const LETTER = 7.5;

/** The states that a bar may stand for: a node's role, or what the whole cluster went through. */
type State = ObservedRole | "gap" | "event";

const NAMES: Record<State, string> = {
  master: "master",
  refusing: "master, refuses writes",
  replica: "replica",
  unlinked: "replica without its master",
  watching: "Sentinel watching",
  loading: "reading its data",
  locked: "locked",
  silent: "no answer",
  down: "down",
  gap: "no writes",
  event: "something was done",
};

export interface Lane {
  node: string;
  /** `told`: what it was, where the state alone does not say it. */
  stretches: readonly (Stretch<State> & { told?: string })[];
}

/** When clients could not write, and why. */
export function clientsLane(gaps: readonly Gap[]): Lane {
  return { node: "clients", stretches: gaps.map((gap) => ({ ...gap, state: "gap", told: gap.why })) };
}

/**
 * The role of every node from moment to moment: one lane each, one colour a role.
 *
 * @param moves moments at which a line goes through all lanes
 */
export function roleChart(lanes: readonly Lane[], axis: Axis, moves: readonly number[]): Html {
  const bottom = TOP + lanes.length * LANE;
  const lines = moves.map((ms) => x(axis, ms));
  return html`<svg
      class="chart"
      viewBox="0 0 ${axis.whole} ${bottom + 24}"
      role="img"
      aria-label="Roles over time"
    >
      ${timeGrid(axis, TOP, bottom)} ${lanes.map((lane, at) => laneOf(lane, axis, TOP + at * LANE))}
      ${lines.map((at) => html`<line class="fault" x1="${at}" x2="${at}" y1="${TOP}" y2="${bottom}" />`)}
    </svg>
    ${legend(lanes)}`;
}

function laneOf({ node, stretches }: Lane, axis: Axis, y: number): Html {
  const bars = stretches
    .filter(({ toMs, fromMs }) => toMs >= axis.fromMs && fromMs <= axis.toMs)
    .map(({ fromMs, toMs, state, told = NAMES[state] }) => {
      const from = x(axis, fromMs);
      const width = Math.max(state === "gap" || state === "event" ? 3 : 1, round(x(axis, toMs) - from));
      const when = fromMs === toMs ? axis.say(fromMs) : `${axis.say(fromMs)} to ${axis.say(toMs)}`;
      return html`<rect class="lane ${state}" x="${from}" y="${y + 4}" width="${width}" height="${BAR}" rx="2"
        ><title>${node}: ${told}, ${when}</title></rect
      >`;
    });
  return html`<text class="label" x="0" y="${y + 17}"
      ><title>${node}</title>${fitting(node, Math.floor(axis.left / LETTER))}</text
    >${bars}`;
}

function legend(lanes: readonly Lane[]): Html {
  const used = new Set<string>(lanes.flatMap((lane) => lane.stretches.map((each) => each.state)));
  const entries = Object.entries(NAMES).filter(([state]) => used.has(state));
  return legendOf(entries.map(([state, name]) => [`lane ${state}`, name]));
}

/** The legend of a chart's colours, each by its class. */
export function legendOf(entries: readonly (readonly [style: string, name: string])[]): Html {
  const items = entries.map(
    ([style, name]) =>
      html`<li>
        <svg viewBox="0 0 14 14"><rect class="${style}" width="14" height="14" rx="2" /></svg>${name}
      </li>`,
  );
  return html`<ul class="legend">
    ${items}
  </ul>`;
}
