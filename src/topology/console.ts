import { keyWithDefault, portKey } from "./keys.ts";
import { getLocalConnectHost, isLoopback } from "./names.ts";
import { defineSection, withEnabledRow, switchableSection, type ResolvedValues } from "./sections.ts";
import { hostSchema } from "./shapes.ts";

const KEYS = {
  bind: keyWithDefault(
    hostSchema,
    "127.0.0.1",
    "The address on which it listens; others than loopback need TLS",
  ),
  port: portKey(6500, "Its port"),
};

export type ConsoleSettings = ResolvedValues<typeof KEYS>;

export const CONSOLE_KEY = withEnabledRow(
  switchableSection(defineSection(KEYS), "on", "A page for the browser that shows how the cluster is; on"),
);

/** The name of its process. */
export const CONSOLE_ID = "redis-console";

/** Whether the console listens on loopback only, where it serves plain HTTP. */
export function isConsoleOnLoopback({ bind }: Pick<ConsoleSettings, "bind">): boolean {
  return isLoopback(bind);
}

/** Whether reading needs a login. Anonymous access is allowed only where the same user can read Redis directly. */
export function isLoginRequired(
  settings: Pick<ConsoleSettings, "bind">,
  security: { auth: string },
): boolean {
  return security.auth !== "off" || !isConsoleOnLoopback(settings);
}

/** Where people and programs of this machine go. */
export function getConsoleUrl({ bind, port }: ConsoleSettings): string {
  const host = getLocalConnectHost(bind);
  return `http${isConsoleOnLoopback({ bind }) ? "" : "s"}://${host.includes(":") ? `[${host}]` : host}:${port}`;
}
