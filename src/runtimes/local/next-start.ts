import { rmSync } from "node:fs";
import type { ClusterNode, NodeId, Topology } from "../../topology/model.ts";
import type { ClusterStore } from "../cluster-store.ts";
import { GUEST } from "../notes.ts";
import type { NewWay } from "../runtime.ts";
import type { Secrets } from "../secrets.ts";
import { explainProxyBindChange } from "../state/address-changes.ts";
import { findBinaries, withPrograms, type Binaries } from "../state/binaries.ts";
import { replaceFile } from "../state/files.ts";
import type { StatePaths } from "../state/paths.ts";
import { foreseeing, startStandIn } from "../state/new-way.ts";
import { readMarker } from "../state/state-dir.ts";
import { installScript } from "./spawn-claimed.ts";
import { LocalCopy, type CopyPlace } from "./working-copy.ts";
import { startFacts, tlsFacts, shellLines } from "../../render/start-facts.ts";
import type { TlsFiles } from "../../topology/security.ts";

/** Of whom the nodes are. */
interface StartSetup extends CopyPlace {
  secrets: Secrets;
  store: Pick<ClusterStore, "read">;
}

/** The files that a node's next start reads beside its configuration: whom to ask, and with which password. */
export async function writeStart(place: StartSetup, node: ClusterNode): Promise<void> {
  const { topology, paths, secrets, store } = place;
  const { passwords, tls } = secrets;
  const dir = paths.home(node);
  const guest = await store.read(GUEST);
  const binaries = findBinaries(withPrograms(topology));
  const env = startEnv(topology, node, paths, binaries, tls?.files ?? null, guest);
  replaceFile(`${dir}/start.env`, env);
  if (passwords === null) rmSync(`${dir}/secret`, { force: true });
  else replaceFile(`${dir}/secret`, passwords.operator);
  installScript(paths);
}

export function newWay(
  place: StartSetup,
  node: (id: NodeId) => ClusterNode,
  { toTake, done }: Pick<NewWay, "toTake" | "done">,
): NewWay {
  const { topology, paths } = place;
  return {
    obstacle: async () => explainProxyBindChange(topology, readMarker(paths)),
    standIn: (options) => startStandIn(topology, paths, options),
    ...foreseeing(toTake),
    begin: async (id) => new LocalCopy(place, node(id)).expectNewPlace(),
    took: async (id, changes) => {
      new LocalCopy(place, node(id)).markTaken(changes);
      await writeStart(place, node(id));
    },
    done,
  };
}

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
  return shellLines({ ...facts, SINGLE_HOST: "yes", ...(tls !== null && tlsFacts(tls)), ...adopted });
}
