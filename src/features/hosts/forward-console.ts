import { pollUntil } from "../../base/clock.ts";
import { UsageError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { READY_PATHS } from "../../config/aux-services.ts";
import { DEFAULT_CONSOLE_SETTINGS, getConsoleUrl } from "../../config/settings/console-settings.ts";
import type { Io } from "../../terminal/io.ts";
import { openInBrowser } from "../../terminal/open-in-browser.ts";
import { ConsoleTunnel } from "./console-tunnel.ts";
import { runOnHost, selectCommandHost } from "./forward-command.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";

/** How long the console may take to respond through the tunnel before the user gets a warning, in ms. */
const TUNNEL_TIMEOUT_MS = 30_000;

/**
 * Implements `vedette console` on a workstation: runs the console on one host until Ctrl-C, and forwards its port meanwhile.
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
  const tunnel = new ConsoleTunnel();
  await tunnel.listen(bind, port).catch((cause: unknown) => {
    throw new VedetteError(`forwarding the console to ${url}`, {
      cause,
      next: advise`use another port, for example ${vedette`console --port 6501`}`,
    });
  });
  const finished = new AbortController();
  const closeTunnel = () => {
    tunnel.close();
    finished.abort();
  };
  try {
    const session = await selectCommandHost(invocation);
    // The console prints its URL once it has the port.
    const out = (line: string) => {
      io.out(line);
      if (line === url) {
        tunnel.open(() => session.connect(`${new URL(url).hostname}:${port}`));
        void openWhenReachable(io, url, finished.signal);
      } else if (/^https?:/.test(line)) {
        io.log(
          `warning: the console is not forwarded, because it does not listen on ${url}; run ${formatAdvice(vedette`up`)}`,
        );
      }
    };
    const argv = [
      "console",
      "--port",
      String(port),
      ...(options.newPassword === true ? ["--new-password"] : []),
    ];
    const remote = { io: { ...io, out, terminal: false }, topology };
    return await runOnHost(remote, session, argv, {
      rewriteLine: (line) => line,
      onEnding: closeTunnel,
    }).catch((cause: unknown) => {
      throw new VedetteError("serving the console", {
        cause,
        next: advise`run ${vedette`console`} again; it selects a host that is reachable`,
      });
    });
  } finally {
    closeTunnel();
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
