import { expect, it } from "vitest";
import { parse } from "yaml";
import { RDB_VERSIONS } from "../../src/cluster/versions/version-compatibility.ts";
import { RESERVED_CHART_VALUES } from "../../src/config/rules/kubernetes-rules.ts";
import { buildChartValues } from "../../src/render/kubernetes/chart-values.ts";
import { renderDashboards } from "../../src/render/monitoring/dashboards/dashboard-json.ts";
import { STATE_FORMAT_VERSION } from "../../src/state/state-format.ts";
import { formatCode, renderTable } from "../docs/markdown-builders.ts";
import { readRepoFile } from "../repo-files.ts";
import { parseTestTopology } from "../support/fixtures/topology-text.ts";
import { renderAlertsFile } from "./alerts-file.ts";
import { readChartValues } from "./values-file.ts";
import { buildValuesSchema } from "./values-schema.ts";
import { expectGeneratedFile } from "../generated-file.ts";

/** The templates are maintained by hand. To regenerate the other files: make generate */

const { topology } = parseTestTopology(
  "runtime: kubernetes\nmonitoring: on\nkubernetes: { vedetteImage: 'vedette:1' }",
);

it("has the same chart version and appVersion as package.json", () => {
  const { version } = JSON.parse(readRepoFile("package.json")) as { version: string };
  expect(parse(readRepoFile("chart/Chart.yaml"))).toMatchObject({ version, appVersion: version });
});

it("generates values.schema.json from values.yaml and the configuration schema", async () => {
  const text = `${JSON.stringify(buildValuesSchema(), null, 2)}\n`;
  await expectGeneratedFile("chart/values.schema.json", text);
});

it("generates files/defaults.json from values.yaml, which templates cannot read", async () => {
  const defaults = Object.fromEntries(
    readChartValues().map(({ path, defaultValue }) => [path, defaultValue]),
  );
  await expectGeneratedFile("chart/files/defaults.json", `${JSON.stringify(defaults, null, 2)}\n`);
});

it("generates the table in README.md from values.yaml", async () => {
  const rows = readChartValues().map(({ path, defaultValue, description }) => {
    const json = JSON.stringify(defaultValue);
    return [formatCode(path), json.length > 30 ? "see `values.yaml`" : formatCode(json), description];
  });
  const [introduction] = readRepoFile("chart/README.md").split(/(?<=-->\n)/);
  const text = `${introduction}\n${renderTable(["Value", "Default", "Description"], rows)}\n`;
  await expectGeneratedFile("chart/README.md", text);
});

it("has the same alerts and dashboards as the other runtimes", async () => {
  await expectGeneratedFile("chart/files/alerts.yaml", renderAlertsFile(topology.monitoring!));
  for (const { file, json } of renderDashboards())
    await expectGeneratedFile(`chart/files/dashboards/${file}`, `${JSON.stringify(JSON.parse(json))}\n`);
});

it("has the same RDB versions as the upgrade checks", async () => {
  await expectGeneratedFile(
    "chart/files/rdb-versions.json",
    `${JSON.stringify(Object.fromEntries(RDB_VERSIONS))}\n`,
  );
});

it("has the same state format as the supervisor", async () => {
  await expectGeneratedFile("chart/files/state-format.txt", `${STATE_FORMAT_VERSION}\n`);
});

it("refuses every value in kubernetes.values that `vedette up` would override", () => {
  const listUnreserved = (value: unknown, path: string): string[] => {
    if (path in RESERVED_CHART_VALUES) return [];
    if (typeof value !== "object" || value === null) return [path];
    return Object.entries(value).flatMap(([key, child]) =>
      listUnreserved(child, path ? `${path}.${key}` : key),
    );
  };
  expect(listUnreserved(buildChartValues(topology, ""), "")).toEqual([]);
});
