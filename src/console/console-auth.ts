import { createHash, randomBytes } from "node:crypto";
import type { Context as Request, Hono } from "hono";
import { deleteCookie, getCookie, setCookie } from "hono/cookie";
import { html } from "hono/html";
import type { Clock } from "../base/clock.ts";
import { HOUR_MS } from "../base/units.ts";
import type { Context } from "../engine/context.ts";
import { isLoginRequired, type ConsoleSettings } from "../config/settings/console-settings.ts";
import type { Topology } from "../config/topology.ts";
import { renderStaticConsolePage, type Html } from "../html/html.ts";
import { addJobInput, sanitizeInputLine } from "./jobs.ts";
import { LoginLog } from "./console-log.ts";
import { isSameSecret } from "../base/secret-comparison.ts";

/**
 * How clients reach a console.
 * - `direct`: at its listen address.
 * - `port-forward`: through `kubectl port-forward`, which the read-only role allows for every port of the pod.
 * - `viewer`: the same, but with only the read-only link.
 * - `service`: through a Kubernetes Service, which any pod can reach, and possibly through an Ingress.
 */
export type ConsoleExposure = "direct" | "port-forward" | "viewer" | "service";

/** The login routes with their assets, and the liveness check. They reveal nothing about the cluster's state. */
const LOGIN_PATH_PATTERN = /^\/(?:liveness|login|style\.css|(?:live|charts)\.js|favicon\.ico|share\/[^/]+)$/;

/** The health checks of the cluster. Load balancers and probes have no password. */
const PROBE_PATH_PATTERN = /^\/(?:readiness|(?:primary|replica)\/[^/]+)$/;

/** Key names are application data, so they always need the password; the share link is not enough. */
const KEY_NAME_PATHS = new Set(["/memory", "/live/memory", "/api/memory"]);

const WRONG_PASSWORD_MESSAGE = "Incorrect password.";
const MISSING_NAME_MESSAGE = "Enter your name, so that the history shows who ran an action.";
const SESSION_EXPIRED_MESSAGE = "Your session has expired; log in again, or open a new read-only link.";

/** Returns true for the paths that need no session. Behind a Service, the cluster's health checks need one too. */
export function isPublicPath(path: string): boolean {
  return LOGIN_PATH_PATTERN.test(path) || PROBE_PATH_PATTERN.test(path);
}

/** Returns true if viewing the console requires a login. */
export function requiresLogin(
  { settings, exposure }: { settings: ConsoleSettings; exposure: ConsoleExposure },
  { security }: Pick<Topology, "security">,
): boolean {
  return exposure !== "direct" || isLoginRequired(settings, security);
}

/**
 * Installs the authentication middleware, which denies every path that is not public: pages contain client names,
 * log lines and command output, and a new route is protected by default.
 *
 * @param needsLogin the result of `requiresLogin`; if false, only key names need a login
 */
export function installAuthMiddleware(
  app: Hono,
  exposure: ConsoleExposure,
  sessions: SessionStore,
  needsLogin: boolean,
): void {
  app.use(async (request, next) => {
    const { path, method } = request.req;
    if (!needsLogin && !KEY_NAME_PATHS.has(path)) return next();
    if (exposure === "service" ? LOGIN_PATH_PATTERN.test(path) : isPublicPath(path)) return next();
    const session = KEY_NAME_PATHS.has(path) ? getOperatorSession(request, sessions) : sessions.find(request);
    if (session !== null) return next();
    // A job form is submitted by a browser whose session has ended since the form was shown.
    if (method === "POST" && path.startsWith("/job/"))
      return request.redirect(
        `${getLoginUrl(addJobInput(path, await request.req.parseBody()))}&expired`,
        303,
      );
    // A probe would follow a redirect to the login page, and count it as success.
    if (method !== "GET" || PROBE_PATH_PATTERN.test(path) || /^\/(?:api|live)\/|^\/openapi/.test(path))
      return request.text("authentication required; log in at /login\n", 401);
    const { pathname, search } = new URL(request.req.url);
    return request.redirect(getLoginUrl(pathname + search));
  });
}

