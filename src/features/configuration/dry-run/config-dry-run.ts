import { randomUUID, hash } from "node:crypto";
import { statSync } from "node:fs";
import * as z from "zod";
import { formatAdvice } from "../../../base/program-name.ts";
import { advise, setting, vedette, type Advice } from "../../../base/remedy.ts";
import { tryParseJson } from "../../../base/file-reads.ts";
import { formatTypoSuggestion } from "../../../base/typo-suggestions.ts";
import { ACL_USERS, type UserPasswords } from "../../../config/acl-users.ts";
import { MODULES_KEY } from "../../../config/bundled-modules.ts";
import { adviseInstallingModules } from "../../../config/module-files.ts";
import {
  describeConfigProblem,
  sortProblemsByPosition,
  TopologyError,
  formatInvalidConfigValue,
  toProblemHint,
  type ConfigProblem,
} from "../../../config/config-problems.ts";
import { getDirectiveValueFormat, listKnownDirectives } from "../../../config/directives.ts";
import { formatDisplayPath } from "../../../config/load-topology.ts";
import { isSensitiveDirective } from "../../../config/reserved-directives.ts";
import { listAllNodes, type Topology, type Directive } from "../../../config/topology.ts";
import type { Context } from "../../../engine/context.ts";
import type { AcceptedPasswords } from "../../../runtimes/interface/credentials.ts";
import type { ConfigValidationSandbox } from "../../../runtimes/interface/validation-sandbox.ts";
import { checkAnnouncedNames } from "./announced-names.ts";
import {
  CONFIG_FAILURE_KINDS,
  findConfigFailures,
  parseConfigTestOutput,
  type ConfigFailure,
} from "./config-test-failures.ts";
import {
  renderConfigTestFiles,
  listConfigTests,
  getSettingId,
  type ConfigTestFiles,
  listTestSettings,
  omitSettings,
  type ConfigTest,
} from "./config-test.ts";

/**
 * Validates the topology's configurations on real servers. Each distinct configuration is started, exercised
 * with the commands of Vedette, replicas and Sentinels, rewritten by the server, and restarted. Passing
 * results are cached until the files change.
 *
 * @returns a problem for every key that the servers cannot work with, in file order
 */
export async function runConfigDryRun(
  ctx: Pick<Context, "topology" | "secrets">,
  sandbox: ConfigValidationSandbox,
): Promise<ConfigProblem[]> {
  return sortProblemsByPosition([
    ...(await checkAnnouncedNames(ctx.topology)),
    ...(await testConfigurations(ctx, sandbox)),
  ]);
}

async function testConfigurations(
  { topology, secrets: configuredSecrets }: Pick<Context, "topology" | "secrets">,
  sandbox: ConfigValidationSandbox,
): Promise<ConfigProblem[]> {
  // The cache key must be stable, but a server that listens on a port needs a password that cannot be guessed.
  const cacheKey = computeCacheKey(sandbox, withPlaceholderPasswords(configuredSecrets, topology, "dry-run"));
  const secrets = withPlaceholderPasswords(configuredSecrets, topology, randomUUID());
  // Run the tests if there is no cached result, or if another version wrote it in a different format.
  const cached = cachedFailuresSchema.safeParse(tryParseJson(sandbox.readCache(cacheKey))).data ?? null;
  const failures =
    cached ??
    (await findFailingSettings(
      listConfigTests(sandbox.view, secrets),
      createCachingTestRunner(sandbox, secrets),
    ));
  const problems = failures.map((attributed) => toConfigProblem(topology, attributed));
  if (cached === null && problems.every(({ level }) => level === "info"))
    sandbox.writeCache(cacheKey, JSON.stringify(failures));
  return problems;
}

const cachedFailuresSchema = z.array(
  z.object({
    setting: z.string().nullable(),
    failure: z.object({
      kind: z.enum(CONFIG_FAILURE_KINDS),
      message: z.string(),
      configLine: z.string().nullable(),
    }),
  }),
);

/**
 * Returns the passwords of the test servers. These open a loopback port, and a compromised node can read their
 * files, so they must not have the cluster's passwords. Only an existing shared password is kept, because an `aclfile`
 * must match it.
 */
function withPlaceholderPasswords(
  secrets: AcceptedPasswords,
  { security }: Topology,
  password: string,
): AcceptedPasswords {
  if (security.auth === "off" || (security.auth === "password" && secrets.passwords !== null)) return secrets;
  const passwords = Object.fromEntries(ACL_USERS.map((user) => [user, password])) as UserPasswords;
  return { passwords, alternatePasswords: {} };
}

