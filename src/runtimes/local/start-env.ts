import { shellQuote } from "../../render/shell-word.ts";
import { startFacts, tlsFacts } from "../../render/start-facts.ts";
import type { ClusterNode, Topology } from "../../topology/model.ts";
import type { TlsFiles } from "../../topology/security.ts";
import type { StatePaths } from "../state/paths.ts";
import type { Binaries } from "../state/binaries.ts";

/**
 * The facts that assets/node-start.sh needs, as a file that a shell sources.
 *
 * @param guest a server that is adopted, which may be master
 */
export function startEnv(
  topology: Topology,
  node: ClusterNode,
  paths: StatePaths,
  binaries: Binaries,
  tls: TlsFiles | null = null,
  guest: { host: string; port: number } | null = null,
): string {
  const facts = startFacts(topology, node, {
    conf: paths.conf(node),
    pid: paths.pid(node.id),
    server: binaries.server,
    cli: binaries.cli,
    wait: paths.wait(node.id),
    hold: paths.hold(node.id),
    force: paths.force(node.id),
  });
  const adopted = guest !== null && { GUEST: `${guest.host} ${guest.port}` };
  return Object.entries({ ...facts, ...(tls !== null && tlsFacts(tls)), ...adopted })
    .map(([name, value]) => `${name}=${shellQuote(value)}\n`)
    .join("");
}
