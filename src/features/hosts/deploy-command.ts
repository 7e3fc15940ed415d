import type { JsonHeader } from "../../base/json-header.ts";
import { createRefusalError, UsageError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, CONFIG_FILE, vedette } from "../../base/remedy.ts";
import { APPLY_BY_RESTART_ADVICE } from "../../config/drift-advice.ts";
import { listCriticalFailureDomains } from "../../config/rules/zone-rules.ts";
import { createImpactConfirmationPrompt, type ConfirmationPrompt } from "../../engine/operation.ts";
import { confirmAction, printJson } from "../../terminal/io.ts";
import { parseRestartRequest } from "../lifecycle/restart-command.ts";
import { runOnHost } from "./forward-command.ts";
import { connectToHosts, createHostProblemsError, openHostSessions } from "./host-inspection.ts";
import { assertNoHostBackupsLeftBehind } from "./hosts-site.ts";
import { withProvisioningLock } from "./host-locks.ts";
import {
  compareWithRevision,
  confirmUndoneChanges,
  describeComparison,
  describeUndoneChanges,
  recordRevision,
  type RevisionComparison,
} from "./outdated-config.ts";
import { findDeployedRevision } from "./deployment-revision.ts";
import { describeHostPlan } from "./plan-deployment.ts";
import type { HostProblem } from "./preflight-checks.ts";
import { runPreflight, type Preflight } from "./preflight.ts";
import {
  deployFiles,
  FIRST_DEPLOYMENT_CHANGES,
  installSoftware,
  removeLeftovers,
  validateOnHost,
} from "./provision.ts";
import {
  createS3CredentialsRefusal,
  describeS3CredentialsProblem,
  findNewS3CredentialsProblem,
  isBlockingS3Problem,
  type S3CredentialsProblem,
} from "./s3-credentials-check.ts";
import { getS3CredentialsWarning } from "./setting-changes.ts";
import type { SshSession } from "./ssh-session.ts";
import { filterCurrentState } from "./state-summary.ts";
import {
  confirmHostRemoval,
  lockOutLostHosts,
  planHostRemoval,
  throwIfChangeRefused,
  uninstallRemovedHosts,
} from "./host-removal.ts";
import {
  checkSingleHostChange,
  getExclusionAdvice,
  hasMembershipChange,
  listClusterMembers,
} from "./plan-membership.ts";
import type { ConfigEdit } from "../lifecycle/server-version.ts";
import {
  assertRestartCanDeploy,
  confirmRemotePlan,
  confirmUp,
  describeRemovedHostProtections,
  listDeploymentRisks,
  planOnHost,
  type Confirmation,
} from "./confirm-command.ts";
import { findPreviousDeployment, revertDeployment } from "./revert-deployment.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";
import { listAutomaticRebootWarnings } from "../../cluster/advice/automatic-reboots.ts";
import { findConfiguredMemoryShortage } from "../../cluster/resources/host-memory.ts";
import { readAdditionalPasswords } from "../../runtimes/control-plane/secrets/additional-passwords.ts";
import type { ClusterCredentials } from "../../data/catalog/credentials-format.ts";
import { runUpOnHostWithCredentials } from "./send-credentials.ts";
import { readClusterId } from "./host-state-files.ts";
import { checkStandbyConversion } from "./standby-conversion.ts";
import { checkNewSourceName } from "./standby-source-check.ts";
import { BUILD_FILE, BUILD_FILE_CONTENT, checkDowngrade } from "./deployed-build.ts";
import { getRiskConsent } from "../lifecycle/eviction-check.ts";
import { createReplacementPrompt } from "../standby/plan-standby-up.ts";

/** A command that deploys `vedette.yaml` before it runs on a host. */
export interface DeployingCommand {
  /** The command line for the host. */
  argv: readonly string[];
  /** True for `up`, the only command that adds and removes hosts, evicts keys or lowers the durability. */
  isUp?: boolean;
  /** An edit whose plan the user has confirmed. It is deployed, and saved once the command is about to run. */
  edit?: ConfigEdit;
  /** The saved credentials with which `up` starts the cluster. */
  credentials?: ClusterCredentials;
}

