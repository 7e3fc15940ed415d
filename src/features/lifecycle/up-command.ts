import { totalmem } from "node:os";
import { formatAdvice, getProgramName } from "../../base/program-name.ts";
import { advise, setting, vedette } from "../../base/remedy.ts";
import { formatBytes } from "../../base/units.ts";
import { canEvictKeys, getMemorySettings } from "../../cluster/resources/eviction.ts";
import { findConfiguredMemoryShortage } from "../../cluster/resources/host-memory.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { describeSecretSource, getTlsFiles } from "../../config/settings/security-settings.ts";
import type { Topology } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import type { Step } from "../../engine/steps.ts";
import {
  getAlertmanagerPasswordFile,
  selectGrafanaPasswordFile,
} from "../../runtimes/control-plane/secrets/aux-service-secrets.ts";
import { usesExpiringS3Credentials } from "../../runtimes/shared/os/child-environment.ts";
import type { Colors } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openContextForPlan, withGeneratedSecrets } from "../../terminal/open-context.ts";
import {
  type MonitoringPasswordFiles,
  renderAuxServiceUrls,
  renderHostsServiceUrls,
} from "../../terminal/render-aux-services.ts";
import { renderPlanSteps } from "../../terminal/render-steps.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import { upOperation } from "./up.ts";
import { getRiskConsent } from "./eviction-check.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";

/** The operation that `up` runs for a cluster, and the summary if it is not the usual one. */
export interface UpVariant {
  operation: typeof upOperation;
  render?: (snapshot: Snapshot) => string;
}

/**
 * Implements `vedette up`: starts the cluster, or its missing parts, and applies configuration changes.
 * @param installSecrets see `withGeneratedSecrets`
 */
export async function runUpCommand(
  invocation: Invocation,
  installSecrets?: () => Promise<void>,
  selectVariant: (ctx: Context) => Promise<UpVariant> = async () => ({ operation: upOperation }),
): Promise<number> {
  const { io, options } = invocation;
  const warn = (line: string) => io.log(line);
  const ctx = await openContextForPlan(io, options, warn);
  const force = options.forceMaster ?? null;
  const consent = getRiskConsent(invocation);
  const request = { force, supervisor: options.supervisor !== false, consent };
  if (!options.dryRun && request.supervisor && usesExpiringS3Credentials(ctx.topology, process.env))
    io.log(
      `the temporary AWS credentials (AWS_SESSION_TOKEN) expire within hours, after which every scheduled backup will fail; run ${formatAdvice(vedette`up`)} with long-lived credentials, such as those of a dedicated backup user, or use the host's IAM role`,
    );
  // On Linux hosts, the workstation has checked every host. On Kubernetes, the scheduler checks the pods' requests.
  const shortage = RUNTIME_TRAITS[ctx.topology.runtime].spansHosts
    ? null
    : findConfiguredMemoryShortage(ctx.topology.redis.nodes, totalmem());
  if (shortage !== null) warn(`warning: ${shortage.message}; ${formatAdvice(shortage.advice)}`);
  const variant = await selectVariant(ctx);
  const operation = withGeneratedSecrets(invocation, variant.operation, installSecrets);
  return runOperationInCli(invocation, ctx, operation, request, {
    plan: ({ steps, warning }, colors) =>
      renderPlanSteps("up", steps, colors) + (warning === undefined ? "" : `warning: ${warning}\n`),
    result: ({ steps, ms, snapshot }, colors) =>
      variant.render?.(snapshot) ??
      renderUpSummary(ctx.topology, snapshot, {
        steps,
        ms,
        colors,
        program: getProgramName(),
        passwords: getPasswordFiles(ctx.topology),
      }),
  });
}

function getPasswordFiles(topology: Topology): MonitoringPasswordFiles {
  const { monitoring, stateDir } = topology;
  const { grafana = null, alertmanager = null } = monitoring ?? {};
  return {
    ...(grafana !== null && { grafana: selectGrafanaPasswordFile(topology) }),
    ...(alertmanager !== null && { alertmanager: getAlertmanagerPasswordFile(stateDir) }),
  };
}

/**
 * Renders the summary of `vedette up`: each node's role and address, and suggested next commands. If the
 * cluster was already running, renders only one line, because the progress output has shown what changed.
 */
