import { createHash, randomUUID } from "node:crypto";
import { statSync } from "node:fs";
import * as z from "zod";
import type { AcceptedPasswords } from "../../runtimes/secrets.ts";
import type { ValidationSandbox } from "../../runtimes/stage.ts";
import { listAllNodes, type Topology, type Directive } from "../../topology/model.ts";
import { ACL_USERS, type UserPasswords } from "../../topology/users.ts";
import {
  formatConfigProblem,
  sortProblemsByPosition,
  TopologyError,
  formatFoundValue,
  type ConfigProblem,
} from "../../topology/problems.ts";
import type { Context } from "../context.ts";
import { findFailingSettings, type AttributedFailure, type ConfigTestRunner } from "./blame.ts";
import {
  CONFIG_FAILURE_KINDS,
  findConfigFailures,
  parseConfigTestOutput,
  type ConfigFailure,
} from "./failure.ts";
import { checkAnnouncedNames } from "./announced-names.ts";
import { renderConfigTestFiles, listConfigTests, getSettingId, type ConfigTestFiles } from "./trial.ts";
import { getDirectiveShape, listKnownDirectives } from "../../topology/directives.ts";
import { formatDisplayPath } from "../../topology/load.ts";
import { isSensitiveDirective } from "../../topology/owned-directives.ts";
import { formatTypoSuggestion } from "../../topology/suggest.ts";
import { tryParseJson } from "../../runtimes/file-reads.ts";

/**
 * Has real servers say what they make of the topology's configurations: each different one is started, used as Vedette,
 * replicas and Sentinels use it, has itself written back, and is started again from that. What went well before costs no
 * more than a look at its files.
 *
 * @returns every key that they do not bear, in the order of the file
 */
export async function runConfigDryRun(
  ctx: Pick<Context, "topology" | "secrets">,
  sandbox: ValidationSandbox,
): Promise<ConfigProblem[]> {
  return sortProblemsByPosition([
    ...(await checkAnnouncedNames(ctx.topology)),
    ...(await testConfigurations(ctx, sandbox)),
  ]);
}

async function testConfigurations(
  { topology, secrets: configuredSecrets }: Pick<Context, "topology" | "secrets">,
  sandbox: ValidationSandbox,
): Promise<ConfigProblem[]> {
  // The cache key must be stable, but a server that listens on a port needs a password that cannot be guessed.
  const cacheKey = computeCacheKey(
    sandbox,
    withPlaceholderPasswords(configuredSecrets, topology, "rehearsal"),
  );
  const secrets = withPlaceholderPasswords(configuredSecrets, topology, randomUUID());
  // Without a memory, or with one that another version has written, the trial is made (again).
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
    failure: z.object({ kind: z.enum(CONFIG_FAILURE_KINDS), words: z.string(), line: z.string().nullable() }),
  }),
);

/** Passwords do not exist before the first start, but the config dry run must still test the ACL users. */
function withPlaceholderPasswords(
  secrets: AcceptedPasswords,
  { security }: Topology,
  password: string,
): AcceptedPasswords {
  if (security.auth === "off" || secrets.passwords !== null) return secrets;
  const passwords = Object.fromEntries(ACL_USERS.map((user) => [user, password])) as UserPasswords;
  return { ...secrets, passwords };
}

/**
 * Refuses a topology with which nodes would not start, or not survive a failover or a restart.
 *
 * @throws TopologyError with every key that is to blame; nothing was touched
 */
export async function assertConfigDryRunPasses(ctx: Context): Promise<void> {
  const problems = await runConfigDryRun(ctx, await ctx.runtime.getValidationSandbox());
  const errors = problems.filter(({ level }) => level === "error");
  if (errors.length > 0) throw new TopologyError(errors);
  for (const problem of problems) ctx.report(formatConfigProblem(problem));
}

/** Tries each configuration once, however often it is asked for. */
function createCachingTestRunner(sandbox: ValidationSandbox, secrets: AcceptedPasswords): ConfigTestRunner {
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
  sandbox: ValidationSandbox,
  tests: readonly ConfigTestFiles[],
  hasPassword: boolean,
): Promise<ConfigFailure[][]> {
  const files = tests.flatMap((test, i) =>
    [...test].map(([name, text]): [string, string] => [`${i}/${name}`, text]),
  );
  const outputs = parseConfigTestOutput(await sandbox.run(new Map(files)));
  return tests.map((_, i) => findConfigFailures(outputs.get(String(i)) ?? {}, hasPassword));
}

/** Increase this when assets/rehearse.sh gains a check, so that cached results expire. */
const CHECKS_VERSION = 2;