/** Returns the URL of the login page that redirects back to `path` after a successful login. */
export function getLoginUrl(path: string): string {
  return `/login?to=${encodeURIComponent(path)}`;
}

/** Registers the routes for login, logout and the read-only share link. */
export function registerAuthRoutes(
  app: Hono,
  { topology, clock, report }: Pick<Context, "topology" | "clock" | "report">,
  exposure: ConsoleExposure,
  sessions: SessionStore,
): void {
  const throttle = new LoginThrottle(clock);
  const loginLog = new LoginLog({ clock, report });
  const respondWithLoginPage = (
    request: Request,
    returnPath: string,
    name: string,
    problem: string | null,
    status: 200 | 400 | 401,
  ) => request.html(renderLoginPage(topology.name, exposure, returnPath, name, problem), status);
  app.get("/login", (request) => {
    const returnPath = sanitizeReturnPath(request.req.query("to"));
    const session = sessions.find(request);
    if (session?.role === "operator") return request.redirect(returnPath);
    // An open page reports the expiry itself, because the browser deletes the cookie at the same time.
    const hadSession = sessions.hasCookie(request) || request.req.query("expired") !== undefined;
    const problem = session === null && hadSession ? SESSION_EXPIRED_MESSAGE : null;
    return respondWithLoginPage(request, returnPath, "", problem, 200);
  });
  app.post("/login", async (request) => {
    const form = await request.req.parseBody();
    const [returnPath, name] = [sanitizeReturnPath(form["to"]), sanitizeUserName(form["name"])];
    if (!sessions.isPassword(form["password"])) {
      loginLog.logFailure(request, "wrong password");
      await throttle.delayFailure(request.req.raw.signal);
      return respondWithLoginPage(request, returnPath, name, WRONG_PASSWORD_MESSAGE, 401);
    }
    throttle.reset();
    // A script may omit the field.
    if (form["name"] !== undefined && name === "")
      return respondWithLoginPage(request, returnPath, name, MISSING_NAME_MESSAGE, 400);
    sessions.start(request, "operator", name || "unknown user");
    loginLog.logSuccess(request, "operator", name || "unknown user");
    return request.redirect(returnPath, 303);
  });
  app.post("/logout", (request) => {
    sessions.end(request);
    return request.redirect("/", 303);
  });
  app.get("/share/:token", (request) => {
    if (!sessions.isShareToken(request.req.param("token"))) {
      loginLog.logFailure(request, "invalid or expired read-only link");
      return request.html(
        renderStaticConsolePage(
          "This link has expired",
          html`<p>
            The console was restarted or its password was changed. Run
            <code>vedette console</code> to get the current link.
          </p>`,
        ),
        403,
      );
    }
    const session = sessions.find(request);
    if (session === null) loginLog.logSuccess(request, "viewer", "a user of the read-only link");
    if (session === null || session.role === "viewer") sessions.start(request, "viewer", "");
    // A browser that arrives from another site, such as a chat, sends the cookie only after a same-site
    // navigation. So serve a page that refreshes instead of an HTTP redirect.
    return request.html(
      renderStaticConsolePage(
        topology.name,
        html`<p><a href="/wall">Continue</a></p>`,
        html`<meta http-equiv="refresh" content="0; url=/wall" />`,
      ),
    );
  });
}

/**
 * Returns the request's session if it may run jobs. Returns null otherwise, and the caller should then
 * require a login.
 */
export function getOperatorSession(request: Request, sessions: SessionStore): ConsoleSession | null {
  const session = sessions.find(request);
  return session?.role === "operator" ? session : null;
}

/**
 * Returns the redirect target if it is a local path, and `/` otherwise. This prevents open redirects such as
 * `//example.com`.
 */