/**
 * Implements `up`, `restart` and `upgrade` on a workstation: checks and provisions the hosts, and then runs the
 * command on one of them. Asks all questions before it changes a host.
 */
export async function runDeployingCommand(
  invocation: WorkstationInvocation,
  command: DeployingCommand,
): Promise<number> {
  const { io, options, topology } = invocation;
  const report = (line: string) => (options.json === true ? undefined : io.log(`  ${line}`));
  readAdditionalPasswords(topology); // throws for an unusable file, which new hosts would report only after their provisioning
  const sessions = openHostSessions(invocation);
  const { connected, problems } = await connectToHosts(sessions);
  if (problems.length > 0 || options.dryRun === true)
    return showPlan(invocation, await requirePreflight(invocation, connected, problems, command), command);
  return withProvisioningLock(topology.name, connected, report, async (assertLocked) => {
    const preflight = await requirePreflight(invocation, connected, [], command);
    if (!(await confirmDowngrade(invocation, preflight))) return 1;
    // This comes next, because the other refusals would explain how to apply an outdated file.
    const comparison = compareWithRevision(preflight, selectsBinaries(invocation));
    describeComparison(comparison).forEach(report);
    if (!(await confirmUndoneChanges(invocation, preflight, comparison))) return 1;
    assertCommandCanApply(invocation, preflight, command);
    const conversion = await findConversionPrompt(invocation, preflight, command);
    if (conversion !== null && options.yes === true) report(`warning: ${conversion.text}`);
    for (const warning of listHostWarnings(preflight)) report(`warning: ${warning}`);
    const removal = await planHostRemoval(invocation, preflight);
    // A host can test the configuration only with this version of Vedette.
    const needsBuild = listClusterMembers(preflight.hosts).some(({ plan }) => plan.needsBuild);
    if (!needsBuild) await validateOnHost(preflight);
    if (conversion !== null && !(await confirmAction(io, options.yes === true, conversion, topology.name)))
      return 1;
    const answers = await confirmCommand(invocation, preflight, command);
    if (typeof answers === "number") return answers;
    if (conversion !== null) answers.push("--replace-data", ...(answers.includes("--yes") ? [] : ["--yes"]));
    if (!(await confirmS3Credentials(invocation, preflight))) return 1;
    if (!(await confirmHostRemoval(invocation, removal))) return 1;
    const session = selectSession(preflight);
    const mustStop = preflight.restartOnlyChanges.length > 0;
    if (mustStop && !(await confirmFullRestart(invocation, preflight))) return 1;
    await installSoftware(preflight, report);
    if (needsBuild) await validateOnHost(preflight);
    assertLocked();
    await uninstallRemovedHosts(preflight, removal, report);
    // The running nodes accept only the deployed addresses and credentials, so stop them before replacing those.
    const downCode = mustStop ? await stopForRestart(invocation, preflight, session) : 0;
    if (downCode !== 0) return downCode;
    await deployFiles(preflight, report);
    assertLocked();
    const argv = await confirmDeployed(invocation, preflight, {
      ...command,
      argv: [...command.argv, ...answers],
    });
    if (typeof argv === "number") return argv;
    command.edit?.write();
    assertLocked();
    await recordRevision(preflight);
    const code = await (command.credentials === undefined
      ? runOnHost(invocation, session, argv)
      : runUpOnHostWithCredentials(invocation, session, argv, command.credentials));
    if (code === 0) await removeLeftovers(preflight);
    return lockOutLostHosts(invocation, session, removal, code);
  });
}

/**
 * Lists the hosts and zones that the deployment makes critical, unless they already are, the hosts that reboot together, and
 * those with too little memory.
 */
export function listHostWarnings({ deployment, hosts }: Preflight): string[] {
  const deployed = findDeployedRevision(hosts).hosts[0]?.deployed;
  const known = deployed == null ? [] : listCriticalFailureDomains(deployed);
  const critical = listCriticalFailureDomains(deployment.topology).filter((text) => !known.includes(text));
  const shortages = hosts.flatMap(({ name, facts }) => {
    const nodes = deployment.topology.redis.nodes.filter(({ hostName }) => hostName === name);
    const shortage = findConfiguredMemoryShortage(nodes, facts.memoryBytes);
    return shortage === null ? [] : `on host ${name}: ${shortage.message}; ${formatAdvice(shortage.advice)}`;
  });
  return [...critical, ...listAutomaticRebootWarnings(hosts), ...shortages];
}

