import { UsageError } from "../../base/errors.ts";
import { shellQuoteIfNeeded } from "../../base/shell-quote.ts";
import { HOST_USER } from "../../render/systemd/host-layout.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import type { CliOptions } from "../../terminal/options.ts";
import type { TransferTarget } from "../file-transfer/file-transfer.ts";
import { runOnHost } from "./forward-command.ts";
import type { WorkstationInvocation } from "./host-inspection.ts";
import type { SshSession } from "./ssh-session.ts";

/** Returns a host as the target of file transfers. Its agent deletes leftover files. */
export function createHostTransferTarget(
  invocation: WorkstationInvocation,
  session: SshSession,
): TransferTarget {
  const { topology } = invocation;
  const { transfers } = getStatePaths(topology);
  // Root must not touch the files, because the user `vedette` could replace them with symbolic links.
  const groups =
    topology.logs.group === null ? ["--clear-groups"] : ["--groups", String(topology.logs.group)];
  const ids = ["--reuid", HOST_USER, "--regid", HOST_USER, ...groups];
  const asHostUser = ["setpriv", ...ids, "--no-new-privs", "--reset-env"];
  return {
    name: `host ${session.host.name}`,
    filesDir: transfers.files,
    secretsDir: transfers.secrets,
    run: (activity, command, input = "") => session.run(activity, [...asHostUser, ...command], { input }),
    runToStream: (activity, command, output) =>
      session.runToStream(activity, [...asHostUser, ...command], output),
    runVedette: (argv, wrapper, rewriteLine) =>
      runOnHost(invocation, session, argv, {
        ...(wrapper && { wrapper }),
        ...(rewriteLine && { rewriteLine }),
      }),
    formatDownloadCommand: (remotePath, name) =>
      `${session.formatLoginCommand()} sudo -u ${HOST_USER} cat ${shellQuoteIfNeeded(remotePath)} >${shellQuoteIfNeeded(name)}`,
  };
}

/**
 * Rejects the options that name a path on the workstation which cannot be transferred.
 * @throws {UsageError}
 */
export function assertTransferableOptions(command: string | undefined, { into, to }: CliOptions): void {
  if (into !== undefined)
    throw new UsageError(
      "`vedette restore --into` is not supported from a workstation; nothing was changed",
      {
        next: "copy the backup from a host, then pass the file to `vedette restore` for the other cluster",
      },
    );
  const usesStore = command === "backup" || command === "restore";
  if (usesStore && to !== undefined && !to.startsWith("/") && !to.includes("://"))
    throw new UsageError(
      `reading --to ${to}: the command runs on a host, which cannot access this directory`,
      {
        next: "use an S3 bucket, or the absolute path of a directory on the hosts",
      },
    );
}
