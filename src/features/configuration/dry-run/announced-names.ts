import { lookup } from "node:dns/promises";
import { networkInterfaces } from "node:os";
import { getErrorCode, describeError } from "../../../base/errors.ts";
import type { Advice } from "../../../base/remedy.ts";
import { formatDisplayPath } from "../../../config/load-topology.ts";
import {
  listAllNodes,
  usesBridgeNetwork,
  type ClusterNode,
  type Topology,
} from "../../../config/topology.ts";
import {
  parseBindEntry,
  normalizeHost,
  isIpAddress,
  isLoopback,
  isWildcardAddress,
} from "../../../config/names-and-addresses.ts";
import {
  formatInvalidConfigValue,
  toProblemHint,
  type ConfigProblem,
} from "../../../config/config-problems.ts";

/**
 * Reports announced host names that do not resolve, or that resolve to a local address on which the node does
 * not listen. For example, Debian maps the host's own name to 127.0.1.1 (`/etc/hosts`), and the nodes would
 * never reach each other.
 *
 * @param resolveName resolves a name on this host; rejects if the name is unknown
 */
export async function checkAnnouncedNames(
  topology: Topology,
  resolveName: (name: string) => Promise<string> = resolveFirstAddress,
): Promise<ConfigProblem[]> {
  if (usesBridgeNetwork(topology)) return []; // names resolve differently inside a container network
  const byKey = new Map<string, ClusterNode>();
  for (const node of listAllNodes(topology)) {
    if (node.announceOrigin?.from !== "file" || isIpAddress(node.host)) continue;
    if (!byKey.has(node.announceOrigin.key)) byKey.set(node.announceOrigin.key, node);
  }
  const problems = await Promise.all(
    [...byKey.values()].map((node) => checkAnnouncedName(topology, node, resolveName)),
  );
  return problems.filter((problem) => problem !== null);
}

async function checkAnnouncedName(
  topology: Topology,
  node: ClusterNode,
  resolveName: (name: string) => Promise<string>,
): Promise<ConfigProblem | null> {
  const address = await resolveName(node.host).catch((error: unknown) => describeLookupFailure(error));
  if (address === null) return null;
  if (typeof address !== "string") return createProblem(topology, node, address.message, address.hint);
  if (isListeningOn(node, address) || !isLocalAddress(address)) return null;
  const hint = `announce an IP address, add ${address} to bind, or map ${node.host} to a different address in /etc/hosts`;
  return createProblem(
    topology,
    node,
    `resolves to ${address} on this host, but ${node.id} does not listen on that address`,
    hint,
  );
}

/**
 * Describes a failed name lookup. Returns null for a temporary DNS failure, which must not block the restart
 * of a running cluster.
 */
function describeLookupFailure(error: unknown): Pick<ConfigProblem, "message" | "hint"> | null {
  const code = getErrorCode(error);
  if (code === "EAI_AGAIN") return null;
  const detail = code === "ENOTFOUND" ? "" : `: ${describeError(error)}`;
  return {
    message: `cannot be resolved on this host${detail}`,
    hint: "add the name to DNS or /etc/hosts",
  };
}

function isListeningOn({ bind }: ClusterNode, address: string): boolean {
  const bound = bind.map(parseBindEntry);
  return bound.some((each) => isWildcardAddress(each) || each === address || !isIpAddress(each));
}

/**
 * Returns true if the address belongs to this host. Other addresses cannot be checked, because they may be
 * forwarded to this host.
 */
function isLocalAddress(address: string): boolean {
  const interfaces = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  return isLoopback(address) || interfaces.some((each) => normalizeHost(each.address) === address);
}

/** Resolves a name to its first address, as Redis does (anetResolve). */
async function resolveFirstAddress(name: string): Promise<string> {
  const { address } = await lookup(name, { verbatim: true });
  return normalizeHost(address);
}

function createProblem(
  topology: Topology,
  node: ClusterNode,
  message: string,
  hint: Advice | null,
): ConfigProblem {
  const file = topology.file === null ? "vedette.yaml" : formatDisplayPath(topology.file, process.cwd());
  const { key, line, column } =
    node.announceOrigin?.from === "file" ? node.announceOrigin : { key: null, line: null, column: null };
  return {
    level: "error",
    file,
    line,
    column,
    key,
    found: formatInvalidConfigValue(node.host),
    message,
    ...toProblemHint(hint),
  };
}