/**
 * Runs the config dry run, and rejects a topology with which nodes would not start or would not survive a
 * failover or restart.
 *
 * @throws {TopologyError} listing every key at fault; the cluster is unchanged
 * @throws {UsageError} if `logs.dir` or `logs.group` cannot be used on this host
 */
export async function assertConfigDryRunPasses(ctx: Context): Promise<void> {
  ctx.runtime.stateDirectory.assertLogDirUsable();
  const problems = await runConfigDryRun(ctx, await ctx.runtime.binaries.getValidationSandbox());
  const errors = problems.filter(({ level }) => level === "error");
  if (errors.length > 0) throw new TopologyError(errors);
  for (const problem of problems) ctx.report(formatAdvice(describeConfigProblem(problem)));
}

/** Creates a test runner that runs each distinct configuration only once, unless asked to skip its cache. */
function createCachingTestRunner(
  sandbox: ConfigValidationSandbox,
  secrets: AcceptedPasswords,
): ConfigTestRunner {
  const cache = new Map<string, ConfigFailure[]>();
  return async (tests, { skipCache } = { skipCache: false }) => {
    const fileSets = tests.map((test) => renderConfigTestFiles(sandbox.view, test, secrets));
    const cacheKeys = fileSets.map((files) => JSON.stringify([...files]));
    const pending = new Map(
      cacheKeys.map((name, i): [string, ConfigTestFiles] => [name, fileSets[i] ?? new Map()]),
    );
    for (const name of pending.keys()) if (!skipCache && cache.has(name)) pending.delete(name);
    if (pending.size > 0) {
      const results = await runConfigTests(sandbox, [...pending.values()], secrets.passwords !== null);
      [...pending.keys()].forEach((name, i) => cache.set(name, results[i] ?? []));
    }
    return cacheKeys.map((name) => cache.get(name) ?? []);
  };
}

async function runConfigTests(
  sandbox: ConfigValidationSandbox,
  tests: readonly ConfigTestFiles[],
  hasPassword: boolean,
): Promise<ConfigFailure[][]> {
  const files = tests.flatMap((test, i) =>
    [...test].map(([name, text]): [string, string] => [`${i}/${name}`, text]),
  );
  const outputs = parseConfigTestOutput(await sandbox.run(new Map(files)));
  return tests.map((_, i) => findConfigFailures(outputs.get(String(i)) ?? {}, hasPassword));
}

/** Increase this when `assets/config-test.sh` gains a check, so that cached results expire. */
const CHECKS_VERSION = 3;

/** Returns a hash of all inputs that the result of the config dry run depends on. */
function computeCacheKey(
  { view, serverBuildId }: ConfigValidationSandbox,
  secrets: AcceptedPasswords,
): string {
  const referencedFiles = fingerprintReferencedFiles(
    listAllNodes(view).flatMap(({ directives }) => directives),
  );
  const files = listConfigTests(view, secrets).flatMap((test) => [
    ...renderConfigTestFiles(view, test, secrets),
  ]);
  return hash("sha256", JSON.stringify([CHECKS_VERSION, serverBuildId, referencedFiles, files]));
}

/**
 * Returns the path, size, modification time and mode of each file that the configuration refers to (users,
 * modules, scripts, certificates), so that a change invalidates the cache.
 */
function fingerprintReferencedFiles(directives: readonly Directive[]): string[] {
  const paths = directives.flatMap(({ args, origin }) => (origin.from === "file" ? args : []));
  return [...new Set(paths)].flatMap((path) => {
    const stats = path.includes("/") ? statSync(path, { throwIfNoEntry: false }) : undefined;
    return stats?.isFile() === true ? [`${path} ${stats.size} ${stats.mtimeMs} ${stats.mode}`] : [];
  });
}

