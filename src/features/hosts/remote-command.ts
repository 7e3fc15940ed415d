import { UsageError } from "../../base/errors.ts";
import { type WorkstationHandler, type WorkstationInvocation } from "../../terminal/command.ts";
import { runWithExternalPassword, runWithFileTransfers } from "../file-transfer/file-transfer.ts";
import { parseRestartRequest } from "../lifecycle/restart-command.ts";
import { runDeployingCommand } from "./deploy-command.ts";
import { selectCommandHost } from "./forward-command.ts";
import { createHostTransferTarget } from "./host-transfers.ts";
import {
  assertHostsHaveNoOtherCredentials,
  readClusterOnHosts,
  stripCredentialsOptions,
} from "./send-credentials.ts";
import { loadRequestedCredentials } from "../credentials/load-credentials.ts";
import { prepareSuppliedPasswords } from "../credentials/up-credentials-command.ts";
import { runUpgradeToTargetCommand } from "./upgrade-target-command.ts";

/** Runs a command on one host, and transfers the files that it names. */
export const forwardToHost: WorkstationHandler = async (invocation, argv) =>
  runWithFileTransfers(invocation, argv, await selectTransferTarget(invocation));

/** Like `forwardToHost`, but rejects a backup store on the workstation, which cannot be transferred. */
export const forwardBackupCommandToHost: WorkstationHandler = async (invocation, argv) => {
  assertStoreOnHosts(invocation);
  return forwardToHost(invocation, argv);
};

/**
 * Like `forwardBackupCommandToHost`, for a command that loads the data into a temporary server. Avoids the master's
 * host, unless the store is a directory, which must not depend on where the master is.
 */
export const forwardLoadingCommandToHost: WorkstationHandler = async (invocation, argv) => {
  assertStoreOnHosts(invocation);
  const avoidsMaster = invocation.options.store?.startsWith("/") !== true;
  return runWithFileTransfers(invocation, argv, await selectTransferTarget(invocation, avoidsMaster));
};

/** A restore of all data does not avoid the master's host, because it sends its file there while the cluster is down. */
export const forwardRestoreToHost: WorkstationHandler = (invocation, argv) =>
  invocation.options.keys !== undefined || invocation.options.inspect === true
    ? forwardLoadingCommandToHost(invocation, argv)
    : forwardBackupCommandToHost(invocation, argv);

function assertStoreOnHosts({ options: { store } }: WorkstationInvocation): void {
  if (store !== undefined && !store.startsWith("/") && !store.includes("://"))
    throw new UsageError(
      `reading --store ${store}: the command runs on a host, which cannot access this directory`,
      {
        next: "use an S3 bucket, or the absolute path of a directory on the hosts",
      },
    );
}

/** Runs `vedette adopt` on one host, with the external master's password. */
export const forwardAdoptToHost: WorkstationHandler = async (invocation, argv) =>
  runWithExternalPassword(invocation, argv, await selectTransferTarget(invocation));

/** Implements `vedette up` on a workstation. */
export const runHostsUpCommand: WorkstationHandler = async (invocation, argv) => {
  const { topology } = invocation;
  const credentials = await loadRequestedCredentials(invocation, topology, () =>
    readClusterOnHosts(invocation),
  );
  if (credentials === null) return runDeployingCommand(invocation, { argv, isUp: true });
  await assertHostsHaveNoOtherCredentials(invocation, credentials);
  if (!prepareSuppliedPasswords(invocation, topology, credentials)) return 0;
  return runDeployingCommand(invocation, { argv: stripCredentialsOptions(argv), isUp: true, credentials });
};

/** Implements `vedette restart` on a workstation. */
export const runHostsRestartCommand: WorkstationHandler = async (invocation, argv) => {
  parseRestartRequest(invocation); // rejects invalid options before a host is changed
  return runDeployingCommand(invocation, { argv });
};

/** Implements `vedette upgrade` on a workstation. */
export const runHostsUpgradeCommand: WorkstationHandler = (invocation, argv) =>
  invocation.options.target !== undefined || invocation.options.rollback === true
    ? runUpgradeToTargetCommand(invocation, argv)
    : runDeployingCommand(invocation, { argv });

async function selectTransferTarget(invocation: WorkstationInvocation, avoidsMaster = false) {
  return createHostTransferTarget(invocation, await selectCommandHost(invocation, avoidsMaster));
}
