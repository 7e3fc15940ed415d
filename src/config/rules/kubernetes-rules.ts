import { isValidKubernetesPrefix } from "../settings/kubernetes-settings.ts";
import { listAllNodes, type Topology } from "../topology.ts";
import { formatDuration } from "../../base/units.ts";
import { getNodeSettingKey, type RuleContext } from "./validation-rule.ts";

/** Reports an error if the cluster name is not a valid prefix for Kubernetes object names. */

export function checkKubernetesClusterName({ runtime, name }: Topology, { problems }: RuleContext): void {
  if (runtime !== "kubernetes" || isValidKubernetesPrefix(name)) return;
  problems.error("name", "must be at most 41 lower-case letters, digits and dashes on Kubernetes", {
    found: name,
    hint: "pods and services are called after it",
  });
}

/**
 * Keys that refer to paths, addresses or binaries on the host, each with a hint about what replaces it on
 * Kubernetes.
 */
const HOST_ONLY_KEYS: Record<string, string> = {
  stateDir: "Vedette's own files are on a disk of its own there",
  "backup.dir": "backups are on Vedette's own disk there",
  "backup.identityFile": "name it when it is needed: vedette restore --identity FILE",
  binaries: "the image has them: images.redis",
  bind: "each node has an address of its own there",
  announce: "each node has an address of its own there",
  "redis.dataDir": "each node has a disk of its own there",
  "security.certificates": "name a Secret that has them: kubernetes.tlsSecret",
  "security.passwordFile": "passwords are made, and are in a Secret",
  "security.passwordEnv": "passwords are made, and are in a Secret",
  "security.passwordCommand": "passwords are made, and are in a Secret",
};

/** Reports an error for each key that refers to the host and so has no meaning on Kubernetes. */
export function checkHostOnlyKeys(topology: Topology, { problems }: RuleContext): void {
  if (topology.runtime !== "kubernetes") return;
  const perNodeKeys = listAllNodes(topology).flatMap((node) =>
    ["bind", "announce", "dataDir"].map(
      (setting) => [getNodeSettingKey(node, setting), "it follows from its pod"] as const,
    ),
  );
  for (const [key, alternative] of [...Object.entries(HOST_ONLY_KEYS), ...perNodeKeys])
    if (problems.positions.keys.has(key))
      problems.error(key, "has no meaning on Kubernetes", { hint: `leave it out: ${alternative}` });
}

/** Reports an error for each feature that is not supported on Kubernetes, instead of ignoring it. */
export function checkKubernetesFeatureSupport(
  { runtime, kubernetes, security, monitoring, proxy, console: consoleSettings }: Topology,
  { problems }: RuleContext,
): void {
  if (runtime !== "kubernetes") return;
  const reportUnsupported = (key: string, hint: string) =>
    problems.error(key, "is not possible on Kubernetes yet", { hint });
  if (security.tls === null && kubernetes.tlsSecret !== null)
    problems.error("kubernetes.tlsSecret", "is about TLS, which is off", { hint: "set security: on" });
  if (security.tls?.clients === "required")
    reportUnsupported(
      "security.clientCertificates",
      "leave it out: applications would need the nodes' own key",
    );
  for (const part of ["prometheus", "grafana", "alertmanager"] as const)
    if (monitoring?.[part] != null)
      reportUnsupported(
        `monitoring.${part}`,
        "leave it out: `monitoring: on` makes what those need that you have there",
      );
  if (proxy !== null)
    problems.error("proxy", "has no meaning on Kubernetes", {
      hint: "leave it out: clients that cannot ask Sentinels go to the Service NAME-master",
    });
  if (consoleSettings !== null)
    reportUnsupported("console", "leave it out: `vedette console` shows it on your machine");
}

/**
 * How long a master on Kubernetes takes to detect that it is partitioned, in ms (`check_isolation` in `assets/pod.sh`).
 */
const PARTITION_DETECTION_MS = 5_000;

/**
 * Gives advice if down-after is so short that a failover on Kubernetes can complete before a partitioned
 * master stops accepting writes.
 */
export function checkKubernetesDownAfter(
  { runtime, sentinel }: Topology,
  { problems, getSourceKey }: RuleContext,
): void {
  if (runtime !== "kubernetes" || sentinel.downAfterMs >= PARTITION_DETECTION_MS) return;
  const text = `a master whose machine is cut off goes on for up to ${formatDuration(PARTITION_DETECTION_MS)}, and the others have a new one before: what it took is in vedette lost-writes`;
  problems.info(getSourceKey("sentinel.downAfter"), text, {
    hint: `${formatDuration(PARTITION_DETECTION_MS)} or more leaves it the time to stop`,
  });
}
