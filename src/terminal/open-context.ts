import { loadContextForRunningNodes, createContext, type Context } from "../engine/context.ts";
import { VedetteError } from "../base/errors.ts";
import { NO_SECRETS, type Secrets } from "../runtimes/interface/credentials.ts";
import {
  ensureSecrets,
  readSecrets,
  readSecretsForPlan,
  readAvailableSecrets,
} from "../runtimes/control-plane/secrets/cluster-secrets.ts";
import { assertUserCertificatesValid } from "../runtimes/control-plane/secrets/certificate-files.ts";
import { synchronizeSecrets } from "../runtimes/hosts/hosts-runtime.ts";
import { toDryRunRuntime } from "./dry-run-runtime.ts";
import { getStatePaths } from "../state/state-paths.ts";
import { assertStateDirUsable } from "../state/state-marker.ts";
import type { Topology } from "../config/topology.ts";
import type { Io } from "./io.ts";
import { openRuntime } from "./open-runtime.ts";
import type { CliOptions } from "./options.ts";
import type { Invocation } from "./command.ts";
import type { SupervisableRuntime } from "../runtimes/runtime.ts";
import { assertHostsAvailable } from "../engine/preconditions.ts";
import type { Operation } from "../engine/operation.ts";
import { selectTopology } from "./select-topology.ts";
import { RUNTIME_TRAITS } from "../config/runtime-traits.ts";

/**
 * Creates the context that an operation needs. Progress goes to stderr unless the output is JSON.
 *
 * @param warn receives a warning if the configuration file names a different runtime than the cluster was
 *   started with
 */
export function openContext(
  io: Io,
  options: CliOptions,
  warn: (line: string) => void = () => {},
): ManagedClusterContext {
  return createCliContext(io, options, selectTopology(options, warn));
}

/**
 * Creates a context like `openContext`, but continues if a password cannot be read. For commands that observe
 * or stop a cluster.
 *
 * @param warnUnreadable receives a warning for each unreadable password
 */
export function openPasswordOptionalContext(
  io: Io,
  options: CliOptions,
  warn: (line: string) => void = () => {},
  warnUnreadable: (line: string) => void = (line) => io.log(line),
): ManagedClusterContext {
  const topology = selectTopology(options, warn);
  return createCliContext(io, options, topology, readAvailableSecrets(topology, warnUnreadable));
}

/**
 * Creates a context for read-only commands, like `openPasswordOptionalContext`. Uses the addresses that the cluster is
 * running with, even if the configuration file has changed since.
 */
export async function openReadOnlyContext(
  io: Io,
  options: CliOptions,
  warn?: (line: string) => void,
): Promise<ManagedClusterContext> {
  return withRunningAddresses(openPasswordOptionalContext(io, options, warn));
}

/**
 * Returns a function that reopens a read-only context on each call, for commands that observe repeatedly
 * while the configuration file and passwords may change. Keeps the previous context if the file is invalid,
 * because the user may still be editing it.
 */
export function createContextReloader(io: Io, options: CliOptions): () => Promise<ManagedClusterContext> {
  let ctx = openPasswordOptionalContext(io, options);
  let isFirst = true;
  return async () => {
    try {
      if (!isFirst) ctx = openPasswordOptionalContext(io, options, undefined, () => {});
    } catch (error) {
      if (!(error instanceof VedetteError)) throw error;
    }
    isFirst = false;
    return withRunningAddresses(ctx);
  };
}

/** Returns a context with the running nodes' addresses and access settings, if `vedette.yaml` has other ones. */
export async function withRunningAddresses(ctx: ManagedClusterContext): Promise<ManagedClusterContext> {
  const unapplied = await ctx.runtime.stateDirectory.describeAddressDrift();
  if (unapplied === null) return ctx;
  return { ...(await loadContextForRunningNodes(ctx)), runtime: ctx.runtime, unapplied };
}

/**
 * Creates a context like `openContext`, for a command that may start nodes. Leaves the missing secrets to
 * `withGeneratedSecrets`, so that a plan that is only shown, declined or refused creates none.
 */
export async function openContextForPlan(
  io: Io,
  options: CliOptions,
  warn: (line: string) => void = () => {},
): Promise<ManagedClusterContext> {
  const topology = selectTopology(options, warn);
  assertStateDirUsable(topology, getStatePaths(topology));
  // With an invalid certificate, the plan would only find that no node responds.
  await assertUserCertificatesValid(topology, Date.now(), () => {});
  // This takes the lease, so a dry run plans with this host's copy, like any other read-only command.
  if (RUNTIME_TRAITS[topology.runtime].replicatesState && options.dryRun !== true)
    await synchronizeSecrets(topology, options.excludeHost ?? [], null);
  return createCliContext(io, options, topology, readSecretsForPlan(topology));
}

/**
 * Returns an operation that generates the missing secrets after the confirmation, and then runs with them.
 * @param installSecrets first writes the secrets that must not be generated
 */
export function withGeneratedSecrets<
  Request,
  Plan extends object,
  Result extends object,
  Json extends object,
>(
  { io, options }: Pick<Invocation, "io" | "options">,
  operation: Operation<Request, Plan, Result, Context, Json>,
  installSecrets?: () => Promise<void>,
): Operation<Request, Plan, Result, Context, Json> {
  return {
    ...operation,
    run: async ({ topology }, ...args) => {
      assertStateDirUsable(topology, getStatePaths(topology));
      const generate = async () => {
        await installSecrets?.();
        await ensureSecrets(topology, Date.now(), (line) => io.log(line));
      };
      await (RUNTIME_TRAITS[topology.runtime].replicatesState
        ? synchronizeSecrets(topology, options.excludeHost ?? [], generate)
        : generate());
      return operation.run(createCliContext(io, options, topology), ...args);
    },
  };
}

/**
 * Throws if one of the cluster's plain hosts is unreachable or excluded. A command that needs all hosts calls it
 * before `openContextForPlan`, whose error would suggest `--exclude-host`.
 */
export async function assertAllHostsAvailable(io: Io, options: CliOptions, activity: string): Promise<void> {
  const topology = selectTopology(options, () => {});
  if (RUNTIME_TRAITS[topology.runtime].hasHostAgents)
    await assertHostsAvailable(createCliContext(io, options, topology, NO_SECRETS), activity, "all");
}

export type ManagedClusterContext = Context & { runtime: SupervisableRuntime };

/**
 * Creates a context for a given topology, which does not have to come from a configuration file. Reads the
 * secrets unless they are passed in. With `--dry-run`, the runtime refuses locks and changes.
 */
export function createCliContext(
  io: Io,
  options: CliOptions,
  topology: Topology,
  knownSecrets?: Secrets,
): ManagedClusterContext {
  const secrets = knownSecrets ?? readSecrets(topology);
  const isQuiet = options.json === true && options.progress !== true;
  const report = isQuiet ? () => {} : (line: string) => io.log(`  ${line}`);
  const opened = openRuntime(topology, secrets, report, options.excludeHost);
  const runtime = options.dryRun === true ? toDryRunRuntime(opened) : opened;
  return { ...createContext(topology, runtime, secrets, report), runtime };
}
