import { asItRuns, context, type Context } from "../operations/context.ts";
import { VedetteError } from "../errors.ts";
import type { Secrets } from "../runtimes/secrets.ts";
import { makeSecrets, readSecrets, secretsAtHand } from "../runtimes/state/secrets.ts";
import { statePaths } from "../runtimes/state/paths.ts";
import { assertOwnState } from "../runtimes/state/state-dir.ts";
import { HALF_WAY } from "../topology/apply-way.ts";
import { isInPod, loadTopology } from "../topology/load.ts";
import type { ResolvedTopology, Topology } from "../topology/model.ts";
import type { Io } from "./io.ts";
import { chooseRuntime, openRuntime, runtimeNamed, type OwnRuntime } from "./open-runtime.ts";
import type { Options } from "./options.ts";
import { RunsElsewhere } from "./command.ts";

/** Loads the topology that the command line points at. Throws with every problem of the file at once. */
export function openTopology(options: Options): ResolvedTopology {
  const { file = null, runtime } = options;
  return loadTopology(file, process.cwd(), runtime === undefined ? undefined : runtimeNamed(runtime));
}

/**
 * Everything an operation needs. Progress goes to stderr unless the result is JSON.
 *
 * @param note told when the topology file names another runtime than the cluster was started with
 */
export function open(io: Io, options: Options, note: (line: string) => void = () => {}): OwnContext {
  return contextOf(io, options, choose(options, note));
}

/**
 * As `open`, for those who look at a cluster or stop it: they go on without a password that cannot be had.
 *
 * @param unread told of such a password
 */
export function openAnyway(
  io: Io,
  options: Options,
  note: (line: string) => void = () => {},
  unread: (line: string) => void = (line) => io.note(line),
): OwnContext {
  const topology = choose(options, note);
  return contextOf(io, options, topology, secretsAtHand(topology, unread));
}

/**
 * As `openAnyway`, for those who only look: a cluster that runs is shown as it runs, also where the file has been given other addresses since
 * and half of the nodes have moved there.
 */
export async function openToLook(
  io: Io,
  options: Options,
  note?: (line: string) => void,
): Promise<OwnContext> {
  return whereItRuns(openAnyway(io, options, note));
}

/**
 * As `openToLook`, for those who look again and again: file and passwords may change meanwhile. A file that cannot be used by then is
 * left alone, for whoever edits it is not done yet.
 */
export function openAtEachLook(io: Io, options: Options): () => Promise<OwnContext> {
  let own = openAnyway(io, options);
  let isFirst = true;
  return async () => {
    try {
      if (!isFirst) own = openAnyway(io, options, undefined, () => {});
    } catch (error) {
      if (!(error instanceof VedetteError)) throw error;
    }
    isFirst = false;
    return whereItRuns(own);
  };
}

async function whereItRuns(ctx: OwnContext): Promise<OwnContext> {
  const unapplied = await ctx.runtime.addressDrift();
  // While nodes take another way in, no Sentinel runs, and some nodes are here and some there.
  if (unapplied === null || unapplied.includes(HALF_WAY)) return ctx;
  return { ...(await asItRuns(ctx)), runtime: ctx.runtime, unapplied };
}

/** As `open`, for those who start nodes: secrets that are to be generated are made first. */
export async function openToStart(
  io: Io,
  options: Options,
  note: (line: string) => void = () => {},
): Promise<OwnContext> {
  const topology = choose(options, note);
  assertOwnState(topology, statePaths(topology));
  await makeSecrets(topology, Date.now(), (line) => io.note(line));
  return contextOf(io, options, topology);
}

function choose(options: Options, note: (line: string) => void): Topology {
  const { topology } = chooseRuntime(options.file ?? null, options.runtime, note);
  if (topology.runtime === "kubernetes" && !isInPod()) throw new RunsElsewhere(topology);
  return topology;
}

export type OwnContext = Context & { runtime: OwnRuntime };

/** Of a topology that is no file's yet, or is given. */
export function contextOf(io: Io, options: Options, topology: Topology, given?: Secrets): OwnContext {
  const secrets = given ?? readSecrets(topology);
  const report = options.json === true ? () => {} : (line: string) => io.note(`  ${line}`);
  const runtime = openRuntime(topology, secrets, report);
  return { ...context(topology, runtime, secrets, report), runtime };
}
