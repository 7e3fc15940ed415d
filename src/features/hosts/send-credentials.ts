import { randomBytes } from "node:crypto";
import { getRecordFile } from "../../runtimes/control-plane/file-store.ts";
import { CLUSTER_ID_RECORD } from "../../runtimes/hosts/hosts-runtime.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";
import type { ClusterCredentials } from "../backup/credentials/credentials-format.ts";
import { assertNoOtherCredentials } from "../backup/credentials/up-credentials-command.ts";
import type { TransferTarget } from "../file-transfer/file-transfer.ts";
import { openHostSessions, connectToHosts } from "./host-inspection.ts";
import { createHostTransferTarget } from "./host-transfers.ts";
import type { SshSession } from "./ssh-session.ts";

// The workstation decrypts the credentials of `up --credentials-from`, so the hosts never get the age identity.

const WORKSTATION_OPTION = /^--(?:credentials-from|identity|store)(=|$)/;

/** Removes the options that only the workstation can use from the command line of `up`. */
export function stripCredentialsOptions(argv: readonly string[]): string[] {
  const isValue = (index: number) => WORKSTATION_OPTION.exec(argv[index - 1] ?? "")?.[1] === "";
  return argv.filter((word, index) => !WORKSTATION_OPTION.test(word) && !isValue(index));
}

/**
 * Refuses hosts that already have other credentials, before anything is deployed. A host that is new or unreachable passes,
 * because the host that runs `up` checks again under the lease.
 */
export async function assertHostsHaveNoOtherCredentials(
  invocation: WorkstationInvocation,
  credentials: ClusterCredentials,
): Promise<void> {
  const { connected } = await connectToHosts(openHostSessions(invocation));
  for (const session of connected) {
    const target = createHostTransferTarget(invocation, session);
    await assertNoOtherCredentials(invocation.topology, credentials, (path) =>
      target.run("comparing the credentials", ["cat", path]).catch(() => null),
    );
  }
}

/** Returns true if a reachable host belongs to the cluster with that ID. */
export async function hasHostWithClusterId(invocation: WorkstationInvocation, id: string): Promise<boolean> {
  const { connected } = await connectToHosts(openHostSessions(invocation));
  for (const session of connected)
    if (await hasClusterId(createHostTransferTarget(invocation, session), invocation.topology.stateDir, id))
      return true;
  return false;
}

/** Returns true if a host's state directory has that cluster ID. */
export async function hasClusterId(
  host: Pick<TransferTarget, "run">,
  stateDir: string,
  id: string,
): Promise<boolean> {
  return (await readClusterId(host, stateDir)) === id;
}

/** Returns the cluster ID in a host's state directory, or null if it has none. */
export async function readClusterId(
  host: Pick<TransferTarget, "run">,
  stateDir: string,
): Promise<string | null> {
  const file = getRecordFile(stateDir, CLUSTER_ID_RECORD.name);
  // The command fails on a new host, which lacks the file or Vedette's user.
  const text = await host.run("reading the cluster's ID", ["cat", file]).catch(() => "");
  return /"id":\s*"([^"]+)"/.exec(text)?.[1] ?? null;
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
