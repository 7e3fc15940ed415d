import {
  defineAddressListKey,
  defineDurationKey,
  definePortKey,
  definePortOrOffKey,
} from "../config-keys.ts";
import { getLocalConnectHost } from "../names-and-addresses.ts";
import {
  defineSection,
  withOnRowInConfigShow,
  onOffConfigSection,
  type ResolvedConfigValues,
} from "./config-sections.ts";

const LOOPBACK = "127.0.0.1";

/**
 * The client name, shown in `CLIENT LIST`, of the connection that the proxy keeps to each node and Sentinel.
 */
export const PROXY_CLIENT_NAME = "vedette-proxy";

const KEYS = {
  bind: defineAddressListKey(LOOPBACK, "The addresses that the proxy listens on"),
  writePort: definePortKey(6400, "The port that forwards to the current master"),
  /** The port that forwards to replicas; null if it is off. */
  readPort: definePortOrOffKey(6401, "The port that forwards to replicas that are connected to the master"),
  /** The port of HAProxy's statistics page; null if it is off. */
  statsPort: definePortOrOffKey("off", "The port of the HAProxy statistics page, on 127.0.0.1"),
  checkIntervalMs: defineDurationKey(
    "checkInterval",
    "500ms",
    "The interval between health checks of each node and Sentinel",
  ),
};

export type ProxySettings = ResolvedConfigValues<typeof KEYS>;

export const PROXY_SECTION = withOnRowInConfigShow(
  onOffConfigSection(
    defineSection(KEYS),
    "off",
    "A proxy that gives clients without Sentinel support a fixed address for the master; default: off",
  ),
);

/** The part of a `Topology` that holds the proxy settings. */
interface WithProxySettings {
  proxy: ProxySettings | null;
}

/** The process name of the proxy. */
export const PROXY_ID = "redis-proxy";

/** Returns the host at which a local client reaches the proxy. */
export function getProxyHost({ bind }: Pick<ProxySettings, "bind">): string {
  return getLocalConnectHost(bind[0] ?? LOOPBACK);
}

/** Returns the proxy's listening ports, each with its bind addresses and the key that configures it. */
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
 * Returns the timeout of one proxy health check, in ms.
 *
 * Two consecutive checks must fail, so the proxy gives up on an unreachable master at the same time as the
 * Sentinels. A shorter timeout would disconnect the clients of a busy master while there is no other master
 * to send them to.
 */
export function getProxyCheckTimeoutMs({ downAfterMs }: { downAfterMs: number }): number {
  return Math.max(500, Math.round(downAfterMs / 2));
}
