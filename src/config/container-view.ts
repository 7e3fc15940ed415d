import { hasIsolatedNetwork, mapNodes, type ClusterNode, type Directive, type Topology } from "./topology.ts";
import { resolveSecretPaths, type TlsFiles, type SecuritySettings } from "./settings/security-settings.ts";
import { getKubernetesObjectName, type KubernetesSettings } from "./settings/kubernetes-settings.ts";

/** The mount point of a container's persistent volume. */
export const CONTAINER_DATA_DIR = "/data";
/** The directory on a node's volume that holds its working configuration files and state records. */
export const CONTAINER_NODE_DIR = "/data/vedette";
/** The directory that a running container shares with the host, if `vedette up` started the container. */
export const CONTAINER_RUN_DIR = "/run/vedette";
/** The file from which a node's start script reads the addresses and access settings of its peers. */
export const CONTAINER_PEERS_FILE = `${CONTAINER_RUN_DIR}/peers.env`;
/**
 * The read-only directory with a container's certificate files. If `vedette up` created the directory, it
 * also holds the password and the ACL users.
 */
export const CONTAINER_TLS_DIR = "/run/vedette-tls";
/**
 * The paths of the TLS files in a container. For exporters and the supervisor, these hold the client
 * certificate.
 */
export const CONTAINER_TLS_FILES: TlsFiles = {
  ca: `${CONTAINER_TLS_DIR}/ca.crt`,
  cert: `${CONTAINER_TLS_DIR}/tls.crt`,
  key: `${CONTAINER_TLS_DIR}/tls.key`,
};
/** The state directory of a supervisor that runs in a container. */
export const CONTAINER_STATE_DIR = "/state";
/** The read-only directory with a container's configuration templates and start script. */
export const CONTAINER_CONFIG_DIR = "/vedette";

/**
 * Returns the topology for a container in the nodes' network: nodes are reached directly, and the state
 * directory is inside the container.
 */
export function toContainerNetworkTopology(topology: Topology): Topology {
  const direct = mapNodes(topology, (node) => ({
    ...node,
    connectAddress: { host: node.host, port: node.port },
  }));
  return { ...direct, stateDir: `${CONTAINER_STATE_DIR}/${topology.name}` };
}

/**
 * Returns the topology with the bind addresses and data directories that nodes use inside their containers.
 */
export function toInContainerTopology(topology: Topology): Topology {
  return mapNodes(topology, (node) => ({
    ...bindToAllInterfaces(topology, node),
    ...(node.kind === "redis" && { dataDir: CONTAINER_DATA_DIR }),
  }));
}

/**
 * Binds a node to all interfaces if it has its own network namespace, where published ports control outside
 * access. Also disables protected mode unless the configuration file sets it, because it would reject peers,
 * which do not connect from 127.0.0.1.
 */
function bindToAllInterfaces<Node extends ClusterNode>(topology: Topology, node: Node): Node {
  if (!hasIsolatedNetwork(topology)) return node;
  const unprotected: Directive = {
    name: "protected-mode",
    args: ["no"],
    origin: { from: "derived", reason: "isolated container network" },
  };
  const directives = node.directives.filter(
    ({ name, origin }) => name !== unprotected.name || origin.from === "file",
  );
  const isConfigured = directives.some(({ name }) => name === unprotected.name);
  return {
    ...node,
    bind: ["0.0.0.0"],
    announceOrigin: { from: "derived", reason: "isolated container network" },
    directives: isConfigured ? directives : [...directives, unprotected],
  };
}

/**
 * Returns the security settings adapted for Kubernetes. All pods share one certificate from a Secret, so
 * adding a node does not require a new certificate.
 */
export function toPodSecuritySettings(
  settings: SecuritySettings,
  stateDir: string,
  { name, kubernetes: { tlsSecret } }: { name: string; kubernetes: KubernetesSettings },
): SecuritySettings {
  const { tls, ...security } = resolveSecretPaths(settings, stateDir);
  if (tls === null) return { ...security, tls };
  const clients = tls.clients === "required" ? "required" : "off";
  const secret =
    tlsSecret === null
      ? ({ name: getKubernetesObjectName(name, "tls"), from: "vedette up" } as const)
      : ({ name: tlsSecret, from: "user" } as const);
  return { ...security, tls: { ...tls, providedFiles: CONTAINER_TLS_FILES, clients, secret } };
}
