import { UsageError, VedetteError } from "../../base/errors.ts";
import { advise, joinAdvice } from "../../base/remedy.ts";
import { describeConfigProblem, type ConfigProblem } from "../../config/config-problems.ts";
import { getHostUnitName } from "../../config/settings/host-settings.ts";
import type { Topology } from "../../config/topology.ts";
import { getHostConfigPath } from "../../render/systemd/host-layout.ts";
import type { HostFile } from "../../render/systemd/host-units.ts";
import { withClusterLease } from "./host-locks.ts";
import { changeHost, formatCall, formatFileWrite, runHostScript, runOnAllHosts } from "./host-script.ts";
import { changesClusterFiles, listUnitNames, renderHostFiles, type HostPlan } from "./plan-deployment.ts";
import type { PlannedHost, Preflight } from "./preflight.ts";
import { installBuild } from "./vedette-build.ts";
import { listClusterMembers } from "./plan-membership.ts";
import { parseErrorDocument } from "../../base/reported-error.ts";
import { SERVER_USER } from "../../config/server-user.ts";

type Report = (line: string) => void;

/** Describes the changes that `installSoftware` makes in addition to the plan on a host without the cluster. */
export const FIRST_DEPLOYMENT_CHANGES = [
  "create the user vedette, if it does not exist",
  "create the user vedette-server, if it does not exist",
  "set vm.overcommit_memory to 1, if it is 0 and the host is not a container",
];

/** Installs the user, the packages and Vedette on all hosts. Does not affect a running cluster. */
export async function installSoftware({ hosts, localPackage }: Preflight, report: Report): Promise<void> {
  await runOnAllHosts(hosts, async ({ name, session, plan, build, deployed }) => {
    const packages = plan.packages.map((each) => each.name);
    const lines = [
      ...(deployed === null ? ["create_users", "allow_overcommit"] : []),
      ...(plan.maskedUnits.length > 0 ? [formatCall("mask_units", ...plan.maskedUnits)] : []),
      ...(packages.length > 0 ? [formatCall("install_packages", ...packages)] : []),
    ];
    if (packages.length > 0) report(`${name}: installing ${packages.join(", ")}`);
    if (lines.length > 0) await changeHost(session, "installing packages", lines);
    if (!plan.needsBuild) return;
    report(`${name}: installing Vedette ${build.name}`);
    await installBuild(session, localPackage, build);
  }).catch(throwWithResumeAdvice);
}

/**
 * Tests a changed configuration with the Redis of one host, in a temporary directory. A running cluster then never
 * gets files that its own commands would reject.
 *
 * @throws {UsageError} with the problems that `vedette validate` reports
 */
export async function validateOnHost({ hosts, deployment }: Preflight): Promise<void> {
  const { name: cluster } = deployment.topology;
  const [configDir, stagingDir] = [getHostConfigPath(cluster), `/run/vedette-${cluster}.staging`];
  const isConfigFile = ({ path }: HostFile) => path.startsWith(`${configDir}/`);
  const host = hosts.find(({ deployed, plan }) => deployed !== null && plan.writtenFiles.some(isConfigFile));
  if (host === undefined) return;
  const stage = (text: string) => text.replaceAll(`${configDir}/`, `${stagingDir}/`);
  const configText = stage(deployment.configText);
  const { files } = renderHostFiles({ ...deployment, configText }, host.name, host.plan.build);
  const output = await runHostScript(host.session, "testing the configuration", [
    ...files.filter(isConfigFile).map((file) => formatFileWrite({ ...file, path: stage(file.path) })),
    formatCall("validate_config", stagingDir, host.plan.build),
  ]);
  const document = output.slice(output.indexOf("{"));
  const failure = parseErrorDocument(document, ` (on host ${host.name})`);
  if (failure !== null) throw failure;
  const { problems } = JSON.parse(document) as { problems: ConfigProblem[] };
  // The positions refer to the host's copy of the file.
  const errors = problems
    .filter(({ level }) => level === "error")
    .map((problem) => advise`\n  ${describeConfigProblem({ ...problem, file: "vedette.yaml", line: null })}`);
  if (errors.length > 0)
    throw new UsageError(
      advise`host ${host.name} rejects the configuration, which was not deployed${joinAdvice(errors)}`,
      { code: "INVALID_CONFIG" },
    );
}

