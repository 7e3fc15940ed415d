import { cpSync } from "node:fs";
import { join } from "node:path";
import { renderContainerNodeConf } from "../../render/compose/docker-config-files.ts";
import {
  BOOTSTRAP_DEADLINE_FILE,
  POD_MODULE_LIST,
  POD_NODE,
  POD_CONFIG_DIR,
  POD_INIT_SCRIPTS_DIR,
  POD_SCRIPT_TLS_FILES,
  POD_STATE_DIR,
  TOPOLOGY_FILE,
} from "../../render/kubernetes/pod-paths.ts";
import {
  buildTlsEnv,
  buildContainerStartEnv,
  renderShellVariables,
  buildNodeRunnerEnv,
} from "../../render/node-start-env.ts";
import { VedetteError } from "../../base/errors.ts";
import { toInContainerTopology, CONTAINER_DATA_DIR, CONTAINER_TLS_DIR } from "../../config/container-view.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import { loadUntrustedTopology } from "../../config/load-topology.ts";
import { listAllNodes, findNode, type ClusterNode, type Topology } from "../../config/topology.ts";
import { isIpAddress } from "../../config/names-and-addresses.ts";
import { createPrivateDir, readNonEmptyText, readText, replaceFile } from "../../state/state-files.ts";
import { assertStateFormatSupported } from "../../state/state-marker.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { parseSentinelOnDiskState } from "../interface/node-records.ts";
import {
  hasOutdatedAddresses,
  hasRemovedNodes,
  rewriteNodeAddresses,
  withAddressComments,
} from "../shared/node-config/address-rewrite.ts";
import { readRotationPasswordFiles } from "../control-plane/secrets/password-rotation-files.ts";
import { resolvePackageFile } from "../control-plane/package-files.ts";
import { assertUserCertificatesValid } from "../control-plane/secrets/certificate-files.ts";
import { readSecrets } from "../control-plane/secrets/cluster-secrets.ts";
import { formatModuleList } from "./pod-binaries.ts";
import {
  buildUpdatedWorkingConfig,
  buildWorkingConfigTemplate,
  listPendingConfChanges,
} from "../shared/node-config/working-config.ts";
import { getEngineBinaryName } from "../../config/settings/server-engine.ts";
import { copyMountedAdditionalPasswords } from "./additional-user-secrets.ts";
import { copyMountedPasswordsToStateDir } from "./password-secrets.ts";
import {
  assertPeersCompatible,
  assertPodKeepsKeys,
  findActiveMaster,
  probeRunningPeers,
  type RunningPeer,
} from "./running-peers.ts";
import { listPendingMemoryChanges } from "../../cluster/changes/memory-change.ts";
import {
  DATA_DIR_FEATURES,
  describeMissingFeature,
  FILE_SYSTEM_FEATURES,
  findMissingFileSystemFeature,
} from "../../state/file-system-features.ts";
import { updateStandbyMarker } from "./standby-marker.ts";

/**
 * Runs in each pod's init container. Installs the configuration file, the passwords, the shell scripts and,
 * for a node, its Redis or Sentinel configuration. Preserves what the server has rewritten.
 *
 * @param podName the pod's name
 * @throws {VedetteError} if a volume or the configuration is unusable, the pod could not communicate with the running nodes, or
 *   its new settings would evict keys or make a running cluster a standby
 */
export async function preparePod(podName: string): Promise<void> {
  await assertVolumesSupported(podName);
  createPrivateDir(POD_STATE_DIR);
  const file = join(POD_STATE_DIR, TOPOLOGY_FILE);
  replaceFile(file, readText(join(POD_CONFIG_DIR, TOPOLOGY_FILE)) ?? "");
  const { topology } = loadUntrustedTopology(file, POD_STATE_DIR, "kubernetes");
  assertStateFormatSupported(topology, getStatePaths(topology));
  copyMountedPasswordsToStateDir(topology);
  copyMountedAdditionalPasswords(topology);
  cpSync(resolvePackageFile("assets"), POD_INIT_SCRIPTS_DIR, { recursive: true });
  const node = listAllNodes(topology).find(
    ({ id }) => getKubernetesObjectName(topology.name, id) === podName,
  );
  // A node that its peers reject would start, and then only log handshake errors.
  if (node !== undefined) await assertUserCertificatesValid(topology, Date.now(), () => {});
  const peers = await probeRunningPeers(topology, readSecrets(topology), node ?? null);
  assertPeersCompatible(peers, node !== undefined);
  if (node !== undefined) return prepareNode(topology, node, peers);
  createPrivateDir(getStatePaths(topology).logs);
  replaceFile(POD_MODULE_LIST, formatModuleList(topology));
}

