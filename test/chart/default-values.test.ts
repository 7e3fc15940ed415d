import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, it } from "vitest";
import { parseDocument, type Document } from "yaml";
import { readRepoFile } from "../repo-files.ts";
import { OFFLINE_VALUES, renderManifest } from "../support/kubernetes/helm.ts";
import { readChartValues } from "./values-file.ts";

/** `helm upgrade --reuse-values` renders the chart with an earlier values.yaml. These tests use a copy with such a file. */

const chart = mkdtempSync(join(tmpdir(), "vedette-chart-"));
cpSync("chart", chart, { recursive: true });
afterAll(() => rmSync(chart, { recursive: true }));

const PEERS = [{ podSelector: {} }];
/** Renders every optional object, so that the templates read every value. */
const ALL_FEATURES = {
  ...OFFLINE_VALUES,
  console: { enabled: true, existingSecret: "console", ingress: { enabled: true, host: "cache.example" } },
  metrics: { enabled: true },
  networkPolicy: { enabled: true, allowExternalEgress: false, metricsClients: PEERS, consoleClients: PEERS },
};

/** The paths of all values and of the sections that contain them. */
const PATHS = new Set(
  readChartValues().flatMap(({ path }) =>
    path.split(".").map((_, index, keys) => keys.slice(0, index + 1).join(".")),
  ),
);

function removePaths(yaml: string, paths: readonly string[]): Document {
  const document = parseDocument(yaml);
  for (const keys of paths.map((path) => path.split("."))) if (document.hasIn(keys)) document.deleteIn(keys);
  return document;
}

/** Renders the chart with a values.yaml that lacks `paths`. */
function renderWithout(paths: readonly string[], values: object, args: string[] = []): Promise<string> {
  writeFileSync(join(chart, "values.yaml"), String(removePaths(readRepoFile("chart/values.yaml"), paths)));
  return renderManifest(values, { chart, args, existing: null });
}

const expectedManifests = new Map<string, Promise<string>>();

/** Returns the manifest or the refusal of the unchanged chart. */
function renderExpected(values: object): Promise<string> {
  const key = JSON.stringify(values);
  const manifest = expectedManifests.get(key) ?? renderManifest(values, { existing: null }).catch(getRefusal);
  expectedManifests.set(key, manifest);
  return manifest;
}

/** Returns the message of validation.yaml, and rethrows any other error. */
function getRefusal(error: unknown): string {
  const refusal = /Invalid values[^]*/.exec(String(error));
  if (refusal === null) throw error;
  return refusal[0];
}

it("applies the defaults at the start of every template", () => {
  const templates = readdirSync("chart/templates", { recursive: true, encoding: "utf8" }).filter((file) =>
    /\.(?:yaml|txt)$/.test(file),
  );
  const appliesDefaults = (file: string) =>
    readRepoFile(`chart/templates/${file}`).startsWith('{{- include "vedette.applyDefaults" . -}}\n');
  expect(templates).toContain("tests/connection.yaml");
  expect(templates.filter((file) => !appliesDefaults(file))).toEqual([]);
});

it.each([...PATHS])("uses the default if %s is missing", async (path) => {
  const values = removePaths(JSON.stringify(ALL_FEATURES), [path]).toJS() as object;
  expect(await renderWithout([path], values).catch(getRefusal)).toBe(await renderExpected(values));
});

it.each([
  ["value", readChartValues().map(({ path }) => path)],
  ["section", [...PATHS].filter((path) => !path.includes("."))],
])("uses the defaults if every %s is a null that Helm has not removed", async (_, paths) => {
  const given = parseDocument(JSON.stringify(ALL_FEATURES));
  const unset = paths.filter((path) => !given.hasIn(path.split(".")));
  const args = unset.map((path) => `--set=${path}=null`);
  const expected = await renderManifest(ALL_FEATURES, { existing: null });
  expect(await renderWithout(unset, ALL_FEATURES, args)).toBe(expected);
});

it.each([
  ["podSecurityContext.runAsGroup", "runAsGroup:"],
  ["containerSecurityContext.readOnlyRootFilesystem", "readOnlyRootFilesystem:"],
  ["metrics.resources.limits", "cpu: 250m"],
  ["metrics.resources.limits.memory", "memory: 64Mi"],
])("omits the default field %s if it is null, also if that null is reused", async (path, text) => {
  const args = [`--set=${path}=null`];
  const installed = await renderManifest(ALL_FEATURES, { args, existing: null });
  expect(await renderExpected(ALL_FEATURES)).toContain(text);
  expect(installed).not.toContain(text);
  expect(await renderWithout([path], ALL_FEATURES, args)).toBe(installed);
});
