import { createServer, type Server } from "node:http";
import { createServer as createTlsServer, Server as TlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { getRequestListener } from "@hono/node-server";
import { getErrorCode, VedetteError } from "../errors.ts";
import type { Context } from "../operations/context.ts";
import { HTTP_SERVER_OPTIONS, serveWithLimits } from "../operations/http-limits.ts";
import { getConsoleUrl } from "../topology/console.ts";
import { isWildcardAddress } from "../topology/names.ts";
import { createConsoleApp, type ConsoleDependencies } from "./app.ts";
import { CONSOLE_LIMITS } from "./limits.ts";
import { ClusterWatcher } from "./watch.ts";

/** A certificate is renewed weeks before its end: ms. */
const CERT_RELOAD_INTERVAL_MS = 3_600_000;

/**
 * Serves the console until `signal` aborts.
 *
 * @param ready told the address once it listens
 * @throws VedetteError when it cannot have the port
 */
export async function serveConsole(
  ctx: Context,
  deps: ConsoleDependencies,
  signal: AbortSignal,
  onListening: (url: string) => void,
): Promise<void> {
  const { settings: listenAddress, tls } = deps;
  const watcher = new ClusterWatcher(ctx, deps.runCli);
  // Without one Node.js listens on all addresses of IPv6 as well, which a firewall may not know of.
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
    throw new VedetteError(`serving the console at ${listenAddress.bind}:${listenAddress.port}`, {
      cause,
      ...(isPortInUse && { next: "another port: vedette console --port 6501" }),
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
    // The certificate is being written, or was taken away: the old one is served until there is another.
  }
}