/** Converts a failure and the setting that causes it to a validation problem of the configuration file. */
function toConfigProblem(topology: Topology, { setting, failure }: ConfigFailureWithSetting): ConfigProblem {
  const file = topology.file === null ? "vedette.yaml" : formatDisplayPath(topology.file, process.cwd());
  const [node] = listAllNodes(topology).filter(({ directives }) =>
    directives.some((each) => getSettingId(each) === setting),
  );
  const lines = node?.directives.filter((each) => getSettingId(each) === setting) ?? [];
  const [directive] = lines;
  if (setting === null || directive?.origin.from !== "file")
    return toApplicationUserProblem(file, topology, failure) ?? toServerProblem(file, failure);
  const { key, line, column, included } = directive.origin;
  const name = getDirectiveName(directive);
  // allow-text-match: an error message of Redis
  if (key === MODULES_KEY && /failed to load|load module|command or category/i.test(failure.message))
    return {
      level: "error",
      file,
      line,
      column,
      key,
      found: formatInvalidConfigValue(topology.bundledModules.join(", ")),
      message: describeFailure(failure),
      ...toProblemHint(adviseInstallingModules(topology.runtime)),
    };
  return {
    level: failure.kind === "impaired" ? "info" : "error",
    file,
    line,
    column,
    key,
    found: isSensitiveDirective(name)
      ? null
      : formatInvalidConfigValue(lines.map(getDirectiveValue).join(", ")),
    message:
      included === undefined ? describeFailure(failure) : `${included} ${name}: ${describeFailure(failure)}`,
    ...toProblemHint(suggestDirective(key, name, failure) ?? getFailureHint(name, directive, failure)),
  };
}

/**
 * Returns a problem for `security.application` if the server rejected that user's ACL rules, or null. Only
 * the server knows which commands and categories exist.
 */
function toApplicationUserProblem(
  file: string,
  { security }: Topology,
  failure: ConfigFailure,
): ConfigProblem | null {
  const { name, commands } = security.application;
  // allow-text-match: an error message of Redis
  const isAboutUser = failure.message.includes(`'${name}'`) || /command or category/i.test(failure.message);
  if (security.auth !== "acl" || failure.kind !== "refused" || !isAboutUser) return null;
  return {
    level: "error",
    file,
    line: null,
    column: null,
    key: "security.application",
    found: formatInvalidConfigValue(commands.join(" ")),
    message: describeFailure(failure),
    ...toProblemHint("run ACL CAT to list the categories; write commands as +get and categories as +@read"),
  };
}

/**
 * Returns a problem for a failure that occurs without any user setting, so the configuration file is not at
 * fault. It is an error only if the server does not start, since a server that starts may still work.
 */
function toServerProblem(file: string, failure: ConfigFailure): ConfigProblem {
  const location = { file, line: null, column: null, key: null, found: null };
  const hint = "this is not caused by a key in this file; Vedette requires Redis 7.0 or newer, or Valkey";
  const text = `with only Vedette's built-in settings: ${describeFailure(failure)}`;
  return {
    ...location,
    level: failure.kind === "refused" ? "error" : "info",
    message: text,
    ...toProblemHint(hint),
  };
}

/** Returns the name of a directive. For `sentinel notification-script …`, that is `notification-script`. */
function getDirectiveName({ name, args }: Directive): string {
  return name === "sentinel" ? (args[0] ?? name) : name;
}

function getDirectiveValue({ name, args }: Directive): string {
  return (name === "sentinel" ? args.slice(2) : args).join(" ");
}

function describeFailure({ kind, message }: ConfigFailure): string {
  switch (kind) {
    case "refused":
      return `the server fails to start: ${message}`;
    case "open":
      return "the server accepts clients without a password";
    case "locked":
      return `Vedette, replicas or Sentinels cannot run a required command: ${message}`;
    case "unwritable":
      return `the server cannot restart after it rewrites its configuration file: ${message}`;
    case "loses-data":
      return "written data is lost when the node restarts";
    case "impaired":
      return `these features will not work: ${message}`;
  }
}

/** Suggests a similar directive name for one that neither the server nor Vedette knows. */
function suggestDirective(key: string, name: string, { kind }: ConfigFailure): string | null {
  const file = key.startsWith("redis.") ? "redis" : "sentinel";
  if (kind !== "refused" || getDirectiveValueFormat(file, name) !== null) return null;
  return formatTypoSuggestion(name, listKnownDirectives(file));
}

function getFailureHint(name: string, { args }: Directive, { kind }: ConfigFailure): Advice {
  if (name === "aclfile" && kind !== "refused")
    return "`user default` in the ACL file must have the password from security.passwordFile and all permissions: user default on >PASSWORD ~* &* +@all";
  if (name === "rename-command")
    return advise`remove it; to block a command, deny it to ACL users (${setting("redis.config.user")})`;
  if (name.endsWith("-script") && kind === "unwritable") return "use a path without spaces or quotes";
  if (args.some((path) => /^[^/]+\/|\.(?:conf|acl|so)$/.test(path) && !path.startsWith("/")))
    return "use an absolute path, because each server has its own working directory";
  return advise`run ${vedette`validate`} to test it again`;
}