/** Writes the cluster's files, starts its units and restarts outdated agents. Never restarts a node. */
export async function deployFiles(
  { hosts, deployment: { topology } }: Preflight,
  report: Report,
): Promise<void> {
  const outdated = hosts.filter(({ plan }) => changesClusterFiles(plan));
  if (outdated.length === 0) return;
  const deploy = ({ name, session, plan }: PlannedHost) => {
    report(`${name}: deploying the configuration and the units`);
    return changeHost(session, "deploying the configuration", listDeployCalls(topology, plan));
  };
  // The members go first, so that an interrupted run can still tell a new machine from the one that it replaces.
  const members = listClusterMembers(hosts);
  const groups = [
    outdated.filter((host) => members.includes(host)),
    outdated.filter((host) => !members.includes(host)),
  ];
  await withClusterLease(topology.name, hosts, async () => {
    // Deploy concurrently: while the agent keys differ, the lease cannot be renewed.
    for (const group of groups) await runOnAllHosts(group, deploy).catch(throwWithResumeAdvice);
  });
}

function listDeployCalls({ name, agentPort, proxy }: Topology, plan: HostPlan): string[] {
  const agentUnit = getHostUnitName(name, "agent");
  const keepalivedUnit = getHostUnitName(name, "keepalived");
  const isKeepalivedRunning = proxy?.virtualIp != null && !plan.startedUnits.includes(keepalivedUnit);
  const changedUnits = listUnitNames(plan.writtenFiles.map(({ path }) => path));
  return [
    formatCall("require_build", plan.build),
    ...plan.directories.map(({ kind, path, owner }) =>
      formatCall("create_directory", path, owner, ...(kind === "launch" ? [SERVER_USER] : [])),
    ),
    ...plan.writtenFiles.map(formatFileWrite),
    formatCall("rm", "-f", ...plan.deletedFiles),
    formatCall("start_units", name, ...plan.startedUnits),
    formatCall("restart_idle_units", ...changedUnits.filter((unit) => !plan.startedUnits.includes(unit))),
    // Unlike a restart, a reload leaves the virtual IP where it is.
    ...(isKeepalivedRunning ? [formatCall("systemctl reload", keepalivedUnit)] : []),
    // Restart the agent last: its deployment ID tells the next run that everything before has been done.
    ...(plan.needsAgentRestart
      ? [formatCall("systemctl", "restart", getHostUnitName(name, "server-agent"), agentUnit)]
      : []),
    formatCall("await_agent", agentUnit, agentPort),
  ];
}

/** Removes the units and builds that are no longer used. Call it after the cluster has applied the deployment. */
export async function removeLeftovers({ hosts }: Preflight): Promise<void> {
  const hasLeftovers = ({ plan, facts }: PlannedHost) =>
    plan.obsoleteUnits.length > 0 || facts.builds.some((build) => build !== plan.build);
  await runOnAllHosts(hosts.filter(hasLeftovers), ({ session, plan }) =>
    changeHost(session, "removing unused units and builds", [
      ...(plan.obsoleteUnits.length > 0 ? [formatCall("remove_units", ...plan.obsoleteUnits)] : []),
      "prune_builds",
    ]),
  );
}

function throwWithResumeAdvice(error: unknown): never {
  if (!(error instanceof VedetteError)) throw error;
  throw new VedetteError(error.message, {
    cause: error.cause,
    next: advise`${error.remedy ?? "correct the problem"}, then run the command again; it continues where it stopped`,
  });
}
