import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { parse, stringify } from "yaml";
import { parseTopology } from "../../config/load-topology.ts";
import { renderHelmChartFiles } from "./helm-templates.ts";
import { renderHelmChartDefaults, buildHelmChartValuesSchema } from "./helm-values.ts";

const CHART_DIR = "../../../chart";

function createTopology(keys: Record<string, unknown>) {
  const text = stringify({ name: "cache", runtime: "kubernetes", ...keys });
  return parseTopology(text, "/srv/vedette.yaml", "vedette.yaml").topology;
}

it("keeps the chart's templates in sync with the objects that `vedette up` creates", async () => {
  for (const [path, text] of renderHelmChartFiles(createTopology({ monitoring: "on" })))
    await expect(text).toMatchFileSnapshot(`${CHART_DIR}/${path}`);
  await expect(renderHelmChartDefaults(createTopology)).toMatchFileSnapshot(
    `${CHART_DIR}/templates/_defaults.tpl`,
  );
});

it("has the same chart version and appVersion as package.json", () => {
  const { version } = JSON.parse(readFileSync("package.json", "utf8")) as { version: string };
  expect(parse(readFileSync("chart/Chart.yaml", "utf8"))).toMatchObject({ version, appVersion: version });
});

it("keeps values.schema.json in sync with the generated schema", async () => {
  const text = `${JSON.stringify(buildHelmChartValuesSchema(), null, 2)}\n`;
  await expect(text).toMatchFileSnapshot(`${CHART_DIR}/values.schema.json`);
});