/**
 * Starts a server for each configuration, in parallel, and returns the failures of each. With `skipCache`, it
 * also repeats tests whose result is already known.
 */
export type ConfigTestRunner = (
  tests: readonly ConfigTest[],
  options?: { skipCache: boolean },
) => Promise<ConfigFailure[][]>;

/**
 * A failure and the setting that causes it (see `settingOf`). The setting is null if the failure also occurs
 * without any user setting.
 */
interface ConfigFailureWithSetting {
  setting: string | null;
  failure: ConfigFailure;
}

/** The search stops after this many failures that could not be reproduced. */
const MAX_FLAKY_FAILURES = 3;

/** Number of test servers started at once. Each takes a few megabytes of memory and a little CPU time. */
const MAX_PARALLEL_SERVERS = 8;

/**
 * Finds every setting that makes a server fail.
 *
 * There is no table of which setting causes what. Instead, each setting is removed in turn, and a failure
 * that disappears is attributed to it. The setting then stays removed, so that the failures it masked appear
 * next.
 */
export async function findFailingSettings(
  tests: readonly ConfigTest[],
  runTests: ConfigTestRunner,
): Promise<ConfigFailureWithSetting[]> {
  const attributed: ConfigFailureWithSetting[] = [];
  for (let flakyCount = 0; flakyCount < MAX_FLAKY_FAILURES;) {
    const excluded = new Set(attributed.flatMap(({ setting }) => setting ?? []));
    const baselineFailures = attributed.flatMap(({ setting, failure }) =>
      setting === null ? [failure] : [],
    );
    const reducedTests = tests.map((test) => omitSettings(test, excluded));
    const results = await runTests(reducedTests);
    const failures = results.map((all) => all.filter((failure) => !hasOccurred(failure, baselineFailures)));
    const index = failures.findIndex((all) => all.length > 0);
    const [test, failure] = [reducedTests[index], failures[index]?.[0]];
    if (test === undefined || failure === undefined) return attributed;
    const result = await attributeFailure(test, failure, runTests);
    if (result === null) flakyCount++;
    else attributed.push(result);
  }
  return attributed;
}

/**
 * Finds the setting that causes a failure. Returns null if the failure cannot be reproduced, for example
 * because the host was overloaded.
 */
async function attributeFailure(
  test: ConfigTest,
  failure: ConfigFailure,
  runTests: ConfigTestRunner,
): Promise<ConfigFailureWithSetting | null> {
  const settings = listTestSettings(test);
  const [repeated = []] = await runTests([test], { skipCache: true });
  if (!hasOccurred(failure, repeated)) return null;
  const [withoutSettings = []] = await runTests([omitSettings(test, new Set(settings))]);
  if (hasOccurred(failure, withoutSettings)) return { setting: null, failure };
  const omitSetting = (setting: string) => omitSettings(test, new Set([setting]));
  const cause = await findFirstSetting(
    settings,
    omitSetting,
    runTests,
    (failures) => !hasOccurred(failure, failures),
  );
  if (cause !== null) return { setting: cause, failure };
  // Several settings cause the same failure independently, so test each one alone.
  const keepOnlySetting = (setting: string) =>
    omitSettings(test, new Set(settings.filter((other) => other !== setting)));
  const sufficientCause = await findFirstSetting(settings, keepOnlySetting, runTests, (failures) =>
    hasOccurred(failure, failures),
  );
  return { setting: sufficientCause ?? settings[0] ?? null, failure };
}

/** Returns the first setting whose test result satisfies the predicate, or null. */
async function findFirstSetting(
  settings: readonly string[],
  createTest: (setting: string) => ConfigTest,
  runTests: ConfigTestRunner,
  isMatch: (failures: readonly ConfigFailure[]) => boolean,
): Promise<string | null> {
  for (let i = 0; i < settings.length; i += MAX_PARALLEL_SERVERS) {
    const batch = settings.slice(i, i + MAX_PARALLEL_SERVERS);
    const results = await runTests(batch.map(createTest));
    const found = batch.find((_, index) => isMatch(results[index] ?? []));
    if (found !== undefined) return found;
  }
  return null;
}

function hasOccurred(failure: ConfigFailure, failures: readonly ConfigFailure[]): boolean {
  return failures.some(({ kind, message }) => kind === failure.kind && message === failure.message);
}
