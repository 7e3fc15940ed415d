import { createRefusalError, describeError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, shell, vedette } from "../../base/remedy.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import type { OperationRefusal } from "../../cluster/cluster-view.ts";
import { getHostNodeId, LOCAL_HOST_FILE, type ClusterHost } from "../../config/settings/host-settings.ts";
import { createImpactConfirmationPrompt } from "../../engine/operation.ts";
import { getLauncherPath } from "../../render/systemd/host-layout.ts";
import { confirmAction } from "../../terminal/io.ts";
import { runOnHost } from "./forward-command.ts";
import { inspectHost, type ConnectedHost } from "./host-inspection.ts";
import { withClusterLease } from "./host-locks.ts";
import { changeHost, formatCall } from "./host-script.ts";
import {
  getAgentKeyClusterId,
  checkRemovalSafe,
  checkSingleHostChange,
  getRemovalWriteWarning,
  isRemovalStarted,
  isSshDestinationConfirmed,
  listClusterMembers,
  type MembershipStatus,
} from "./plan-membership.ts";
import type { Preflight } from "./preflight.ts";
import { SshSession } from "./ssh-session.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";
import { parseErrorDocument } from "../../base/reported-error.ts";
import { getLaunchDir, getServerDir, SERVER_USER } from "../../config/server-user.ts";

/** What `up` does before and after it deploys a file that has fewer hosts or fewer data nodes. */
export interface HostRemoval {
  /** The removed hosts that still have the cluster. */
  reachable: ConnectedHost[];
  /** The names of the removed hosts that cannot be uninstalled. They may come back with the cluster's passwords. */
  lost: string[];
  rotatesPasswords: boolean;
  /** One clause for each step. Empty if nothing is removed. */
  steps: string[];
  /** The risks, one clause each. */
  costs: string[];
}

/**
 * Contacts the removed hosts and plans their removal. Changes nothing.
 * @throws {VedetteError} if the cluster still needs one of them
 */
export async function planHostRemoval(
  { topology, options }: WorkstationInvocation,
  preflight: Preflight,
): Promise<HostRemoval> {
  const { removed, newWitnesses } = preflight.membership;
  const results = await Promise.all(
    removed.map((host) => findRemovedHost(preflight, host, topology.sshConfig)),
  );
  const reachable = results.flatMap((result) => ("session" in result ? [result] : []));
  const lost = results.flatMap((result) => ("reason" in result ? [result] : []));
  const lostNames = lost.map(({ name }) => name);
  const status = await assertRemovalSafe(preflight, lostNames);
  const writeWarning =
    status && getRemovalWriteWarning(preflight.deployment.topology, preflight.membership, status);
  // A rotation needs every host. Without ACL users, it would also change the application's password.
  const rotatesPasswords =
    lost.length > 0 && topology.security.auth === "acl" && options.excludeHost === undefined;
  const rejoinWarnings = lostNames.map(
    (name) =>
      `if host ${name} starts again, its nodes rejoin the cluster until you run ${formatAdvice(vedette`rotate password`)}`,
  );
  return {
    reachable,
    lost: lostNames,
    rotatesPasswords,
    steps: [
      ...reachable.map(
        ({ name }) =>
          `remove host ${name}: stop and uninstall its units, delete its passwords and keys, and keep its data and backups`,
      ),
      ...lost.map(({ name, reason }) => `remove host ${name} without uninstalling it (${reason})`),
      ...newWitnesses.map(
        ({ name }) =>
          `stop ${getHostNodeId("redis", name)} and keep its data, so that host ${name} becomes a witness`,
      ),
      ...(removed.length > 0 ? ["replace the agent key"] : []),
      ...(removed.length + newWitnesses.length > 0 ? ["reset the Sentinels, one at a time"] : []),
      ...(rotatesPasswords
        ? ["rotate the passwords of Vedette's own users, so that the removed host cannot rejoin"]
        : []),
    ],
    costs: [...(writeWarning === null ? [] : [writeWarning]), ...(rotatesPasswords ? [] : rejoinWarnings)],
  };
}

/** Shows a removal and asks for confirmation. Returns true without asking if nothing is removed. */
export async function confirmHostRemoval(
  { io, options, topology }: WorkstationInvocation,
  { steps, costs }: HostRemoval,
): Promise<boolean> {
  if (steps.length === 0) return true;
  if (options.json !== true) io.log(steps.join("\n"));
  const text = `Change the hosts of ${topology.name}?`;
  const question = createImpactConfirmationPrompt(costs, text) ?? { text, answer: "yes" };
  if (options.yes === true && options.json !== true) for (const cost of costs) io.log(`warning: ${cost}`);
  return confirmAction(io, options.yes === true, question, topology.name);
}

/**
 * Stops and uninstalls the removed hosts. Call it before deploying the new list: after an interruption, only the
 * old list leads to them.
 */
