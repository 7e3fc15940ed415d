import {
  advise,
  APPLY_CONFIG,
  CONFIG_FILE,
  listAdvice,
  setting,
  START_PROCESSES,
  toSuggestedAction,
  vedette,
  type Advice,
  type SuggestedAction,
} from "../../../base/remedy.ts";
import {
  getMaxMemory,
  listAllNodes,
  getSentinelMajority,
  type ClusterNode,
  type Topology,
  type RuntimeKind,
} from "../../../config/topology.ts";
import type { JsonHeader } from "../../../base/json-header.ts";
import { getRunbookBaseUrl } from "../../../render/monitoring/prometheus-config.ts";
import { isRemoteUrl } from "../../../config/names-and-addresses.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";
import { listAlertChannels } from "../../../config/settings/monitoring-settings.ts";
import type { NodeAuthExposure } from "../../../cluster/status/diagnostic-data.ts";
import { adaptActions } from "../../../cluster/advice/adapt-remedy.ts";
import { describeSimultaneousReboots, STAGGER_REBOOTS } from "../../../cluster/advice/automatic-reboots.ts";
import { formatHostNames } from "../../../cluster/status/host-status.ts";
import { formatList } from "../../../cluster/cluster-view.ts";
import { getExpectations, listExpectedNodes } from "../../../cluster/expectations.ts";
import { formatTimeAgo, formatCoarseDuration, isRecent } from "./relative-time.ts";
import { diagnoseServerVersions } from "./doctor-version-checks.ts";
import { listCriticalFailureDomains } from "../../../config/rules/zone-rules.ts";
import { getServerDir } from "../../../config/server-user.ts";
import { fail, pass, type ChecklistInputs, type ChecklistResult } from "./checklist-result.ts";
import {
  checkBackupEncryption,
  checkBackupStore,
  checkHeartbeat,
  checkRestoreTested,
  RUNS_PROMETHEUS,
} from "./checklist-recovery-checks.ts";

/**
 * One item of the production checklist. `title` is a topic, not a statement, because it is shown for failed items
 * too.
 */
export interface ProductionChecklistItem extends SuggestedAction {
  /** A stable identifier for scripts. */
  item: string;
  title: string;
  /** An `unverified` item must be checked manually. */
  result: ChecklistResult["result"];
  observed: string;
}

/** The maximum age of a failover test (ms). An older test says little about the current deployment. */
const MAX_FAILOVER_TEST_AGE_MS = 90 * 86_400_000;

/**
 * Evaluates the production checklist: general high availability practices and the requirements of Sentinel,
 * as far as they can be verified from this host.
 */
export function evaluateProductionChecklist(inputs: ChecklistInputs): ProductionChecklistItem[] {
  const isNoNodeReachable = inputs.diagnostics.nodes.length === 0;
  const noMaster = getExpectations(inputs.snapshot).reasons.master;
  const items = CHECKLIST.map(([item, title, check]) => {
    const { action, ...outcome }: ChecklistResult =
      noMaster !== undefined && ITEMS_REQUIRING_MASTER.has(item)
        ? { result: "unverified", observed: noMaster, action: "check this item after a promotion" }
        : isNoNodeReachable && ITEMS_REQUIRING_NODES.has(item)
          ? NO_NODE_REACHABLE
          : check(inputs);
    return { item, title, ...outcome, ...toSuggestedAction(action) };
  });
  return adaptActions(inputs.topology, items);
}

/** The checklist items that cannot be evaluated unless a data node replies. */
const ITEMS_REQUIRING_NODES: ReadonlySet<string> = new Set([
  "limits",
  "pooling",
  "writes",
  "memory",
  "versions",
]);
const NO_NODE_REACHABLE: ChecklistResult = {
  result: "unverified",
  observed: "no node is responding",
  action: START_PROCESSES,
};

/** The checklist items that a cluster without a master cannot meet. */
const ITEMS_REQUIRING_MASTER: ReadonlySet<string> = new Set(["backups", "failover-tested", "restore-tested"]);

