import { createHash, randomUUID } from "node:crypto";
import { statSync } from "node:fs";
import * as z from "zod";
import type { LetIn } from "../../runtimes/secrets.ts";
import type { Stage } from "../../runtimes/stage.ts";
import { allNodes, type Topology, type Directive } from "../../topology/model.ts";
import { USERS, type Passwords } from "../../topology/users.ts";
import { formatProblem, inOrder, TopologyError, show, type Problem } from "../../topology/problems.ts";
import type { Context } from "../context.ts";
import { blameSettings, type Blame, type Rehearse } from "./blame.ts";
import { FAILURES, failuresIn, heardIn, type Failure } from "./failure.ts";
import { unservedNames } from "./announced-names.ts";
import { trialFiles, trialsOf, settingOf, type TrialFiles } from "./trial.ts";
import { directiveShape, knownDirectives } from "../../topology/directives.ts";
import { displayName } from "../../topology/load.ts";
import { isSensitive } from "../../topology/owned-directives.ts";
import { didYouMean } from "../../topology/suggest.ts";
import { jsonOrNull } from "../../runtimes/file-reads.ts";

/**
 * Has real servers say what they make of the topology's configurations: each different one is started, used as Vedette,
 * replicas and Sentinels use it, has itself written back, and is started again from that. What went well before costs no
 * more than a look at its files.
 *
 * @returns every key that they do not bear, in the order of the file
 */
export async function rehearse(ctx: Pick<Context, "topology" | "secrets">, stage: Stage): Promise<Problem[]> {
  return inOrder([...(await unservedNames(ctx.topology)), ...(await tried(ctx, stage))]);
}

async function tried(
  { topology, secrets: given }: Pick<Context, "topology" | "secrets">,
  stage: Stage,
): Promise<Problem[]> {
  // The cache key must be stable, but a server that listens on a port needs a password that cannot be guessed.
  const mark = markOf(stage, withSome(given, topology, "rehearsal"));
  const secrets = withSome(given, topology, randomUUID());
  // Without a memory, or with one that another version has written, the trial is made (again).
  const known = Blames.safeParse(jsonOrNull(stage.recall(mark))).data ?? null;
  const blames = known ?? (await blameSettings(trialsOf(stage.view, secrets), rehearseOnce(stage, secrets)));
  const problems = blames.map((blame) => problemOf(topology, blame));
  if (known === null && problems.every(({ level }) => level === "info"))
    stage.remember(mark, JSON.stringify(blames));
  return problems;
}

const Blames = z.array(
  z.object({
    setting: z.string().nullable(),
    failure: z.object({ kind: z.enum(FAILURES), words: z.string(), line: z.string().nullable() }),
  }),
);

/** Passwords do not exist before the first start, but the config dry run must still test the ACL users. */
function withSome(secrets: LetIn, { security }: Topology, password: string): LetIn {
  if (security.auth === "off" || secrets.passwords !== null) return secrets;
  const passwords = Object.fromEntries(USERS.map((user) => [user, password])) as Passwords;
  return { ...secrets, passwords };
}

/**
 * Refuses a topology with which nodes would not start, or not survive a failover or a restart.
 *
 * @throws TopologyError with every key that is to blame; nothing was touched
 */
export async function assertRehearsed(ctx: Context): Promise<void> {
  const problems = await rehearse(ctx, await ctx.runtime.stage());
  const errors = problems.filter(({ level }) => level === "error");
  if (errors.length > 0) throw new TopologyError(errors);
  for (const problem of problems) ctx.report(formatProblem(problem));
}

/** Tries each configuration once, however often it is asked for. */
function rehearseOnce(stage: Stage, secrets: LetIn): Rehearse {
  const known = new Map<string, Failure[]>();
  return async (trials, { anew } = { anew: false }) => {
    const all = trials.map((trial) => trialFiles(stage.view, trial, secrets));
    const names = all.map((files) => JSON.stringify([...files]));
    const asked = new Map(names.map((name, i): [string, TrialFiles] => [name, all[i] ?? new Map()]));
    for (const name of asked.keys()) if (!anew && known.has(name)) asked.delete(name);
    if (asked.size > 0) {
      const results = await play(stage, [...asked.values()], secrets.passwords !== null);
      [...asked.keys()].forEach((name, i) => known.set(name, results[i] ?? []));
    }
    return names.map((name) => known.get(name) ?? []);
  };
}

async function play(stage: Stage, trials: readonly TrialFiles[], hasPassword: boolean): Promise<Failure[][]> {
  const files = trials.flatMap((trial, i) =>
    [...trial].map(([name, text]): [string, string] => [`${i}/${name}`, text]),
  );
  const heard = heardIn(await stage.play(new Map(files)));
  return trials.map((_, i) => failuresIn(heard.get(String(i)) ?? {}, hasPassword));
}

