// Defines <metric-chart>, which draws the `ChartData` in its `data-chart` attribute with uPlot.
import uPlot from "uplot";
import { formatMetricValue, LINE_DASHES, type ChartData } from "./chart-data.ts";
import { formatUtcOffset } from "../../base/units.ts";

const AXIS_FONT = "11px system-ui, sans-serif";
const TOOLTIP_OFFSET_PX = 12;
const DAY_SECONDS = 86_400;

const formatDayTick = uPlot.fmtDate("{D} {MMM}");
const formatMinuteTick = uPlot.fmtDate("{HH}:{mm}");
const formatSecondTick = uPlot.fmtDate("{HH}:{mm}:{ss}");
const formatDateAndTime = uPlot.fmtDate("{YYYY}-{MM}-{DD} {HH}:{mm}:{ss}");
/** The time before and after a chart's only sample. uPlot would choose years. */
const SINGLE_SAMPLE_MARGIN_SECONDS = 1_800;
/** Powers of two, so that the ticks are round numbers of KiB or MiB. */
const BYTE_TICK_STEPS = Array.from({ length: 50 }, (_, exponent) => 2 ** exponent);
const darkMode = matchMedia("(prefers-color-scheme: dark)");

class MetricChart extends HTMLElement {
  static readonly observedAttributes = ["data-chart"];

  private plot: uPlot | null = null;
  /** The series for which `plot` was created. uPlot needs a new instance when they change. */
  private seriesKey = "";
  private readonly tooltip = Object.assign(document.createElement("div"), {
    className: "chart-tooltip",
    hidden: true,
  });
  private readonly resetButton = Object.assign(document.createElement("button"), {
    textContent: "Reset zoom",
    hidden: true,
    onclick: resetZoom,
  });
  private readonly resizeObserver = new ResizeObserver(() => this.plot?.setSize(this.getSize()));
  private readonly redraw = () => this.plot?.redraw(false);

  connectedCallback(): void {
    this.append(this.tooltip, this.resetButton);
    this.draw();
    this.resizeObserver.observe(this);
    darkMode.addEventListener("change", this.redraw);
  }

  disconnectedCallback(): void {
    this.resizeObserver.disconnect();
    darkMode.removeEventListener("change", this.redraw);
    this.plot?.destroy();
    this.plot = null;
  }

  attributeChangedCallback(): void {
    if (this.plot !== null) this.draw();
  }

  /** Shows the whole time range again. */
  resetZoom(): void {
    this.plot?.setData(this.plot.data);
  }

  private draw(): void {
    const chart = JSON.parse(this.dataset["chart"] ?? "") as ChartData;
    const data: uPlot.AlignedData = [chart.times, ...chart.series.map(({ values }) => values)];
    const zoom = this.plot === null ? null : getZoom(this.plot);
    const seriesKey = chart.series.map(({ name }) => name).join("\n");
    if (this.plot === null || seriesKey !== this.seriesKey) {
      this.plot?.destroy();
      this.plot = new uPlot(this.buildOptions(chart), data, this);
      this.seriesKey = seriesKey;
    } else this.plot.setData(data);
    if (zoom !== null) this.plot.setScale("x", zoom);
  }

  /** Returns the UTC offset of the console's host in minutes. Charts use it, like all other times on the pages. */
  private getUtcOffset(): number {
    return Number(this.dataset["utcOffset"]);
  }

  /** Returns a date whose local fields in the browser are the console's wall-clock time. */
  private readonly toConsoleDate = (seconds: number): Date => {
    const wallClock = new Date((seconds + this.getUtcOffset() * 60) * 1_000);
    return new Date(wallClock.toISOString().replace("Z", ""));
  };

  private getSize() {
    return { width: this.clientWidth, height: this.clientHeight };
  }

  private buildOptions(chart: ChartData): uPlot.Options {
    const style = getComputedStyle(this);
    const axis: uPlot.Axis = {
      font: AXIS_FONT,
      stroke: () => style.color,
      grid: { stroke: () => style.borderTopColor, width: 1 },
      ticks: { show: false },
    };
    return {
      ...this.getSize(),
      padding: [8, 18, 0, 0],
      legend: { show: false },
      // Charts with the same key share their cursor and zoom.
      cursor: { y: false, sync: { key: "metrics" } },
      tzDate: this.toConsoleDate,
      scales: {
        x: { range: getTimeRange },
        y: { range: (_plot, _min, max) => [0, chart.max ?? (max > 0 ? max * 1.1 : 1)] },
      },
      axes: [
        {
          ...axis,
          size: 24,
          space: 64,
          values: (_plot, times, _axis, _space, step) => formatTicks(times.map(this.toConsoleDate), step),
        },
        {
          ...axis,
          size: 68,
          ...(["bytes", "Bps"].includes(chart.unit) && { incrs: BYTE_TICK_STEPS }),
          values: (_plot, values) => values.map((each) => formatMetricValue(each, chart.unit)),
        },
      ],
      series: [
        {},
        ...chart.series.map((series) => ({
          stroke: () => style.getPropertyValue(`--series-${series.style}`),
          dash: (LINE_DASHES[series.style] ?? []).map((length) => length * devicePixelRatio),
          width: 1.5,
        })),
      ],
      hooks: {
        setCursor: [(plot) => this.updateTooltip(plot, chart)],
        setScale: [(plot) => void (this.resetButton.hidden = getZoom(plot) === null)],
      },
    };
  }

  private updateTooltip({ cursor: { idx, left = 0 }, data, over }: uPlot, { series, unit }: ChartData): void {
    this.tooltip.hidden = idx == null || !over.matches(":hover");
    if (idx == null) return;
    this.tooltip.textContent = [
      formatDateAndTime(this.toConsoleDate(data[0][idx] ?? 0)) + formatUtcOffset(this.getUtcOffset()),
      ...series.map(({ name }, index) => `${name}: ${formatMetricValue(data[index + 1]?.[idx], unit)}`),
    ].join("\n");
    const x = over.offsetLeft + left;
    const fitsRight = x + TOOLTIP_OFFSET_PX + this.tooltip.offsetWidth <= this.clientWidth;
    const tooltipX = fitsRight ? x + TOOLTIP_OFFSET_PX : x - TOOLTIP_OFFSET_PX - this.tooltip.offsetWidth;
    this.tooltip.style.left = `${Math.max(0, tooltipX)}px`;
  }
}

function getTimeRange({ data: [times] }: uPlot, min: number, max: number): uPlot.Range.MinMax {
  const [first = min, last = max] = [times[0], times[times.length - 1]];
  return first === last
    ? [first - SINGLE_SAMPLE_MARGIN_SECONDS, last + SINGLE_SAMPLE_MARGIN_SECONDS]
    : [min, max];
}

/** Returns the visible time range, or null if all data is visible. */
function getZoom({ scales, data: [times] }: uPlot): { min: number; max: number } | null {
  const { min, max } = scales["x"] ?? {};
  if (min == null || max == null) return null;
  return min > (times[0] ?? min) || max < (times[times.length - 1] ?? max) ? { min, max } : null;
}

function formatTicks(dates: Date[], stepSeconds: number): string[] {
  const format =
    stepSeconds >= DAY_SECONDS ? formatDayTick : stepSeconds >= 60 ? formatMinuteTick : formatSecondTick;
  return dates.map((date) => format(date));
}

function resetZoom(): void {
  for (const chart of document.querySelectorAll<MetricChart>("metric-chart")) chart.resetZoom();
}

customElements.define("metric-chart", MetricChart);