const CHECKLIST: readonly (readonly [
  item: string,
  title: string,
  check: (inputs: ChecklistInputs) => ChecklistResult,
])[] = [
  ["authentication", "Authentication", checkAuthentication],
  ["encryption", "TLS encryption", checkEncryption],
  ["server-user", "Unprivileged user", checkServerUser],
  ["versions", "Security fixes", checkSecurityFixes],
  ["alerts", "Alert delivery", checkAlerting],
  ["heartbeat", "Alert heartbeat", checkHeartbeat],
  ["backups", "Backup schedule", checkBackupSchedule],
  ["backup-store", "Backup location", checkBackupStore],
  ["backup-encryption", "Backup encryption", checkBackupEncryption],
  ["failover-tested", "Failover test", checkFailoverTested],
  ["runbooks", "Incident runbooks", checkRunbooks],
  ["limits", "Resource limits", checkResourceLimits],
  ["logs", "Log collection", checkLogCollection],
  ["pooling", "Connection pooling", checkConnectionPooling],
  ["restore-tested", "Restore test", checkRestoreTested],
  ["machines", "Host redundancy", checkHostRedundancy],
  ["writes", "Write durability", checkWriteDurability],
  ["memory", "Eviction policy", checkEvictionPolicy],
];

const RESTART_ALL = advise`run ${vedette`restart --all-at-once`}`;

/** How each runtime applies a change of authentication or TLS. */
const APPLY_SECURITY: Record<RuntimeKind, Advice> = {
  local: RESTART_ALL,
  docker: RESTART_ALL,
  hosts: RESTART_ALL,
  kubernetes: advise`run ${vedette`down`} and ${APPLY_CONFIG}`,
};

function getSecurityDriftAdvice({ runtime }: Topology): Advice {
  return advise`${APPLY_SECURITY[runtime]} to apply ${CONFIG_FILE}; run ${vedette`doctor`} to find nodes that differ from it`;
}

/**
 * Fails a security check if any node did not reply, because that node could not be verified. Returns null if
 * all replied.
 */
function failIfUnanswered({
  topology,
  snapshot,
  diagnostics: { access },
}: ChecklistInputs): ChecklistResult | null {
  const unanswered = listExpectedNodes(topology, snapshot)
    .map(({ id }) => id)
    .filter((id) => !access.nodes.some(({ node }) => node === id));
  if (unanswered.length === 0) return null;
  return fail(
    `cannot verify: ${formatList(unanswered)} did not respond`,
    advise`run ${vedette`status`}, then ${START_PROCESSES}`,
  );
}

/** Lists the nodes by name, or returns `all nodes` if every node is included. */
function describeNodes(nodes: readonly NodeAuthExposure[], topology: Topology): string {
  return nodes.length === listAllNodes(topology).length
    ? "all nodes"
    : formatList(nodes.map(({ node }) => node));
}

function checkAuthentication(inputs: ChecklistInputs): ChecklistResult {
  const { topology, diagnostics } = inputs;
  const action =
    topology.security.auth === "acl"
      ? getSecurityDriftAdvice(topology)
      : advise`set ${setting("security.auth", "acl")} in ${CONFIG_FILE}, then ${APPLY_SECURITY[topology.runtime]}; clients then need a user and a password`;
  const { nodes } = diagnostics.access;
  const passwordless = nodes.filter(({ enabledUsers }) =>
    enabledUsers.some(({ needsPassword }) => !needsPassword),
  );
  if (passwordless.length > 0)
    return fail(`passwordless access is allowed on ${describeNodes(passwordless, topology)}`, action);
  const withDefaultUser = nodes.filter(({ enabledUsers }) =>
    enabledUsers.some(({ name }) => name === "default"),
  );
  if (withDefaultUser.length > 0)
    return fail(`the shared default user is enabled on ${describeNodes(withDefaultUser, topology)}`, action);
  return failIfUnanswered(inputs) ?? pass("every node and Sentinel requires an ACL user with a password");
}

function checkEncryption(inputs: ChecklistInputs): ChecklistResult {
  const { topology, diagnostics } = inputs;
  const plaintext = diagnostics.access.nodes.filter(({ acceptsPlaintext }) => acceptsPlaintext);
  if (plaintext.length > 0)
    return fail(
      `plaintext is accepted on ${describeNodes(plaintext, topology)}`,
      topology.security.tls === null
        ? advise`set ${setting("security.tls", "on")} in ${CONFIG_FILE}, then ${APPLY_SECURITY[topology.runtime]}; clients must then use TLS`
        : getSecurityDriftAdvice(topology),
    );
  if (diagnostics.access.proxyAcceptsPlaintext)
    return fail("the proxy accepts plaintext", getSecurityDriftAdvice(topology));
  return failIfUnanswered(inputs) ?? pass("nodes and Sentinels use TLS");
}