/**
 * Returns the question about a new `standby.of`. Throws if that names no source, or if the command is not `up`, because no
 * other one applies it.
 */
async function findConversionPrompt(
  invocation: WorkstationInvocation,
  { hosts }: Preflight,
  { isUp }: DeployingCommand,
): Promise<ConfirmationPrompt | null> {
  const { io, topology } = invocation;
  const loss = await checkStandbyConversion(
    topology,
    hosts.map(({ session, deployed }) => ({
      deployed,
      readClusterId: () => readClusterId(session, topology),
    })),
  );
  const warning = isUp === true ? await checkNewSourceName(topology, hosts, process.env) : null;
  if (warning !== null) io.log(`warning: ${warning}`);
  if (loss === null) return null;
  if (isUp === true) return createReplacementPrompt(topology, loss, getRiskConsent(invocation));
  throw createRefusalError(
    `deploying vedette.yaml: it changes standby.of, which only ${formatAdvice(vedette`up`)} can apply`,
    advise`run ${vedette`up`}`,
  );
}

/** Stops the cluster, and returns the exit code. A restart needs no archive, because its next archive run stores the last writes. */
function stopForRestart(
  invocation: WorkstationInvocation,
  { hosts }: Preflight,
  session: SshSession,
): Promise<number> {
  // The host runs its previous Vedette until the files are deployed, and that may lack the option.
  const deployedBuild = hosts.find((host) => host.session === session)?.facts.contents[BUILD_FILE];
  const flags = deployedBuild?.trim() === BUILD_FILE_CONTENT.trim() ? ["--accept", "unarchived-writes"] : [];
  return runOnHost(invocation, session, ["down", ...flags], { isPreparation: true });
}

function selectsBinaries({ options }: WorkstationInvocation): boolean {
  return options.target !== undefined || options.rollback === true;
}

/** Obtains the host's questions and refusals before the deployment. If there is nothing to deploy, the host asks. */
async function confirmCommand(
  invocation: WorkstationInvocation,
  preflight: Preflight,
  { argv, isUp, edit }: DeployingCommand,
): Promise<Confirmation> {
  if (preflight.hosts.every(({ plan }) => describeHostPlan(plan).length === 0)) return [];
  const risks = await listDeploymentRisks(preflight);
  if (isUp === true) return confirmUp(invocation, risks);
  assertRestartCanDeploy(preflight, risks);
  // The host cannot measure the data of a stopped cluster. `confirmFullRestart` asks the only question.
  if (preflight.restartOnlyChanges.length > 0) return ["--eviction-checked"];
  if (edit !== undefined) return [];
  const plan = await planOnHost(invocation, selectSession(preflight), argv);
  return typeof plan === "number" ? plan : confirmRemotePlan(invocation, plan);
}

/**
 * Plans the command again after an edit was deployed, because some refusals and questions depend on the new file. If
 * the command does not proceed, deploys the previous file again.
 *
 * @returns the command line for the host, or the exit code
 */
async function confirmDeployed(
  invocation: WorkstationInvocation,
  preflight: Preflight,
  { argv, isUp }: DeployingCommand,
): Promise<readonly string[] | number> {
  const previous = findPreviousDeployment(preflight);
  if (previous === null) return argv;
  let answers: Confirmation = 1;
  try {
    const plan = await planOnHost(invocation, selectSession(preflight), argv);
    if (typeof plan === "number") answers = plan;
    else answers = isUp === true || argv.includes("--yes") ? [] : await confirmRemotePlan(invocation, plan);
    return typeof answers === "number" ? answers : [...argv, ...answers];
  } finally {
    if (typeof answers === "number") {
      await revertDeployment(preflight, previous);
      invocation.io.log("the hosts have their previous vedette.yaml again");
    }
  }
}

/**
 * Checks the connected hosts, and throws one error that lists all problems.
 * @param connectionProblems the problems of the other hosts
 */
