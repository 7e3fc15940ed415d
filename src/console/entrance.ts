import type { Context as Request, Hono } from "hono";
import { html } from "hono/html";
import type { Clock } from "../clock.ts";
import type { Context } from "../operations/context.ts";
import { plainPage } from "./html.ts";
import type { Visitor, Visitors } from "./visitors.ts";
import { typedLine } from "./orders.ts";

/** Load balancers and probes have no password; the rest is what the login page is made of. */
const OPEN =
  /^\/(?:liveness|readiness|login|style\.css|live\.js|favicon\.ico|(?:primary|replica|look)\/[^/]+)$/;

/** Key prefixes are application data, so the share link does not grant access to them. */
const KEY_NAME_PATHS = new Set(["/memory", "/api/memory"]);

/** Whether a path is served without a session in every configuration. */
export function isPublicPath(path: string): boolean {
  return OPEN.test(path);
}

/**
 * Installs the authentication middleware. If a login is required, it denies every path that is not public:
 * pages contain client names, log lines and command output, and a new route is protected by default.
 */
export function guard(app: Hono, isLoginRequired: boolean, visitors: Visitors): void {
  if (!isLoginRequired) return;
  app.use(async (request, next) => {
    const { path, method } = request.req;
    if (isPublicPath(path)) return next();
    const visitor = KEY_NAME_PATHS.has(path) ? actor(request, visitors) : visitors.of(request);
    if (visitor !== null) return next();
    if (method !== "GET" || /^\/(?:api|live)\/|^\/openapi/.test(path))
      return request.text("log in first, at /login\n", 401);
    const { pathname, search } = new URL(request.req.url);
    return request.redirect(loginFor(pathname + search));
  });
}

/** Where to log in, and be led back from. */
export function loginFor(path: string): string {
  return `/login?to=${encodeURIComponent(path)}`;
}

/** The way in and out. */
export function entrance(
  app: Hono,
  { topology, clock }: Pick<Context, "topology" | "clock">,
  visitors: Visitors,
): void {
  const guesses = new Guesses(clock);
  const asked = (request: Request, to: string, name: string, wrong: boolean) =>
    request.html(loginPage(topology.name, to, name, wrong), wrong ? 401 : 200);
  app.get("/login", (request) => {
    const to = ownPath(request.req.query("to"));
    const visitor = visitors.of(request);
    return visitor?.may === "act" ? request.redirect(to) : asked(request, to, "", false);
  });
  app.post("/login", async (request) => {
    const form = await request.req.parseBody();
    const [to, name] = [ownPath(form["to"]), nameIn(form["name"])];
    if (!visitors.isPassword(form["password"])) {
      await guesses.pause(request.req.raw.signal);
      return asked(request, to, name, true);
    }
    guesses.forget();
    visitors.letIn(request, "act", name || "somebody");
    return request.redirect(to, 303);
  });
  app.post("/logout", (request) => {
    visitors.sendAway(request);
    return request.redirect("/", 303);
  });
  app.get("/look/:token", (request) => {
    if (!visitors.isLink(request.req.param("token")))
      return request.html(
        plainPage(
          "This link is over",
          html`<p>
            The console has restarted or its password has changed. <code>vedette console</code> prints the
            current link.
          </p>`,
        ),
        403,
      );
    const visitor = visitors.of(request);
    if (visitor === null || visitor.may === "look") visitors.letIn(request, "look", "");
    // A browser that comes from elsewhere, as from a chat, shows the cookie only to a page that ours has led to.
    return request.html(
      plainPage(
        topology.name,
        html`<p><a href="/wall">Go on</a></p>`,
        html`<meta http-equiv="refresh" content="0; url=/wall" />`,
      ),
    );
  });
}

/** The visitor, if allowed to give orders; null for all others, who are to be led to the login. */
export function actor(request: Request, visitors: Visitors): Visitor | null {
  const visitor = visitors.of(request);
  return visitor?.may === "act" ? visitor : null;
}

/** A place here, whatever a link says: `//elsewhere` would be another site. */
function ownPath(to: unknown): string {
  return typeof to === "string" && /^\/(?![/\\])[\w/.?=&%-]*$/.test(to) ? to : "/";
}

function nameIn(given: unknown): string {
  return typeof given === "string" ? typedLine(given, 60) : "";
}

function loginPage(cluster: string, to: string, name: string, wrong: boolean) {
  return plainPage(
    `Log in to ${cluster}`,
    html`<form method="post" action="/login">
      ${wrong ? html`<p class="refused" role="alert">That is not the password.</p>` : null}
      <label
        >Your name, for the history
        <input
          name="name"
          value="${name}"
          autocomplete="name"
          required
          maxlength="60"
          ${name === "" ? "autofocus" : ""}
      /></label>
      <label
        >Password
        <input
          type="password"
          name="password"
          autocomplete="current-password"
          required
          ${name === "" ? "" : "autofocus"}
      /></label>
      <input type="hidden" name="to" value="${to}" />
      <button>Log in</button>
      <p>The owner of the cluster has it: <code>vedette console</code> prints it.</p>
    </form>`,
  );
}

const FIRST_MS = 250;
const LONGEST_MS = 10_000;
/** After so long without a wrong password all is forgotten: ms. */
const FORGET_MS = 600_000;
/** Beyond these nobody is kept waiting: each holds a connection. */
const MOST = 50;

/**
 * Wrong passwords are answered later and later. The right one is looked at at once whatever others do: whoever has it cannot be locked
 * out. That many guesses may be made beside each other is no harm, for the password is made of 144 random bits.
 */
class Guesses {
  private wrong = 0;
  private lastAt = -Infinity;
  private waiting = 0;

  constructor(private readonly clock: Clock) {}

  /** Returns when a wrong password may be answered. */
  async pause(signal: AbortSignal): Promise<void> {
    const now = this.clock.monotonic();
    if (now - this.lastAt > FORGET_MS) this.wrong = 0;
    this.lastAt = now;
    const pauseMs = Math.min(LONGEST_MS, FIRST_MS * 2 ** this.wrong++);
    if (this.waiting >= MOST) return;
    this.waiting++;
    try {
      await this.clock.sleep(pauseMs, signal);
    } finally {
      this.waiting--;
    }
  }

  /** Somebody had the right one. */
  forget(): void {
    this.wrong = 0;
  }
}