function checkServerUser({ topology, diagnostics }: ChecklistInputs): ChecklistResult {
  if (!diagnostics.areNodesRunAsRoot) return pass("Redis and Sentinel do not run as root");
  if (RUNTIME_TRAITS[topology.runtime].usesImages)
    return fail(
      "Redis and Sentinel run as root",
      "set the Helm value podSecurityContext.runAsUser to an unprivileged user",
    );
  return fail(
    "the supervisor and the nodes' scripts run as root, and handle files that the servers can change",
    advise`run ${vedette`down`}, give the cluster's directories to an unprivileged user with chown -R, and run ${vedette`up`}`,
  );
}

function checkSecurityFixes(inputs: ChecklistInputs): ChecklistResult {
  const results = diagnoseServerVersions(inputs);
  const outdated = results.find(({ code }) => code === "VERSION_OUTDATED");
  if (outdated !== undefined) return fail(outdated.message, outdated.remedy);
  const [unverified] = results;
  return unverified === undefined
    ? pass("every reachable server has at least the minimum version of its release line")
    : { result: "unverified", observed: unverified.message, action: unverified.remedy };
}

function checkAlerting({ topology, snapshot }: ChecklistInputs): ChecklistResult {
  const { monitoring } = topology;
  const isRunning = (kind: string) =>
    snapshot.auxServices.some((each) => each.kind === kind && each.state === "running");
  if (monitoring?.prometheus === null && RUNTIME_TRAITS[topology.runtime].hasServicesPerHost)
    return {
      result: "unverified",
      observed: "the hosts run exporters, but Vedette does not run Prometheus",
      action:
        "check that your Prometheus scrapes every host and loads the alert rules (docs/guides/hosts.md)",
    };
  if (monitoring !== null && !RUNS_PROMETHEUS[topology.runtime])
    return {
      result: "unverified",
      observed: "Vedette does not run Prometheus or Alertmanager on Kubernetes",
      action:
        "check that your Prometheus scrapes the pods and loads the alert rules, and that your Alertmanager delivers them (docs/guides/kubernetes.md)",
    };
  if (monitoring === null || !isRunning("prometheus"))
    return fail(
      "Prometheus is not monitoring the cluster",
      advise`set ${setting("monitoring", "on")} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
    );
  const { alertmanager } = monitoring;
  if (alertmanager === null || listAlertChannels(alertmanager).length === 0)
    return fail(
      "alerts fire in Prometheus, but no notifications are sent",
      advise`configure webhook, email or slack under ${setting("monitoring.alertmanager")}`,
    );
  return isRunning("alertmanager")
    ? pass("Alertmanager is running and has a receiver")
    : fail("Alertmanager is not running", START_PROCESSES);
}

function checkBackupSchedule({
  topology,
  diagnostics: { backups, collectedAt },
}: ChecklistInputs): ChecklistResult {
  if (topology.backup.schedule === null)
    return fail(
      "no backup schedule is configured",
      advise`set ${setting("backup.schedule", '"0 2 * * *"')} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
    );
  if ("error" in backups) return fail(`cannot list the backups: ${backups.error}`, vedette`backup list`);
  const { newestVerified, expectedIntervalMs } = backups;
  if (newestVerified === null) return fail("no backup has been verified", vedette`backup`);
  if (expectedIntervalMs !== null && collectedAt - newestVerified.time > 2 * expectedIntervalMs)
    return fail(
      `the newest verified backup was created ${formatTimeAgo(newestVerified.time, collectedAt)}`,
      advise`check ${vedette`logs supervisor`}, then run ${vedette`backup`}`,
    );
  return pass(
    `every ${formatCoarseDuration(expectedIntervalMs ?? 0)}; the newest verified backup was created ${formatTimeAgo(newestVerified.time, collectedAt)}`,
  );
}

function checkFailoverTested({
  lastFailoverTest,
  diagnostics: { collectedAt },
}: ChecklistInputs): ChecklistResult {
  const action = advise`${vedette`test-failover`}, or ${vedette`drill all --sandbox`}`;
  if (lastFailoverTest === null) return fail("no successful test in the history", action);
  const observed = `last passed ${formatTimeAgo(lastFailoverTest, collectedAt)}`;
  return isRecent(lastFailoverTest, MAX_FAILOVER_TEST_AGE_MS, collectedAt)
    ? pass(observed)
    : fail(observed, action);
}

