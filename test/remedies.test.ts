import { Ajv2020 } from "ajv/dist/2020.js";
import { CommanderError } from "commander";
import ts from "@typescript/typescript6";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { adaptRemedy } from "../src/cluster/advice/adapt-remedy.ts";
import {
  renderRemedyPart,
  setting,
  vedette,
  type Remedy,
  type RemedyPart,
  type CommandPart,
  type SettingPart,
} from "../src/base/remedy.ts";
import { buildArgumentParser, splitArguments } from "../src/cli/argument-parser.ts";
import { readRepoFile, repoFiles } from "./repo-files.ts";
import { getLineNumber, parseSource, walk, type ParsedSource } from "./source-rules.ts";
import { createSilentIo } from "./support/cli.ts";
import { parseTestTopology } from "./support/fixtures/topology-text.ts";

const TOPOLOGIES = ["", "runtime: kubernetes", "runtime: kubernetes\nkubernetes: { helmRelease: shop }"].map(
  (text) => parseTestTopology(text).topology,
);

/** Stands for an argument that is computed at run time. */
const SAMPLE = "x";

/** Returns a sample of a command's value. For a variable that may hold a list of options, that is the list. */
function sampleValue({ tree }: ParsedSource, value: ts.Expression): string | string[] {
  let sample: string | string[] = SAMPLE;
  walk(tree, (node) => {
    if (!ts.isVariableDeclaration(node) || node.name.getText() !== value.getText()) return;
    walk(node, (list) => {
      if (!ts.isArrayLiteralExpression(list)) return;
      const words = list.elements.map((each) => (ts.isStringLiteral(each) ? each.text : SAMPLE));
      if (words[0]?.startsWith("-")) sample = words;
    });
  });
  return sample;
}

/** Evaluates a `vedette` template or a `setting` call, or returns null for any other node. */
function evaluateRemedy(source: ParsedSource, node: ts.Node): Remedy | null {
  if (ts.isTaggedTemplateExpression(node) && node.tag.getText() === "vedette") {
    const { template } = node;
    const [head, spans] = ts.isTemplateExpression(template)
      ? [template.head, template.templateSpans]
      : [template, []];
    const raw = [head.text, ...spans.map(({ literal }) => literal.text)];
    return vedette(
      Object.assign(raw, { raw }),
      ...spans.map(({ expression }) => sampleValue(source, expression)),
    );
  }
  if (!ts.isCallExpression(node) || node.expression.getText() !== "setting") return null;
  const [key, value] = node.arguments.map((each) =>
    ts.isStringLiteralLike(each) || ts.isNumericLiteral(each) ? each.text : undefined,
  );
  return setting(key ?? "(not a literal)", value);
}

/** Returns a file's commands and settings, in the forms that each runtime shows. */
function listParts(source: ParsedSource): { location: string; part: RemedyPart }[] {
  const found: ReturnType<typeof listParts> = [];
  walk(source.tree, (node) => {
    const remedy = evaluateRemedy(source, node);
    if (remedy === null) return;
    const location = `${source.path}:${getLineNumber(source, node)}`;
    for (const part of TOPOLOGIES.flatMap((topology) => adaptRemedy(topology, remedy)))
      found.push({ location, part });
  });
  return found;
}

async function findCommandProblem({ args: words }: CommandPart): Promise<string | null> {
  const { args, passthroughArgs } = splitArguments(
    words.map((word) => (typeof word === "string" ? word : SAMPLE)),
  );
  try {
    await buildArgumentParser(createSilentIo(), passthroughArgs, async () => {}, false).parseAsync(args, {
      from: "user",
    });
    return null;
  } catch (error) {
    return error instanceof CommanderError && error.exitCode === 0 ? null : String(error);
  }
}

interface JsonSchema {
  properties?: Record<string, JsonSchema>;
  additionalProperties?: JsonSchema | boolean;
  anyOf?: JsonSchema[];
  $ref?: string;
  $defs?: Record<string, JsonSchema>;
}

const SCHEMAS: Record<SettingPart["type"], JsonSchema> = {
  setting: JSON.parse(readRepoFile("schema/vedette.schema.json")),
  "chart-value": JSON.parse(readRepoFile("chart/values.schema.json")),
};
const ajv = new Ajv2020({ strict: false, validateFormats: false });

/** Returns the schemas that can describe the value at a path. */
function findSchemas(schema: JsonSchema, [name, ...rest]: readonly string[]): JsonSchema[] {
  // An empty schema accepts anything, as below `kubernetes.values`.
  if (name === undefined || Object.keys(schema).length === 0) return [schema];
  const referenced = SCHEMAS.setting.$defs?.[schema.$ref?.replace("#/$defs/", "") ?? ""];
  const child = schema.properties?.[name] ?? schema.additionalProperties;
  return [
    ...(typeof child === "object" ? findSchemas(child, rest) : []),
    ...[...(schema.anyOf ?? []), referenced ?? []]
      .flat()
      .flatMap((each) => findSchemas(each, [name, ...rest])),
  ];
}

function findSettingProblem({ type, key, value }: SettingPart): string | null {
  const schemas = findSchemas(SCHEMAS[type], key.split("."));
  if (schemas.length === 0) return `unknown ${type}`;
  return value === undefined || schemas.some((schema) => ajv.validate(schema, parse(value)))
    ? null
    : "invalid value";
}

async function findProblem(part: RemedyPart): Promise<string | null> {
  if (typeof part === "string") return null;
  if (part.type === "command") return findCommandProblem(part);
  return part.type === "setting" || part.type === "chart-value" ? findSettingProblem(part) : null;
}

async function listProblems(parts: ReturnType<typeof listParts>): Promise<string[]> {
  const problems: string[] = [];
  for (const { location, part } of new Map(parts.map((each) => [JSON.stringify(each.part), each])).values()) {
    const problem = await findProblem(part);
    if (problem !== null) problems.push(`${location}: ${renderRemedyPart(part).text}: ${problem}`);
  }
  return problems;
}

describe("the check of remedies", () => {
  it.each([
    ["vedette`restore ${id} --comit`", /unknown option '--comit'/],
    ["vedette`sentinel-reset`", /unknown command/],
    ["vedette`reinit`", /missing required argument/],
    ['const store = ["--stor", dir]; vedette`restore ${id} ${store}`', /unknown option '--stor'/],
    ['setting("redis.maxmemory")', /unknown setting/],
    ["setting(key)", /unknown setting/],
    ['setting("durability", "strong")', /invalid value/],
    ['setting("sentinel.downAfter.x")', /unknown chart-value/],
  ])("rejects %s", async (text, problem) => {
    expect((await listProblems(listParts(parseSource("src/a.ts", text)))).join("\n")).toMatch(problem);
  });
});

it("suggests only commands that parse, and settings that the schemas accept", async () => {
  const parts = repoFiles
    .filter((path) => /^src\/.*(?<!\.test)\.ts$/.test(path))
    .map((path) => [path, readRepoFile(path)] as const)
    .filter(([, text]) => text.includes("base/remedy.ts"))
    .flatMap(([path, text]) => listParts(parseSource(path, text)));
  expect(new Set(parts.map(({ location }) => location)).size).toBeGreaterThan(500);
  expect(await listProblems(parts)).toEqual([]);
});