function sanitizeReturnPath(returnPath: unknown): string {
  return typeof returnPath === "string" && /^\/(?![/\\])[\w/.?=&%+*-]*$/.test(returnPath) ? returnPath : "/";
}

function sanitizeUserName(input: unknown): string {
  return typeof input === "string" && /[\p{L}\p{N}]/u.test(input) ? sanitizeInputLine(input, 60) : "";
}

// These pages need no login, so they omit the program name, which may contain the path of the configuration file.
const renderCommandHint = () =>
  html`The cluster's owner can get the password by running <code>vedette console</code>.`;

/** Where to get the password. */
const LOGIN_HINTS: Record<ConsoleExposure, () => Html> = {
  direct: renderCommandHint,
  "port-forward": renderCommandHint,
  viewer: () =>
    html`This console is read-only and has no password. Open the link from <code>vedette console</code>.`,
  service: () => html`The cluster's owner can read the password from the console's Kubernetes Secret.`,
};

function renderLoginPage(
  cluster: string,
  exposure: ConsoleExposure,
  returnPath: string,
  name: string,
  problem: string | null,
) {
  const explanation = KEY_NAME_PATHS.has(returnPath)
    ? html`<p>The Memory page shows key names, which are application data, so it needs the password.</p>`
    : returnPath.startsWith("/job/")
      ? html`<p>Actions change the cluster, so they need the password.</p>`
      : null;
  return renderStaticConsolePage(
    `Log in to ${cluster}`,
    html`<form method="post" action="/login">
      ${explanation} ${problem === null ? null : html`<p class="refused" role="alert">${problem}</p>`}
      <label
        >Your name (recorded in the history)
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
      <input type="hidden" name="to" value="${returnPath}" />
      <button class="button primary">Log in</button>
      <p>${LOGIN_HINTS[exposure]()}</p>
    </form>`,
  );
}

const INITIAL_LOGIN_DELAY_MS = 250;
const MAX_LOGIN_DELAY_MS = 10_000;
/** The login delay is reset after this long without a wrong password. */
const LOGIN_DELAY_RESET_MS = 600_000;
/**
 * The maximum number of failed logins that are delayed at once, because each holds a connection. Further ones
 * are rejected without delay.
 */
const MAX_DELAYED_LOGINS = 50;

/**
 * Delays the response to wrong passwords with exponential backoff.
 *
 * The correct password is always accepted immediately, so an attacker cannot lock users out. Parallel
 * guessing remains possible, but is harmless because a generated password has at least 144 random bits.
 */
class LoginThrottle {
  private failureCount = 0;
  private lastFailureAt = -Infinity;
  private delayedCount = 0;

  constructor(private readonly clock: Clock) {}

  /** Records a failed login and waits until its response may be sent. */
  async delayFailure(signal: AbortSignal): Promise<void> {
    const now = this.clock.monotonic();
    if (now - this.lastFailureAt > LOGIN_DELAY_RESET_MS) this.failureCount = 0;
    this.lastFailureAt = now;
    const delayMs = Math.min(MAX_LOGIN_DELAY_MS, INITIAL_LOGIN_DELAY_MS * 2 ** this.failureCount++);
    if (this.delayedCount >= MAX_DELAYED_LOGINS) return;
    this.delayedCount++;
    try {
      await this.clock.sleep(delayMs, signal);
    } finally {
      this.delayedCount--;
    }
  }

  /** Resets the backoff after a successful login. */
  reset(): void {
    this.failureCount = 0;
  }
}

/** An authenticated console session. */
interface ConsoleSession {
  /** `operator` for an operator who logged in with the password, `viewer` for a read-only user of the share link. */
  role: "viewer" | "operator";
  /** The user name that is recorded in the history. */
  name: string;
  /** The expiry time (Unix time in ms). */
  expiresAt: number;
  /** The CSRF token in this session's forms. */
  csrfToken: string;
}

