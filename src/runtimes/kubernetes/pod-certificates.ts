import { basename } from "node:path";
import { pollUntil } from "../../base/clock.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, shell, vedette } from "../../base/remedy.ts";
import { CONTAINER_TLS_DIR, CONTAINER_TLS_FILES } from "../../config/container-view.ts";
import { listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import { readText } from "../../state/state-files.ts";
import { createCertificateManager, type ControlHostState } from "../control-plane/control-plane.ts";
import type { CertificateManager } from "../runtime.ts";
import type { ClusterPods } from "./cluster-pods.ts";
import { createPodDiskAccess } from "./pod-data.ts";

/** By default, a kubelet updates a mounted Secret within 90 s. */
const DISTRIBUTION_TIMEOUT_MS = 180_000;
const POLL_INTERVAL_MS = 5_000;

/** Creates the certificate manager of the supervisor's pod. Each kubelet updates the mounted Secret at its own time. */
export function createPodCertificateManager(host: ControlHostState, pods: ClusterPods): CertificateManager {
  const { topology, clock } = host;
  return {
    ...createCertificateManager(host),

    async awaitDistribution(report): Promise<void> {
      let outdated = await listPodsWithOtherFiles(topology, pods);
      if (outdated.length === 0) return;
      report("waiting for Kubernetes to update the certificate in all pods");
      const isDistributed = async () =>
        (outdated = await listPodsWithOtherFiles(topology, pods)).length === 0;
      const options = { timeoutMs: DISTRIBUTION_TIMEOUT_MS, intervalMs: POLL_INTERVAL_MS, clock };
      if (await pollUntil(isDistributed, options)) return;
      throw new VedetteError(
        `renewing the certificates of ${topology.name}: after ${DISTRIBUTION_TIMEOUT_MS / 1000} s, the supervisor's pod still has other certificate files than ${outdated.join(", ")}`,
        {
          code: "TIMEOUT",
          next: advise`run ${shell`kubectl get events`} to check that the pods can mount the Secret, then run ${vedette`certs renew`} again`,
        },
      );
    },
  };
}

/** Lists the nodes whose CA or certificate differs from this pod's. The renewal itself refuses an unavailable pod. */
async function listPodsWithOtherFiles(topology: Topology, pods: ClusterPods): Promise<NodeId[]> {
  const paths = [CONTAINER_TLS_FILES.ca, CONTAINER_TLS_FILES.cert];
  const names = paths.map((path) => basename(path));
  const outdated: NodeId[] = [];
  for (const { id } of listAllNodes(topology)) {
    const disk = createPodDiskAccess(pods.createShell(id));
    const files = await disk.readFiles(CONTAINER_TLS_DIR, names).catch(() => null);
    if (files !== null && paths.some((path) => files.get(basename(path)) !== readText(path)))
      outdated.push(id);
  }
  return outdated;
}
