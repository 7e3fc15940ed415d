import { existsSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import type { JsonHeader } from "../../base/json-header.ts";
import { UsageError, VedetteError } from "../../base/errors.ts";
import { formatAdvice, getProgramName } from "../../base/program-name.ts";
import {
  advise,
  CONFIG_FILE,
  renderRemedyPart,
  toSuggestedAction,
  vedette,
  type Remedy,
  type SuggestedAction,
} from "../../base/remedy.ts";
import { createFileIfAbsent, writePublicFileAtomic } from "../../engine/write-files.ts";
import { resolvePackageFile } from "../../runtimes/control-plane/package-files.ts";
import {
  renderConfigTemplate,
  renderHostsConfigTemplate,
  renderProductionConfig,
} from "../../config/config-template.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { readStateDirMarker } from "../../state/state-marker.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import type { RuntimeKind } from "../../config/topology.ts";
import { parseRuntimeKind } from "../../terminal/open-runtime.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson, type Io } from "../../terminal/io.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { listProductionCommands, listProductionNotes, PRODUCTION_INPUTS } from "./plan-production-config.ts";
import { collectProductionSettings } from "./production-answers.ts";

/** The prompt text for each `--security` value. The first is the default, for which the file needs no key. */
const SECURITY_CHOICES = {
  default: "clients on this host with a generated password",
  on: "clients with a password, over TLS; passwords and certificates are generated (security: on)",
  off: "anyone on this host, without a password (security: off)",
} as const;

/** The same for each `--profile` value. */
const PROFILE_CHOICES = {
  default: "a store, such as for job queues: never evict keys, and reject writes when memory is full",
  cache: "a cache: evict the least recently used keys when memory is full (profile: cache)",
} as const;

/** Whether a runtime needs its own template, because it requires a list of hosts. */
const NEEDS_HOST_LIST: Record<RuntimeKind, boolean> = {
  local: false,
  docker: false,
  kubernetes: false,
  hosts: true,
};

/** The file that `init` is about to write. */
interface InitTarget {
  /** The absolute path. */
  file: string;
  displayPath: string;
}

/** The content of the file, and what the user should do next, as text and as commands. */
interface InitResult {
  text: string;
  message: string;
  commands: readonly Remedy[];
}

/** The output of `vedette init --json`. */
export interface InitJson extends Pick<JsonHeader, "schema"> {
  /** The absolute path of the new file. */
  file: string;
  /** The commands to run next, in order. */
  next: SuggestedAction[];
}

/**
 * Implements `vedette init`: writes a short configuration file with commented examples, or a complete one with
 * `--production`. Returns 1 if the user cancels a prompt.
 */
export async function runInitCommand({ io, options }: Invocation): Promise<number> {
  const displayPath = options.out ?? options.file ?? "vedette.yaml";
  const file = resolve(displayPath);
  const directory = dirname(file);
  if (!existsSync(directory)) {
    throw new VedetteError(`writing ${displayPath}: directory ${directory} does not exist`, {
      next: `run \`mkdir -p ${directory}\``,
    });
  }
  const isProduction = options.production === true;
  const overwrites = options.force === true && !isProduction;
  const createExistsError = () =>
    new UsageError(`writing ${displayPath}: the file already exists; nothing was changed`, {
      next: `${isProduction ? "move it away" : "overwrite it with --force"}, or choose a different path with --out FILE`,
    });
  if (!overwrites && existsSync(file)) throw createExistsError(); // fail before prompting
  const target = { file, displayPath };
  const result = await (isProduction ? prepareProductionFile : prepareShortFile)(io, options, target);
  if (result === null) {
    io.log("nothing was written");
    return 1;
  }
  if (overwrites) writePublicFileAtomic(file, result.text);
  else if (!createFileIfAbsent(file, result.text)) throw createExistsError();
  if (options.json === true) {
    const next = result.commands.map(toSuggestedAction);
    printJson(io, { schema: 1, file, next } satisfies InitJson);
  } else io.out(result.message);
  return 0;
}

/** Prepares the file of `--production`. Returns null if the user cancels a prompt. */
async function prepareProductionFile(
  io: Io,
  options: CliOptions,
  { file, displayPath }: InitTarget,
): Promise<InitResult | null> {
  const settings = await collectProductionSettings(io, options, file);
  if (settings === null) return null;
  const steps = listProductionCommands(settings, displayPath);
  const rows = steps.map(({ command, purpose }) => ({
    line: command.map((part) => renderRemedyPart(part, getProgramName()).text).join(""),
    purpose,
  }));
  const width = Math.max(...rows.map(({ line }) => line.length));
  return {
    text: renderProductionConfig(settings, getRelativeSchemaPath(dirname(file))),
    message: [
      `wrote ${displayPath}. Review it, then run these commands:`,
      "",
      ...rows.map(({ line, purpose }) => `  ${line.padEnd(width)}  # ${purpose}`),
      "",
      ...listProductionNotes(settings),
    ].join("\n"),
    commands: steps.map(({ command }) => command),
  };
}

/** Prepares the file with commented examples. Returns null if the user cancels a prompt. */
async function prepareShortFile(
  io: Io,
  options: CliOptions,
  { file, displayPath }: InitTarget,
): Promise<InitResult | null> {
  const misplaced = PRODUCTION_INPUTS.filter(({ option }) => options[option] !== undefined);
  if (misplaced.length > 0)
    throw new UsageError(
      `reading ${misplaced.map((input) => input.flag).join(", ")}: allowed only with --production`,
      {
        next: "add --production",
      },
    );
  const runtime = options.runtime === undefined ? undefined : parseRuntimeKind(options.runtime);
  const needsHostList = runtime !== undefined && NEEDS_HOST_LIST[runtime];
  if (needsHostList && (options.security ?? "on") !== "on")
    throw new UsageError(
      `reading --security ${options.security}: nodes on several hosts require authentication`,
      { next: "omit --security" },
    );
  const security = needsHostList ? "on" : await resolveSecurityChoice(io, options);
  if (security === null) return null;
  const profile = await resolveProfileChoice(io, options);
  if (profile === null) return null;
  const schemaPath = getRelativeSchemaPath(dirname(file));
  const flag = displayPath === "vedette.yaml" ? [] : ["-f", displayPath];
  const up = vedette`up ${flag}`;
  if (needsHostList) {
    const preview = vedette`up --dry-run ${flag}`;
    return {
      text: renderHostsConfigTemplate(schemaPath, profile),
      message: `wrote ${displayPath}. Enter your hosts, then run ${formatAdvice(preview)} and ${formatAdvice(up)}`,
      commands: [preview, up],
    };
  }
  const naming = hasClusterWithRoleNames(file) ? "roles" : "numbered";
  if (naming === "roles") io.log("the cluster in this directory keeps its node names (naming: roles)");
  const validate = vedette`validate ${flag}`;
  const connect = security === "off" ? [] : [vedette`connect-info ${flag}`];
  return {
    text: renderConfigTemplate({ schemaPath, naming, security, profile, runtime }),
    message: [
      `wrote ${displayPath}. Edit it, then run ${formatAdvice(validate)} and ${formatAdvice(up)}`,
      ...connect.map(
        (command) =>
          `For your application's connection settings and example code, run ${formatAdvice(command)}`,
      ),
    ].join("\n"),
    commands: [validate, up, ...connect],
  };
}

/**
 * Returns true if a cluster was started next to `file` without numbered names, as it is without a configuration file.
 * A node's data is stored under its name, so the name must not change.
 */
function hasClusterWithRoleNames(file: string): boolean {
  const { topology } = parseTopology("naming: numbered", file, file);
  const paths = getStatePaths(topology);
  const isNumbered = readStateDirMarker(paths)?.nodes.some(({ id }) => id === topology.redis.nodes[0]?.id);
  return existsSync(paths.marker) && isNumbered !== true;
}

/**
 * Returns the security setting from `--security`, a prompt, or the default. Returns null if the user cancels
 * the prompt.
 */
async function resolveSecurityChoice(
  io: Io,
  { security, yes }: CliOptions,
): Promise<keyof typeof SECURITY_CHOICES | null> {
  if (security === "on" || security === "off") return security;
  if (security !== undefined)
    throw new UsageError(`reading --security ${security}: the value must be on or off`, {
      next: advise`configure other security settings in ${CONFIG_FILE}; see docs/guides/security.md`,
    });
  if (!io.interactive || yes) return "default";
  const { promptChoice } = await import("../../terminal/prompts.ts");
  const answer = await promptChoice(
    "Who should have access to this Redis cluster?",
    Object.values(SECURITY_CHOICES),
  );
  if (answer === null) return null;
  return (["on", "off"] as const).find((choice) => SECURITY_CHOICES[choice] === answer) ?? "default";
}

/** Returns the profile from `--profile`, a prompt, or the default. Returns null if the user cancels the prompt. */
async function resolveProfileChoice(
  io: Io,
  { profile, yes }: CliOptions,
): Promise<"default" | "cache" | "store" | null> {
  if (profile === "cache" || profile === "store") return profile;
  if (profile !== undefined)
    throw new UsageError(`reading --profile ${profile}: the value must be cache or store`, {
      next: advise`set other profiles in ${CONFIG_FILE}; see docs/reference/configuration.md`,
    });
  if (!io.interactive || yes) return "default";
  const { promptChoice } = await import("../../terminal/prompts.ts");
  const answer = await promptChoice("Is this cluster a store or a cache?", Object.values(PROFILE_CHOICES));
  if (answer === null) return null;
  return answer === PROFILE_CHOICES.cache ? "cache" : "default";
}

/**
 * Returns the relative path of the JSON Schema for editors. Returns null if the schema is outside the project
 * directory, because such a path would not work on other hosts.
 */
function getRelativeSchemaPath(directory: string): string | null {
  const path = relative(directory, resolvePackageFile("schema/vedette.schema.json"));
  return path.startsWith("..") ? null : `./${path}`;
}
