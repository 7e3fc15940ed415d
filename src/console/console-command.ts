import { requiresLogin } from "./console-auth.ts";
import { serveConsole } from "./console-server.ts";
import { UsageError } from "../base/errors.ts";
import { resetConsolePassword } from "../runtimes/control-plane/secrets/aux-service-secrets.ts";
import { listHostAddresses } from "../runtimes/shared/os/host-addresses.ts";
import { getProcessIdentity } from "../state/process-identity.ts";
import {
  CONSOLE_ID,
  DEFAULT_CONSOLE_SETTINGS,
  getConsoleUrl,
  isLoginRequired,
  type ConsoleSettings,
} from "../config/settings/console-settings.ts";
import { isWildcardAddress } from "../config/names-and-addresses.ts";
import type { Invocation } from "../terminal/command.ts";
import { deriveShareLinkToken, createConsoleDependencies } from "./console-dependencies.ts";
import { createStopAbortSignal, type Io } from "../terminal/io.ts";
import { openPasswordOptionalContext } from "../terminal/open-context.ts";
import { openInBrowser } from "../terminal/open-in-browser.ts";
import { inspectAuxServices } from "../runtimes/interface/aux-service-host.ts";
import { RUNTIME_TRAITS } from "../config/runtime-traits.ts";
import { formatLocalHostSuffix } from "../config/topology.ts";

/**
 * Implements `vedette console`: prints the URL of the cluster's running console and opens it in a browser. If
 * none is running, or `--port` is given, serves a console until Ctrl-C.
 */
export async function runConsoleCommand({ io, options }: Invocation): Promise<number> {
  const ctx = openPasswordOptionalContext(io, options);
  const { topology, runtime } = ctx;
  if (options.newPassword === true) {
    resetConsolePassword(topology.stateDir);
    io.log(
      "  password changed: all users must log in again, and existing read-only links are no longer valid",
    );
  }
  const settings = topology.console ?? DEFAULT_CONSOLE_SETTINGS;
  const service = (await inspectAuxServices(runtime.auxServices)).find(
    ({ node, pid }) => node === CONSOLE_ID && pid !== null,
  );
  const identity = service?.pid == null ? null : getProcessIdentity(service.pid);
  if (options.port === undefined && service !== undefined && identity !== null) {
    const password = createConsoleDependencies(topology, settings).password();
    printConsoleAccess(
      io,
      service.url,
      settings,
      password,
      isLoginRequired(settings, topology.security) ? deriveShareLinkToken(password, identity) : null,
    );
    if (io.terminal) openInBrowser(service.url);
    return 0;
  }
  const port = options.port === undefined ? settings.port : Number(options.port);
  if (!Number.isInteger(port) || port < 0 || port > 65_535)
    throw new UsageError(`parsing --port ${options.port}: the port must be an integer from 0 to 65535`);
  const dependencies = createConsoleDependencies(topology, { ...settings, port });
  await serveConsole(ctx, dependencies, createStopAbortSignal(), (url) => {
    // A cluster that was never started has no state directory in which to store the password.
    if (runtime.stateDirectory.wasStarted())
      printConsoleAccess(
        io,
        url,
        settings,
        dependencies.password(),
        requiresLogin(dependencies, topology) ? dependencies.linkToken() : null,
      );
    else io.out(url);
    if (RUNTIME_TRAITS[topology.runtime].hasServicesPerHost)
      io.log(`  this console runs${formatLocalHostSuffix(topology)}; each host has its own console password`);
    io.log("  press Ctrl-C to stop the console; the cluster is not affected");
  });
  return 0;
}

function printConsoleAccess(
  io: Io,
  url: string,
  settings: ConsoleSettings,
  password: string,
  linkToken: string | null,
): void {
  io.out(url);
  io.log(`  password   ${password}`);
  // If the console listens on all interfaces, use this host's own address in the link.
  const [hostAddress] = isWildcardAddress(settings.bind) ? listHostAddresses() : [];
  const externalUrl =
    hostAddress === undefined ? url : getConsoleUrl({ bind: hostAddress, port: Number(new URL(url).port) });
  io.log(
    linkToken === null
      ? `  the password is needed only to run jobs; any user on this host can view the console (wall display: ${url}/wall)`
      : `  read-only link, valid until the console restarts: ${externalUrl}/share/${linkToken}`,
  );
}
