import { rmSync } from "node:fs";
import type { ClusterNode, NodeId, Topology } from "../../config/topology.ts";
import type { ClusterStore } from "../../state/cluster-store.ts";
import { EXTERNAL_MASTER_RECORD } from "../../state/state-records.ts";
import type { RuntimeAccessMigrator } from "../runtime.ts";
import type { Secrets } from "../credentials.ts";
import { explainProxyBindMigrationBlocker } from "../host/address-changes.ts";
import { requireRedisBinaries, getEnvWithBinariesPath, type RedisBinaries } from "../host/binaries.ts";
import { replaceFile } from "../../state/state-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { withPendingMigrationCache, startRecoveryProcess } from "../host/access-migration-helpers.ts";
import { readStateDirMarker } from "../../state/state-marker.ts";
import { installStartScript } from "./spawn-start-script.ts";
import { LocalWorkingConfig, type WorkingConfigContext } from "./local-working-copy.ts";
import { buildNodeStartEnv, buildTlsEnv, renderShellVariables } from "../../render/node-start-env.ts";
import type { TlsFiles } from "../../config/settings/security-settings.ts";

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
  writeStartPassword(setup, node);
  installStartScript(paths);
}

/** Writes the password with which a node's start script queries the cluster. */
export function writeStartPassword({ paths, secrets }: StartSetup, node: ClusterNode): void {
  const file = `${paths.nodeDir(node)}/secret`;
  if (secrets.passwords === null) rmSync(file, { force: true });
  else replaceFile(file, secrets.passwords.operator);
}

/** Creates the access migration support for nodes that run as local processes. */
export function createLocalAccessMigrator(
  setup: StartSetup,
  getNode: (id: NodeId) => ClusterNode,
  { getPendingMigration, finish }: Pick<RuntimeAccessMigrator, "getPendingMigration" | "finish">,
): RuntimeAccessMigrator {
  const { topology, paths } = setup;
  return {
    findBlocker: async () => explainProxyBindMigrationBlocker(topology, readStateDirMarker(paths)),
    startRecoveryProcess: (options) => startRecoveryProcess(topology, paths, options),
    ...withPendingMigrationCache(getPendingMigration),
    begin: async (id) => new LocalWorkingConfig(setup, getNode(id)).expectMasterAddressChange(),
    markApplied: async (id, changes) => {
      new LocalWorkingConfig(setup, getNode(id)).markAppliedWithAddresses(changes);
      await writeStartFiles(setup, getNode(id));
    },
    finish,
  };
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
    SINGLE_HOST: "yes",
    ...(tls !== null && buildTlsEnv(tls)),
    ...externalMasterVars,
  });
}