export async function uninstallRemovedHosts(
  preflight: Preflight,
  { reachable, lost, steps }: HostRemoval,
  report: (line: string) => void,
): Promise<void> {
  if (steps.length === 0) return;
  const cluster = preflight.deployment.topology.name;
  await withClusterLease(cluster, preflight.hosts, async () => {
    await assertRemovalSafe(preflight, lost); // the master may have changed since the plan
    for (const { name, session, deployed } of reachable) {
      if (deployed === null) continue;
      report(`${name}: stopping and uninstalling the cluster`);
      const { stateDir, redis } = deployed;
      const dataDir = redis.nodes.find(({ hostName }) => hostName === name)?.dataDir ?? "-";
      await changeHost(session, "uninstalling the cluster", [
        formatCall("stop_data_node", cluster),
        formatCall("kill_cluster", cluster),
        formatCall("delete_state_except_data", stateDir, dataDir),
        formatCall("delete_state_except_data", getServerDir(deployed), dataDir, SERVER_USER),
        formatCall("delete_directory", getLaunchDir(deployed)),
        formatCall("delete_configuration", cluster),
        "prune_builds",
      ]);
    }
  });
}

/**
 * Rotates the passwords that a lost host still has, if the plan includes that.
 * @param code the exit code of `up` on the host
 * @returns the exit code of the whole command
 */
export async function lockOutLostHosts(
  invocation: WorkstationInvocation,
  session: SshSession,
  { rotatesPasswords, lost }: HostRemoval,
  code: number,
): Promise<number> {
  if (!rotatesPasswords) return code;
  const result =
    code === 0 ? await runOnHost(invocation, session, ["rotate", "password"], { isPreparation: true }) : code;
  if (result !== 0)
    invocation.io.log(
      `host ${lost.join(", ")} still has valid passwords; run ${formatAdvice(vedette`rotate password`)} once the cluster is healthy`,
    );
  return result;
}

/** Connects to a removed host. Its SSH destination may now lead to another machine, such as its replacement. */
async function findRemovedHost(
  { deployment, hosts }: Preflight,
  host: ClusterHost,
  sshConfig: string | null,
): Promise<ConnectedHost | { name: string; reason: string }> {
  const { name } = host;
  if (!isSshDestinationConfirmed(host, deployment.topology.hosts, hosts))
    return { name, reason: `only one host names its SSH destination ${host.ssh}, so it was not contacted` };
  try {
    const found = await inspectHost(new SshSession(host, sshConfig), deployment.topology);
    const isSameHost =
      found.facts.contents[LOCAL_HOST_FILE]?.trim() === name &&
      hosts.some((member) => getAgentKeyClusterId(member) === getAgentKeyClusterId(found));
    return isSameHost ? found : { name, reason: `${host.ssh} no longer has the cluster` };
  } catch (error) {
    if (!(error instanceof VedetteError)) throw error;
    return { name, reason: describeError(error).replace(`host ${name}: `, "") };
  }
}

/** Throws if the cluster needs a host or node that is to be removed. Returns its status, if that was needed. */
async function assertRemovalSafe(
  preflight: Preflight,
  lost: readonly string[],
): Promise<MembershipStatus | null> {
  const { membership, deployment, hosts } = preflight;
  const [member] = listClusterMembers(hosts);
  const isRemoving = membership.removed.length + membership.newWitnesses.length > 0;
  if (!isRemoving || isRemovalStarted(membership, lost) || member === undefined) return null;
  throwIfChangeRefused(deployment.topology.name, checkSingleHostChange({ ...membership, isStarted: false }));
  const status = await readStatus(member.session, deployment.topology.name);
  throwIfChangeRefused(deployment.topology.name, checkRemovalSafe(membership, lost, status));
  return status;
}

/** Throws the error for a change of `hosts` that was refused. Does nothing if `refusal` is null. */
export function throwIfChangeRefused(cluster: string, refusal: OperationRefusal | null): void {
  if (refusal !== null)
    throw createRefusalError(`changing the hosts of ${cluster}: ${refusal.reason}`, refusal.next);
}

async function readStatus(session: SshSession, cluster: string): Promise<MembershipStatus> {
  // The exit code 1 only means that the cluster is unhealthy.
  const command = ["sh", "-c", '"$1" status --json || [ $? = 1 ]', "sh", getLauncherPath(cluster)];
  const output = await session.run("reading the cluster's status", command);
  const status = tryParseJson(output);
  if (status != null && parseErrorDocument(output) === null) return status as MembershipStatus;
  throw new VedetteError(
    `host ${session.host.name}: ${formatAdvice(vedette`status`)} failed; nothing was changed`,
    {
      code: "REFUSED",
      next: advise`run ${shell`sudo vedette-${cluster} status`} on that host`,
    },
  );
}
