import {
  BigValueColorMode,
  BigValueGraphMode,
  BigValueTextMode,
  GraphDrawStyle,
  LegendDisplayMode,
  LegendPlacement,
  ReduceDataOptionsBuilder,
  SortOrder,
  TableCellDisplayMode,
  TimelineValueAlignment,
  TooltipDisplayMode,
  VisibilityMode,
  VizLegendOptionsBuilder,
  VizTooltipOptionsBuilder,
  type DataSourceRef,
} from "@grafana/grafana-foundation-sdk/common";
import {
  FieldColorBuilder,
  FieldColorModeId,
  MappingType,
  ThresholdsConfigBuilder,
  ThresholdsMode,
  type GridPos,
  type Panel as GrafanaPanel,
  type ValueMapping,
} from "@grafana/grafana-foundation-sdk/dashboard";
import { PanelBuilder as GaugeBuilder } from "@grafana/grafana-foundation-sdk/gauge";
import { DataqueryBuilder, PromQueryFormat } from "@grafana/grafana-foundation-sdk/prometheus";
import { PanelBuilder as StatBuilder } from "@grafana/grafana-foundation-sdk/stat";
import { PanelBuilder as StatesBuilder } from "@grafana/grafana-foundation-sdk/statetimeline";
import { PanelBuilder as TableBuilder } from "@grafana/grafana-foundation-sdk/table";
import { PanelBuilder as SeriesBuilder } from "@grafana/grafana-foundation-sdk/timeseries";
import type { Mapping, Panel, PanelKind, Query, Threshold } from "./panel.ts";

export const SOURCE: DataSourceRef = { type: "prometheus", uid: "${datasource}" };

/** The methods that the builders of all kinds have in common; the SDK has no type for it. */
interface Common {
  build(): GrafanaPanel;
  id(id: number): this;
  title(text: string): this;
  description(text: string): this;
  unit(unit: string): this;
  datasource(source: DataSourceRef): this;
  gridPos(place: GridPos): this;
  mappings(mappings: ValueMapping[]): this;
  thresholds(thresholds: ThresholdsConfigBuilder): this;
  noValue(text: string): this;
  withTarget(target: DataqueryBuilder): this;
}

const BUILDERS: Record<PanelKind, (panel: Panel) => Common> = {
  stat: statOf,
  gauge: gaugeOf,
  timeseries: seriesOf,
  stateTimeline: statesOf,
  table: tableOf,
};

export function panelOf(panel: Panel, id: number, place: GridPos): Pick<Common, "build"> {
  const builder = BUILDERS[panel.kind](panel)
    .id(id)
    .title(panel.title)
    .description(panel.description)
    .unit(panel.unit)
    .datasource(SOURCE)
    .gridPos(place)
    .thresholds(thresholdsOf(panel.thresholds ?? [[null, "green"]]));
  if (panel.mapping !== undefined) builder.mappings(mappingsOf(panel.mapping));
  if (panel.idle !== undefined) builder.noValue(panel.idle);
  panel.queries.forEach((query, i) => builder.withTarget(targetOf(query, i, panel.kind)));
  return builder;
}

function targetOf({ expr, legend }: Query, i: number, kind: PanelKind): DataqueryBuilder {
  const target = new DataqueryBuilder()
    .datasource(SOURCE)
    .refId(String.fromCodePoint(65 + i))
    .expr(expr);
  if (legend !== undefined) target.legendFormat(legend);
  // Over a range the last value of a series that has ended would stand beside those that go on: two masters.
  if (kind === "timeseries" || kind === "stateTimeline") return target.range();
  return target.instant().format(kind === "table" ? PromQueryFormat.Table : PromQueryFormat.TimeSeries);
}

const TEXT_MODES = {
  value: BigValueTextMode.Value,
  name: BigValueTextMode.Name,
  value_and_name: BigValueTextMode.ValueAndName,
} as const;

function statOf({ show = "value" }: Panel): Common {
  return new StatBuilder()
    .reduceOptions(lastValue())
    .textMode(TEXT_MODES[show])
    .colorMode(BigValueColorMode.Value)
    .graphMode(BigValueGraphMode.None);
}

function gaugeOf({ max }: Panel): Common {
  const builder = new GaugeBuilder().reduceOptions(lastValue()).min(0).showThresholdMarkers(true);
  return max === undefined ? builder : builder.max(max);
}

function seriesOf({ max }: Panel): Common {
  const builder = new SeriesBuilder()
    .drawStyle(GraphDrawStyle.Line)
    .lineWidth(1)
    .fillOpacity(10)
    .showPoints(VisibilityMode.Never)
    .axisSoftMin(0)
    .colorScheme(new FieldColorBuilder().mode(FieldColorModeId.PaletteClassicByName))
    .legend(legendBelow())
    .tooltip(new VizTooltipOptionsBuilder().mode(TooltipDisplayMode.Multi).sort(SortOrder.Descending));
  return max === undefined ? builder : builder.axisSoftMax(max);
}

function statesOf(): Common {
  return new StatesBuilder()
    .mergeValues(true)
    .showValue(VisibilityMode.Auto)
    .alignValue(TimelineValueAlignment.Left)
    .rowHeight(0.8)
    .fillOpacity(80)
    .legend(legendBelow())
    .tooltip(new VizTooltipOptionsBuilder().mode(TooltipDisplayMode.Single));
}

/** Only the columns that tell something: every series has a time, a value and labels of the scrape as well. */
function tableOf({ columns = {} }: Panel): Common {
  const names = Object.keys(columns);
  const indexByName = Object.fromEntries(names.map((name, i) => [name, i]));
  return new TableBuilder()
    .withTransformation({ id: "filterFieldsByName", options: { include: { names } } })
    .withTransformation({
      id: "organize",
      options: { excludeByName: {}, indexByName, renameByName: columns },
    })
    .overrideByName("severity", [
      { id: "mappings", value: mappingsOf(SEVERITIES) },
      { id: "custom.cellOptions", value: { type: TableCellDisplayMode.ColorText } },
    ]);
}

const SEVERITIES: Mapping = {
  critical: { text: "critical", color: "red" },
  error: { text: "error", color: "red" },
  warning: { text: "warning", color: "orange" },
  info: { text: "info", color: "blue" },
};

function lastValue(): ReduceDataOptionsBuilder {
  return new ReduceDataOptionsBuilder().calcs(["lastNotNull"]).values(false);
}

function legendBelow(): VizLegendOptionsBuilder {
  return new VizLegendOptionsBuilder()
    .showLegend(true)
    .displayMode(LegendDisplayMode.List)
    .placement(LegendPlacement.Bottom)
    .calcs([]);
}

function mappingsOf(mapping: Mapping): ValueMapping[] {
  const options = Object.entries(mapping).map(([value, result], index) => [value, { ...result, index }]);
  return [{ type: MappingType.ValueToText, options: Object.fromEntries(options) }];
}

function thresholdsOf(steps: readonly Threshold[]): ThresholdsConfigBuilder {
  return new ThresholdsConfigBuilder()
    .mode(ThresholdsMode.Absolute)
    .steps(steps.map(([value, color]) => ({ value, color })));
}
