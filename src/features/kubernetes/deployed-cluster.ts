import { createHash } from "node:crypto";
import type { ConfigMap } from "kubernetes-types/core/v1.d.ts";
import * as z from "zod";
import { createRefusalError } from "../../base/errors.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import { advise, CONFIG_FILE, setting, shell, vedette } from "../../base/remedy.ts";
import { listProtections } from "../../cluster/changes/protections.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { CLUSTER_NAME_LABEL, STATE_CONFIG_MAP_SUFFIX } from "../../render/kubernetes/object-helpers.ts";
import { readDeployedConfig, readDeployedTopology } from "../../runtimes/kubernetes/deployment-checks.ts";
import { Kubectl, KubectlOperation } from "../../runtimes/kubernetes/kubectl.ts";
import { resolveRealPath } from "../../state/state-marker.ts";
import type { ExistingCluster } from "../lifecycle/existing-cluster.ts";

const markerIdsSchema = z.object({ id: z.string(), copyId: z.string().optional() });

/** Reads the cluster with the topology's name in its namespace. Needs no running pod. */
export async function readClusterInNamespace(topology: Topology): Promise<ExistingCluster> {
  const operation = new KubectlOperation(topology, `reading the state of ${topology.name}`);
  const name = getKubernetesObjectName(topology.name, STATE_CONFIG_MAP_SUFFIX);
  const state = (await operation.find("configmap", name)) as ConfigMap | null;
  const marker = markerIdsSchema.safeParse(tryParseJson(state?.data?.["cluster.json"] ?? null)).data;
  const deployed = await readDeployedTopology(topology);
  return {
    ids: marker === undefined ? [] : [marker.copyId ?? marker.id],
    // A Helm release is configured by its values. `up` and `clean` refuse it until it is uninstalled.
    protections:
      deployed === null || deployed.kubernetes.helmRelease !== null ? [] : listProtections(deployed),
  };
}

/** A label of the topology ConfigMap, with a hash of the path of the file that `up` last deployed. */
const CONFIG_FILE_LABEL = "vedette.io/config-file";

function formatConfigFileLabel(file: string): string {
  return `${CONFIG_FILE_LABEL}=${createHash("sha256").update(resolveRealPath(file)).digest("hex").slice(0, 32)}`;
}

/**
 * Records which file has deployed the cluster, for `assertDeployedNameUnchanged`. The label is not part of the chart, because
 * `up --dry-run` would then report a change on every other workstation.
 */
export async function recordConfigFile({ name, file, kubernetes }: Topology): Promise<void> {
  if (file === null) return;
  const configMap = getKubernetesObjectName(name, "topology");
  const args = ["label", "configmap", configMap, "--overwrite", formatConfigFileLabel(file)];
  await new Kubectl(kubernetes).run(`labeling ${configMap}`, args);
}

/** Throws if `up` would create an empty cluster, because its file has deployed one under another name in this namespace. */
export async function assertDeployedNameUnchanged({ name, file, kubernetes }: Topology): Promise<void> {
  const kubectl = new Kubectl(kubernetes);
  if (file === null || (await readDeployedConfig(kubectl, name)) !== "") return;
  const action = `deploying cluster ${name}`;
  const names = `jsonpath={.items[*].metadata.labels.${CLUSTER_NAME_LABEL.replaceAll(".", "\\.")}}`;
  const output = await kubectl.run(action, [
    "get",
    "configmaps",
    "-l",
    formatConfigFileLabel(file),
    "-o",
    names,
  ]);
  const [earlier = ""] = output.trim().split(" ");
  if (earlier === "") return;
  const unlabel = shell`kubectl label configmap ${getKubernetesObjectName(earlier, "topology")} ${`${CONFIG_FILE_LABEL}-`}`;
  throw createRefusalError(
    `${action}: this configuration has run under the name ${earlier}, which is still in the namespace, and the new name would start an empty cluster`,
    advise`set ${setting("name", earlier)} in ${CONFIG_FILE} again. To delete that cluster, run ${vedette`clean`} before you change the name; for a second cluster, use another file, or run ${unlabel} in that namespace`,
  );
}
