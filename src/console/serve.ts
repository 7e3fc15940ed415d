import { createServer, Server as TlsServer } from "node:https";
import type { Server } from "node:http";
import { serve } from "@hono/node-server";
import { errorCode, VedetteError } from "../errors.ts";
import type { Context } from "../operations/context.ts";
import { consoleUrl } from "../topology/console.ts";
import { isWildcard } from "../topology/names.ts";
import { consoleApp, type House } from "./app.ts";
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
  const options = {
    fetch: consoleApp(ctx, house, watch).fetch,
    port: place.port,
    // Without one Node.js listens on all addresses of IPv6 as well, which a firewall may not know of.
    hostname: isWildcard(place.bind) ? (place.bind.includes(":") ? "::" : "0.0.0.0") : place.bind,
    ...(tls && { createServer, serverOptions: tls() }),
  };
  const server = serve(options, ({ port }) => ready(consoleUrl({ ...place, port }))) as Server;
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