async function requirePreflight(
  invocation: WorkstationInvocation,
  connected: readonly SshSession[],
  connectionProblems: readonly HostProblem[],
  { edit }: DeployingCommand,
): Promise<Preflight> {
  const { topology, options } = invocation;
  const preflight = await runPreflight(topology, connected, edit?.text);
  const deployedHosts = preflight.hosts.flatMap(({ deployed }) => deployed?.hosts ?? []);
  const problems = [
    ...connectionProblems,
    ...preflight.problems,
    ...(options.excludeHost ?? [])
      .filter((name) => !deployedHosts.some((host) => host.name === name))
      .map((name) => ({
        message: `host ${name}: it cannot be excluded, because it has not joined the cluster yet`,
        next: advise`make it reachable, or remove it from ${CONFIG_FILE}`,
      })),
  ];
  const advice = getExclusionAdvice(
    topology.hosts,
    connected.map(({ host }) => host),
    deployedHosts,
  );
  if (problems.length > 0)
    throw createHostProblemsError(
      topology,
      `checking the hosts of ${topology.name} failed`,
      problems,
      connectionProblems.length > 0 ? advice : null,
    );
  await assertNoHostBackupsLeftBehind(invocation, preflight.hosts);
  return preflight;
}

/** Throws if the deployment has a change that needs another command, or that must be made in several steps. */
function assertCommandCanApply(
  invocation: WorkstationInvocation,
  preflight: Preflight,
  { isUp }: DeployingCommand,
): void {
  const { topology, options } = invocation;
  const changes = preflight.restartOnlyChanges.join(", ");
  if (hasMembershipChange(preflight.membership) && (isUp !== true || changes !== ""))
    throw new UsageError(
      `deploying vedette.yaml: it adds, removes or converts a host, which only ${formatAdvice(vedette`up`)} can do; nothing was changed`,
      {
        next:
          changes === ""
            ? advise`run ${vedette`up`} first`
            : advise`run ${vedette`up`} before you make these edits: ${changes}`,
      },
    );
  throwIfChangeRefused(topology.name, checkSingleHostChange(preflight.membership));
  if (changes === "") return;
  if (options.allAtOnce !== true || options.excludeHost !== undefined)
    throw new UsageError(
      `deploying vedette.yaml: the running cluster can apply these changes only by restarting all nodes at once: ${changes}; nothing was changed`,
      {
        next:
          options.allAtOnce === true
            ? "bring all hosts back, and omit --exclude-host"
            : APPLY_BY_RESTART_ADVICE,
      },
    );
  parseRestartRequest(invocation); // reject invalid arguments before the cluster is stopped
}

/** Prefers a host that has the deployed revision and the newest cluster state. */
function selectSession({ hosts }: Preflight): SshSession {
  const host =
    filterCurrentState(findDeployedRevision(hosts).hosts, ({ facts }) => facts.state)[0] ?? hosts[0];
  if (host === undefined) throw new Error("the preflight checks passed without any host");
  return host.session;
}

/** Asks before a deployment sets or replaces the hosts' S3 credentials. Returns true without asking if it keeps them. */
export async function confirmS3Credentials(
  { io, options, topology }: WorkstationInvocation,
  { deployment, hosts }: Preflight,
): Promise<boolean> {
  const warning = getS3CredentialsWarning(deployment, hosts);
  const isRecovery = options.credentialsFrom !== undefined;
  const problem = await findNewS3CredentialsProblem({ deployment, hosts }, process.env, isRecovery);
  if (problem !== null && isBlockingS3Problem(problem) && (options.yes === true || !io.interactive))
    throw createS3CredentialsRefusal(problem);
  const question = createS3CredentialsQuestion(warning, problem);
  if (question === null) return true;
  if (options.yes === true && options.json !== true) io.log(`warning: ${warning}`);
  if (options.yes === true && problem !== null) io.log(`warning: ${describeS3CredentialsProblem(problem)}`);
  return confirmAction(io, options.yes === true, question, topology.name);
}

/** Returns the question about new S3 credentials and their failed test, or null if there is neither. */
export function createS3CredentialsQuestion(warning: string | null, problem: S3CredentialsProblem | null) {
  const costs = [warning, problem && describeS3CredentialsProblem(problem)];
  return createImpactConfirmationPrompt(
    costs.filter((cost) => cost !== null),
    "Continue?",
  );
}

