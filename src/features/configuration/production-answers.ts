import { dirname, isAbsolute, relative, resolve } from "node:path";
import { UsageError } from "../../base/errors.ts";
import { findPathProblem } from "../../base/path-spelling.ts";
import { TopologyError, type ConfigProblem } from "../../config/config-problems.ts";
import { renderProductionConfig, type ProductionSettings } from "../../config/config-template.ts";
import { parseTopology } from "../../config/load-topology.ts";
import type { Io } from "../../terminal/io.ts";
import { parseRuntimeKind } from "../../terminal/open-runtime.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { checkSecretFile } from "./dry-run/check-receivers.ts";
import {
  describeAnswerProblems,
  listProductionInputs,
  PRODUCTION_INPUTS,
  PRODUCTION_RUNTIMES,
  toProductionSettings,
  type ProductionAnswers,
  type ProductionInput,
} from "./plan-production-config.ts";

type ProductionRuntime = ProductionSettings["runtime"];

const RUNTIME_CHOICES = { hosts: "on Linux hosts, over SSH", kubernetes: "on Kubernetes" } as const;

/**
 * Returns the settings of `vedette init --production`. Takes each from its flag, or else from a prompt. Returns null if
 * the user cancels a prompt.
 *
 * @param file the absolute path of the configuration file to be written
 * @throws {UsageError} that lists every invalid flag, and every missing one if it cannot prompt
 */
export async function collectProductionSettings(
  io: Io,
  options: CliOptions,
  file: string,
): Promise<ProductionSettings | null> {
  const canPrompt = io.interactive && options.yes !== true;
  const selected = selectRuntime(options);
  const problems = [
    ...listConflictingFlags(options, selected),
    ...(await checkAnswers(selected ?? "hosts", options, file)),
    ...(canPrompt ? [] : listMissingFlags(options, selected)),
  ];
  if (problems.length > 0)
    throw new UsageError(
      `reading the flags of --production failed; nothing was written\n  ${problems.join("\n  ")}`,
      {
        next: `run the command again with these flags corrected${canPrompt ? "" : ", or in a terminal without --yes to be asked for the missing values"}`,
      },
    );
  const runtime = selected ?? (await promptRuntime());
  if (runtime === null) return null;
  const answers: ProductionAnswers = { ...options };
  for (const input of listProductionInputs(runtime)) {
    if (answers[input.option] !== undefined || !canPrompt) continue;
    const answer = await promptAnswer(io, runtime, input, file);
    if (answer === null) return null;
    if (answer !== "") answers[input.option] = answer;
  }
  const settings = toProductionSettings(runtime, answers);
  // The flags were checked before the user chose the runtime, and Kubernetes allows fewer names.
  const remaining = selected === null ? await checkAnswers(runtime, answers, file) : [];
  if (remaining.length > 0)
    throw new UsageError(`reading ${remaining.join("; ")}; nothing was written`, {
      next: "run the command again with another value",
    });
  // A relative path in the file starts at the file's directory.
  const rebase = (path: string): string => (isAbsolute(path) ? path : relative(dirname(file), path));
  return {
    ...settings,
    webhookFile: rebase(settings.webhookFile),
    heartbeatFile: settings.heartbeatFile === null ? null : rebase(settings.heartbeatFile),
  };
}

/** Returns the runtime that `--runtime` names or that another flag implies, or null if there is none. */
function selectRuntime(options: CliOptions): ProductionRuntime | null {
  const named = options.runtime === undefined ? null : PRODUCTION_RUNTIMES[parseRuntimeKind(options.runtime)];
  const implying = PRODUCTION_INPUTS.find(
    (input) => input.runtime !== undefined && options[input.option] !== undefined,
  );
  return named ?? implying?.runtime ?? null;
}

function listConflictingFlags(options: CliOptions, runtime: ProductionRuntime | null): string[] {
  const { force, security = "on", profile = "store" } = options;
  const isOneHost =
    options.runtime !== undefined && PRODUCTION_RUNTIMES[parseRuntimeKind(options.runtime)] === null;
  const needed = listProductionInputs(runtime);
  return [
    ...(isOneHost ? ["--runtime: must be hosts or kubernetes, because the others run on one host"] : []),
    ...(force === true ? ["--force: must be omitted, because --production never overwrites a file"] : []),
    ...(security === "on" ? [] : ["--security: must be on, which the production checklist requires"]),
    ...(profile === "store" ? [] : ["--profile: must be store, which the production checklist requires"]),
    ...PRODUCTION_INPUTS.filter(
      (input) => options[input.option] !== undefined && !needed.includes(input),
    ).map(({ flag }) => `${flag}: does not apply to the runtime ${runtime}`),
  ];
}

function listMissingFlags(options: CliOptions, runtime: ProductionRuntime | null): string[] {
  const inputs = runtime === null ? PRODUCTION_INPUTS : listProductionInputs(runtime);
  return inputs
    .filter(({ option, isOptional }) => options[option] === undefined && isOptional !== true)
    .map((input) => {
      const scope = runtime === null && input.runtime !== undefined ? ` (only for ${input.runtime})` : "";
      return `${input.flag}: is missing${scope}. ${describeInput(input)}`;
    });
}

function describeInput({ description, example, withNone }: ProductionInput): string {
  return `${description}; for example ${example}${withNone === undefined ? "" : `, or none ${withNone}`}`;
}

/** Returns the problems of the answers that exist, by the rules of `vedette validate`. */
async function checkAnswers(
  runtime: ProductionRuntime,
  answers: ProductionAnswers,
  file: string,
): Promise<string[]> {
  const problems: Pick<ConfigProblem, "key" | "message">[] = [];
  try {
    parseTopology(renderProductionConfig(toProductionSettings(runtime, answers), null), file, file);
  } catch (error) {
    if (!(error instanceof TopologyError)) throw error;
    problems.push(...error.problems);
  }
  for (const option of ["webhookFile", "heartbeatFile"] as const) {
    const path = answers[option];
    if (path === undefined || findPathProblem(path) !== null) continue;
    const problem = await checkSecretFile(`monitoring.alertmanager.${option}`, resolve(path));
    if (problem !== null) problems.push(problem);
  }
  return describeAnswerProblems(answers, problems);
}

async function promptRuntime(): Promise<ProductionRuntime | null> {
  const { promptChoice } = await import("../../terminal/prompts.ts");
  const answer = await promptChoice("Where will the cluster run?", Object.values(RUNTIME_CHOICES));
  if (answer === null) return null;
  return answer === RUNTIME_CHOICES.hosts ? "hosts" : "kubernetes";
}

/** Prompts until the answer is valid. Returns null if the user cancels, and an empty string if the user skips it. */
async function promptAnswer(
  io: Io,
  runtime: ProductionRuntime,
  input: ProductionInput,
  file: string,
): Promise<string | null> {
  const { promptSetting } = await import("../../terminal/prompts.ts");
  for (;;) {
    const answer = await promptSetting(describeInput(input), input);
    if (answer === null || answer === "") return answer;
    const problems = await checkAnswers(runtime, { [input.option]: answer }, file);
    if (problems.length === 0) return answer;
    io.log(problems.join("\n"));
  }
}
