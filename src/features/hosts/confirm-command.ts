import { UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { describeDurabilityLoss, getEffectiveDurability } from "../../cluster/changes/durability-change.ts";
import {
  describeEviction,
  listMemoryChanges,
  type MemoryChange,
} from "../../cluster/changes/memory-change.ts";
import {
  describeBackupLoss,
  describeRemovedProtections,
  listProtections,
} from "../../cluster/changes/protections.ts";
import type { ConfirmationPrompt } from "../../engine/operation.ts";
import { buildLauncherCommand } from "./launcher-command.ts";
import { confirmAction } from "../../terminal/io.ts";
import {
  createRiskRefusal,
  getRiskConsent,
  parseMasterMemory,
  toConfigRisks,
  type ConfigRisk,
} from "../lifecycle/eviction-check.ts";
import { createUpPrompt } from "../lifecycle/up.ts";
import { parseDefaultsVersion, parseDeployedConfig } from "./deployed-config.ts";
import { runOnHost } from "./forward-command.ts";
import { listClusterMembers } from "./plan-membership.ts";
import type { Preflight } from "./preflight.ts";
import type { SshSession } from "./ssh-session.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";
import { assertChangedDefaultsChosen } from "../../config/changed-defaults.ts";
import { describeModuleRemoval, listClusterModules } from "../../cluster/changes/module-change.ts";

// A host runs a command only after the deployment. These functions obtain its questions and refusals before that.

/** The options that pass the user's answers on to the host, or the exit code of a declined or refused command. */
export type Confirmation = string[] | number;

/** The fields of `--dry-run --json` that the workstation needs. */
export interface RemotePlan {
  question: ConfirmationPrompt | null;
  output: string;
  /** The value that `upgrade --target` or `--rollback` selects. */
  binaries?: string | null;
}

/** Plans a command with the configuration that a host has now. If the host refuses it, returns the exit code. */
export async function planOnHost(
  invocation: WorkstationInvocation,
  session: SshSession,
  argv: readonly string[],
): Promise<RemotePlan | number> {
  try {
    const command = [...buildLauncherCommand(invocation.topology.name), ...argv, "--dry-run", "--json"];
    return JSON.parse(await session.run("planning the command", command)) as RemotePlan;
  } catch (error) {
    // Let the host print its refusal, which may include the preflight report, in the requested format.
    const code = await runOnHost(invocation, session, [...argv, "--dry-run"]);
    if (code === 0) throw error;
    return code;
  }
}

/** Asks the question of a host's plan on the workstation. */
export async function confirmRemotePlan(
  { io, options, topology }: WorkstationInvocation,
  { question, output }: RemotePlan,
): Promise<Confirmation> {
  if (question === null || options.yes === true) return [];
  if (options.json !== true) io.log(output);
  return (await confirmAction(io, false, question, topology.name)) ? ["--yes"] : 1;
}

/** Asks the question of `up`. The deployed configuration is not used to plan it, because `up` may be what repairs it. */
export async function confirmUp(
  invocation: WorkstationInvocation,
  risks: readonly ConfigRisk[],
): Promise<Confirmation> {
  const { io, options, topology } = invocation;
  const consent = getRiskConsent(invocation);
  const question = createUpPrompt(topology, { force: options.forceMaster ?? null, consent }, risks);
  if (question === null) return [];
  if (!(await confirmAction(io, options.yes === true, question, topology.name))) return 1;
  return ["--yes", ...risks.flatMap(({ name }) => ["--accept", name])];
}

/** Throws if `restart` or `upgrade` must not deploy the configuration. */
export function assertRestartCanDeploy(
  { deployment, hosts, restartOnlyChanges }: Preflight,
  risks: readonly ConfigRisk[],
): void {
  const activity = `deploying vedette.yaml to ${deployment.topology.name}`;
  if (risks.length > 0) throw createRiskRefusal(activity, risks, restartOnlyChanges.length > 0);
  if (listClusterMembers(hosts).length === 0)
    throw new UsageError(`${activity}: no host has the cluster yet; nothing was changed`, {
      next: advise`run ${vedette`up`}`,
    });
}

/**
 * Lists the risks of a deployment, compared with every member's copy of the file.
 * @throws {UsageError} if the file relies on a default that has changed since the last deployment
 */
export async function listDeploymentRisks(preflight: Preflight): Promise<ConfigRisk[]> {
  const { topology, copies } = preflight.deployment;
  const texts = listClusterMembers(preflight.hosts).flatMap(
    ({ facts }) => facts.contents["vedette.yaml"] ?? [],
  );
  // A host that missed a deployment has an older version.
  if (texts.length > 0) assertChangedDefaultsChosen(topology, Math.max(...texts.map(parseDefaultsVersion)));
  const deployed = listClusterMembers(preflight.hosts).map(({ facts }) =>
    parseDeployedConfig(topology.name, facts.contents["vedette.yaml"] ?? "", copies),
  );
  const losses = deployed.map((each) => describeDurabilityLoss(getEffectiveDurability(each), topology));
  return toConfigRisks({
    eviction: await getDeploymentEvictionWarning(preflight),
    durability: losses.find((loss) => loss !== null) ?? null,
    backups: describeBackupLoss(listDeployedProtections(preflight), topology),
    modules: describeModuleRemoval(deployed.flatMap(listClusterModules), topology),
  });
}

/** Describes the protections that a deployment removes from any member's copy of the file; see `describeRemovedProtections`. */
export function describeRemovedHostProtections(preflight: Preflight): string | null {
  return describeRemovedProtections(listDeployedProtections(preflight), preflight.deployment.topology);
}

function listDeployedProtections({ deployment: { topology, copies }, hosts }: Preflight): string[] {
  const applied = listClusterMembers(hosts).flatMap(({ facts }) =>
    listProtections(parseDeployedConfig(topology.name, facts.contents["vedette.yaml"] ?? "", copies)),
  );
  return [...new Set(applied)];
}

async function getDeploymentEvictionWarning(preflight: Preflight): Promise<string | null> {
  const changes = listDeploymentMemoryChanges(preflight);
  if (changes.length === 0) return null;
  const command = [...buildLauncherCommand(preflight.deployment.topology.name), "info", "--json"];
  for (const { session } of listClusterMembers(preflight.hosts)) {
    // A failure leaves the size unknown, which `describeEviction` reports.
    const master = parseMasterMemory(await session.run("measuring the data", command).catch(() => ""));
    if (master !== null) return describeEviction(changes, master);
  }
  return describeEviction(changes, null);
}

/** Compares the deployment with every member's copy, which differ after an interrupted `up`. */
function listDeploymentMemoryChanges({ deployment: { topology, copies }, hosts }: Preflight): MemoryChange[] {
  const isInclude = (path: string) => /\.config\.include\.\d+$/.test(path);
  return listClusterMembers(hosts).flatMap(({ facts, plan }) => {
    // The workstation knows only the checksum of a deployed include file.
    const isReadable = ![...plan.writtenFiles.map(({ path }) => path), ...plan.deletedFiles].some(isInclude);
    const text = facts.contents["vedette.yaml"] ?? "";
    return listMemoryChanges(isReadable ? parseDeployedConfig(topology.name, text, copies) : null, topology);
  });
}
