import { html } from "hono/html";
import type { Html } from "./html.ts";
import { formatHourMinute, formatDayMonth } from "./times.ts";

/** The time axis that all charts of one story share. Lengths are SVG units. */
export interface TimeAxis {
  fromMs: number;
  toMs: number;
  left: number;
  width: number;
  /** Of the whole chart. */
  totalWidth: number;
  /** Round moments, and what is written below them. */
  ticks: { ms: number; label: string }[];
  /** A moment in words. */
  formatTime: (ms: number) => string;
}

/** Of a chart; where less is there it is scrolled sideways, so that its text stays readable. */
export const CHART_WIDTH = 920;
const RIGHT_MARGIN = 16;

/** Of a chart; `left` is for the names of the nodes. */
interface ChartSize {
  totalWidth: number;
  left: number;
  maxTicks: number;
}
const DESKTOP_CHART_SIZE: ChartSize = { totalWidth: CHART_WIDTH, left: 128, maxTicks: 10 };
export const PHONE_CHART_SIZE: ChartSize = { totalWidth: 334, left: 108, maxTicks: 4 };

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const RELATIVE_TICK_STEPS_MS = [
  100,
  200,
  500,
  ...[1, 2, 5, 10, 20, 60, 120, 300, 600].map((count) => count * SECOND),
];
const CLOCK_TICK_STEPS_MS = [
  MINUTE,
  10 * MINUTE,
  20 * MINUTE,
  HOUR,
  3 * HOUR,
  6 * HOUR,
  DAY,
  3 * DAY,
  7 * DAY,
];

/** Counted from a drill's first fault. */
export function createFaultRelativeAxis(fromMs: number, toMs: number): TimeAxis {
  const step = chooseTickStep(RELATIVE_TICK_STEPS_MS, toMs - fromMs, DESKTOP_CHART_SIZE);
  const first = Math.ceil(fromMs / step);
  const count = Math.floor(toMs / step) - first + 1;
  const ticks = Array.from({ length: count }, (_, i) => (first + i) * step);
  return {
    ...getAxisBounds(fromMs, toMs, DESKTOP_CHART_SIZE),
    ticks: ticks.map((ms) => ({ ms, label: formatFaultOffset(ms) })),
    formatTime: (ms) => `${(ms / SECOND).toFixed(2)} s`,
  };
}

/** By the wall clock, in the local time that people and Redis's own logs use. */
export function createWallClockAxis(fromMs: number, toMs: number, size = DESKTOP_CHART_SIZE): TimeAxis {
  const step = chooseTickStep(CLOCK_TICK_STEPS_MS, toMs - fromMs, size);
  const ticks = [];
  const next = new Date(fromMs);
  next.setHours(0, 0, 0, 0);
  while (next.getTime() <= toMs) {
    const ms = next.getTime();
    if (ms >= fromMs) ticks.push({ ms, label: step < DAY ? formatHourMinute(ms) : formatDayMonth(ms) });
    // Days are not all of one length.
    if (step >= DAY) next.setDate(next.getDate() + step / DAY);
    else next.setTime(ms + step);
  }
  const isLong = toMs - fromMs > DAY;
  return {
    ...getAxisBounds(fromMs, toMs, size),
    ticks,
    formatTime: (ms) => (isLong ? `${formatDayMonth(ms)} ${formatHourMinute(ms)}` : formatHourMinute(ms)),
  };
}

function getAxisBounds(
  fromMs: number,
  toMs: number,
  { totalWidth, left }: ChartSize,
): Omit<TimeAxis, "ticks" | "formatTime"> {
  return {
    fromMs,
    toMs: Math.max(toMs, fromMs + 1),
    left,
    width: totalWidth - left - RIGHT_MARGIN,
    totalWidth,
  };
}

function chooseTickStep(steps: readonly number[], length: number, { maxTicks }: ChartSize): number {
  return steps.find((step) => length / step <= maxTicks) ?? Math.max(...steps);
}

/** Where a moment is, kept within the chart. */
export function timeToX({ fromMs, toMs, left, width }: TimeAxis, ms: number): number {
  const fraction = (Math.min(toMs, Math.max(fromMs, ms)) - fromMs) / (toMs - fromMs);
  return roundToTenth(left + fraction * width);
}

/** Grid lines from `top` to `bottom`, with the times below. */
export function renderTimeGrid(axis: TimeAxis, top: number, bottom: number): Html {
  const lines = axis.ticks.map(({ ms, label }) => {
    const at = timeToX(axis, ms);
    return html`<line class="grid" x1="${at}" x2="${at}" y1="${top}" y2="${bottom}" />
      <text class="tick" x="${at}" y="${bottom + 16}" text-anchor="middle">${label}</text>`;
  });
  return html`${lines}`;
}

function formatFaultOffset(ms: number): string {
  if (ms === 0) return "fault";
  const text = (Math.abs(ms) / SECOND).toFixed(ms % SECOND === 0 ? 0 : 1);
  return `${ms > 0 ? "+" : "−"}${text} s`;
}

export function roundToTenth(value: number): number {
  return Math.round(value * 10) / 10;
}

/** The next round number: 1, 2 or 5 times a power of ten. */
export function roundUpToNiceNumber(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 5, 10].map((each) => each * power).find((each) => each >= value) ?? value;
}

/** A name that fits beside a chart: what tells long ones apart is mostly at their ends. */
export function truncateMiddle(name: string, maxLength: number): string {
  if (name.length <= maxLength) return name;
  const prefixLength = Math.floor((maxLength - 1) / 3);
  return `${name.slice(0, prefixLength)}…${name.slice(prefixLength + 1 - maxLength)}`;
}
