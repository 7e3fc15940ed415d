import { html } from "hono/html";
import type { Html } from "./html.ts";
import { formatDateAndSecond, formatHourMinute, formatDayMonth } from "../base/time-format.ts";

/** The time axis shared by all charts of one timeline. Lengths are in SVG units. */
export interface TimeAxis {
  fromMs: number;
  toMs: number;
  left: number;
  width: number;
  /** The width of the entire chart, including its margins. */
  totalWidth: number;
  /** Tick positions at round times, with their labels. */
  ticks: { ms: number; label: string }[];
  /** Formats a time on this axis for display. */
  formatTime: (ms: number) => string;
}

/**
 * The default chart width in SVG units. On a narrower screen the chart scrolls horizontally, so that its text
 * stays readable.
 */
export const CHART_WIDTH = 920;
const RIGHT_MARGIN = 16;

/** The dimensions of a chart. `left` is the margin reserved for node names. */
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
  5 * MINUTE,
  10 * MINUTE,
  20 * MINUTE,
  HOUR,
  3 * HOUR,
  6 * HOUR,
  DAY,
  3 * DAY,
  7 * DAY,
];

/** Creates a time axis whose times are relative to a drill's first fault. */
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

/** Creates a wall-clock time axis. It uses local time, as the Redis logs do. */
export function createWallClockAxis(fromMs: number, toMs: number, size = DESKTOP_CHART_SIZE): TimeAxis {
  const step = chooseTickStep(CLOCK_TICK_STEPS_MS, toMs - fromMs, size);
  const ticks = [];
  const next = new Date(fromMs);
  next.setHours(0, 0, 0, 0);
  while (next.getTime() <= toMs) {
    const ms = next.getTime();
    if (ms >= fromMs) ticks.push({ ms, label: step < DAY ? formatHourMinute(ms) : formatDayMonth(ms) });
    // Step by calendar days, because daylight saving time changes the length of a day.
    if (step >= DAY) next.setDate(next.getDate() + step / DAY);
    else next.setTime(ms + step);
  }
  return {
    ...getAxisBounds(fromMs, toMs, size),
    ticks,
    formatTime: formatDateAndSecond,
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

/** Returns the x coordinate of a time, clamped to the range of the axis. */
export function timeToX({ fromMs, toMs, left, width }: TimeAxis, ms: number): number {
  const fraction = (Math.min(toMs, Math.max(fromMs, ms)) - fromMs) / (toMs - fromMs);
  return roundToTenth(left + fraction * width);
}

/** Renders vertical grid lines from `top` to `bottom`, with the tick labels below them. */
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

/** Rounds a number to one decimal place, which keeps SVG coordinates short. */
export function roundToTenth(value: number): number {
  return Math.round(value * 10) / 10;
}

/** Rounds a value up to 1, 2 or 5 times a power of ten. */
export function roundUpToNiceNumber(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 5, 10].map((each) => each * power).find((each) => each >= value) ?? value;
}

/**
 * Shortens a chart label to the given length by replacing its middle with an ellipsis. Long names mostly
 * differ at their ends.
 */
export function truncateMiddle(name: string, maxLength: number): string {
  if (name.length <= maxLength) return name;
  const prefixLength = Math.floor((maxLength - 1) / 3);
  return `${name.slice(0, prefixLength)}…${name.slice(prefixLength + 1 - maxLength)}`;
}
