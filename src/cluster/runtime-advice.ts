import type { RuntimeKind, Topology } from "../config/topology.ts";
import { formatLabelSelector } from "../render/kubernetes/object-helpers.ts";

/**
 * Checks write their advice for a cluster that `vedette up` starts and configures from `vedette.yaml`. This
 * module rewrites the advice where other tools do that.
 */

type Replacement = readonly [pattern: RegExp, text: string];

const LIST_REPLACEMENTS: Record<RuntimeKind, (topology: Topology, action: string) => Replacement[]> = {
  local: () => [],
  docker: () => [],
  hosts: () => [],
  kubernetes: (topology, action) => {
    const { helmRelease } = topology.kubernetes;
    return [
      ...listKubernetesReplacements(topology),
      ...(helmRelease === null ? [] : listHelmReplacements(helmRelease, action)),
    ];
  },
};

/** Returns a finding or checklist item whose `action` names only commands and settings that work for the cluster. */
export function adaptAdvice<T extends { action: string }>(topology: Topology, item: T): T {
  const action = LIST_REPLACEMENTS[topology.runtime](topology, item.action).reduce(
    (advice, [pattern, text]) => advice.replace(pattern, text),
    item.action,
  );
  return { ...item, action };
}

function listKubernetesReplacements(topology: Topology): Replacement[] {
  const pods = `pods -l ${formatLabelSelector(topology)}`;
  const dataLossWarning = topology.kubernetes.persistence
    ? ""
    : " (this erases the data, because storage is ephemeral)";
  return [
    [
      /vedette down, then vedette up --force-master NODE/g,
      "vedette stop NODE, then vedette start NODE --as-master",
    ],
    [/vedette up --force-master ([\w-]+)/g, "vedette start $1 --as-master"],
    [/vedette restart --all-at-once/g, `kubectl delete ${pods}${dataLossWarning}`],
    // Without a preceding change, `vedette up` stands for "start what is not running".
    [
      /(?<=^|vedette status, then )vedette up(?=$|;)/g,
      `kubectl describe ${pods} to see why a pod is not ready, or vedette start NODE for a stopped node`,
    ],
  ];
}

/** The settings that have their own chart value. All others go under `config`. */
const CHART_VALUES: readonly Replacement[] = [
  [/\bredis\.replicas\b/g, "replica.replicas"],
  [/\bsentinel\.count\b/g, "sentinel.replicas"],
  [/\bsecurity\.auth: acl\b/g, "auth.enabled: true and auth.mode: acl"],
  [/\bsecurity(?:\.tls)?: on\b/g, "tls.existingSecret"],
  [/\benable monitoring\b/g, "set metrics.enabled: true"],
  [/\bmonitoring\.supervisor\.port\b/g, "metrics.supervisorPort"],
  [/\bresources\.memory and resources\.cpus\b/g, "replica.resources"],
];

function listHelmReplacements(release: string, action: string): Replacement[] {
  const hasOwnValue = CHART_VALUES.some(([pattern]) => action.search(pattern) !== -1);
  const upgrade = `helm upgrade ${release} CHART`;
  return [
    ...CHART_VALUES,
    [/(?<![\w./-])vedette\.yaml/g, hasOwnValue ? "the Helm values" : "the Helm value config"],
    [/vedette upgrade --target ([\w.]+)/g, `${upgrade} with the value image.tag: $1`],
    [/vedette up(?:grade)?\b(?! --)/g, upgrade],
  ];
}
