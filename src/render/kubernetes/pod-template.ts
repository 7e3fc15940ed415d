import type { Container, PodSpec, SecurityContext, Volume, VolumeMount } from "kubernetes-types/core/v1.d.ts";
import { CONTAINER_TLS_DIR } from "../../config/container-view.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { CONTAINER_SERVER_USER } from "../compose/compose-node-service.ts";
import {
  getSelectorLabels,
  getUsersSecretName,
  getObjectLabels,
  type PodComponent,
} from "./object-helpers.ts";
import {
  POD_BUNDLE_PARTS_DIR,
  POD_BUNDLE_DIR,
  POD_SECRETS_DIR,
  POD_INIT_BUNDLE_DIR,
  POD_STATE_DIR,
} from "./pod-paths.ts";

/** The pod template that the nodes and the supervisor share. */

/** The name of the certificate volume. A pod that has this volume uses TLS. */
export const TLS_VOLUME_NAME = "tls";

/**
 * Returns the names of the ConfigMaps that hold the Vedette bundle. The bundle is split because a ConfigMap
 * holds at most 1 MB.
 */
export function listBundleConfigMapNames(topology: Topology, count: number): string[] {
  return Array.from({ length: count }, (_, part) =>
    getKubernetesObjectName(topology.name, `vedette-${part}`),
  );
}

/** The security context of every container. No container needs more than its own files and sockets. */
export const RESTRICTED_SECURITY_CONTEXT: SecurityContext = {
  allowPrivilegeEscalation: false,
  capabilities: { drop: ["ALL"] },
  readOnlyRootFilesystem: true,
};

/**
 * Delays the shutdown of Sentinels and the supervisor. A drain terminates all pods on a Kubernetes node at
 * once, and a master on that node needs them for its switchover on shutdown.
 */
export const DELAYED_STOP_LIFECYCLE: NonNullable<Container["lifecycle"]> = {
  preStop: { exec: { command: ["sleep", "3"] } },
};

const [USER, GROUP] = CONTAINER_SERVER_USER.split(":").map(Number);

/** The pod settings that are specific to one component. */
interface ComponentPodSpec extends Partial<PodSpec> {
  containers: Container[];
  persistentMounts: VolumeMount[];
}

/**
 * Builds the selector and pod template of a StatefulSet or Deployment. Changing `annotations` makes
 * Kubernetes replace the pods.
 */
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
 * Builds a pod spec whose init container unpacks Vedette and runs it to prepare the files that the other
 * containers need.
 *
 * This requires no Vedette image or registry: the bundle ships in the cluster's own objects, and is the
 * version that deployed the cluster.
 */
function buildPodSpec(
  topology: Topology,
  component: PodComponent,
  partCount: number,
  { containers, persistentMounts, ...componentSpec }: ComponentPodSpec,
): PodSpec {
  return {
    // Service links add seven environment variables for each Service in the namespace. They are needed
    // because they provide the nodes' addresses.
    enableServiceLinks: true,
    automountServiceAccountToken: false,
    // In a shared namespace the pause container reaps the start script's orphans, and a restarted process
    // gets a different PID.
    shareProcessNamespace: true,
    securityContext: {
      runAsNonRoot: true,
      ...(USER !== undefined && { runAsUser: USER }),
      ...(GROUP !== undefined && { runAsGroup: GROUP, fsGroup: GROUP }),
      // Otherwise every pod start would walk all data files to set their group.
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

/** Unpacks the bundle from its ConfigMap parts, or copies it from the image if there are no parts. */
const UNPACK_SCRIPT = `if [ -e ${POD_BUNDLE_PARTS_DIR}/bundle-0 ]; then cat ${POD_BUNDLE_PARTS_DIR}/bundle-* | tar -xz -C ${POD_INIT_BUNDLE_DIR}; else cp -R ${POD_BUNDLE_DIR}/. ${POD_INIT_BUNDLE_DIR}; fi`;

function buildInitContainer(topology: Topology, persistentMounts: VolumeMount[]): Container {
  const { image, vedetteImage } = topology.kubernetes;
  const hasState = persistentMounts.some(({ mountPath }) => mountPath === POD_STATE_DIR);
  return {
    name: "prepare",
    image: vedetteImage ?? image,
    command: ["sh", "-c", `${UNPACK_SCRIPT} && exec node ${POD_INIT_BUNDLE_DIR}/dist/pod.js`],
    securityContext: RESTRICTED_SECURITY_CONTEXT,
    // A namespace with a resource quota rejects containers without requests and limits.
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

/**
 * Builds the mount of the TLS Secret. Kubernetes updates the mounted files automatically when the certificate
 * is renewed.
 */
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

/**
 * Builds an anti-affinity that keeps a pod off the hosts and zones of the component's pods. It is only a
 * preference, because sharing a host is better than not being scheduled.
 */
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
