import { shellQuoteIfNeeded } from "../../base/shell-quote.ts";
import { HOST_USER } from "../../render/systemd/host-layout.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import type { TransferTarget } from "../file-transfer/file-transfer.ts";
import { runOnHost } from "./forward-command.ts";
import type { SshSession } from "./ssh-session.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";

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
