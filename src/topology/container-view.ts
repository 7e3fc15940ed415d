import { isAlone, mapNodes, type ClusterNode, type Directive, type Topology } from "./model.ts";
import { keptIn, type TlsFiles, type SecuritySettings } from "./security.ts";
import { objectName, type KubernetesSettings } from "./kubernetes.ts";

/** Where a container keeps what must stay: its volume. */
export const INSIDE_DATA = "/data";
/** Working copies and records, beside the data. */
export const INSIDE_NODE = "/data/vedette";
/** The directory that this machine and a node have in common while it runs, when `vedette up` started it. */
export const INSIDE_RUN = "/run/vedette";
/** Where the others are and how they let it in, in lines that its start script reads. */
export const PLACES_INSIDE = `${INSIDE_RUN}/places`;
/** The files of its certificate, read only; where `vedette up` has made it, also its password and its users. */
export const INSIDE_TLS = "/run/vedette-tls";
/** The names that they have there; for exporters and stewards they are the client's. */
export const TLS_INSIDE: TlsFiles = {
  ca: `${INSIDE_TLS}/ca.crt`,
  cert: `${INSIDE_TLS}/tls.crt`,
  key: `${INSIDE_TLS}/tls.key`,
};
/** The state directory of a steward in a container. */
export const INSIDE_STATE = "/state";
/** Templates and the start script, read only. */
export const INSIDE_CONFIG = "/vedette";

/** The cluster as it is seen from a container in the nodes' network, with a state directory there. */
export function networkView(topology: Topology): Topology {
  const direct = mapNodes(topology, (node) => ({ ...node, reach: { host: node.host, port: node.port } }));
  return { ...direct, stateDir: `${INSIDE_STATE}/${topology.name}` };
}

/** The cluster as its own processes see it in their containers. */
export function containerView(topology: Topology): Topology {
  return mapNodes(topology, (node) => ({
    ...open(topology, node),
    ...(node.kind === "redis" && { dataDir: INSIDE_DATA }),
  }));
}

/**
 * In a network of their own nodes listen on all its addresses: who reaches them from outside is a matter of published
 * ports. Protected mode would refuse the peers, which do not come from 127.0.0.1.
 */
function open<Node extends ClusterNode>(topology: Topology, node: Node): Node {
  if (!isAlone(topology)) return node;
  const unprotected: Directive = {
    name: "protected-mode",
    args: ["no"],
    origin: { from: "derived", why: "in a network of its own" },
  };
  const own = node.directives.filter(
    ({ name, origin }) => name !== unprotected.name || origin.from === "file",
  );
  const given = own.some(({ name }) => name === unprotected.name);
  return {
    ...node,
    bind: ["0.0.0.0"],
    announced: { from: "derived", why: "in a network of its own" },
    directives: given ? own : [...own, unprotected],
  };
}

/** How nodes let others in where they are pods. All have one certificate, from a Secret: nobody has to make another one where a node is added. */
export function inPods(
  settings: SecuritySettings,
  stateDir: string,
  { name, kubernetes: { tlsSecret } }: { name: string; kubernetes: KubernetesSettings },
): SecuritySettings {
  const { tls, ...security } = keptIn(settings, stateDir);
  if (tls === null) return { ...security, tls };
  const clients = tls.clients === "required" ? "required" : "off";
  const secret =
    tlsSecret === null
      ? ({ name: objectName(name, "tls"), from: "vedette up" } as const)
      : ({ name: tlsSecret, from: "user" } as const);
  return { ...security, tls: { ...tls, own: TLS_INSIDE, clients, secret } };
}
