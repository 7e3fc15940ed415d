import { lookup } from "node:dns/promises";
import { networkInterfaces } from "node:os";
import { getErrorCode, describeError } from "../../errors.ts";
import { formatDisplayPath } from "../../topology/load.ts";
import { listAllNodes, usesBridgeNetwork, type ClusterNode, type Topology } from "../../topology/model.ts";
import {
  parseBindEntry,
  normalizeHost,
  isIpAddress,
  isLoopback,
  isWildcardAddress,
} from "../../topology/names.ts";
import { formatFoundValue, type ConfigProblem } from "../../topology/problems.ts";

/**
 * Announced names that lead this machine, on which the nodes run, to where none of them listens. Debian has its own name
 * mean 127.0.1.1 (/etc/hosts), and the cluster would wait for itself.
 *
 * @param addressOf the address that this machine takes a name for; rejects for one that it does not know
 */
export async function checkAnnouncedNames(
  topology: Topology,
  resolveName: (name: string) => Promise<string> = resolveFirstAddress,
): Promise<ConfigProblem[]> {
  if (usesBridgeNetwork(topology)) return []; // names mean something else in a network of containers
  const byKey = new Map<string, ClusterNode>();
  for (const node of listAllNodes(topology)) {
    if (node.announced?.from !== "file" || isIpAddress(node.host)) continue;
    if (!byKey.has(node.announced.key)) byKey.set(node.announced.key, node);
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
  const hint = `announce an address, add ${address} to bind, or have /etc/hosts give ${node.host} another`;
  return createProblem(
    topology,
    node,
    `means ${address} on this machine, where ${node.id} does not listen`,
    hint,
  );
}

/** Null where DNS gives no answer now: a running cluster must not be refused a restart for that. */
function describeLookupFailure(error: unknown): Pick<ConfigProblem, "message" | "hint"> | null {
  const code = getErrorCode(error);
  if (code === "EAI_AGAIN") return null;
  const detail = code === "ENOTFOUND" ? "" : `: ${describeError(error)}`;
  return {
    message: `is a name that this machine does not know${detail}`,
    hint: "add it to DNS or /etc/hosts",
  };
}

function isListeningOn({ bind }: ClusterNode, address: string): boolean {
  const bound = bind.map(parseBindEntry);
  return bound.some((each) => isWildcardAddress(each) || each === address || !isIpAddress(each));
}

/** An address of another machine may be one that is handed on to this one. */
function isLocalAddress(address: string): boolean {
  const interfaces = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  return isLoopback(address) || interfaces.some((each) => normalizeHost(each.address) === address);
}

/** The first of several, as Redis takes it (anetResolve). */
async function resolveFirstAddress(name: string): Promise<string> {
  const { address } = await lookup(name, { verbatim: true });
  return normalizeHost(address);
}

function createProblem(
  topology: Topology,
  node: ClusterNode,
  message: string,
  hint: string | null,
): ConfigProblem {
  const file = topology.file === null ? "vedette.yaml" : formatDisplayPath(topology.file, process.cwd());
  const { key, line, column } =
    node.announced?.from === "file" ? node.announced : { key: null, line: null, column: null };
  return { level: "error", file, line, column, key, found: formatFoundValue(node.host), message, hint };
}
