import { tryOrNull } from "../base/errors.ts";
import { loadUntrustedTopology } from "../config/load-topology.ts";

/** Returns the node names of the cluster that a command line selects, or none if its configuration file is invalid. */
export function listNodeNames(argv: readonly string[]): { redis: string[]; sentinels: string[] } {
  const topology = tryOrNull(() => loadUntrustedTopology(findFileOption(argv), process.cwd()).topology);
  if (topology === null) return { redis: [], sentinels: [] };
  const { redis, sentinel } = topology;
  return { redis: redis.nodes.map(({ id }) => id), sentinels: sentinel.nodes.map(({ id }) => id) };
}

/** Returns the configuration file that a partial command line names with `-f` or `--file`, or null. */
function findFileOption(argv: readonly string[]): string | null {
  const index = argv.findIndex((word) => word === "-f" || word === "--file");
  if (index >= 0 && index + 1 < argv.length - 1) return argv[index + 1] ?? null;
  return argv.find((word) => word.startsWith("--file="))?.slice("--file=".length) ?? null;
}
