import { createServer, type Server } from "node:http";
import { createServer as createTlsServer, Server as TlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { getRequestListener } from "@hono/node-server";
import { getErrorCode, VedetteError } from "../base/errors.ts";
import { advise, vedette } from "../base/remedy.ts";
import type { Context } from "../engine/context.ts";
import { HTTP_SERVER_OPTIONS, serveWithLimits } from "../engine/http-limits.ts";
import { getConsoleUrl } from "../config/settings/console-settings.ts";
import { isWildcardAddress } from "../config/names-and-addresses.ts";
import { createConsoleApp, type ConsoleDependencies } from "./console-app.ts";
import { CONSOLE_LIMITS } from "./console-limits.ts";
import { ConsolePageModelProvider } from "./cluster-watcher.ts";

/**
 * The interval at which the TLS certificate is reloaded. Hourly is enough, because certificates are renewed
 * weeks before they expire.
 */
const CERT_RELOAD_INTERVAL_MS = 3_600_000;

/**
 * Serves the console until `signal` aborts.
 * @param onListening called with the console's URL once the server is listening
 * @throws {VedetteError} if the server cannot listen on the port
 */
export async function serveConsole(
  ctx: Context,
  deps: ConsoleDependencies,
  signal: AbortSignal,
  onListening: (url: string) => void,
): Promise<void> {
  const { settings: listenAddress, tls } = deps;
  const watcher = new ConsolePageModelProvider(ctx, deps.runCli);
  // Always pass a hostname. Otherwise Node.js also listens on all IPv6 addresses, which the firewall may not
  // cover.
  const hostname = isWildcardAddress(listenAddress.bind)
    ? listenAddress.bind.includes(":")
      ? "::"
      : "0.0.0.0"
    : listenAddress.bind;
  const server =
    tls === null ? createServer(HTTP_SERVER_OPTIONS) : createTlsServer({ ...HTTP_SERVER_OPTIONS, ...tls() });
  serveWithLimits(
    server,
    CONSOLE_LIMITS.connections,
    getRequestListener(createConsoleApp(ctx, deps, watcher).fetch, { hostname }),
  );
  server.listen(listenAddress.port, hostname, () => {
    const { port } = server.address() as AddressInfo;
    onListening(getConsoleUrl({ ...listenAddress, port }));
  });
  const reloadTimer = setInterval(() => reloadCertificate(server, tls), CERT_RELOAD_INTERVAL_MS);
  try {
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      signal.addEventListener("abort", () => resolve(), { once: true });
    });
  } catch (cause) {
    const isPortInUse = getErrorCode(cause) === "EADDRINUSE";
    throw new VedetteError(`serving the console on ${listenAddress.bind}:${listenAddress.port}`, {
      cause,
      ...(isPortInUse && { next: advise`use another port, for example ${vedette`console --port 6501`}` }),
    });
  } finally {
    clearInterval(reloadTimer);
    server.close();
    server.closeAllConnections();
    watcher.close();
  }
}

function reloadCertificate(server: Server, tls: ConsoleDependencies["tls"]): void {
  if (tls === null || !(server instanceof TlsServer)) return;
  try {
    server.setSecureContext(tls());
  } catch {
    // The certificate is being written or was removed. Keep serving the old one until a new one is available.
  }
}