/** Increase this when assets/rehearse.sh gains a check, so that cached results expire. */
const CHECKS_VERSION = 2;

/** The inputs that a rehearsal depends on, as one word. */
function markOf({ view, server }: Stage, secrets: LetIn): string {
  const outside = outsideFiles(allNodes(view).flatMap(({ directives }) => directives));
  const files = trialsOf(view, secrets).flatMap((trial) => [...trialFiles(view, trial, secrets)]);
  return createHash("sha256")
    .update(JSON.stringify([CHECKS_VERSION, server, outside, files]))
    .digest("hex");
}

/**
 * The fingerprints that tell that files which a configuration names have not changed (users, modules, scripts, certificates): path, size,
 * time and mode of each.
 */
function outsideFiles(directives: readonly Directive[]): string[] {
  const named = directives.flatMap(({ args, origin }) => (origin.from === "file" ? args : []));
  return [...new Set(named)].flatMap((path) => {
    const facts = path.includes("/") ? statSync(path, { throwIfNoEntry: false }) : undefined;
    return facts?.isFile() === true ? [`${path} ${facts.size} ${facts.mtimeMs} ${facts.mode}`] : [];
  });
}

/** The failure that a server has shown of a setting, told as every other problem of the topology file is. */
function problemOf(topology: Topology, { setting, failure }: Blame): Problem {
  const file = topology.file === null ? "vedette.yaml" : displayName(topology.file, process.cwd());
  const [node] = allNodes(topology).filter(({ directives }) =>
    directives.some((each) => settingOf(each) === setting),
  );
  const lines = node?.directives.filter((each) => settingOf(each) === setting) ?? [];
  const [directive] = lines;
  if (setting === null || directive?.origin.from !== "file")
    return ofApplication(file, topology, failure) ?? ofTheServer(file, failure);
  const { key, line, column, included } = directive.origin;
  const name = nameOf(directive);
  return {
    level: failure.kind === "impaired" ? "info" : "error",
    file,
    line,
    column,
    key,
    found: isSensitive(name) ? null : show(lines.map(valueOf).join(", ")),
    message: included === undefined ? message(failure) : `${included} ${name}: ${message(failure)}`,
    hint: meant(key, name, failure) ?? hintFor(name, directive, failure),
  };
}

/** Which commands and categories there are only the server knows. */
function ofApplication(file: string, { security }: Topology, failure: Failure): Problem | null {
  const { name, commands } = security.application;
  const ofUser = failure.words.includes(`'${name}'`) || /command or category/i.test(failure.words);
  if (security.auth !== "acl" || failure.kind !== "refused" || !ofUser) return null;
  return {
    level: "error",
    file,
    line: null,
    column: null,
    key: "security.application",
    found: show(commands.join(" ")),
    message: message(failure),
    hint: "ACL CAT lists the categories; commands are written +get, categories +@read",
  };
}

/** A failure that happens without any key of the file is no fault of the file, and a server that starts in spite of it may well run. */
function ofTheServer(file: string, failure: Failure): Problem {
  const place = { file, line: null, column: null, key: null, found: null };
  const hint = "it happens without any key of this file: Vedette needs Redis 7.0 or newer, or Valkey";
  const about = `with Vedette's own settings: ${message(failure)}`;
  return { ...place, level: failure.kind === "refused" ? "error" : "info", message: about, hint };
}

/** `notification-script` for a line that reads `sentinel notification-script …`. */
function nameOf({ name, args }: Directive): string {
  return name === "sentinel" ? (args[0] ?? name) : name;
}

function valueOf({ name, args }: Directive): string {
  return (name === "sentinel" ? args.slice(2) : args).join(" ");
}

function message({ kind, words }: Failure): string {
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
function meant(key: string, name: string, { kind }: Failure): string | null {
  const file = key.startsWith("redis.") ? "redis" : "sentinel";
  if (kind !== "refused" || directiveShape(file, name) !== null) return null;
  return didYouMean(name, knownDirectives(file));
}

function hintFor(name: string, { args }: Directive, { kind }: Failure): string {
  if (name === "aclfile" && kind !== "refused")
    return "its `user default` must have the password of security.passwordFile and every right: user default on >PASSWORD ~* &* +@all";
  if (name === "rename-command")
    return "leave it out; ACL users (redis.config.user) can be kept from a command";
  if (name.endsWith("-script") && kind === "unwritable") return "choose a path without spaces and quotes";
  if (args.some((path) => /^[^/]+\/|\.(?:conf|acl|so)$/.test(path) && !path.startsWith("/")))
    return "give the whole path, from / on: servers work in directories of their own";
  return "`vedette validate` tries it again";
}