async function confirmDowngrade(
  { io, options, topology }: WorkstationInvocation,
  { hosts }: Preflight,
): Promise<boolean> {
  const downgrade = checkDowngrade(hosts);
  const question = downgrade === null ? null : createImpactConfirmationPrompt([downgrade], "Continue?");
  if (question === null) return true;
  if (options.yes === true) io.log(`warning: ${downgrade}`);
  return confirmAction(io, options.yes === true, question, topology.name);
}

function confirmFullRestart(
  { io, options, topology }: WorkstationInvocation,
  preflight: Preflight,
): Promise<boolean> {
  const text = `Clients cannot read or write while these changes are applied: ${preflight.restartOnlyChanges.join(", ")}. Restart all nodes of ${topology.name} at once?`;
  return confirmAction(io, options.yes === true, { text, answer: "yes" }, topology.name);
}

/** The output of `--dry-run --json` if a host needs a change. */
export interface DeploymentPlanJson extends JsonHeader, RevisionComparison {
  hosts: { name: string; changes: string[] }[];
  /** The changes for which all nodes must stop at once, as text. */
  restartOnlyChanges: readonly string[];
  /** The steps that remove hosts, as text. */
  removalSteps: readonly string[];
  /** The risks and warnings, as text. */
  costs: string[];
  output: string;
}

/** Shows the changes on each host. A host can plan the command's own steps only once it has the configuration. */
async function showPlan(
  invocation: WorkstationInvocation,
  preflight: Preflight,
  command: DeployingCommand,
): Promise<number> {
  const { io, options, topology } = invocation;
  const downgrade = checkDowngrade(preflight.hosts);
  const comparison = compareWithRevision(preflight, selectsBinaries(invocation));
  const undone = describeUndoneChanges(preflight, comparison);
  const undoneLines = undone === null ? [] : [`warning: ${undone.text}`, formatAdvice(undone.next)];
  const hosts = preflight.hosts.map(({ name, plan, deployed }) => ({
    name,
    changes: [...(deployed === null ? FIRST_DEPLOYMENT_CHANGES : []), ...describeHostPlan(plan)],
  }));
  if (undone === null && hosts.every(({ changes }) => changes.length === 0))
    return runOnHost(invocation, selectSession(preflight), command.argv);
  const { restartOnlyChanges } = preflight;
  const planRemoval = async () => {
    assertCommandCanApply(invocation, preflight, command);
    return planHostRemoval(invocation, preflight);
  };
  const { steps: removalSteps, costs: removalCosts } = await planRemoval().catch((error: unknown) => {
    // The refusal may only be a consequence of the outdated file.
    for (const line of undoneLines) io.log(line);
    throw error;
  });
  const s3Warning = getS3CredentialsWarning(preflight.deployment, preflight.hosts);
  const risks = (await listDeploymentRisks(preflight)).map(({ text }) => text);
  const costs = [
    downgrade,
    (await findConversionPrompt(invocation, preflight, command))?.text ?? null,
    ...removalCosts,
    ...listHostWarnings(preflight),
    s3Warning,
    ...risks,
    describeRemovedHostProtections(preflight),
  ].filter((cost) => cost !== null);
  const output = [
    ...describeComparison(comparison),
    ...undoneLines,
    ...(restartOnlyChanges.length > 0 ? [`stop all nodes, to apply: ${restartOnlyChanges.join(", ")}`] : []),
    ...removalSteps,
    ...costs.map((cost) => `warning: ${cost}`),
    ...hosts.map(({ name, changes }) =>
      [`host ${name}`, ...(changes.length === 0 ? ["no changes"] : changes)].join("\n  "),
    ),
    undone === null
      ? "All checks passed. The steps for the nodes are planned after these changes."
      : "Undoing the earlier changes needs a confirmation or --overwrite-revision; --yes is not enough.",
  ].join("\n");
  const plan = { hosts, ...comparison, restartOnlyChanges, removalSteps, costs, output };
  if (options.json === true)
    printJson(io, { schema: 1, cluster: topology.name, ...plan } satisfies DeploymentPlanJson);
  else io.out(output);
  return 0;
}
