import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Step } from "../../engine/steps.ts";
import type { Topology } from "../../config/topology.ts";
import { describeSecretSource, getTlsFiles } from "../../config/settings/security-settings.ts";
import { renderAuxServiceUrls, type MonitoringPasswordFiles } from "../../terminal/render-aux-services.ts";
import type { Colors } from "../../terminal/colors.ts";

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
    via: "make" | "vedette";
    passwords?: MonitoringPasswordFiles;
  },
): string {
  const { steps, ms, colors, via } = options;
  const headline = `${colors.bold(topology.name)} is up after ${(ms / 1000).toFixed(1)} s`;
  if (!needsFullSummary(topology, steps))
    return `${headline}${steps.some(isChangeStep) ? "" : ": no nodes needed to be started or changed"}\n`;
  const formatSuggestion = (command: string, description: string) =>
    `  ${`${via} ${command}`.padEnd(24)}  ${description}`;
  const master = snapshot.nodes.find((server) => server.node === snapshot.master?.node);
  const replicas = snapshot.nodes.filter((server) => server.node !== master?.node);
  const formatAddress = (server: { node: string; host: string; port: number }) =>
    `${server.node.padEnd(17)} ${server.host}:${server.port}`;
  const serviceUrls = renderAuxServiceUrls(snapshot, options.passwords ?? {});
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
    `  state directory: ${topology.stateDir}`,
    ...renderAccessSettings(topology),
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
 * started, or the access settings were migrated.
 */
function needsFullSummary({ redis }: Topology, steps: readonly Step[]): boolean {
  const started = new Set(steps.flatMap((step) => (step.do === "start" ? [step.node] : [])));
  return (
    redis.nodes.every(({ id }) => started.has(id)) ||
    steps.some((step) => step.do === "start-aux-service" || step.do === "migrate-access")
  );
}

function isChangeStep({ do: kind }: Step): boolean {
  return ["start", "stop", "reconfigure", "reload-aux-service"].includes(kind);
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