function checkRunbooks({ topology }: ChecklistInputs): ChecklistResult {
  const { monitoring } = topology;
  if (monitoring === null)
    return fail(
      "there are no alerts that link to runbooks",
      advise`set ${setting("monitoring", "on")} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
    );
  const baseUrl = getRunbookBaseUrl(monitoring);
  const action = advise`publish docs/, and set ${setting("monitoring.runbooks")} to the URL of its runbooks/`;
  if (baseUrl === null) return fail("the alerts do not link to runbooks", action);
  if (!isRemoteUrl(baseUrl))
    return fail(`the alerts link to ${baseUrl}, which other machines cannot open`, action);
  return pass(`each alert links to its runbook under ${baseUrl}`);
}

/** Whether the checklist requires memory and CPU limits for the containers. */
const REQUIRES_CONTAINER_LIMITS: Record<RuntimeKind, boolean> = {
  local: false,
  docker: true,
  kubernetes: false,
  hosts: false,
};

function checkResourceLimits({ topology, diagnostics }: ChecklistInputs): ChecklistResult {
  const unlimited = diagnostics.nodes
    .filter(({ settings }) => settings["maxmemory"] === "0")
    .map(({ node }) => node);
  if (unlimited.length > 0)
    return fail(
      `no memory limit is set on ${unlimited.join(", ")}`,
      advise`set maxmemory under ${setting("redis.config")} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
    );
  const { resources, runtime } = topology;
  if (!REQUIRES_CONTAINER_LIMITS[runtime]) return pass("maxmemory is set");
  // The default memory limit is derived from the configured maxmemory.
  const hasMemoryLimit =
    resources.memoryBytes !== null || topology.redis.nodes.every((node) => getMaxMemory(node) > 0);
  const missing = [
    ...(hasMemoryLimit ? [] : [{ name: "memory", key: setting("resources.memory") }]),
    ...(resources.cpus !== null ? [] : [{ name: "CPU", key: setting("resources.cpus") }]),
  ];
  if (missing.length > 0)
    return fail(
      `maxmemory is set, but containers have no ${missing.map(({ name }) => name).join(" or ")} limit`,
      advise`set ${listAdvice(missing.map(({ key }) => key))} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
    );
  return pass("maxmemory and the containers' memory and CPU limits are set");
}

function checkLogCollection({ topology }: ChecklistInputs): ChecklistResult {
  const logFiles = `the files in ${topology.logs.dir ?? `${getServerDir(topology)}/log`}`;
  const onThisHost = "logs are rotated and stored on this host";
  const byRuntime: Record<RuntimeKind, [observed: string, location: string]> = {
    local: [onThisHost, logFiles],
    docker: [onThisHost, "the containers' logs"],
    kubernetes: [
      "the kubelet rotates the pods' logs, and deletes them with the pod",
      "the logs of the cluster's pods",
    ],
    hosts: ["logs are rotated and stored on each host", `the journal or ${logFiles} on every host`],
  };
  const [observed, location] = byRuntime[topology.runtime];
  return { result: "unverified", observed, action: `configure your log collector to read ${location}` };
}

function checkConnectionPooling({ diagnostics }: ChecklistInputs): ChecklistResult {
  const rates = diagnostics.nodes.map(({ rates: nodeRates }) => nodeRates?.connections ?? 0);
  const maxRate = Math.round(Math.max(0, ...rates));
  const observed = `at most ${maxRate} new connections per second in a 1 s sample`;
  return maxRate < 20
    ? pass(observed)
    : fail(
        observed,
        advise`use a persistent connection or a connection pool in the client; see ${vedette`connect-info`}`,
      );
}

function checkHostRedundancy(inputs: ChecklistInputs): ChecklistResult {
  switch (inputs.topology.runtime) {
    case "local":
    case "docker":
      return fail(
        "all nodes are on this host",
        advise`run replicas and Sentinels on at least three hosts (${setting("runtime", "hosts")} or kubernetes); until then, store backups on another host (${setting("backup.s3")})`,
      );
    case "hosts":
      return checkFailureDomains(inputs);
    case "kubernetes":
      return checkPodPlacement(inputs);
  }
}

function checkPodPlacement({ topology, snapshot }: ChecklistInputs): ChecklistResult {
  const getHost = ({ id }: ClusterNode) => snapshot.hostByNode?.get(id);
  const hosts = new Set(listAllNodes(topology).flatMap((node) => getHost(node) ?? []));
  const countOnOtherHosts = (host: string, nodes: readonly ClusterNode[]) =>
    nodes.filter((node) => (getHost(node) ?? host) !== host).length;
  const criticalHost = [...hosts].find(
    (host) =>
      countOnOtherHosts(host, topology.redis.nodes) === 0 ||
      countOnOtherHosts(host, topology.sentinel.nodes) < getSentinelMajority(topology),
  );
  return hosts.size > 0 && criticalHost === undefined
    ? pass(`Redis nodes and Sentinels run on ${hosts.size} Kubernetes nodes`)
    : fail(
        `losing ${criticalHost ?? "one Kubernetes node"} would leave no data node or no Sentinel majority`,
        advise`use at least three Kubernetes nodes; run ${vedette`status`} to see which pods to move`,
      );
}

function checkFailureDomains({ topology, diagnostics: { hosts = [] } }: ChecklistInputs): ChecklistResult {
  const [critical] = listCriticalFailureDomains(topology);
  if (critical !== undefined)
    return fail(
      critical,
      advise`add hosts in other zones to ${CONFIG_FILE}, one at a time, and run ${APPLY_CONFIG}`,
    );
  const risks = describeSimultaneousReboots(hosts.map((facts) => ({ name: facts.name, facts })));
  const unknown = topology.hosts
    .map(({ name }) => name)
    .filter((name) => hosts.find((each) => each.name === name)?.automaticRebootTime === undefined);
  if (unknown.length > 0)
    risks.push(`cannot tell whether unattended-upgrades reboots ${formatHostNames(unknown)}`);
  if (risks.length > 0) return { result: "unverified", observed: risks.join("; "), action: STAGGER_REBOOTS };
  const domain = topology.hosts.some(({ zone }) => zone !== null) ? "zone" : "host";
  return pass(`the cluster survives the loss of any one ${domain}`);
}

function checkWriteDurability({ topology, diagnostics }: ChecklistInputs): ChecklistResult {
  const isConfigured = topology.redis.nodes.every(({ minReplicas }) => minReplicas.toWrite > 0);
  if (
    isConfigured &&
    diagnostics.nodes.every(({ settings }) => Number(settings["min-replicas-to-write"]) > 0)
  )
    return pass("min-replicas-to-write is set, so a master without replicas does not accept writes");
  return fail(
    `an isolated master keeps accepting writes${RUNTIME_TRAITS[topology.runtime].fencesIsolatedMaster ? " for a few seconds" : ""}`,
    advise`set ${setting("durability", "fenced")} (or confirmed) in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
  );
}

