import type { ResolvedTopology, RuntimeKind, Topology } from "./topology.ts";
import type { ConfigProblemCollector } from "./config-problems.ts";
import * as addresses from "./rules/address-rules.ts";
import * as auxServices from "./rules/aux-service-rules.ts";
import * as data from "./rules/data-rules.ts";
import * as durability from "./rules/data-rules.ts";
import * as docker from "./rules/docker-rules.ts";
import * as failover from "./rules/failover-rules.ts";
import * as hosts from "./rules/host-rules.ts";
import * as kubernetes from "./rules/kubernetes-rules.ts";
import * as logs from "./rules/log-rules.ts";
import * as modules from "./rules/module-rules.ts";
import type { ValidationRuleContext, ValidationRule } from "./rules/validation-rule.ts";
import * as security from "./rules/security-rules.ts";
import { checkStandby } from "./rules/standby-rules.ts";
import { checkFailureDomains } from "./rules/zone-rules.ts";

const RUNTIME_RULES: Record<RuntimeKind, ValidationRule[]> = {
  local: [hosts.checkHostsAreUsed],
  docker: [
    hosts.checkHostsAreUsed,
    docker.checkDockerClusterName,
    docker.checkContainerMemoryLimit,
    docker.checkNoDataDirInDocker,
    docker.checkContainerFilePaths,
    docker.checkDockerProtectedMode,
  ],
  kubernetes: [
    hosts.checkHostsAreUsed,
    kubernetes.checkKubernetesClusterName,
    kubernetes.checkNoHostSettingsOnKubernetes,
    kubernetes.checkKubernetesFeatureSupport,
    kubernetes.checkChartValues,
    kubernetes.checkEphemeralStorage,
  ],
  hosts: [
    hosts.checkHostCount,
    hosts.checkHostAddresses,
    hosts.checkNoSingleHostSettings,
    hosts.checkAgentPort,
    hosts.checkNoGlobInHostPaths,
  ],
};

const RULES: ValidationRule[] = [
  addresses.checkPortRange,
  addresses.checkPortConflicts,
  addresses.checkSocketConflicts,
  addresses.checkExposedNodesRequireAuth,
  addresses.checkDefaultSecurityOnLoopback,
  addresses.checkWildcardAddresses,
  addresses.checkAnnouncedAddresses,
  failover.checkQuorumAttainable,
  failover.checkSentinelCountAndQuorum,
  checkFailureDomains,
  failover.checkPromotableReplicas,
  failover.checkClientLimits,
  failover.checkDownAfterAllowsFence, // first, because its minimum is the higher one
  failover.checkMinDownAfter,
  failover.checkMinPingPeriod,
  failover.checkFailoverTimeoutLength,
  data.checkMinReplicasAttainable,
  durability.checkMinReplicasForDurability,
  durability.checkPrioritiesForDurability,
  durability.checkSpareReplica,
  data.checkRenamedCommandsMatch,
  data.checkDualChannelReplication,
  data.checkDirectoryOverlap,
  data.checkPersistenceEnabled,
  data.checkPointInTimePrerequisites,
  checkStandby,
  checkRuntimeRules,
  logs.checkLogAccess,
  logs.checkLogDirOverlap,
  security.checkManagedAclUsers,
  security.checkAdditionalUsers,
  security.checkManagedTlsDirectives,
  security.checkHelloChannelAccess,
  security.checkScriptDebugAccess,
  modules.checkServerHasModules,
  modules.checkModuleCommandAccess,
  auxServices.checkExposedProxyRequiresAuth,
  auxServices.checkExposedMetricsRequireAuth,
  auxServices.checkServiceAddressesOnHosts,
  auxServices.checkVirtualIp,
  auxServices.checkProxyCheckInterval,
  auxServices.checkExposedConsoleRequiresTls,
  auxServices.checkAuxServicePorts,
  auxServices.checkPrometheusDurations,
  auxServices.checkAlertmanagerHasReceiver,
  auxServices.checkAddOnsRequirePrometheus,
  auxServices.checkAlertThresholds,
];

/**
 * Runs the cross-field validation rules on a resolved topology and adds their errors and advice to
 * `problems`.
 */
export function checkTopologyRules(resolved: ResolvedTopology, problems: ConfigProblemCollector): void {
  const getSourceKey = (key: string) => {
    const origin = resolved.origins.get(key);
    return origin?.from === "file" ? origin.key : key;
  };
  const runRule = (rule: ValidationRule) =>
    rule(resolved.topology, { problems, oncePerKey: createOncePerKeyReporter(problems), getSourceKey });
  runRule(hosts.checkHostNames);
  // The other rules would report every conflict between two nodes with the same name.
  if (resolved.topology.hosts.length === 0 || !problems.hasError("hosts")) RULES.forEach(runRule);
}

function checkRuntimeRules(topology: Topology, context: ValidationRuleContext): void {
  for (const rule of RUNTIME_RULES[topology.runtime]) rule(topology, context);
}

function createOncePerKeyReporter(problems: ConfigProblemCollector): ValidationRuleContext["oncePerKey"] {
  // Advice about one node must not hide an error about another.
  const reported = { error: new Set<string | null>(), info: new Set<string | null>() };
  const reportOnce =
    (level: "error" | "info"): ConfigProblemCollector["error"] =>
    (key, message, details) => {
      if (!reported[level].has(key)) problems[level](key, message, details);
      reported[level].add(key);
    };
  return { error: reportOnce("error"), info: reportOnce("info") };
}
