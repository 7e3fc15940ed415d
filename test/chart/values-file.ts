import { isMap, parseDocument, type Scalar, type YAMLMap } from "yaml";
import { readRepoFile } from "../repo-files.ts";

/** A documented entry of chart/values.yaml. */
export interface ChartValue {
  /** The dotted path, such as `replica.persistence.size`. */
  path: string;
  description: string;
  defaultValue: unknown;
}

/**
 * Returns the entries of chart/values.yaml that have a comment starting with `--`, as in helm-docs.
 * @throws if a value has no such comment
 */
export function readChartValues(): ChartValue[] {
  const text = readRepoFile("chart/values.yaml");
  const document = parseDocument(text);
  const listEntries = (mapping: YAMLMap, prefix: string): ChartValue[] =>
    mapping.items.flatMap(({ key, value }) => {
      const { value: name, range } = key as Scalar<string>;
      const path = `${prefix}${name}`;
      // The parser attaches a comment to different nodes depending on its position, so read it from the text.
      const comment = /# -- ((?:.*\n *#)*.*)\n *$/.exec(text.slice(0, range?.[0]))?.[1];
      if (comment === undefined && isMap(value)) return listEntries(value, `${path}.`);
      if (comment === undefined) throw new Error(`chart/values.yaml: ${path} has no comment`);
      const description = comment.replaceAll(/\n *# /g, " ");
      return [{ path, description, defaultValue: (value as Scalar).toJS(document) as unknown }];
    });
  return listEntries(document.contents as YAMLMap, "");
}
