import { roundToTenth, roundUpToNiceNumber } from "../src/html/chart-axis.ts";
import { SCALE_METRICS, type ScaleMeasurement, type ScaleMetric, type ScalePoint } from "./scale-results.ts";

const COLUMNS = 2;
const PANEL = { width: 350, height: 160 };
/** The plot area within a panel. The margin on its right holds the last value of each curve. */
const PLOT = { left: 58, top: 34, width: 226, height: 94 };
const MARGIN = 14;
const LEGEND_HEIGHT = 58;
const HEADING_HEIGHT = 34;
const LINE_HEIGHT = 14;

const SIZE_METRICS: ScaleMetric[] = [
  "crashGap",
  "switchoverGap",
  "restart",
  "restartResyncs",
  "backup",
  "restore",
  "supervisorCpu",
  "supervisorMemory",
];
const CLIENT_METRICS: ScaleMetric[] = ["crashGap", "switchoverGap", "supervisorCpu", "supervisorMemory"];

/**
 * The colors of assets/base.css. The chart has its own background, so that it stays readable on a page whose
 * theme differs from the reader's system setting. The curves also differ in line style and marker.
 */
const STYLE = `
svg { --page: #fff; --ink: #1b2330; --soft: #5d6878; --line: #dfe3e9; --accent: #2158c7; font: 12px system-ui, sans-serif; }
@media (prefers-color-scheme: dark) {
  svg { --page: #19212c; --ink: #e6ebf2; --soft: #9aa7b8; --line: #2c3746; --accent: #86b1ff; }
}
text { fill: var(--soft); }
.page { fill: var(--page); }
.heading, .title { fill: var(--ink); font-size: 13px; font-weight: 600; }
.heading { font-size: 15px; }
.grid { stroke: var(--line); }
.vedette { color: var(--accent); }
.baseline { color: var(--soft); }
polyline { fill: none; stroke: currentColor; stroke-width: 2; }
.baseline polyline { stroke-dasharray: 5 4; }
.vedette circle, .vedette text { fill: currentColor; font-weight: 600; }
.baseline rect { fill: var(--page); stroke: currentColor; stroke-width: 1.5; }
`;

/** The parts of a file in bench/results/ that the chart needs. */
export interface SavedResults {
  host: { cores: number; server: string };
  quick: boolean;
  measurements: ScaleMeasurement[];
}

type PlacedMeasurement = ScaleMeasurement & { point: ScalePoint };
type Subject = "vedette" | "baseline";

interface Panel {
  metric: ScaleMetric;
  curves: Record<Subject, { x: number; y: number }[]>;
  formatX: (x: number) => string;
}

/**
 * Renders the results of the `scale` benchmark as a standalone SVG image with one panel per metric. Its
 * description lists every value for screen readers.
 *
 * @returns null if the results include none of that benchmark
 */
export function renderScaleChart({ host, quick, measurements }: SavedResults): string | null {
  const placed = measurements.filter((each): each is PlacedMeasurement => each.point !== undefined);
  if (placed.length === 0) return null;
  const sections = listSections(placed);
  const parts: string[] = [];
  let top = LEGEND_HEIGHT;
  for (const { heading, panels } of sections) {
    parts.push(renderText("heading", MARGIN, top + 24, heading));
    top += HEADING_HEIGHT;
    for (const [index, panel] of panels.entries()) {
      const [column, row] = [index % COLUMNS, Math.floor(index / COLUMNS)];
      const position = `${MARGIN + column * PANEL.width} ${top + row * PANEL.height}`;
      parts.push(`<g transform="translate(${position})">`, ...renderPanel(panel), "</g>");
    }
    top += Math.ceil(panels.length / COLUMNS) * PANEL.height;
  }
  const [width, height] = [2 * MARGIN + COLUMNS * PANEL.width, top + MARGIN];
  const description = sections.flatMap(({ heading, panels }) => [
    `${heading}.`,
    ...panels.map(describePanel),
  ]);
  const conditions = `${host.server}, all nodes on one host with ${host.cores} cores. Lower is better.`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img" aria-labelledby="title" aria-describedby="values">`,
    `<title id="title">Vedette compared with plain Sentinel, by data size and number of clients</title>`,
    `<desc id="values">${description.join("\n")}</desc>`,
    `<style>${STYLE}</style>`,
    `<rect class="page" width="${width}" height="${height}" rx="8"/>`,
    renderLegendEntry("vedette", MARGIN, "Vedette"),
    renderLegendEntry("baseline", MARGIN + 120, "Baseline: plain Sentinel and a hand-written script"),
    renderText("note", MARGIN, 48, quick ? `Quick run: these values are not meaningful.` : conditions),
    ...parts,
    "</svg>\n",
  ].join("\n");
}

/** Groups the measurements into curves over the data size and, if it was varied, over the number of clients. */
function listSections(placed: readonly PlacedMeasurement[]): { heading: string; panels: Panel[] }[] {
  const fewestClients = Math.min(...placed.map(({ point }) => point.clients));
  const bySize = placed.filter(({ point }) => point.clients === fewestClients);
  const sections = [
    {
      heading: `By data size, with ${formatNumber(fewestClients)} clients`,
      panels: buildPanels(bySize, SIZE_METRICS, "gigabytes", (x) => `${x} GB`),
    },
  ];
  const gigabytes = placed.find(({ point }) => point.clients > fewestClients)?.point.gigabytes;
  if (gigabytes === undefined) return sections;
  const byClients = placed.filter(({ point }) => point.gigabytes === gigabytes);
  const panels = buildPanels(byClients, CLIENT_METRICS, "clients", (x) => `${formatNumber(x)} clients`);
  return [...sections, { heading: `By number of clients, with ${gigabytes} GB`, panels }];
}

