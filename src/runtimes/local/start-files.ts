import { rmSync } from "node:fs";
import type { TlsFiles } from "../../config/settings/security-settings.ts";
import type { ClusterNode, Topology } from "../../config/topology.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import {
  buildNodeRunnerEnv,
  buildNodeStartEnv,
  buildTlsEnv,
  renderShellVariables,
} from "../../render/node-start-env.ts";
import type { ClusterStore } from "../../state/cluster-store.ts";
import { replaceFile, replaceFileIfChanged } from "../../state/state-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { EXTERNAL_MASTER_RECORD } from "../../state/state-records.ts";
import type { Secrets } from "../interface/credentials.ts";
import {
  requireRedisBinaries,
  getEnvWithBinariesPath,
  type RedisBinaries,
} from "../control-plane/processes/binaries.ts";
import { readStandaloneScript } from "../control-plane/package-files.ts";
import type { WorkingConfigContext } from "./local-working-copy.ts";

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
  const { topology, paths, secrets, store } = setup;
  const { tls } = secrets;
  const dir = paths.nodeDir(node);
  const externalMaster = await store.read(EXTERNAL_MASTER_RECORD);
  const binaries = requireRedisBinaries(getEnvWithBinariesPath(topology));
  const env = renderStartEnv(topology, node, paths, binaries, tls?.files ?? null, externalMaster);
  replaceFile(`${dir}/start.env`, env);
  writeStartScriptPassword(setup, node);
  installStartScript(paths);
}

/** Writes the password with which a node's start script queries the cluster. */
export function writeStartScriptPassword({ paths, secrets }: StartSetup, node: ClusterNode): void {
  const file = `${paths.nodeDir(node)}/secret`;
  if (secrets.passwords === null) rmSync(file, { force: true });
  else replaceFile(file, secrets.passwords.operator);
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
  const externalMasterVars = externalMaster !== null && {
    EXTERNAL_MASTER: `${externalMaster.host} ${externalMaster.port}`,
  };
  return renderShellVariables({
    ...facts,
    ...(RUNTIME_TRAITS[topology.runtime].spansHosts
      ? { ...buildNodeRunnerEnv(topology), SEPARATE_HOSTS: "yes" }
      : { SINGLE_HOST: "yes" }),
    ...(tls !== null && buildTlsEnv(tls)),
    ...externalMasterVars,
  });
}

/**
 * Copies the start script to the state directory, so that a waiting script stays readable if the package is
 * upgraded.
 */
function installStartScript(paths: StatePaths): void {
  replaceFileIfChanged(paths.startScript, readStandaloneScript("node-start.sh"));
}
