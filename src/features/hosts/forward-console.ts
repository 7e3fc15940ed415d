import { pollUntil } from "../../base/clock.ts";
import { UsageError, VedetteError } from "../../base/errors.ts";
import { READY_PATHS } from "../../config/aux-services.ts";
import { DEFAULT_CONSOLE_SETTINGS, getConsoleUrl } from "../../config/settings/console-settings.ts";
import { probeListen } from "../../runtimes/host/port-probes.ts";
import type { Io } from "../../terminal/io.ts";
import { openInBrowser } from "../../terminal/open-in-browser.ts";
import { runOnHost, selectCommandHost } from "./forward-command.ts";
import type { WorkstationInvocation } from "./host-inspection.ts";

/** How long the console may take to respond through the tunnel before the user gets a warning, in ms. */
const TUNNEL_TIMEOUT_MS = 30_000;

/**
 * Implements `vedette console` on a workstation: runs the console on one host until Ctrl-C, and forwards its port.
 * Both sides use the same address, so the links that the host prints also work here.
 *
 * @throws {VedetteError} if the port is in use here, or the connection to the host is lost
 */
export async function serveConsoleOverSsh(invocation: WorkstationInvocation): Promise<number> {
  const { io, options, topology } = invocation;
  const { bind, port: defaultPort } = topology.console ?? DEFAULT_CONSOLE_SETTINGS;
  const port = Number(options.port ?? defaultPort);
  if (!Number.isInteger(port) || port < 1 || port > 65_535)
    throw new UsageError(`parsing --port ${options.port}: the port must be an integer from 1 to 65535`, {
      next: "specify a fixed port, because this workstation and the host use the same one",
    });
  const url = getConsoleUrl({ bind, port });
  const cause = await probeListen({ host: bind, port });
  if (cause !== null)
    throw new VedetteError(`forwarding the console to ${url}`, {
      cause,
      next: "use another port, for example `vedette console --port 6501`",
    });
  const session = await selectCommandHost(invocation);
  const address = `${new URL(url).hostname}:${port}`;
  // Use a connection of its own, because the shared one would keep the port after this command has exited.
  const sshArgs = ["-S", "none", "-o", "ExitOnForwardFailure=yes", "-L", `${address}:${address}`];
  const argv = [
    "console",
    "--port",
    String(port),
    ...(options.newPassword === true ? ["--new-password"] : []),
  ];
  const finished = new AbortController();
  void openWhenReachable(io, url, finished.signal);
  try {
    return await runOnHost(invocation, session, argv, { sshArgs });
  } catch (error) {
    throw new VedetteError("serving the console", {
      cause: error,
      next: "run `vedette console` again; it selects a host that is reachable",
    });
  } finally {
    finished.abort();
  }
}

async function openWhenReachable(io: Io, url: string, signal: AbortSignal): Promise<void> {
  const isReachable = () =>
    fetch(`${url}${READY_PATHS.console}`, { signal }).then(
      ({ ok }) => ok,
      () => false,
    );
  if (await pollUntil(isReachable, { timeoutMs: TUNNEL_TIMEOUT_MS, intervalMs: 250, signal })) {
    if (io.terminal) openInBrowser(url);
  } else if (!signal.aborted) {
    io.log(
      `warning: ${url} does not respond; check that the host's sshd allows TCP forwarding (AllowTcpForwarding)`,
    );
  }
}
