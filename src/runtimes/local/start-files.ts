import {
  dropsRootForServers,
  getAclContext,
  getServerTlsFiles,
  LOCAL_SERVER_UID,
} from "../../config/server-user.ts";
import { getTlsFiles, type TlsFiles } from "../../config/settings/security-settings.ts";
import {
  getDirectiveValue,
  isOnLocalHost,
  listAllNodes,
  type ClusterNode,
  type Topology,
} from "../../config/topology.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import {
  buildNodeRunnerEnv,
  buildNodeStartEnv,
  buildTlsEnv,
  renderShellVariables,
} from "../../render/node-start-env.ts";
import type { ClusterStore } from "../../state/cluster-store.ts";
import {
  readText,
  replaceFile,
  replaceFileIfChanged,
  replaceWorldReadableFile,
} from "../../state/state-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { EXTERNAL_MASTER_RECORD } from "../../state/adoption-records.ts";
import type { Secrets } from "../interface/credentials.ts";
import { requireRedisBinaries, type RedisBinaries } from "../control-plane/processes/binaries.ts";
import { addAdoptedCa } from "../../state/adopted-ca.ts";
import { readStandaloneScript } from "../control-plane/package-files.ts";
import type { WorkingConfigContext } from "./local-working-copy.ts";
import { saveServerBinary } from "./local-binaries.ts";

/** The cluster's settings, secrets and store, from which the start files are written. */
interface StartSetup extends WorkingConfigContext {
  secrets: Secrets;
  store: Pick<ClusterStore, "read">;
}

/**
 * Writes the files that a node's next start needs in addition to its configuration: the addresses to query,
 * the password, and the start script.
 */
export async function writeStartFiles(setup: StartSetup, node: ClusterNode): Promise<void> {
  const { topology, paths, secrets, store, servers } = setup;
  const tls = secrets.tls && getServerClientTlsFiles(topology);
  const dir = paths.nodeDir(node);
  const externalMaster = await store.read(EXTERNAL_MASTER_RECORD);
  const binaries = requireRedisBinaries(topology);
  const env = renderStartEnv(topology, node, paths, binaries, tls, externalMaster);
  await servers.files.replace(`${dir}/start.env`, env);
  await writeStartCredentials(setup, node);
  // A copy keeps a waiting script readable if the package is upgraded.
  installLaunchFile(topology, paths.startScript, readStandaloneScript("node-start.sh"));
  // A rollback runs the copy as Vedette's user, so it must not come from a process of the server user.
  if (RUNTIME_TRAITS[topology.runtime].hasServerUser) saveServerBinary(binaries.server, paths);
}

/** Writes the password with which a node's start script queries the cluster, and the servers' copies of the TLS files. */
export async function writeStartCredentials(
  { topology, paths, secrets, servers }: StartSetup,
  node: ClusterNode,
): Promise<void> {
  const file = `${paths.nodeDir(node)}/secret`;
  if (secrets.passwords === null) await servers.files.remove(file);
  else await servers.files.replace(file, secrets.passwords[getAclContext(topology).scriptUser]);
  copyServerTlsFiles(topology);
  const { tls } = topology.security;
  if (tls === null || !dropsRootForServers(topology, process.geteuid?.())) return;
  // Each copy has the name of its directive; see assets/lib/server-user.sh.
  const { ca, cert, key } = getTlsFiles(tls, node.id);
  for (const [name, original] of Object.entries({
    "tls-ca-cert-file": ca,
    "tls-cert-file": cert,
    "tls-key-file": key,
  })) {
    const content = readText(original);
    if (content !== null) replaceFileIfChanged(`${paths.nodeDir(node)}/${name}`, content);
  }
}

/** Returns the TLS files with which the scripts and exporters connect, or null without TLS. */
export function getServerClientTlsFiles(topology: Topology): TlsFiles | null {
  const { tls } = topology.security;
  return tls && getServerTlsFiles(topology, tls, "client");
}

/** Gives the server user, if there is one, the CA certificate and the key pairs of this host's nodes and clients. */
export function copyServerTlsFiles(topology: Topology): void {
  const { tls } = topology.security;
  if (tls === null || !RUNTIME_TRAITS[topology.runtime].hasServerUser) return;
  const nodes = listAllNodes(topology).filter((node) => isOnLocalHost(topology, node));
  for (const identity of ["client", ...nodes.map(({ id }) => id)]) {
    const [originals, copies] = [getTlsFiles(tls, identity), getServerTlsFiles(topology, tls, identity)];
    for (const part of ["ca", "key", "cert"] as const) {
      const content = readText(originals[part]);
      if (content !== null)
        installLaunchFile(topology, copies[part], part === "ca" ? addAdoptedCa(tls, content) : content);
    }
  }
}

/** Writes a file to the launch directory unless it is current. The directory's mode decides who can read it. */
export function installLaunchFile({ runtime }: Topology, path: string, content: string): void {
  if (readText(path) === content) return;
  if (RUNTIME_TRAITS[runtime].hasServerUser) replaceWorldReadableFile(path, content);
  else replaceFile(path, content);
}

/**
 * Renders `start.env`, the shell variables that assets/node-start.sh sources.
 *
 * @param externalMaster the server that is being adopted, which may be the master
 */
export function renderStartEnv(
  topology: Topology,
  node: ClusterNode,
  paths: StatePaths,
  binaries: RedisBinaries,
  tls: TlsFiles | null = null,
  externalMaster: { host: string; port: number } | null = null,
): string {
  const facts = buildNodeStartEnv(topology, node, {
    conf: paths.conf(node),
    pid: paths.pid(node.id),
    server: binaries.server,
    cli: binaries.cli,
    wait: paths.wait(node.id),
    hold: paths.hold(node.id),
    force: paths.force(node.id),
  });
  const socket = getDirectiveValue(node, "unixsocket");
  const externalMasterVars = externalMaster !== null && {
    EXTERNAL_MASTER: `${externalMaster.host} ${externalMaster.port}`,
  };
  return renderShellVariables({
    ...facts,
    ...(RUNTIME_TRAITS[topology.runtime].spansHosts
      ? { ...buildNodeRunnerEnv(topology), SEPARATE_HOSTS: "yes" }
      : { SINGLE_HOST: "yes" }),
    ...(tls !== null && buildTlsEnv(tls)),
    ...(dropsRootForServers(topology, process.geteuid?.()) && {
      SERVER_UID: String(LOCAL_SERVER_UID),
      UNIX_SOCKET: socket?.startsWith("/") === true ? socket : "",
    }),
    ...externalMasterVars,
  });
}