function checkEvictionPolicy({ diagnostics }: ChecklistInputs): ChecklistResult {
  const policies = new Set(
    diagnostics.nodes.map(({ settings }) => settings["maxmemory-policy"] ?? "unknown"),
  );
  const observed = `maxmemory-policy ${[...policies].join(", ") || "unknown"}`;
  const keepsPersistentKeys = [...policies].every(
    (policy) => policy === "noeviction" || policy.startsWith("volatile-"),
  );
  return keepsPersistentKeys && policies.size > 0
    ? pass(observed)
    : fail(
        observed,
        advise`set ${setting("profile", "store")} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}; for a cache, no change is needed`,
      );
}

/** Returns true if no checklist item failed. Items that could not be verified do not count as failures. */
export function isProductionReady(items: readonly ProductionChecklistItem[]): boolean {
  return items.every(({ result }) => result !== "fail");
}

/** The output of `vedette doctor --production --json`. */
export interface ProductionChecklistJson extends JsonHeader {
  /** No item failed. Otherwise, the exit code is 1. */
  ready: boolean;
  /** An item's `action` says how to fix or check it, and is empty if the item passed. */
  items: readonly ProductionChecklistItem[];
}

/** Converts the production checklist to its `--json` output. */
export function toProductionChecklistJson(
  cluster: string,
  items: readonly ProductionChecklistItem[],
): ProductionChecklistJson {
  return { schema: 1, cluster, ready: isProductionReady(items), items };
}