/**
 * Session lifetime by role. An operator's session lasts a working day. A read-only session lasts a month from
 * each browser start, because a wall display is unattended.
 */
const SESSION_TTL_MS = { operator: 12 * HOUR_MS, viewer: 31 * 24 * HOUR_MS };

/**
 * The maximum number of sessions per role. The limit is per role so that users of the share link cannot evict
 * operators.
 */
export const MAX_SESSIONS = 1_000;

/**
 * Stores sessions in memory; the cookie holds only a random ID. A session ends at logout, on expiry, when the
 * password changes, and when the process exits. While the console is down, any local user can bind its port and
 * receive the cookies of open tabs, so no cookie may be valid in the next process.
 */
export class SessionStore {
  private readonly cookieName: string;
  /** The sessions by ID, oldest first. */
  private readonly sessions = new Map<string, ConsoleSession & { password: string }>();

  /**
   * @param cluster the cluster name
   * @param port the port of this console
   * @param password returns the current console password
   * @param linkToken returns the current token of the share link
   * @param now returns the Unix time in ms
   */
  constructor(
    cluster: string,
    port: number,
    private readonly password: () => string,
    private readonly linkToken: () => string,
    private readonly now: () => number,
  ) {
    // Cookies are not scoped by port, and several consoles may run on localhost, even for clusters with the
    // same name. So the cookie name needs a unique suffix.
    const suffix = createHash("sha256").update(`cookie ${port} ${password()}`).digest("hex").slice(0, 8);
    this.cookieName = `vedette-${cluster}-${suffix}`;
  }

  /** Returns the request's session, or null if it has none or the session has ended. */
  find(request: Request): ConsoleSession | null {
    const session = this.sessions.get(this.readSessionId(request));
    if (session === undefined) return null;
    return session.expiresAt > this.now() && session.password === this.password() ? session : null;
  }

  /** Starts a session, which replaces the request's previous one, and sets its cookie. */
  start(request: Request, role: ConsoleSession["role"], name: string): void {
    this.sessions.delete(this.readSessionId(request));
    const sameRole = [...this.sessions].filter(([, session]) => session.role === role);
    for (const [oldId] of sameRole.slice(0, 1 - MAX_SESSIONS)) this.sessions.delete(oldId);
    const id = generateToken();
    const expiresAt = this.now() + SESSION_TTL_MS[role];
    this.sessions.set(id, { role, name, expiresAt, csrfToken: generateToken(), password: this.password() });
    setCookie(request, this.cookieName, id, {
      httpOnly: true,
      sameSite: "Strict",
      // Behind a proxy that terminates TLS, only the origin of the login form shows that the browser uses HTTPS.
      secure: [request.req.url, request.req.header("origin")].some((url) => url?.startsWith("https:")),
      maxAge: SESSION_TTL_MS[role] / 1_000,
    });
  }

  /** Ends the request's session and deletes its cookie. */
  end(request: Request): void {
    this.sessions.delete(this.readSessionId(request));
    deleteCookie(request, this.cookieName);
  }

  /** Returns true if the request has a session cookie, even if its session has ended. */
  hasCookie(request: Request): boolean {
    return this.readSessionId(request) !== "";
  }

  isPassword(candidate: unknown): boolean {
    return typeof candidate === "string" && isSameSecret(candidate, this.password());
  }

  /** Returns true if the value is the token of the read-only share link. */
  isShareToken(candidate: string): boolean {
    return isSameSecret(candidate, this.linkToken());
  }

  isCsrfToken(session: ConsoleSession, candidate: unknown): boolean {
    return typeof candidate === "string" && isSameSecret(candidate, session.csrfToken);
  }

  private readSessionId(request: Request): string {
    return getCookie(request, this.cookieName) ?? "";
  }
}

function generateToken(): string {
  return randomBytes(32).toString("base64url");
}
