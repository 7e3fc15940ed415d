import { keyWithDefault, definePortKey } from "../config-keys.ts";
import { getLocalConnectHost, isLoopback } from "../names-and-addresses.ts";
import {
  defineSection,
  withOnRowInConfigShow,
  onOffConfigSection,
  type ResolvedConfigValues,
} from "./config-sections.ts";
import { hostSchema } from "../value-schemas.ts";

const KEYS = {
  bind: keyWithDefault(
    hostSchema,
    "127.0.0.1",
    "The address that the console listens on (a non-loopback address requires TLS)",
  ),
  port: definePortKey(6500, "The port that the console listens on"),
};

export type ConsoleSettings = ResolvedConfigValues<typeof KEYS>;

export const CONSOLE_SECTION = withOnRowInConfigShow(
  onOffConfigSection(
    defineSection(KEYS),
    "on",
    "The web console, which shows the cluster status; default: on",
  ),
);

/** The listen address of `vedette console` if the configuration has no console. */
export const DEFAULT_CONSOLE_SETTINGS: ConsoleSettings = { bind: "127.0.0.1", port: 6500 };

/** The process name of the web console. */
export const CONSOLE_ID = "redis-console";

/** Returns whether the console listens on loopback only, in which case it serves plain HTTP. */
export function isConsoleOnLoopback({ bind }: Pick<ConsoleSettings, "bind">): boolean {
  return isLoopback(bind);
}

/**
 * Returns whether viewing the console requires a login. Anonymous access is allowed only if the same user
 * could read Redis directly.
 */
export function isLoginRequired(
  settings: Pick<ConsoleSettings, "bind">,
  security: { auth: string },
): boolean {
  return security.auth !== "off" || !isConsoleOnLoopback(settings);
}

/** Returns the URL at which the console is reached from this host. */
export function getConsoleUrl({ bind, port }: ConsoleSettings): string {
  const host = getLocalConnectHost(bind);
  return `http${isConsoleOnLoopback({ bind }) ? "" : "s"}://${host.includes(":") ? `[${host}]` : host}:${port}`;
}
