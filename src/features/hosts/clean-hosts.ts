import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { assertFileMatchesCluster, listProtections } from "../../cluster/changes/protections.ts";
import type { Operation } from "../../engine/operation.ts";
import { getHostConfigPath } from "../../render/systemd/host-layout.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import { recordClusterDeletion } from "../stored-backups/left-behind-backups.ts";
import { findDeployedRevision } from "./deployment-revision.ts";
import type { InspectedHost } from "./host-facts.ts";
import {
  connectToHosts,
  createHostProblemsError,
  inspectHost,
  openHostSessions,
  type ConnectedHost,
} from "./host-inspection.ts";
import { withClusterLease, withProvisioningLock } from "./host-locks.ts";
import { changeHost, formatCall, runOnAllHosts } from "./host-script.ts";
import { getHostsSite } from "./hosts-site.ts";
import { listUnitNames } from "./plan-deployment.ts";
import { checkCleanup } from "./preflight-checks.ts";
import type { SshSession } from "./ssh-session.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";

/** What `clean` deletes on one host. */
interface HostCleanup {
  /** The host's name. */
  name: string;
  /** The systemd units. */
  units: string[];
  /** All directories except that of the backups. */
  directories: string[];
  /** The backup directories, which are not deleted. */
  keptBackups: string[];
}

/** Implements `vedette clean` on a workstation: deletes the cluster from its hosts. Keeps backups and packages. */
export async function runHostsCleanCommand(invocation: WorkstationInvocation): Promise<number> {
  const { io, options, topology } = invocation;
  const { connected, problems } = await connectToHosts(openHostSessions(invocation, "any"));
  if (problems.length > 0)
    throw createHostProblemsError(
      topology,
      `deleting cluster ${topology.name} failed`,
      problems,
      "to leave the cluster's files on an unreachable host, add --exclude-host NAME",
    );
  const code = await runOperationInCli(invocation, invocation, cleanHostsOperation, connected, {
    plan: ({ hosts }) => hosts.map((host) => describeCleanup(topology.name, host)).join("\n"),
    result: ({ deleted }) =>
      deleted.length === 0
        ? `no host has cluster ${topology.name}: nothing to delete`
        : `${topology.name} was deleted from ${deleted.map(({ name }) => name).join(", ")}. To create a new cluster, run ${formatAdvice(vedette`up`)}`,
  });
  if (code === 0 && options.dryRun !== true)
    await recordClusterDeletion(invocation, getHostsSite(topology, connected));
  for (const name of options.excludeHost ?? [])
    io.log(
      `host ${name} was excluded and keeps its data; run ${formatAdvice(vedette`clean`)} again once it is back`,
    );
  return code;
}

/** Deletes the cluster from every host, except for its backups. */
export const cleanHostsOperation: Operation<
  readonly SshSession[],
  { hosts: HostCleanup[] },
  { deleted: HostCleanup[] },
  WorkstationInvocation
> = {
  propose: async (invocation, sessions) => {
    const hosts = (await findClusterHosts(invocation, sessions)).map((host) =>
      planCleanup(invocation.topology.name, host),
    );
    const question = {
      text: "This deletes all cluster data on every host, including safety copies.",
      answer: "name",
    } as const;
    return { plan: { hosts }, question: hosts.length === 0 ? null : question };
  },

  run: async (invocation, sessions, plan) => {
    const { name } = invocation.topology;
    const confirmed = sessions.filter(({ host }) => plan.hosts.some((each) => each.name === host.name));
    const report = (line: string) => invocation.io.log(`  ${line}`);
    return withProvisioningLock(name, confirmed, report, async () => {
      const hosts = await findClusterHosts(invocation, confirmed);
      // Wait for a running operation. The lease cannot be kept, because the agents that hold it are killed.
      await withClusterLease(name, hosts, async () => {});
      // Kill all hosts' processes first, so that no supervisor or node acts on a partly deleted cluster.
      await runOnAllHosts(hosts, ({ session }) =>
        changeHost(session, "stopping the cluster", [formatCall("kill_cluster", name)]),
      );
      await runOnAllHosts(hosts, (host) =>
        changeHost(host.session, "deleting the cluster", [
          ...planCleanup(name, host).directories.map((path) => formatCall("delete_directory", path)),
          formatCall("delete_configuration", name),
          "prune_builds",
        ]),
      );
      return { deleted: hosts.map((host) => planCleanup(name, host)) };
    });
  },
};

/** Returns the hosts that have any file of the cluster. Throws if they do not match `vedette.yaml`. */
async function findClusterHosts(
  { topology }: WorkstationInvocation,
  sessions: readonly SshSession[],
): Promise<ConnectedHost[]> {
  const hosts = await runOnAllHosts(sessions, (session) => inspectHost(session, topology));
  const problems = checkCleanup(topology, hosts);
  if (problems.length > 0)
    throw createHostProblemsError(topology, `deleting cluster ${topology.name} failed`, problems);
  assertFileMatchesCluster("clean", listDeployedProtections(hosts), topology);
  return hosts.filter(({ facts }) =>
    facts.files.some(({ path }) => path.startsWith(`${getHostConfigPath(topology.name)}/`)),
  );
}

/** Lists the protections of the latest deployment. A host that has missed it may have others. */
export function listDeployedProtections(hosts: readonly InspectedHost[]): string[] {
  const deployed = findDeployedRevision(hosts).hosts[0]?.deployed;
  return deployed == null ? [] : listProtections(deployed);
}

/** Uses the directories that the host has recorded, because the workstation's file may have changed since. */
function planCleanup(cluster: string, { name, facts }: ConnectedHost): HostCleanup {
  const listPaths = (...kinds: string[]) =>
    facts.resources
      .filter((each) => each.cluster === cluster && kinds.includes(each.kind))
      .map(({ value }) => value);
  return {
    name,
    units: listUnitNames(facts.files.map(({ path }) => path)),
    directories: listPaths("state", "launch", "server", "data", "logs"),
    keptBackups: listPaths("backup"),
  };
}

function describeCleanup(cluster: string, { name, units, directories, keptBackups }: HostCleanup): string {
  return [
    `host ${name}`,
    ...(units.length === 0 ? [] : [`kill and remove ${units.join(", ")}`]),
    `delete ${[...directories, getHostConfigPath(cluster)].join(", ")}`,
    ...keptBackups.map((path) => `keep the backups in ${path}`),
  ].join("\n  ");
}
