import { loadEffectiveContext, createContext, type Context } from "../operations/context.ts";
import { VedetteError } from "../errors.ts";
import type { Secrets } from "../runtimes/secrets.ts";
import { ensureSecrets, readSecrets, readAvailableSecrets } from "../runtimes/state/secrets.ts";
import { getStatePaths } from "../runtimes/state/paths.ts";
import { assertStateDirUsable } from "../runtimes/state/state-dir.ts";
import { PARTIAL_MIGRATION_MESSAGE } from "../topology/apply-way.ts";
import { isInPod, loadTopology } from "../topology/load.ts";
import type { ResolvedTopology, Topology } from "../topology/model.ts";
import type { Io } from "./io.ts";
import {
  loadTopologyWithRuntime,
  openRuntime,
  parseRuntimeKind,
  type ManagedRuntime,
} from "./open-runtime.ts";
import type { CliOptions } from "./options.ts";
import { RemoteExecutionRequired } from "./command.ts";

/** Loads the topology that the command line points at. Throws with every problem of the file at once. */
export function loadTopologyFromOptions(options: CliOptions): ResolvedTopology {
  const { file = null, runtime } = options;
  return loadTopology(file, process.cwd(), runtime === undefined ? undefined : parseRuntimeKind(runtime));
}

/**
 * Everything an operation needs. Progress goes to stderr unless the result is JSON.
 *
 * @param note told when the topology file names another runtime than the cluster was started with
 */
export function openContext(
  io: Io,
  options: CliOptions,
  warn: (line: string) => void = () => {},
): CliContext {
  return createCliContext(io, options, resolveTopology(options, warn));
}

/**
 * As `open`, for those who look at a cluster or stop it: they go on without a password that cannot be had.
 *
 * @param unread told of such a password
 */
export function openLenientContext(
  io: Io,
  options: CliOptions,
  warn: (line: string) => void = () => {},
  warnUnreadable: (line: string) => void = (line) => io.log(line),
): CliContext {
  const topology = resolveTopology(options, warn);
  return createCliContext(io, options, topology, readAvailableSecrets(topology, warnUnreadable));
}

/**
 * As `openAnyway`, for those who only look: a cluster that runs is shown as it runs, also where the file has been given other addresses since
 * and half of the nodes have moved there.
 */
export async function openReadOnlyContext(
  io: Io,
  options: CliOptions,
  warn?: (line: string) => void,
): Promise<CliContext> {
  return withRunningAddresses(openLenientContext(io, options, warn));
}

/**
 * As `openToLook`, for those who look again and again: file and passwords may change meanwhile. A file that cannot be used by then is
 * left alone, for whoever edits it is not done yet.
 */
export function createContextReloader(io: Io, options: CliOptions): () => Promise<CliContext> {
  let ctx = openLenientContext(io, options);
  let isFirst = true;
  return async () => {
    try {
      if (!isFirst) ctx = openLenientContext(io, options, undefined, () => {});
    } catch (error) {
      if (!(error instanceof VedetteError)) throw error;
    }
    isFirst = false;
    return withRunningAddresses(ctx);
  };
}

async function withRunningAddresses(ctx: CliContext): Promise<CliContext> {
  const unapplied = await ctx.runtime.describeAddressDrift();
  // While nodes take another way in, no Sentinel runs, and some nodes are here and some there.
  if (unapplied === null || unapplied.includes(PARTIAL_MIGRATION_MESSAGE)) return ctx;
  return { ...(await loadEffectiveContext(ctx)), runtime: ctx.runtime, unapplied };
}

/** As `open`, for those who start nodes: secrets that are to be generated are made first. */
export async function openContextForStart(
  io: Io,
  options: CliOptions,
  warn: (line: string) => void = () => {},
): Promise<CliContext> {
  const topology = resolveTopology(options, warn);
  assertStateDirUsable(topology, getStatePaths(topology));
  await ensureSecrets(topology, Date.now(), (line) => io.log(line));
  return createCliContext(io, options, topology);
}

function resolveTopology(options: CliOptions, warn: (line: string) => void): Topology {
  const { topology } = loadTopologyWithRuntime(options.file ?? null, options.runtime, warn);
  if (topology.runtime === "kubernetes" && !isInPod()) throw new RemoteExecutionRequired(topology);
  return topology;
}

export type CliContext = Context & { runtime: ManagedRuntime };

/** Of a topology that is no file's yet, or is given. */
export function createCliContext(
  io: Io,
  options: CliOptions,
  topology: Topology,
  knownSecrets?: Secrets,
): CliContext {
  const secrets = knownSecrets ?? readSecrets(topology);
  const report = options.json === true ? () => {} : (line: string) => io.log(`  ${line}`);
  const runtime = openRuntime(topology, secrets, report);
  return { ...createContext(topology, runtime, secrets, report), runtime };
}