function buildPanels(
  placed: readonly PlacedMeasurement[],
  metrics: readonly ScaleMetric[],
  axis: "gigabytes" | "clients",
  formatX: Panel["formatX"],
): Panel[] {
  return metrics.flatMap((metric) => {
    const rows = placed.filter(({ point }) => point.metric === metric);
    const vedette = rows.map(({ point, value }) => ({ x: point[axis], y: value }));
    const baseline = rows.flatMap((row) =>
      row.baseline ? { x: row.point[axis], y: row.baseline.value } : [],
    );
    return rows.length === 0 ? [] : { metric, curves: { vedette, baseline }, formatX };
  });
}

/** Both axes are linear and start at zero, so that growth in proportion to the data is a straight line. */
function renderPanel({ metric, curves, formatX }: Panel): string[] {
  const all = [...curves.vedette, ...curves.baseline];
  const maxX = Math.max(...all.map(({ x }) => x)) || 1;
  const maxY = roundUpToNiceNumber(Math.max(...all.map(({ y }) => y)) || 1);
  const [right, bottom] = [PLOT.left + PLOT.width, PLOT.top + PLOT.height];
  const toX = (x: number) => roundToTenth(PLOT.left + (x / maxX) * PLOT.width);
  const toY = (y: number) => roundToTenth(bottom - (y / maxY) * PLOT.height);
  const yTicks = SCALE_METRICS[metric].unit === "total" ? [0, maxY] : [0, maxY / 2, maxY];
  // Omit a label that would overlap the previous one.
  const xTicks = curves.vedette.filter(({ x }, i, points) => toX(x) - toX(points[i - 1]?.x ?? -maxX) > 40);
  const lastY = {
    vedette: toY(curves.vedette.at(-1)?.y ?? 0),
    baseline: toY(curves.baseline.at(-1)?.y ?? Infinity),
  };
  const renderSubject = (subject: Subject, other: Subject) => {
    const last = curves[subject].at(-1);
    if (last === undefined) return [];
    // If the two labels would overlap, move the upper one up.
    const isUpper = lastY[subject] < lastY[other] || (lastY[subject] === lastY[other] && other === "vedette");
    const labelY = isUpper ? Math.min(lastY[subject], lastY[other] - LINE_HEIGHT) : lastY[subject];
    const points = curves[subject].map(({ x, y }) => ({ x: toX(x), y: toY(y) }));
    const label = renderText("value", toX(last.x) + 8, labelY + 4, formatValue(metric, last.y));
    return `<g class="${subject}">${renderLine(points)}${renderMarkers(subject, points)}${label}</g>`;
  };
  return [
    renderText("title", 0, 16, formatTitle(metric)),
    ...yTicks.flatMap((y) => [
      `<line class="grid" x1="${PLOT.left}" x2="${right}" y1="${toY(y)}" y2="${toY(y)}"/>`,
      renderText("tick", PLOT.left - 8, toY(y) + 4, y === 0 ? "0" : formatValue(metric, y), "end"),
    ]),
    ...xTicks.map(({ x }) => renderText("tick", toX(x), bottom + 18, formatX(x), "middle")),
    renderSubject("baseline", "vedette"),
    renderSubject("vedette", "baseline"),
  ].flat();
}

function renderLegendEntry(subject: Subject, left: number, label: string): string {
  const y = 22;
  const line = renderLine([left, left + 34].map((x) => ({ x, y })));
  const marker = renderMarkers(subject, [{ x: left + 17, y }]);
  return `<g class="${subject}">${line}${marker}${renderText("legend", left + 42, y + 4, label)}</g>`;
}

function renderLine(points: readonly { x: number; y: number }[]): string {
  return `<polyline points="${points.map(({ x, y }) => `${x},${y}`).join(" ")}"/>`;
}

function renderMarkers(subject: Subject, points: readonly { x: number; y: number }[]): string {
  const renderMarker = ({ x, y }: { x: number; y: number }) =>
    subject === "vedette"
      ? `<circle cx="${x}" cy="${y}" r="3.5"/>`
      : `<rect x="${roundToTenth(x - 3)}" y="${roundToTenth(y - 3)}" width="6" height="6"/>`;
  return points.map(renderMarker).join("");
}

function renderText(style: string, x: number, y: number, text: string, anchor = "start"): string {
  return `<text class="${style}" x="${roundToTenth(x)}" y="${roundToTenth(y)}" text-anchor="${anchor}">${text}</text>`;
}

function describePanel({ metric, curves, formatX }: Panel): string {
  const listValues = (subject: Subject) =>
    curves[subject].map(({ x, y }) => `${formatValue(metric, y)} with ${formatX(x)}`).join(", ");
  const baseline = curves.baseline.length === 0 ? "" : ` Baseline: ${listValues("baseline")}.`;
  return `${formatTitle(metric)}: ${listValues("vedette")}.${baseline}`;
}

function formatTitle(metric: ScaleMetric): string {
  const { label, unit } = SCALE_METRICS[metric];
  return `${label.charAt(0).toUpperCase()}${label.slice(1)}${unit === "% of a core" ? ` (${unit})` : ""}`;
}

function formatValue(metric: ScaleMetric, value: number): string {
  const { unit } = SCALE_METRICS[metric];
  if (unit === "ms") return value < 1000 ? `${formatNumber(value)} ms` : `${formatNumber(value / 1000)} s`;
  if (unit === "% of a core") return `${formatNumber(value)}%`;
  return unit === "MB" ? `${formatNumber(value)} MB` : formatNumber(value);
}

function formatNumber(value: number): string {
  return value.toLocaleString("en-US", { maximumFractionDigits: value < 10 ? 1 : 0 });
}
