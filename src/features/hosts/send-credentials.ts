import { randomBytes } from "node:crypto";
import { replaceOptions } from "../../terminal/command-line.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";
import type { ClusterCredentials } from "../../data/catalog/credentials-format.ts";
import { assertNoOtherCredentials } from "../credentials/up-credentials-command.ts";
import type { ExistingCluster } from "../lifecycle/existing-cluster.ts";
import { listDeployedProtections } from "./clean-hosts.ts";
import { connectToHosts, createHostProblemsError, inspectHost, openHostSessions } from "./host-inspection.ts";
import { runOnAllHosts } from "./host-script.ts";
import { readClusterId, readOptionalHostFile } from "./host-state-files.ts";
import { createHostTransferTarget } from "./host-transfers.ts";
import type { SshSession } from "./ssh-session.ts";

// The workstation decrypts the credentials of `up --credentials-from`, so the hosts never get the age identity.

/** Removes the options that only the workstation can use from the command line of `up`. */
export function stripCredentialsOptions(argv: readonly string[]): string[] {
  return replaceOptions(argv, { "--credentials-from": null, "--identity": null, "--store": null });
}

/**
 * Refuses hosts that already have other credentials, before anything is deployed. A new host passes.
 *
 * @throws {VedetteError} also if a host is unreachable, or cannot read its credentials
 */
export async function assertHostsHaveNoOtherCredentials(
  invocation: WorkstationInvocation,
  credentials: ClusterCredentials,
): Promise<void> {
  for (const session of await connectToAllHosts(invocation))
    await assertNoOtherCredentials(invocation.topology, credentials, (path) =>
      readOptionalHostFile(session, path),
    );
}

/**
 * Reads the cluster that the hosts belong to. A deployment that was interrupted before the first start is none.
 *
 * @throws {VedetteError} if that is unknown
 */
export async function readClusterOnHosts(invocation: WorkstationInvocation): Promise<ExistingCluster> {
  const { topology } = invocation;
  const sessions = await connectToAllHosts(invocation);
  const found = await runOnAllHosts(sessions, (session) => readClusterId(session, topology));
  const ids = found.filter((id) => id !== null);
  if (ids.length === 0) return { ids, protections: [] };
  const hosts = await runOnAllHosts(sessions, (session) => inspectHost(session, topology));
  return { ids, protections: listDeployedProtections(hosts) };
}

/** Throws for an unreachable host, which could be back for the deployment without having been checked. */
async function connectToAllHosts(invocation: WorkstationInvocation): Promise<SshSession[]> {
  const { topology } = invocation;
  const { connected, problems } = await connectToHosts(openHostSessions(invocation));
  if (problems.length === 0) return connected;
  throw createHostProblemsError(topology, `checking the hosts of ${topology.name} failed`, problems);
}

/** Runs `up` on a host with the credentials, which go through a private file that is deleted when the command exits. */
export async function runUpOnHostWithCredentials(
  invocation: WorkstationInvocation,
  session: SshSession,
  argv: readonly string[],
  credentials: ClusterCredentials,
): Promise<number> {
  const target = createHostTransferTarget(invocation, session);
  const file = `${target.secretsDir}/${randomBytes(6).toString("hex")}`;
  const write = ["sh", "-c", 'umask 077; mkdir -p "${0%/*}" && cat >"$0"', file];
  await target.run(`sending the credentials to ${target.name}`, write, JSON.stringify(credentials));
  const cleanup = ["sh", "-c", 'trap : INT HUP; "$@"; code=$?; rm -f "$0"; exit $code', file];
  return target.runVedette([...argv, "--credentials-file", file], cleanup);
}
