import type { Container, PodSpec, SecurityContext, Volume, VolumeMount } from "kubernetes-types/core/v1.d.ts";
import { CONTAINER_TLS_DIR } from "../../topology/container-view.ts";
import { getKubernetesObjectName } from "../../topology/kubernetes.ts";
import type { Topology } from "../../topology/model.ts";
import { SERVER_USER } from "../compose-service.ts";
import { getSelectorLabels, getUsersSecretName, getObjectLabels, type PodComponent } from "./objects.ts";
import {
  POD_BUNDLE_PARTS_DIR,
  POD_BUNDLE_DIR,
  POD_SECRETS_DIR,
  POD_INIT_BUNDLE_DIR,
  POD_STATE_DIR,
} from "./places.ts";

/** The parts that the pods of nodes and of the steward have in common. */

/** Whose pods have a volume of that name speak TLS. */
export const TLS_VOLUME_NAME = "tls";

/** The ConfigMaps with Vedette's program: one holds a megabyte at most. */
export function listBundleConfigMapNames(topology: Topology, count: number): string[] {
  return Array.from({ length: count }, (_, part) =>
    getKubernetesObjectName(topology.name, `vedette-${part}`),
  );
}

/** Of each container: nobody needs more than his own files and sockets. */
export const RESTRICTED_SECURITY_CONTEXT: SecurityContext = {
  allowPrivilegeEscalation: false,
  capabilities: { drop: ["ALL"] },
  readOnlyRootFilesystem: true,
};

/** A drain ends all pods of a machine at once. Sentinels and the steward stay until a master beside them has handed over, for which it needs them. */
export const DELAYED_STOP_LIFECYCLE: NonNullable<Container["lifecycle"]> = {
  preStop: { exec: { command: ["sleep", "3"] } },
};

const [USER, GROUP] = SERVER_USER.split(":").map(Number);

/** The settings that the pods of one component have for themselves. */
interface ComponentPodSpec extends Partial<PodSpec> {
  containers: Container[];
  persistentMounts: VolumeMount[];
}

/** Of a StatefulSet or a Deployment: by what it knows its pods, and what they are. Other annotations have them replaced. */
export function buildPodTemplate(
  topology: Topology,
  component: PodComponent,
  partCount: number,
  { annotations, ...componentSpec }: ComponentPodSpec & { annotations: Record<string, string> },
) {
  const metadata = { labels: getObjectLabels(topology, component), annotations };
  return {
    selector: { matchLabels: getSelectorLabels(topology, component) },
    template: { metadata, spec: buildPodSpec(topology, component, partCount, componentSpec) },
  };
}

/**
 * A pod whose first container unpacks Vedette and has it prepare what the others need.
 *
 * No image of ours is needed, and so no registry that has it: the program comes with the cluster's own objects, and is the one that
 * brought it up.
 */
function buildPodSpec(
  topology: Topology,
  component: PodComponent,
  partCount: number,
  { containers, persistentMounts, ...componentSpec }: ComponentPodSpec,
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
    affinity: buildAntiAffinity(topology, component),
    initContainers: [buildInitContainer(topology, persistentMounts)],
    containers: containers.map((container) => ({
      ...container,
      securityContext: RESTRICTED_SECURITY_CONTEXT,
      volumeMounts: [
        ...(container.volumeMounts ?? [
          ...persistentMounts,
          { name: "vedette", mountPath: POD_BUNDLE_DIR },
          { name: "tmp", mountPath: "/tmp" },
        ]),
        ...buildTlsMounts(topology),
      ],
    })),
    ...componentSpec,
    ...(topology.kubernetes.pods as Partial<PodSpec> | null),
    volumes: [...buildVolumes(topology, partCount), ...(componentSpec.volumes ?? [])],
  };
}

/** The program comes in parts, unless the image has it. */
const UNPACK_SCRIPT = `if [ -e ${POD_BUNDLE_PARTS_DIR}/program-0 ]; then cat ${POD_BUNDLE_PARTS_DIR}/program-* | tar -xz -C ${POD_INIT_BUNDLE_DIR}; else cp -R ${POD_BUNDLE_DIR}/. ${POD_INIT_BUNDLE_DIR}; fi`;

function buildInitContainer(topology: Topology, persistentMounts: VolumeMount[]): Container {
  const { image, vedetteImage } = topology.kubernetes;
  const hasState = persistentMounts.some(({ mountPath }) => mountPath === POD_STATE_DIR);
  return {
    name: "prepare",
    image: vedetteImage ?? image,
    command: ["sh", "-c", `${UNPACK_SCRIPT} && exec node ${POD_INIT_BUNDLE_DIR}/dist/pod.js`],
    securityContext: RESTRICTED_SECURITY_CONTEXT,
    // A namespace with a quota takes no container without them.
    resources: { requests: { cpu: "50m", memory: "32Mi" }, limits: { memory: "512Mi" } },
    volumeMounts: [
      ...persistentMounts,
      ...(hasState ? [] : [{ name: "tmp", mountPath: POD_STATE_DIR }]),
      { name: "vedette", mountPath: POD_INIT_BUNDLE_DIR },
      { name: "parts", mountPath: POD_BUNDLE_PARTS_DIR },
      { name: "secrets", mountPath: POD_SECRETS_DIR },
      ...buildTlsMounts(topology),
    ],
  };
}

/** Kubernetes brings a new one there without anybody's doing. */
function buildTlsMounts({ security }: Topology): VolumeMount[] {
  return security.tls === null
    ? []
    : [{ name: TLS_VOLUME_NAME, mountPath: CONTAINER_TLS_DIR, readOnly: true }];
}

function buildVolumes(topology: Topology, partCount: number): Volume[] {
  const { name, security } = topology;
  const secret = security.tls?.secret;
  const configMaps = [
    getKubernetesObjectName(name, "topology"),
    ...listBundleConfigMapNames(topology, partCount),
  ];
  return [
    { name: "vedette", emptyDir: {} },
    { name: "tmp", emptyDir: {} },
    {
      name: "parts",
      projected: { sources: configMaps.map((each) => ({ configMap: { name: each } })) },
    },
    { name: "secrets", secret: { secretName: getUsersSecretName(topology), defaultMode: 0o440 } },
    ...(secret === undefined
      ? []
      : [{ name: TLS_VOLUME_NAME, secret: { secretName: secret.name, defaultMode: 0o440 } }]),
  ];
}

/** On other machines than these, where there are as many; a cluster that shares one is better than none. */
export function buildAntiAffinity(
  topology: Topology,
  component: PodComponent,
): NonNullable<PodSpec["affinity"]> {
  const labelSelector = { matchLabels: getSelectorLabels(topology, component) };
  const buildTerm = (topologyKey: string, weight: number) => ({
    weight,
    podAffinityTerm: { labelSelector, topologyKey },
  });
  return {
    podAntiAffinity: {
      preferredDuringSchedulingIgnoredDuringExecution: [
        buildTerm("kubernetes.io/hostname", 100),
        buildTerm("topology.kubernetes.io/zone", 50),
      ],
    },
  };
}
