import { UsageError } from "../base/errors.ts";
import { MustRunAsClusterOwnerError } from "../config/file-ownership.ts";
import { isRemoteCluster, loadTopology, loadUntrustedTopology } from "../config/load-topology.ts";
import type { ResolvedTopology, Topology } from "../config/topology.ts";
import { loadTopologyWithRuntime, parseRuntimeKind } from "./open-runtime.ts";
import type { CliOptions } from "./options.ts";

/**
 * Loads the topology from the configuration file that the options select. Throws one error that lists all
 * problems in the file.
 */
export function loadTopologyFromOptions(options: CliOptions): ResolvedTopology {
  const { file = null, runtime } = options;
  return loadTopology(file, process.cwd(), runtime === undefined ? undefined : parseRuntimeKind(runtime));
}

/**
 * Loads the topology, and returns its owner if root opened another user's cluster. Changing a system unit needs root and
 * executes nothing that the topology names, so the `service` commands keep their privileges, except with `--user-unit`.
 */
export function loadTopologyKeepingRoot(options: CliOptions): { topology: Topology; owner?: number } {
  try {
    return { topology: loadTopologyFromOptions(options).topology };
  } catch (error) {
    if (!(error instanceof MustRunAsClusterOwnerError) || options.userUnit === true) throw error;
    const runtime = options.runtime === undefined ? undefined : parseRuntimeKind(options.runtime);
    const { topology } = loadUntrustedTopology(options.file ?? null, process.cwd(), runtime);
    return { topology, owner: error.uid };
  }
}

interface SelectedTopology {
  topology: Topology;
  warnings: string[];
}

const preloaded = new WeakMap<CliOptions, SelectedTopology>();

/** Loads the topology for routing a command, and keeps it for the first `selectTopology` with the same options object. */
export function preloadTopology(options: CliOptions): Topology {
  const selected = loadSelectedTopology(options);
  preloaded.set(options, selected);
  return selected.topology;
}

/** Returns the topology that the next `selectTopology` would open, even if its cluster is remote. */
export function peekTopology(options: CliOptions): Topology {
  return preloaded.get(options)?.topology ?? preloadTopology(options);
}

/**
 * Returns the topology of the cluster that a command opens, with its effective runtime. Each further call reads the
 * file again.
 *
 * @param warn receives a warning if the file names a different runtime than the cluster was started with
 * @throws {UsageError} if the cluster is remote, as the target of `restore --into` may be
 */
export function selectTopology(options: CliOptions, warn: (line: string) => void): Topology {
  const { topology, warnings } = preloaded.get(options) ?? loadSelectedTopology(options);
  preloaded.delete(options);
  for (const warning of warnings) warn(warning);
  if (!isRemoteCluster(topology)) return topology;
  throw new UsageError(`opening cluster ${topology.name}: it does not run on this host`, {
    next: "select its configuration file with --file, so that the command runs in that cluster",
  });
}

function loadSelectedTopology({ file, runtime }: CliOptions): SelectedTopology {
  const warnings: string[] = [];
  const { topology } = loadTopologyWithRuntime(file ?? null, runtime, (line) => warnings.push(line));
  return { topology, warnings };
}