export function renderUpSummary(
  topology: Topology,
  snapshot: Snapshot,
  options: {
    steps: readonly Step[];
    ms: number;
    colors: Colors;
    program: string;
    passwords?: MonitoringPasswordFiles;
  },
): string {
  const { steps, ms, colors, program } = options;
  const headline = `${colors.bold(topology.name)} is up after ${(ms / 1000).toFixed(1)} s`;
  if (!needsFullSummary(topology, steps))
    return `${headline}${steps.some(isChangeStep) ? "" : ": no nodes needed to be started or changed"}\n`;
  const formatSuggestion = (command: string, description: string) =>
    `  ${program} ${command.padEnd(16)}  ${description}`;
  const master = snapshot.nodes.find((server) => server.node === snapshot.master?.node);
  const replicas = snapshot.nodes.filter((server) => server.node !== master?.node);
  const nameWidth = Math.max(17, ...snapshot.sentinels.map(({ node }) => node.length));
  const formatAddress = (server: { node: string; host: string; port: number }) =>
    `${server.node.padEnd(nameWidth)} ${server.host}:${server.port}`;
  const { deploysOverSsh, replicatesState } = RUNTIME_TRAITS[topology.runtime];
  const serviceUrls = [
    ...renderHostsServiceUrls(topology),
    ...renderAuxServiceUrls(snapshot, options.passwords ?? {}),
  ];
  const getTreeBranch = (i: number, count: number) => (i === count - 1 ? "└─" : "├─");
  return [
    "",
    headline,
    "",
    ...(master ? [`  ${colors.green("master")}      ${formatAddress(master)}`] : []),
    ...replicas.map(
      (server, i) => `  ${getTreeBranch(i, replicas.length)} replica  ${formatAddress(server)}`,
    ),
    "",
    ...snapshot.sentinels.map((server) => `  ${colors.cyan("sentinel")}    ${formatAddress(server)}`),
    "",
    ...(serviceUrls.length > 0 ? [...serviceUrls, ""] : []),
    `  state directory${replicatesState ? " on each host" : ""}: ${topology.stateDir}`,
    ...(deploysOverSsh ? renderHostsAccessSettings(topology) : renderAccessSettings(topology)),
    ...describeEvictionSettings(topology).map((line) => `  ${line}`),
    "",
    formatSuggestion("status", "show the cluster status"),
    formatSuggestion("console", "open the live web console"),
    formatSuggestion("connect-master", "open redis-cli on the current master"),
    formatSuggestion("test-failover", "kill the master and watch the failover"),
    "",
  ].join("\n");
}

/**
 * Returns true if the user may not know the addresses yet: all Redis nodes or an auxiliary service were
 * started.
 */
function needsFullSummary({ redis }: Topology, steps: readonly Step[]): boolean {
  const started = new Set(steps.flatMap((step) => (step.do === "start" ? [step.node] : [])));
  return (
    redis.nodes.every(({ id }) => started.has(id)) || steps.some((step) => step.do === "start-aux-service")
  );
}

function isChangeStep({ do: kind }: Step): boolean {
  return ["start", "stop", "reconfigure", "reload-aux-service", "reset-sentinel"].includes(kind);
}

/** Returns one line if a node would evict keys as master, and otherwise none. */
export function describeEvictionSettings({ redis }: Topology): string[] {
  const settings = redis.nodes.map(getMemorySettings).find(canEvictKeys);
  if (settings === undefined) return [];
  const limit = formatBytes(settings.maxMemoryBytes ?? 0);
  return [
    formatAdvice(
      advise`keys are evicted above ${limit} (${settings.evictionPolicy ?? ""}); for job queues or primary data, set ${setting("profile", "store")}`,
    ),
  ];
}

/** Describes the credentials and TLS files that clients need in order to connect. */
function renderAccessSettings({ security: { auth, password, application, tls } }: Topology): string[] {
  const credentials =
    auth === "acl"
      ? `clients authenticate as ${application.name} with the password`
      : "clients authenticate with the password";
  const sourcePrefix = password?.from === "command" ? "printed by this command:" : "in";
  return [
    ...(auth === "off" ? [] : [`  ${credentials} ${sourcePrefix} ${describeSecretSource(password)}`]),
    ...(tls === null
      ? []
      : [`  clients must use TLS and trust the CA certificate ${getTlsFiles(tls, "client").ca}`]),
    ...(tls?.clients === "required"
      ? [`  clients must present the certificate ${getTlsFiles(tls, "client").cert} (with its .key file)`]
      : []),
  ];
}

/** Describes what clients need in order to connect to plain hosts, whose files are not on the user's workstation. */
function renderHostsAccessSettings({ security: { auth, application, tls } }: Topology): string[] {
  const needs = [
    ...(auth === "off" ? [] : [auth === "acl" ? `the password of user ${application.name}` : "the password"]),
    ...(tls === null ? [] : [tls.clients === "required" ? "the TLS certificates" : "the CA certificate"]),
  ];
  if (needs.length === 0) return [];
  return [
    `  clients need ${needs.join(" and ")}; run ${formatAdvice(vedette`connect-info`)} for the download commands`,
  ];
}
