import { readFileSync } from "node:fs";
import { get, type IncomingMessage, type ServerResponse } from "node:http";
import { pipeline } from "node:stream/promises";
import { describeError } from "../../base/errors.ts";
import { listLocalAuxServices, MONITORING_HOST } from "../../config/aux-services.ts";
import { getTlsFiles, type TlsSettings } from "../../config/settings/security-settings.ts";
import { isOnLocalHost, type Topology } from "../../config/topology.ts";
import { tryReadText } from "../../base/file-reads.ts";
import { isSameSecret } from "../../base/secret-comparison.ts";

// Lets a Prometheus on another host scrape the exporters through the supervisor (`monitoring.metricsBind`).
//
// The exporters themselves stay on loopback. redis_exporter 1.45 has no password or token authentication, and its
// `/scrape?target=` endpoint cannot be disabled: a caller could make it connect to any address, and present the
// cluster's client certificate there.

/** The longest time for which a scrape is relayed, in ms. It equals the longest scrape interval. */
const RELAY_TIMEOUT_MS = 60_000;

export const METRICS_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

/** The credential and the targets of remote scrapes. */
export interface RemoteScrapeOptions {
  /** Returns the current bearer token; empty if it is unavailable, which denies every request. */
  readToken: () => string;
  /** The loopback port of each exporter, by the request path `/metrics/NODE`. */
  exporterPorts: ReadonlyMap<string, number>;
  /** The addresses that serve HTTPS, and their current key pair in PEM format. Absent if the cluster has no TLS. */
  tls?: { isServedOn: (host: string) => boolean; readKeyPair: () => { cert: string; key: string } };
}

/** Returns the options for remote scrapes of this host's exporters. The token is read for each request. */
export function getRemoteScrapeOptions(topology: Topology, tokenFile: string): RemoteScrapeOptions {
  const exporters = listLocalAuxServices(topology).flatMap(({ target, port }) =>
    target === null ? [] : [[`/metrics/${target.id}`, port] as const],
  );
  return { readToken: () => tryReadText(tokenFile)?.trim() ?? "", exporterPorts: new Map(exporters) };
}

/** Reads the key pair of this host's Sentinel, which every host has. Throws if a file is unreadable. */
export function readMetricsKeyPair(topology: Topology, tls: TlsSettings): { cert: string; key: string } {
  const { nodes } = topology.sentinel;
  const { cert, key } = getTlsFiles(
    tls,
    (nodes.find((node) => isOnLocalHost(topology, node)) ?? nodes[0]).id,
  );
  return { cert: readFileSync(cert, "utf8"), key: readFileSync(key, "utf8") };
}

/** Returns true if the request presents the bearer token. */
export function hasMetricsToken({ headers }: IncomingMessage, { readToken }: RemoteScrapeOptions): boolean {
  const presented = /^Bearer (.+)$/i.exec(headers.authorization ?? "")?.[1];
  return presented !== undefined && isSameSecret(presented, readToken());
}

/**
 * Responds with the metrics of the exporter on a loopback port, or with 502 if it is unreachable. Sends the
 * exporter nothing from the client's request.
 */
export async function relayExporterMetrics(port: number, response: ServerResponse): Promise<void> {
  const request = get({
    host: MONITORING_HOST,
    port,
    path: "/metrics",
    agent: false,
    signal: AbortSignal.timeout(RELAY_TIMEOUT_MS),
  });
  response.once("close", () => request.destroy());
  let reply: IncomingMessage;
  try {
    reply = await new Promise((resolve, reject) => request.once("response", resolve).on("error", reject));
  } catch (error) {
    response.writeHead(502).end(`the exporter on port ${port} is unreachable: ${describeError(error)}\n`);
    return;
  }
  await pipeline(
    reply,
    response.writeHead(reply.statusCode === 200 ? 200 : 502, { "content-type": METRICS_CONTENT_TYPE }),
  );
}
