import { existsSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import { UsageError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, CONFIG_FILE, vedette } from "../../base/remedy.ts";
import { createFileIfAbsent, writePublicFileAtomic } from "../../engine/write-files.ts";
import { resolvePackageFile } from "../../runtimes/control-plane/package-files.ts";
import { renderConfigTemplate, renderHostsConfigTemplate } from "../../config/config-template.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { readStateDirMarker } from "../../state/state-marker.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import type { RuntimeKind } from "../../config/topology.ts";
import { parseRuntimeKind } from "../../terminal/open-runtime.ts";
import type { Invocation } from "../../terminal/command.ts";
import type { Io } from "../../terminal/io.ts";
import type { CliOptions } from "../../terminal/options.ts";

/**
 * The prompt text for each `--security` value. The first is the default, both at the prompt and when there is
 * no prompt.
 */
const SECURITY_CHOICES = {
  off: "anyone on this host, without a password (security: off)",
  on: "clients with a password, over TLS; passwords and certificates are generated (security: on)",
} as const;

/** The same for each `--profile` value. */
const PROFILE_CHOICES = {
  cache: "a cache: evict the least recently used keys when memory is full",
  store:
    "a store, such as for job queues: never evict keys, and reject writes when memory is full (profile: store)",
} as const;

/** Whether a runtime needs its own template, because it requires a list of hosts. */
const NEEDS_HOST_LIST: Record<RuntimeKind, boolean> = {
  local: false,
  docker: false,
  kubernetes: false,
  hosts: true,
};

/** Implements `vedette init`: writes a short configuration file with commented examples. */
export async function runInitCommand({ io, options }: Invocation): Promise<number> {
  const displayPath = options.out ?? options.file ?? "vedette.yaml";
  const file = resolve(displayPath);
  const directory = dirname(file);
  if (!existsSync(directory)) {
    throw new VedetteError(`writing ${displayPath}: directory ${directory} does not exist`, {
      next: `run \`mkdir -p ${directory}\``,
    });
  }
  const createExistsError = () =>
    new UsageError(`writing ${displayPath}: the file already exists; nothing was changed`, {
      next: "overwrite it with --force, or choose a different path with --out FILE",
    });
  if (!options.force && existsSync(file)) throw createExistsError(); // fail before prompting
  const write = (text: string) => {
    if (options.force) writePublicFileAtomic(file, text);
    else if (!createFileIfAbsent(file, text)) throw createExistsError();
  };
  const flag = displayPath === "vedette.yaml" ? [] : ["-f", displayPath];
  const runtime = options.runtime === undefined ? undefined : parseRuntimeKind(options.runtime);
  const needsHostList = runtime !== undefined && NEEDS_HOST_LIST[runtime];
  if (needsHostList && (options.security ?? "on") !== "on")
    throw new UsageError(
      `reading --security ${options.security}: nodes on several hosts require authentication`,
      { next: "omit --security" },
    );
  const security = needsHostList ? "on" : await resolveSecurityChoice(io, options);
  const profile = security === null ? null : await resolveProfileChoice(io, options);
  if (profile === null) {
    io.log("nothing was written");
    return 1;
  }
  const isStore = profile === "store";
  if (needsHostList) {
    write(renderHostsConfigTemplate(getRelativeSchemaPath(directory), isStore));
    io.out(
      `wrote ${displayPath}. Enter your hosts, then run ${formatAdvice(vedette`up --dry-run ${flag}`)} and ${formatAdvice(vedette`up ${flag}`)}`,
    );
    return 0;
  }
  const naming = hasClusterWithRoleNames(file) ? "roles" : "numbered";
  write(
    renderConfigTemplate({
      schemaPath: getRelativeSchemaPath(directory),
      naming,
      isSecured: security === "on",
      isStore,
      runtime,
    }),
  );
  if (naming === "roles") io.log("the cluster in this directory keeps its node names (naming: roles)");
  io.out(
    `wrote ${displayPath}. Edit it, then run ${formatAdvice(vedette`validate ${flag}`)} and ${formatAdvice(vedette`up ${flag}`)}`,
  );
  if (security === "on")
    io.out(
      `For your application's connection settings and example code, run ${formatAdvice(vedette`connect-info ${flag}`)}`,
    );
  return 0;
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
async function resolveSecurityChoice(io: Io, { security, yes }: CliOptions): Promise<"on" | "off" | null> {
  if (security === "on" || security === "off") return security;
  if (security !== undefined)
    throw new UsageError(`reading --security ${security}: the value must be on or off`, {
      next: advise`configure other security settings in ${CONFIG_FILE}; see docs/guides/security.md`,
    });
  if (!io.interactive || yes) return "off";
  const { promptChoice } = await import("../../terminal/prompts.ts");
  const answer = await promptChoice(
    "Who should have access to this Redis cluster?",
    Object.values(SECURITY_CHOICES),
  );
  if (answer === null) return null;
  return answer === SECURITY_CHOICES.on ? "on" : "off";
}

/** Returns the profile from `--profile`, a prompt, or the default. Returns null if the user cancels the prompt. */
async function resolveProfileChoice(io: Io, { profile, yes }: CliOptions): Promise<"cache" | "store" | null> {
  if (profile === "cache" || profile === "store") return profile;
  if (profile !== undefined)
    throw new UsageError(`reading --profile ${profile}: the value must be cache or store`, {
      next: advise`set other profiles in ${CONFIG_FILE}; see docs/reference/configuration.md`,
    });
  if (!io.interactive || yes) return "cache";
  const { promptChoice } = await import("../../terminal/prompts.ts");
  const answer = await promptChoice("Is this cluster a cache or a store?", Object.values(PROFILE_CHOICES));
  if (answer === null) return null;
  return answer === PROFILE_CHOICES.store ? "store" : "cache";
}

/**
 * Returns the relative path of the JSON Schema for editors. Returns null if the schema is outside the project
 * directory, because such a path would not work on other hosts.
 */
function getRelativeSchemaPath(directory: string): string | null {
  const path = relative(directory, resolvePackageFile("schema/vedette.schema.json"));
  return path.startsWith("..") ? null : `./${path}`;
}
