import type { StatefulSet } from "kubernetes-types/apps/v1.d.ts";
import type { Container, Service } from "kubernetes-types/core/v1.d.ts";
import { memoryFor } from "../../topology/docker.ts";
import { containerView } from "../../topology/container-view.ts";
import { objectName } from "../../topology/kubernetes.ts";
import { allNodes, maxMemoryOf, type ClusterNode, type Topology } from "../../topology/model.ts";
import { renderInside } from "../docker-bundle.ts";
import { exporters, exporterVolumes } from "./monitoring.ts";
import { claim, fingerprint, metadata, onPort, service } from "./objects.ts";
import { POD_DATA, POD_NODE, POD_PROGRAM } from "./places.ts";
import { LINGERS, podsOf } from "./pod.ts";

/** A Sentinel writes some kilobytes. */
const SENTINEL_DISK = "64Mi";

/** s. Whoever keeps no append-only file saves all of it when it ends. */
const TO_END = 120;
const TO_SAVE = 1200;

/**
 * An address of its own for each node, which outlives its pods: Sentinels and replicas remember addresses. It leads there
 * whether or not the node is ready, since it is by this address that it gets ready.
 */
export function nodeServices(topology: Topology): Service[] {
  return allNodes(topology).map(({ id, kind, port }) =>
    service(metadata(topology, id, kind), {
      publishNotReadyAddresses: true,
      selector: { "statefulset.kubernetes.io/pod-name": objectName(topology.name, id) },
      ports: onPort(kind, port),
    }),
  );
}

/**
 * The data nodes, or the Sentinels. None of them has a role of its own: who is master is asked at each start. They start side by side, and are
 * replaced one by one, each when the one before is ready.
 *
 * @param parts how many parts Vedette's program comes in
 * @param scripts the texts of those that run in its pods
 */
export function nodeSet(
  topology: Topology,
  kind: ClusterNode["kind"],
  parts: number,
  scripts: readonly string[],
): StatefulSet {
  const { nodes } = topology[kind];
  const storage = kind === "redis" ? topology.kubernetes.storage : SENTINEL_DISK;
  const appends = topology.redis.nodes.every(({ appendOnly }) => appendOnly);
  return {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: metadata(topology, kind, kind),
    spec: {
      serviceName: objectName(topology.name, "pods"),
      replicas: nodes.length,
      podManagementPolicy: "Parallel",
      ...podsOf(topology, kind, parts, {
        annotations: { "vedette.io/configuration": startsWith(topology, kind, scripts) },
        disk: [{ name: "data", mountPath: POD_DATA }],
        terminationGracePeriodSeconds: kind === "sentinel" ? 30 : appends ? TO_END : TO_SAVE,
        containers: [server(topology, kind), ...exporters(topology, kind)],
        volumes: exporterVolumes(topology),
      }),
      volumeClaimTemplates: [claim(topology, kind, "data", storage)],
    },
  };
}

function server(topology: Topology, kind: ClusterNode["kind"]): Container {
  const [{ port }] = topology[kind].nodes;
  return {
    name: kind,
    image: topology.docker.images.redis,
    ...asked("serve"),
    ports: [{ name: kind, containerPort: port, protocol: "TCP" }],
    // A node that waits for the Sentinels starts late, or not at all until a person decides: that is no reason to end it.
    startupProbe: { tcpSocket: { port }, periodSeconds: 1, failureThreshold: 2_147_483_647 },
    readinessProbe:
      kind === "redis"
        ? { exec: { command: ["test", "-e", `${POD_NODE}/ready`] }, periodSeconds: 5, timeoutSeconds: 5 }
        : { tcpSocket: { port }, periodSeconds: 5 },
    // A busy server answers that it is busy. One that says nothing has long been replaced by the Sentinels, and to start it anew on a machine that
    // is merely overloaded would make that worse: so nobody hurries.
    livenessProbe: { exec: asked("started"), periodSeconds: 60, timeoutSeconds: 30, failureThreshold: 5 },
    lifecycle: kind === "redis" ? { preStop: { exec: asked("hand-over") } } : LINGERS,
    resources: nodeResources(topology, kind),
  };
}

function asked(what: string) {
  return { command: ["sh", `${POD_PROGRAM}/assets/pod.sh`, POD_NODE, what] };
}

export function nodeResources(
  { docker, kubernetes, redis }: Topology,
  kind: ClusterNode["kind"],
): NonNullable<Container["resources"]> {
  if (kind === "sentinel") return { requests: { cpu: "50m", memory: "32Mi" }, limits: { memory: "128Mi" } };
  if (kubernetes.resources !== null) return kubernetes.resources as NonNullable<Container["resources"]>;
  const most = maxMemoryOf(redis.nodes[0]);
  const memory = docker.memoryBytes ?? memoryFor(most);
  return {
    requests: { cpu: "100m", memory: String(most || 128 * 1024 * 1024) },
    limits: {
      ...(memory !== null && { memory: String(memory) }),
      ...(docker.cpus !== null && { cpu: String(docker.cpus) }),
    },
  };
}

/** Changes when nodes would start otherwise than they did: then, and not with every new Vedette, they are replaced. */
function startsWith(topology: Topology, kind: ClusterNode["kind"], scripts: readonly string[]): string {
  const within = containerView(topology);
  const texts = within[kind].nodes.map((node) => renderInside(within, node));
  const { auth, application } = topology.security;
  const spreads = String(topology.failover.spread);
  return fingerprint(...scripts, auth, JSON.stringify(application), spreads, ...texts);
}
