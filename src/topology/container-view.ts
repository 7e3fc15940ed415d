import { hasIsolatedNetwork, mapNodes, type ClusterNode, type Directive, type Topology } from "./model.ts";
import { resolveSecretPaths, type TlsFiles, type SecuritySettings } from "./security.ts";
import { getKubernetesObjectName, type KubernetesSettings } from "./kubernetes.ts";

/** Where a container keeps what must stay: its volume. */
export const CONTAINER_DATA_DIR = "/data";
/** Working copies and records, beside the data. */
export const CONTAINER_NODE_DIR = "/data/vedette";
/** The directory that this machine and a node have in common while it runs, when `vedette up` started it. */
export const CONTAINER_RUN_DIR = "/run/vedette";
/** Where the others are and how they let it in, in lines that its start script reads. */
export const CONTAINER_PEERS_FILE = `${CONTAINER_RUN_DIR}/places`;
/** The files of its certificate, read only; where `vedette up` has made it, also its password and its users. */
export const CONTAINER_TLS_DIR = "/run/vedette-tls";
/** The names that they have there; for exporters and stewards they are the client's. */
export const CONTAINER_TLS_FILES: TlsFiles = {
  ca: `${CONTAINER_TLS_DIR}/ca.crt`,
  cert: `${CONTAINER_TLS_DIR}/tls.crt`,
  key: `${CONTAINER_TLS_DIR}/tls.key`,
};
/** The state directory of a steward in a container. */
export const CONTAINER_STATE_DIR = "/state";
/** Templates and the start script, read only. */
export const CONTAINER_CONFIG_DIR = "/vedette";

/** The cluster as it is seen from a container in the nodes' network, with a state directory there. */
export function toContainerNetworkView(topology: Topology): Topology {
  const direct = mapNodes(topology, (node) => ({ ...node, reach: { host: node.host, port: node.port } }));
  return { ...direct, stateDir: `${CONTAINER_STATE_DIR}/${topology.name}` };
}

/** The cluster as its own processes see it in their containers. */
export function toContainerView(topology: Topology): Topology {
  return mapNodes(topology, (node) => ({
    ...bindToAllInterfaces(topology, node),
    ...(node.kind === "redis" && { dataDir: CONTAINER_DATA_DIR }),
  }));
}

/**
 * In a network of their own nodes listen on all its addresses: who reaches them from outside is a matter of published
 * ports. Protected mode would refuse the peers, which do not come from 127.0.0.1.
 */
function bindToAllInterfaces<Node extends ClusterNode>(topology: Topology, node: Node): Node {
  if (!hasIsolatedNetwork(topology)) return node;
  const unprotected: Directive = {
    name: "protected-mode",
    args: ["no"],
    origin: { from: "derived", why: "in a network of its own" },
  };
  const directives = node.directives.filter(
    ({ name, origin }) => name !== unprotected.name || origin.from === "file",
  );
  const isConfigured = directives.some(({ name }) => name === unprotected.name);
  return {
    ...node,
    bind: ["0.0.0.0"],
    announced: { from: "derived", why: "in a network of its own" },
    directives: isConfigured ? directives : [...directives, unprotected],
  };
}

/** How nodes let others in where they are pods. All have one certificate, from a Secret: nobody has to make another one where a node is added. */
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
  return { ...security, tls: { ...tls, own: CONTAINER_TLS_FILES, clients, secret } };
}
