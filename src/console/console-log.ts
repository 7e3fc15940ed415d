import type { Context as Request, MiddlewareHandler } from "hono";
import { HTTPException } from "hono/http-exception";
import { matchedRoutes } from "hono/route";
import * as z from "zod";
import { classifyError, describeError } from "../base/errors.ts";
import type { Context } from "../engine/context.ts";

// What the console logs about requests. It never logs a URL, a header or a form, which can contain a token or a
// password.

type LogContext = Pick<Context, "clock" | "report">;

const WINDOW_MS = 60_000;
const MAX_ENTRIES_PER_WINDOW = 20;

/** Limits the entries that clients can cause, so that an attacker cannot rotate earlier ones out of the log. */
function limitRate({ clock, report }: LogContext): Context["report"] {
  let [windowStart, count] = [-Infinity, 0];
  return (line, fields) => {
    const now = clock.monotonic();
    if (now - windowStart >= WINDOW_MS) [windowStart, count] = [now, 0];
    count += 1;
    if (count < MAX_ENTRIES_PER_WINDOW) report(line, fields);
    else if (count === MAX_ENTRIES_PER_WINDOW)
      report(`${line}; further entries of this kind are omitted for up to a minute`, fields);
  };
}

/** Logs successful and failed logins with the client's address. */
export class LoginLog {
  private readonly reportFailure: Context["report"];
  private readonly reportViewer: Context["report"];

  constructor(private readonly ctx: LogContext) {
    this.reportFailure = limitRate(ctx);
    this.reportViewer = limitRate(ctx);
  }

  logSuccess(request: Request, role: "operator" | "viewer", user: string): void {
    const client = getClientAddress(request);
    const report = role === "operator" ? this.ctx.report : this.reportViewer;
    report(`${user} logged in from ${client}`, { event: "login", user, role, client });
  }

  /** Omits the submitted name, because users sometimes type the password there. */
  logFailure(request: Request, reason: string): void {
    const client = getClientAddress(request);
    this.reportFailure(`a login from ${client} failed: ${reason}`, {
      level: "warn",
      event: "login-failed",
      client,
    });
  }
}

/** Returns a middleware that logs each request that failed, by its route pattern. Only a bug has a stack trace. */
export function logRequestErrors(ctx: LogContext): MiddlewareHandler {
  const report = limitRate(ctx);
  return async (request, next) => {
    await next();
    const { error } = request;
    if (error === undefined || error instanceof HTTPException) return;
    // The other matches are middleware.
    const path = matchedRoutes(request).find(({ path }) => !path.endsWith("*"))?.path ?? "/*";
    const route = `${request.req.method} ${path}`;
    report(`${route} failed: ${describeError(error)}`, {
      event: "request-failed",
      route,
      ...(classifyError(error) === "BUG" ? { level: "error", err: error } : { level: "warn" }),
    });
  };
}

/** The bindings that `@hono/node-server` passes with each request. */
const bindingsSchema = z.object({ incoming: z.object({ socket: z.object({ remoteAddress: z.string() }) }) });

function getClientAddress({ env }: Request): string {
  return bindingsSchema.safeParse(env).data?.incoming.socket.remoteAddress ?? "an unknown address";
}
