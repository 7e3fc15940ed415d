import { addressListKey, durationKey, portKey, portOrOffKey } from "./keys.ts";
import { getLocalConnectHost } from "./names.ts";
import { defineSection, withEnabledRow, switchableSection, type ResolvedValues } from "./sections.ts";

const LOOPBACK = "127.0.0.1";

/** The name in `CLIENT LIST` of the connection that the proxy keeps to each node and Sentinel. */
export const PROXY_CLIENT_NAME = "vedette-proxy";

const KEYS = {
  bind: addressListKey(LOOPBACK, "Addresses on which it takes clients"),
  writePort: portKey(6400, "Leads to the master, or nowhere"),
  /** Null without one. */
  readPort: portOrOffKey(6401, "Leads to replicas that follow their master"),
  /** Null without one. */
  statsPort: portOrOffKey("off", "HAProxy's own page, on 127.0.0.1"),
  checkMs: durationKey("check", "500ms", "Between two checks of a node or a Sentinel"),
};

export type ProxySettings = ResolvedValues<typeof KEYS>;

export const PROXY_KEY = withEnabledRow(
  switchableSection(
    defineSection(KEYS),
    "off",
    "One address that always takes writes, for clients that do not ask Sentinels; off",
  ),
);

/** The proxy's part of a topology, which model.ts puts together. */
interface WithProxySettings {
  proxy: ProxySettings | null;
}

/** The name of its process. */
export const PROXY_ID = "redis-proxy";

/** Where a client of this machine goes. */
export function getProxyHost({ bind }: Pick<ProxySettings, "bind">): string {
  return getLocalConnectHost(bind[0] ?? LOOPBACK);
}

/** Ports that it listens on, with the key that sets each. */
export function listProxyPorts({
  proxy,
}: WithProxySettings): { key: string; port: number; bind: string[] }[] {
  if (proxy === null) return [];
  const { bind, writePort, readPort, statsPort } = proxy;
  return [
    { key: "proxy.writePort", port: writePort, bind },
    ...(readPort === null ? [] : [{ key: "proxy.readPort", port: readPort, bind }]),
    ...(statsPort === null ? [] : [{ key: "proxy.statsPort", port: statsPort, bind: [LOOPBACK] }]),
  ];
}

/**
 * How long a check waits for an answer: ms. Two in a row must stay away, so that the proxy gives up on a silent master when
 * the Sentinels do. Sooner would drop the clients of one that is only busy, while there is no other to send them to.
 */
export function getProxyCheckTimeoutMs({ downAfterMs }: { downAfterMs: number }): number {
  return Math.max(500, Math.round(downAfterMs / 2));
}