/** The inputs that a rehearsal depends on, as one word. */
function computeCacheKey({ view, serverBuildId }: ValidationSandbox, secrets: AcceptedPasswords): string {
  const referencedFiles = fingerprintReferencedFiles(
    listAllNodes(view).flatMap(({ directives }) => directives),
  );
  const files = listConfigTests(view, secrets).flatMap((test) => [
    ...renderConfigTestFiles(view, test, secrets),
  ]);
  return createHash("sha256")
    .update(JSON.stringify([CHECKS_VERSION, serverBuildId, referencedFiles, files]))
    .digest("hex");
}

/**
 * The fingerprints that tell that files which a configuration names have not changed (users, modules, scripts, certificates): path, size,
 * time and mode of each.
 */
function fingerprintReferencedFiles(directives: readonly Directive[]): string[] {
  const paths = directives.flatMap(({ args, origin }) => (origin.from === "file" ? args : []));
  return [...new Set(paths)].flatMap((path) => {
    const stats = path.includes("/") ? statSync(path, { throwIfNoEntry: false }) : undefined;
    return stats?.isFile() === true ? [`${path} ${stats.size} ${stats.mtimeMs} ${stats.mode}`] : [];
  });
}

/** The failure that a server has shown of a setting, told as every other problem of the topology file is. */
function toConfigProblem(topology: Topology, { setting, failure }: AttributedFailure): ConfigProblem {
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
  return {
    level: failure.kind === "impaired" ? "info" : "error",
    file,
    line,
    column,
    key,
    found: isSensitiveDirective(name) ? null : formatFoundValue(lines.map(getDirectiveValue).join(", ")),
    message:
      included === undefined ? describeFailure(failure) : `${included} ${name}: ${describeFailure(failure)}`,
    hint: suggestDirective(key, name, failure) ?? getFailureHint(name, directive, failure),
  };
}

/** Which commands and categories there are only the server knows. */
function toApplicationUserProblem(
  file: string,
  { security }: Topology,
  failure: ConfigFailure,
): ConfigProblem | null {
  const { name, commands } = security.application;
  const isAboutUser = failure.words.includes(`'${name}'`) || /command or category/i.test(failure.words);
  if (security.auth !== "acl" || failure.kind !== "refused" || !isAboutUser) return null;
  return {
    level: "error",
    file,
    line: null,
    column: null,
    key: "security.application",
    found: formatFoundValue(commands.join(" ")),
    message: describeFailure(failure),
    hint: "ACL CAT lists the categories; commands are written +get, categories +@read",
  };
}

/** A failure that happens without any key of the file is no fault of the file, and a server that starts in spite of it may well run. */
function toServerProblem(file: string, failure: ConfigFailure): ConfigProblem {
  const location = { file, line: null, column: null, key: null, found: null };
  const hint = "it happens without any key of this file: Vedette needs Redis 7.0 or newer, or Valkey";
  const text = `with Vedette's own settings: ${describeFailure(failure)}`;
  return { ...location, level: failure.kind === "refused" ? "error" : "info", message: text, hint };
}

/** `notification-script` for a line that reads `sentinel notification-script …`. */
function getDirectiveName({ name, args }: Directive): string {
  return name === "sentinel" ? (args[0] ?? name) : name;
}

function getDirectiveValue({ name, args }: Directive): string {
  return (name === "sentinel" ? args.slice(2) : args).join(" ");
}

function describeFailure({ kind, words }: ConfigFailure): string {
  switch (kind) {
    case "refused":
      return `the server does not start with it: ${words}`;
    case "open":
      return "everybody is let in without the password";
    case "locked":
      return `keeps Vedette, replicas or Sentinels from what they must do: ${words}`;
    case "unwritable":
      return `the server cannot start again from what it writes back: ${words}`;
    case "forgets":
      return "loses what was written as soon as the node is restarted";
    case "impaired":
      return `keeps these from working: ${words}`;
  }
}

/** For a directive that neither the server nor we know, the one that looks like it. */
function suggestDirective(key: string, name: string, { kind }: ConfigFailure): string | null {
  const file = key.startsWith("redis.") ? "redis" : "sentinel";
  if (kind !== "refused" || getDirectiveShape(file, name) !== null) return null;
  return formatTypoSuggestion(name, listKnownDirectives(file));
}

function getFailureHint(name: string, { args }: Directive, { kind }: ConfigFailure): string {
  if (name === "aclfile" && kind !== "refused")
    return "its `user default` must have the password of security.passwordFile and every right: user default on >PASSWORD ~* &* +@all";
  if (name === "rename-command")
    return "leave it out; ACL users (redis.config.user) can be kept from a command";
  if (name.endsWith("-script") && kind === "unwritable") return "choose a path without spaces and quotes";
  if (args.some((path) => /^[^/]+\/|\.(?:conf|acl|so)$/.test(path) && !path.startsWith("/")))
    return "give the whole path, from / on: servers work in directories of their own";
  return "`vedette validate` tries it again";
}
