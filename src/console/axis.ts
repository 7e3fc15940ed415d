import { html } from "hono/html";
import type { Html } from "./html.ts";
import { clock, day } from "./times.ts";

/** The time axis that all charts of one story share. Lengths are SVG units. */
export interface Axis {
  fromMs: number;
  toMs: number;
  left: number;
  width: number;
  /** Of the whole chart. */
  whole: number;
  /** Round moments, and what is written below them. */
  ticks: { ms: number; label: string }[];
  /** A moment in words. */
  say: (ms: number) => string;
}

/** Of a chart; where less is there it is scrolled sideways, so that its text stays readable. */
export const CHART_WIDTH = 920;
const RIGHT = 16;

/** Of a chart; `left` is for the names of the nodes. */
interface Size {
  whole: number;
  left: number;
  ticks: number;
}
const WIDE: Size = { whole: CHART_WIDTH, left: 128, ticks: 10 };
export const ON_PHONE: Size = { whole: 334, left: 108, ticks: 4 };

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const SHORT_STEPS = [100, 200, 500, ...[1, 2, 5, 10, 20, 60, 120, 300, 600].map((each) => each * SECOND)];
const LONG_STEPS = [MINUTE, 10 * MINUTE, 20 * MINUTE, HOUR, 3 * HOUR, 6 * HOUR, DAY, 3 * DAY, 7 * DAY];

/** Counted from a drill's first fault. */
export function sinceFault(fromMs: number, toMs: number): Axis {
  const step = stepOf(SHORT_STEPS, toMs - fromMs, WIDE);
  const first = Math.ceil(fromMs / step);
  const count = Math.floor(toMs / step) - first + 1;
  const ticks = Array.from({ length: count }, (_, i) => (first + i) * step);
  return {
    ...span(fromMs, toMs, WIDE),
    ticks: ticks.map((ms) => ({ ms, label: seconds(ms) })),
    say: (ms) => `${(ms / SECOND).toFixed(2)} s`,
  };
}

/** By the wall clock, in the local time that people and Redis's own logs use. */
export function byClock(fromMs: number, toMs: number, size = WIDE): Axis {
  const step = stepOf(LONG_STEPS, toMs - fromMs, size);
  const ticks = [];
  const next = new Date(fromMs);
  next.setHours(0, 0, 0, 0);
  while (next.getTime() <= toMs) {
    const ms = next.getTime();
    if (ms >= fromMs) ticks.push({ ms, label: step < DAY ? clock(ms) : day(ms) });
    // Days are not all of one length.
    if (step >= DAY) next.setDate(next.getDate() + step / DAY);
    else next.setTime(ms + step);
  }
  const isLong = toMs - fromMs > DAY;
  return {
    ...span(fromMs, toMs, size),
    ticks,
    say: (ms) => (isLong ? `${day(ms)} ${clock(ms)}` : clock(ms)),
  };
}

function span(fromMs: number, toMs: number, { whole, left }: Size): Omit<Axis, "ticks" | "say"> {
  return { fromMs, toMs: Math.max(toMs, fromMs + 1), left, width: whole - left - RIGHT, whole };
}

function stepOf(steps: readonly number[], length: number, { ticks }: Size): number {
  return steps.find((each) => length / each <= ticks) ?? Math.max(...steps);
}

/** Where a moment is, kept within the chart. */
export function x({ fromMs, toMs, left, width }: Axis, ms: number): number {
  const share = (Math.min(toMs, Math.max(fromMs, ms)) - fromMs) / (toMs - fromMs);
  return round(left + share * width);
}

/** Grid lines from `top` to `bottom`, with the times below. */
export function timeGrid(axis: Axis, top: number, bottom: number): Html {
  const lines = axis.ticks.map(({ ms, label }) => {
    const at = x(axis, ms);
    return html`<line class="grid" x1="${at}" x2="${at}" y1="${top}" y2="${bottom}" />
      <text class="tick" x="${at}" y="${bottom + 16}" text-anchor="middle">${label}</text>`;
  });
  return html`${lines}`;
}

function seconds(ms: number): string {
  if (ms === 0) return "fault";
  const text = (Math.abs(ms) / SECOND).toFixed(ms % SECOND === 0 ? 0 : 1);
  return `${ms > 0 ? "+" : "−"}${text} s`;
}

export function round(value: number): number {
  return Math.round(value * 10) / 10;
}

/** The next round number: 1, 2 or 5 times a power of ten. */
export function nice(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 5, 10].map((each) => each * power).find((each) => each >= value) ?? value;
}

/** A name that fits beside a chart: what tells long ones apart is mostly at their ends. */
export function fitting(name: string, most: number): string {
  if (name.length <= most) return name;
  const begin = Math.floor((most - 1) / 3);
  return `${name.slice(0, begin)}…${name.slice(begin + 1 - most)}`;
}