/** Throws if a volume lacks a required feature. A Sentinel needs none, but its storage class is that of the data nodes. */
async function assertVolumesSupported(podName: string): Promise<void> {
  for (const [dir, features] of [
    [POD_STATE_DIR, FILE_SYSTEM_FEATURES],
    [CONTAINER_DATA_DIR, DATA_DIR_FEATURES],
  ] as const) {
    const missing = await findMissingFileSystemFeature(dir, features);
    if (missing !== null)
      throw new VedetteError(
        `preparing ${podName}: ${describeMissingFeature(`the volume at ${dir}`, missing)}`,
        {
          next: "choose a storage class with a file system such as ext4 or XFS, and replace this pod's PersistentVolumeClaim",
        },
      );
  }
}

function prepareNode(topology: Topology, node: ClusterNode, peers: readonly RunningPeer[]): void {
  const unresolved = listAllNodes(topology).find(({ host }) => !isIpAddress(host));
  // Kubernetes retries a pod that fails here, and then passes it the addresses of newer Services.
  if (unresolved !== undefined)
    throw new VedetteError(
      `preparing ${node.id}: Kubernetes has not provided the Service address of ${unresolved.id} yet; if this persists, check that the Service exists, and that no admission policy or patch sets enableServiceLinks to false`,
    );
  const view = toInContainerTopology(topology);
  const containerNode = findNode(view, node.id) ?? node;
  // Only the supervisor's pod has the rotation record. The previous passwords are mounted until they are revoked.
  const secrets = { ...readSecrets(topology), alternatePasswords: readRotationPasswordFiles(topology) };
  const isEphemeral = !topology.kubernetes.persistence;
  // On ephemeral storage, every new Sentinel pod starts without state, and the first node may have become a replica.
  const master =
    (isEphemeral && node.kind === "sentinel" ? findActiveMaster(peers) : null) ?? topology.redis.nodes[0];
  createPrivateDir(POD_NODE);
  const conf = join(POD_NODE, `${node.kind}.conf`);
  const copy = {
    live: updateServiceAddresses(topology, node, readNonEmptyText(conf)),
    appliedTemplate: readNonEmptyText(`${conf}.rendered`),
  };
  const template = buildWorkingConfigTemplate(
    topology,
    node,
    renderContainerNodeConf(view, containerNode),
    [],
    secrets,
  );
  if (node.kind === "redis")
    assertPodKeepsKeys(peers, listPendingMemoryChanges(node, listPendingConfChanges(copy, template)));
  updateStandbyMarker(topology, peers);
  // Do not override the master of a Sentinel that already has one, because it may be a server that is being
  // adopted.
  const hasMaster =
    node.kind === "sentinel" && parseSentinelOnDiskState(node.id, topology.name, copy.live).master !== null;
  const initialMaster = hasMaster ? null : { master: { host: master.host, port: master.port }, epoch: 0 };
  replaceFile(
    conf,
    withAddressComments(topology, buildUpdatedWorkingConfig(topology, node, copy, template, initialMaster)),
  );
  replaceFile(`${conf}.rendered`, template);
  replaceFile(join(POD_NODE, "start.env"), renderPodStartEnv(view, containerNode));
  replaceFile(join(POD_NODE, "secret"), secrets.passwords?.operator ?? "");
  replaceFile(
    join(POD_NODE, BOOTSTRAP_DEADLINE_FILE),
    // An empty ephemeral volume does not show that the cluster is new.
    isEphemeral ? "" : (readText(join(POD_CONFIG_DIR, BOOTSTRAP_DEADLINE_FILE)) ?? ""),
  );
}

/**
 * Updates the addresses on the node's disk if the Services were recreated, for example when a namespace is
 * restored from a backup. Also makes a Sentinel forget the nodes that a scale-down has removed.
 */
function updateServiceAddresses(
  topology: Topology,
  { kind }: ClusterNode,
  conf: string | null,
): string | null {
  if (conf === null) return null;
  if (!hasOutdatedAddresses(topology, conf) && !(kind === "sentinel" && hasRemovedNodes(topology, conf)))
    return conf;
  const startRecordPath = join(POD_NODE, "started");
  const rewritten = rewriteNodeAddresses(topology, { conf, startRecord: readText(startRecordPath) }, []);
  if (rewritten.startRecord !== null) replaceFile(startRecordPath, rewritten.startRecord);
  return rewritten.conf;
}

function renderPodStartEnv(topology: Topology, node: ClusterNode): string {
  return renderShellVariables({
    ...buildContainerStartEnv(topology, node),
    PORT: String(node.port),
    REDIS_CLI: getEngineBinaryName(topology.engine, "redis-cli"),
    ...(topology.security.auth === "acl" && { CLI_USER: "operator" }),
    ...(topology.security.tls !== null && {
      ...buildTlsEnv(POD_SCRIPT_TLS_FILES),
      MOUNTED_TLS_DIR: CONTAINER_TLS_DIR,
    }),
    ...buildNodeRunnerEnv(topology),
    TRUST_CONFIGURED_MASTER: "yes",
    IN_POD: "yes",
    SEPARATE_HOSTS: "yes",
    ...(!topology.kubernetes.persistence && { EPHEMERAL_STORAGE: "yes" }),
  });
}
