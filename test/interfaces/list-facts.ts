import { listChartDefaults, listChartValues, listConfigKeys } from "./schema-facts.ts";
import { listJsonFields } from "./json-facts.ts";
import {
  listAlerts,
  listCommands,
  listConfigDefaults,
  listFindingCodes,
  listHttpEndpoints,
  listMetrics,
  listOptions,
} from "./page-facts.ts";
import { listHttpFields, listLibraryExports, type ReadFile } from "./type-facts.ts";

const fromFile = (path: string, extract: (text: string) => string[]) => (read: ReadFile) =>
  extract(read(path) ?? "");

/**
 * Lists the facts of each kind of interface. A fact is one line that a user's script or file can rely on, in the form
 * `SUBJECT` or `SUBJECT: PROPERTY`. An extractor reads only files, so that it also works on an earlier revision.
 */
export const EXTRACTORS = {
  commands: fromFile("docs/reference/cli.md", listCommands),
  options: fromFile("docs/reference/cli.md", listOptions),
  "configuration keys": fromFile("schema/vedette.schema.json", listConfigKeys),
  "configuration defaults": fromFile("docs/reference/configuration.md", listConfigDefaults),
  "chart values": fromFile("chart/values.schema.json", listChartValues),
  "chart defaults": fromFile("chart/values.yaml", listChartDefaults),
  "JSON fields": fromFile("docs/reference/json-output.md", listJsonFields),
  "HTTP endpoints": fromFile("docs/reference/http-api.md", listHttpEndpoints),
  "HTTP fields": listHttpFields,
  "finding codes": fromFile("docs/reference/findings.md", listFindingCodes),
  metrics: fromFile("docs/reference/metrics.md", listMetrics),
  alerts: fromFile("docs/reference/alerts.md", listAlerts),
  "library exports": listLibraryExports,
};

export type InterfaceKind = keyof typeof EXTRACTORS;

/**
 * Returns the sorted facts of the given kinds, by default of all.
 * @throws if a kind has no fact, which means that its source has moved or has another layout
 */
export function listFacts(read: ReadFile, kinds: readonly string[] = Object.keys(EXTRACTORS)): string[] {
  const facts = Object.entries(EXTRACTORS)
    .filter(([kind]) => kinds.includes(kind))
    .flatMap(([kind, extract]) => {
      const found = extract(read);
      if (found.length === 0)
        throw new Error(`found no ${kind}; adapt their extractor in test/interfaces/list-facts.ts`);
      return found;
    });
  return [...new Set(facts)].toSorted();
}
