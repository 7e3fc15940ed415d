import { defaulted, port } from "./keys.ts";
import { hostHere, isLoopback } from "./names.ts";
import { section, shownWhenOn, switchable, type ValuesOf } from "./sections.ts";
import { host } from "./shapes.ts";

const KEYS = {
  bind: defaulted(host, "127.0.0.1", "The address on which it listens; others than loopback need TLS"),
  port: port(6500, "Its port"),
};

export type ConsoleSettings = ValuesOf<typeof KEYS>;

export const CONSOLE_KEY = shownWhenOn(
  switchable(section(KEYS), "on", "A page for the browser that shows how the cluster is; on"),
);

/** The name of its process. */
export const CONSOLE = "redis-console";

/** Whether the console listens on loopback only, where it serves plain HTTP. */
export function isPrivate({ bind }: Pick<ConsoleSettings, "bind">): boolean {
  return isLoopback(bind);
}

/** Whether reading needs a login. Anonymous access is allowed only where the same user can read Redis directly. */
export function isLoginRequired(place: Pick<ConsoleSettings, "bind">, security: { auth: string }): boolean {
  return security.auth !== "off" || !isPrivate(place);
}

/** Where people and programs of this machine go. */
export function consoleUrl({ bind, port }: ConsoleSettings): string {
  const host = hostHere(bind);
  return `http${isPrivate({ bind }) ? "" : "s"}://${host.includes(":") ? `[${host}]` : host}:${port}`;
}
