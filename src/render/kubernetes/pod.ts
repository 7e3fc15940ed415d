import type { Container, PodSpec, SecurityContext, Volume, VolumeMount } from "kubernetes-types/core/v1.d.ts";
import { INSIDE_TLS } from "../../topology/container-view.ts";
import { objectName } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";
import { SERVER_USER } from "../compose-service.ts";
import { labelsOf, usersSecret, withCommon, type Component } from "./objects.ts";
import { POD_PARTS, POD_PROGRAM, POD_SECRETS, POD_SHARED, POD_STATE } from "./places.ts";

/** The parts that the pods of nodes and of the steward have in common. */

/** Whose pods have a volume of that name speak TLS. */
export const TLS = "tls";

/** The ConfigMaps with Vedette's program: one holds a megabyte at most. */
export function programParts(topology: Topology, count: number): string[] {
  return Array.from({ length: count }, (_, part) => objectName(topology.name, `vedette-${part}`));
}

/** Of each container: nobody needs more than his own files and sockets. */
export const CONFINED: SecurityContext = {
  allowPrivilegeEscalation: false,
  capabilities: { drop: ["ALL"] },
  readOnlyRootFilesystem: true,
};

/** A drain ends all pods of a machine at once. Sentinels and the steward stay until a master beside them has handed over, for which it needs them. */
export const LINGERS: NonNullable<Container["lifecycle"]> = {
  preStop: { exec: { command: ["sleep", "3"] } },
};

const [USER, GROUP] = SERVER_USER.split(":").map(Number);

/** The settings that the pods of one component have for themselves. */
interface OwnSpec extends Partial<PodSpec> {
  containers: Container[];
  disk: VolumeMount[];
}

/** Of a StatefulSet or a Deployment: by what it knows its pods, and what they are. Other annotations have them replaced. */
export function podsOf(
  topology: Topology,
  component: Component,
  parts: number,
  { annotations, ...own }: OwnSpec & { annotations: Record<string, string> },
) {
  const metadata = { labels: withCommon(topology, component), annotations };
  return {
    selector: { matchLabels: labelsOf(topology, component) },
    template: { metadata, spec: podSpec(topology, component, parts, own) },
  };
}

/**
 * A pod whose first container unpacks Vedette and has it prepare what the others need.
 *
 * No image of ours is needed, and so no registry that has it: the program comes with the cluster's own objects, and is the one that
 * brought it up.
 */
function podSpec(
  topology: Topology,
  component: Component,
  parts: number,
  { containers, disk, ...own }: OwnSpec,
): PodSpec {
  return {
    // Else every Service of the namespace comes as seven variables; those of nodes are what tells their addresses.
    enableServiceLinks: true,
    automountServiceAccountToken: false,
    // The pause container reaps what the start script leaves behind, and pids tell one process from the next.
    shareProcessNamespace: true,
    securityContext: {
      runAsNonRoot: true,
      ...(USER !== undefined && { runAsUser: USER }),
      ...(GROUP !== undefined && { runAsGroup: GROUP, fsGroup: GROUP }),
      // Else each start goes through all files of the data.
      fsGroupChangePolicy: "OnRootMismatch",
      seccompProfile: { type: "RuntimeDefault" },
    },
    affinity: apart(topology, component),
    initContainers: [preparing(topology, disk)],
    containers: containers.map((each) => ({
      ...each,
      securityContext: CONFINED,
      volumeMounts: [
        ...(each.volumeMounts ?? [
          ...disk,
          { name: "vedette", mountPath: POD_PROGRAM },
          { name: "tmp", mountPath: "/tmp" },
        ]),
        ...certificate(topology),
      ],
    })),
    ...own,
    ...(topology.kubernetes.pods as Partial<PodSpec> | null),
    volumes: [...volumes(topology, parts), ...(own.volumes ?? [])],
  };
}

/** The program comes in parts, unless the image has it. */
const UNPACK = `if [ -e ${POD_PARTS}/program-0 ]; then cat ${POD_PARTS}/program-* | tar -xz -C ${POD_SHARED}; else cp -R ${POD_PROGRAM}/. ${POD_SHARED}; fi`;

function preparing(topology: Topology, disk: VolumeMount[]): Container {
  const { image, vedetteImage } = topology.kubernetes;
  const hasState = disk.some(({ mountPath }) => mountPath === POD_STATE);
  return {
    name: "prepare",
    image: vedetteImage ?? image,
    command: ["sh", "-c", `${UNPACK} && exec node ${POD_SHARED}/dist/pod.js`],
    securityContext: CONFINED,
    // A namespace with a quota takes no container without them.
    resources: { requests: { cpu: "50m", memory: "32Mi" }, limits: { memory: "512Mi" } },
    volumeMounts: [
      ...disk,
      ...(hasState ? [] : [{ name: "tmp", mountPath: POD_STATE }]),
      { name: "vedette", mountPath: POD_SHARED },
      { name: "parts", mountPath: POD_PARTS },
      { name: "secrets", mountPath: POD_SECRETS },
      ...certificate(topology),
    ],
  };
}

/** Kubernetes brings a new one there without anybody's doing. */
function certificate({ security }: Topology): VolumeMount[] {
  return security.tls === null ? [] : [{ name: TLS, mountPath: INSIDE_TLS, readOnly: true }];
}

function volumes(topology: Topology, parts: number): Volume[] {
  const { name, security } = topology;
  const secret = security.tls?.secret;
  const configMaps = [objectName(name, "topology"), ...programParts(topology, parts)];
  return [
    { name: "vedette", emptyDir: {} },
    { name: "tmp", emptyDir: {} },
    {
      name: "parts",
      projected: { sources: configMaps.map((each) => ({ configMap: { name: each } })) },
    },
    { name: "secrets", secret: { secretName: usersSecret(topology), defaultMode: 0o440 } },
    ...(secret === undefined ? [] : [{ name: TLS, secret: { secretName: secret.name, defaultMode: 0o440 } }]),
  ];
}

/** On other machines than these, where there are as many; a cluster that shares one is better than none. */
export function apart(topology: Topology, component: Component): NonNullable<PodSpec["affinity"]> {
  const labelSelector = { matchLabels: labelsOf(topology, component) };
  const away = (topologyKey: string, weight: number) => ({
    weight,
    podAffinityTerm: { labelSelector, topologyKey },
  });
  return {
    podAntiAffinity: {
      preferredDuringSchedulingIgnoredDuringExecution: [
        away("kubernetes.io/hostname", 100),
        away("topology.kubernetes.io/zone", 50),
      ],
    },
  };
}
