import { createServer, type Server } from "node:http";
import { createServer as createTlsServer, Server as TlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { getRequestListener } from "@hono/node-server";
import { errorCode, VedetteError } from "../errors.ts";
import type { Context } from "../operations/context.ts";
import { HTTP_SERVER_OPTIONS, serveWithLimits } from "../operations/http-limits.ts";
import { consoleUrl } from "../topology/console.ts";
import { isWildcard } from "../topology/names.ts";
import { consoleApp, type House } from "./app.ts";
import { LIMITS } from "./limits.ts";
import { Watch } from "./watch.ts";

/** A certificate is renewed weeks before its end: ms. */
const RENEWED_MS = 3_600_000;

/**
 * Serves the console until `signal` aborts.
 *
 * @param ready told the address once it listens
 * @throws VedetteError when it cannot have the port
 */
export async function serveConsole(
  ctx: Context,
  house: House,
  signal: AbortSignal,
  ready: (url: string) => void,
): Promise<void> {
  const { place, tls } = house;
  const watch = new Watch(ctx, house.ask);
  // Without one Node.js listens on all addresses of IPv6 as well, which a firewall may not know of.
  const hostname = isWildcard(place.bind) ? (place.bind.includes(":") ? "::" : "0.0.0.0") : place.bind;
  const server =
    tls === null ? createServer(HTTP_SERVER_OPTIONS) : createTlsServer({ ...HTTP_SERVER_OPTIONS, ...tls() });
  serveWithLimits(
    server,
    LIMITS.connections,
    getRequestListener(consoleApp(ctx, house, watch).fetch, { hostname }),
  );
  server.listen(place.port, hostname, () => {
    const { port } = server.address() as AddressInfo;
    ready(consoleUrl({ ...place, port }));
  });
  const renewing = setInterval(() => renew(server, tls), RENEWED_MS);
  try {
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      signal.addEventListener("abort", () => resolve(), { once: true });
    });
  } catch (cause) {
    const isTaken = errorCode(cause) === "EADDRINUSE";
    throw new VedetteError(`serving the console at ${place.bind}:${place.port}`, {
      cause,
      ...(isTaken && { next: "another port: vedette console --port 6501" }),
    });
  } finally {
    clearInterval(renewing);
    server.close();
    server.closeAllConnections();
    watch.close();
  }
}

function renew(server: Server, tls: House["tls"]): void {
  if (tls === null || !(server instanceof TlsServer)) return;
  try {
    server.setSecureContext(tls());
  } catch {
    // The certificate is being written, or was taken away: the old one is served until there is another.
  }
}
