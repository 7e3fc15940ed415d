import { basename } from "node:path";
import {
  advise,
  joinAdvice,
  setting,
  shell,
  toRemedy,
  toSuggestedAction,
  vedette,
  type Advice,
  type Remedy,
  type RemedyPart,
  type SuggestedAction,
  type SettingPart,
} from "../../base/remedy.ts";
import { HOST_ONLY_KEYS } from "../../config/rules/kubernetes-rules.ts";
import type { RuntimeKind, Topology } from "../../config/topology.ts";
import { formatLabelSelector } from "../../render/kubernetes/object-helpers.ts";
import { addIdentityOption } from "./identity-advice.ts";
import { addKubernetesScope } from "./kubernetes-scope.ts";

/** Returns the replacement of a part, or null to keep it. */
type PartAdapter = (part: Exclude<RemedyPart, string>, topology: Topology) => Advice | null;

const RUNTIME_ADAPTERS: Record<RuntimeKind, readonly PartAdapter[]> = {
  local: [],
  docker: [],
  hosts: [],
  kubernetes: [adaptToHelm, adaptToKubernetes],
};

/**
 * Returns a remedy that names only commands, settings and files that this cluster's user has. It contains no
 * part that depends on the runtime, so adapting it again changes nothing.
 *
 * @param suggestsInit whether to say how to create a configuration file that does not exist
 */
export function adaptRemedy(topology: Topology, advice: Advice, suggestsInit = true): Remedy {
  const adaptPart = (part: RemedyPart): Advice => {
    if (typeof part === "string") return part;
    const adapters = [...RUNTIME_ADAPTERS[topology.runtime], resolveIntent];
    return adapters.map((adapt) => adapt(part, topology)).find((result) => result !== null) ?? [part];
  };
  const remedy = toRemedy(advice);
  const initHint = suggestsInit && topology.file === null && namesConfigFile(remedy);
  return joinAdvice([
    ...remedy.map(adaptPart),
    initHint ? advise`; ${vedette`init`} creates vedette.yaml` : "",
  ]).map((part) => addRequiredOptions(topology, part));
}

/** Adds the options without which a command would fail for this cluster, or act on another one. */
function addRequiredOptions(topology: Topology, part: RemedyPart): RemedyPart {
  if (typeof part === "string") return part;
  if (part.type === "shell") return { ...part, line: addKubernetesScope(topology, part.line) };
  return part.type === "command" ? addIdentityOption(topology, part) : part;
}

/** Adapts the actions of findings or checklist items. Only the first that needs a missing file says how to create it. */
export function adaptActions<T extends SuggestedAction>(topology: Topology, items: readonly T[]): T[] {
  const first = items.find(({ remedy }) => namesConfigFile(remedy));
  return items.map((item) => ({
    ...item,
    ...toSuggestedAction(adaptRemedy(topology, item.remedy, item === first)),
  }));
}

function namesConfigFile(remedy: Remedy): boolean {
  return remedy.some((part) => typeof part !== "string" && part.type === "config-file");
}

function resolveIntent({ type }: Exclude<RemedyPart, string>, { file }: Topology): Advice | null {
  if (type === "apply-config" || type === "start-processes") return vedette`up`;
  return type === "config-file" ? basename(file ?? "vedette.yaml") : null;
}

function adaptToKubernetes(part: Exclude<RemedyPart, string>, topology: Topology): Advice | null {
  const selector = formatLabelSelector(topology);
  if (part.type === "start-processes")
    return advise`${shell`kubectl describe pods -l ${selector}`} to see why a pod is not ready, or ${vedette`start NODE`} for a stopped node`;
  if (part.type === "setting" && part.key === "backup.identityFile") {
    const isHelm = topology.kubernetes.helmRelease !== null;
    return advise`${isHelm ? chartValue("supervisor.identitySecret") : setting("kubernetes.identitySecret")} (a Secret with the key identity)`;
  }
  if (part.type === "setting" && Object.hasOwn(HOST_ONLY_KEYS, part.key))
    return `${part.key} (not available on Kubernetes)`;
  if (part.type !== "command") return null;
  const [name, flag, node] = part.args;
  if (name === "up" && flag === "--force-master" && node !== undefined)
    return [{ type: "command", args: ["start", node, "--as-master"] }];
  if (name !== "restart" || flag !== "--all-at-once") return null;
  const warning = topology.kubernetes.persistence
    ? ""
    : " (this erases the data, because storage is ephemeral)";
  return advise`${shell`kubectl delete pods -l ${selector}`}${warning}`;
}

function adaptToHelm(part: Exclude<RemedyPart, string>, { kubernetes }: Topology): Advice | null {
  if (kubernetes.helmRelease === null) return null;
  if (part.type === "config-file") return "the Helm values";
  if (part.type === "setting") return toChartValues(part);
  const upgrade = shell`helm upgrade ${kubernetes.helmRelease} CHART`;
  if (part.type === "apply-config") return upgrade;
  if (part.type !== "command" || part.args[0] !== "upgrade") return null;
  const [, flag, version] = part.args;
  if (flag === undefined) return upgrade;
  if (flag !== "--target") return null;
  return advise`${upgrade} with the value ${chartValue("image.tag", typeof version === "string" ? version : undefined)}`;
}

function chartValue(key: string, value?: string): Remedy {
  return [{ type: "chart-value", key, ...(value !== undefined && { value }) }];
}

/** The settings that have their own chart value, by key. */
const CHART_VALUES: Readonly<Record<string, (value?: string) => Remedy>> = {
  size: (value) => chartValue("size", value),
  "images.redis": () => chartValue("image.tag"),
  "redis.replicas": (value) => chartValue("replica.replicas", value),
  resources: () => chartValue("replica.resources"),
  "sentinel.count": (value) => chartValue("sentinel.replicas", value),
  "sentinel.quorum": (value) => chartValue("sentinel.quorum", value),
  "sentinel.downAfter": () => chartValue("sentinel.downAfterMilliseconds"),
  security: () => advise`${chartValue("auth.enabled", "true")} and ${chartValue("tls.existingSecret")}`,
  "security.auth": (value) =>
    advise`${chartValue("auth.enabled", "true")} and ${chartValue("auth.mode", value)}`,
  "security.passwordFile": () => chartValue("auth.existingSecret"),
  "security.tls": () => chartValue("tls.existingSecret"),
  "kubernetes.tlsSecret": () => chartValue("tls.existingSecret"),
  monitoring: (value) => chartValue("metrics.enabled", String(value !== "off")),
  "monitoring.supervisor.port": (value) => chartValue("metrics.supervisorPort", value),
};

/** The keys that the chart value `config` accepts. The remaining keys do not apply to a Helm release. */
const CONFIG_VALUE_KEYS =
  /^(?:production|failover|durability|backup|standby|profile|security\.(?:application|users)|supervisor|logs|lostWrites|slo|redis|sentinel)(?:\.|$)/;

function toChartValues({ key, value }: SettingPart): Remedy | null {
  if (Object.hasOwn(CHART_VALUES, key)) return CHART_VALUES[key]?.(value) ?? null;
  if (key.startsWith("kubernetes.values.")) return chartValue(key.slice("kubernetes.values.".length), value);
  return CONFIG_VALUE_KEYS.test(key) && !Object.hasOwn(HOST_ONLY_KEYS, key)
    ? chartValue(`config.${key}`, value)
    : null;
}
