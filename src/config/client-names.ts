import { FENCE_CLIENT_NAME } from "./settings/fence-timing.ts";
import { PROXY_CLIENT_NAME } from "./settings/proxy-settings.ts";

/** The name that `keep_connection` in assets/lib/redis-cli.sh sets. */
const OBSERVER_CLIENT_NAME = "vedette-observer";

/** Returns true for the name of a lasting connection of the proxy or a node's scripts, which may share the application's user. */
export function isInternalClientName(name: string | undefined): boolean {
  return name === PROXY_CLIENT_NAME || name === FENCE_CLIENT_NAME || name === OBSERVER_CLIENT_NAME;
}

/** Returns true for the name of a Sentinel's connection (sentinelSetClientName). Any client can choose such a name. */
export function isSentinelClientName(name: string | undefined): boolean {
  return /^sentinel-[0-9a-f]+-(?:cmd|pubsub)$/.test(name ?? "");
}
