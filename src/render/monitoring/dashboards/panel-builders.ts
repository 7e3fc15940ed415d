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
import type {
  PanelValueMapping,
  PanelDefinition,
  PanelKind,
  PanelQuery,
  PanelThreshold,
} from "./dashboard-model.ts";

export const PROMETHEUS_DATA_SOURCE: DataSourceRef = { type: "prometheus", uid: "${datasource}" };

/** The methods that all of the Grafana SDK's panel builders share. The SDK has no type for them. */
interface CommonPanelBuilder {
  build(): GrafanaPanel;
  id(id: number): this;
  title(text: string): this;
  description(text: string): this;
  unit(unit: string): this;
  datasource(source: DataSourceRef): this;
  gridPos(position: GridPos): this;
  mappings(mappings: ValueMapping[]): this;
  thresholds(thresholds: ThresholdsConfigBuilder): this;
  noValue(text: string): this;
  withTarget(target: DataqueryBuilder): this;
}

const BUILDERS: Record<PanelKind, (panel: PanelDefinition) => CommonPanelBuilder> = {
  stat: createStatBuilder,
  gauge: createGaugeBuilder,
  timeseries: createTimeSeriesBuilder,
  stateTimeline: createStateTimelineBuilder,
  table: createTableBuilder,
};

/** Converts a panel definition to a Grafana SDK builder with the given ID and grid position. */
export function createPanelBuilder(
  panel: PanelDefinition,
  id: number,
  position: GridPos,
): Pick<CommonPanelBuilder, "build"> {
  const builder = BUILDERS[panel.kind](panel)
    .id(id)
    .title(panel.title)
    .description(panel.description)
    .unit(panel.unit)
    .datasource(PROMETHEUS_DATA_SOURCE)
    .gridPos(position)
    .thresholds(toThresholdsConfig(panel.thresholds ?? [[null, "green"]]));
  if (panel.mapping !== undefined) builder.mappings(toValueMappings(panel.mapping));
  if (panel.noDataText !== undefined) builder.noValue(panel.noDataText);
  panel.queries.forEach((query, i) => builder.withTarget(createQueryTarget(query, i, panel.kind)));
  return builder;
}

function createQueryTarget({ expr, legend }: PanelQuery, i: number, kind: PanelKind): DataqueryBuilder {
  const target = new DataqueryBuilder()
    .datasource(PROMETHEUS_DATA_SOURCE)
    .refId(String.fromCodePoint(65 + i))
    .expr(expr);
  if (legend !== undefined) target.legendFormat(legend);
  // Other panels need an instant query. A range query would also show the last value of a stale series, such
  // as a former master.
  if (kind === "timeseries" || kind === "stateTimeline") return target.range();
  return target.instant().format(kind === "table" ? PromQueryFormat.Table : PromQueryFormat.TimeSeries);
}

const TEXT_MODES = {
  value: BigValueTextMode.Value,
  name: BigValueTextMode.Name,
  value_and_name: BigValueTextMode.ValueAndName,
} as const;

function createStatBuilder({ textMode = "value" }: PanelDefinition): CommonPanelBuilder {
  return new StatBuilder()
    .reduceOptions(createLastValueReducer())
    .textMode(TEXT_MODES[textMode])
    .colorMode(BigValueColorMode.Value)
    .graphMode(BigValueGraphMode.None);
}

function createGaugeBuilder({ max }: PanelDefinition): CommonPanelBuilder {
  const builder = new GaugeBuilder()
    .reduceOptions(createLastValueReducer())
    .min(0)
    .showThresholdMarkers(true);
  return max === undefined ? builder : builder.max(max);
}

function createTimeSeriesBuilder({ max }: PanelDefinition): CommonPanelBuilder {
  const builder = new SeriesBuilder()
    .drawStyle(GraphDrawStyle.Line)
    .lineWidth(1)
    .fillOpacity(10)
    .showPoints(VisibilityMode.Never)
    .axisSoftMin(0)
    .colorScheme(new FieldColorBuilder().mode(FieldColorModeId.PaletteClassicByName))
    .legend(createBottomLegend())
    .tooltip(new VizTooltipOptionsBuilder().mode(TooltipDisplayMode.Multi).sort(SortOrder.Descending));
  return max === undefined ? builder : builder.axisSoftMax(max);
}

function createStateTimelineBuilder(): CommonPanelBuilder {
  return new StatesBuilder()
    .mergeValues(true)
    .showValue(VisibilityMode.Auto)
    .alignValue(TimelineValueAlignment.Left)
    .rowHeight(0.8)
    .fillOpacity(80)
    .legend(createBottomLegend())
    .tooltip(new VizTooltipOptionsBuilder().mode(TooltipDisplayMode.Single));
}

/**
 * Creates a table that shows only the listed columns, and hides the time, value and scrape labels that every
 * series has.
 */
function createTableBuilder({ columns = {} }: PanelDefinition): CommonPanelBuilder {
  const names = Object.keys(columns);
  const indexByName = Object.fromEntries(names.map((name, i) => [name, i]));
  return new TableBuilder()
    .withTransformation({ id: "filterFieldsByName", options: { include: { names } } })
    .withTransformation({
      id: "organize",
      options: { excludeByName: {}, indexByName, renameByName: columns },
    })
    .overrideByName("severity", [
      { id: "mappings", value: toValueMappings(SEVERITIES) },
      { id: "custom.cellOptions", value: { type: TableCellDisplayMode.ColorText } },
    ]);
}

const SEVERITIES: PanelValueMapping = {
  critical: { text: "critical", color: "red" },
  error: { text: "error", color: "red" },
  warning: { text: "warning", color: "orange" },
  info: { text: "info", color: "blue" },
};

function createLastValueReducer(): ReduceDataOptionsBuilder {
  return new ReduceDataOptionsBuilder().calcs(["lastNotNull"]).values(false);
}

function createBottomLegend(): VizLegendOptionsBuilder {
  return new VizLegendOptionsBuilder()
    .showLegend(true)
    .displayMode(LegendDisplayMode.List)
    .placement(LegendPlacement.Bottom)
    .calcs([]);
}

function toValueMappings(mapping: PanelValueMapping): ValueMapping[] {
  const options = Object.entries(mapping).map(([value, result], index) => [value, { ...result, index }]);
  return [{ type: MappingType.ValueToText, options: Object.fromEntries(options) }];
}

function toThresholdsConfig(steps: readonly PanelThreshold[]): ThresholdsConfigBuilder {
  return new ThresholdsConfigBuilder()
    .mode(ThresholdsMode.Absolute)
    .steps(steps.map(([value, color]) => ({ value, color })));
}
