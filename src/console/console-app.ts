import { Hono, type Context as Request } from "hono";
import { bodyLimit } from "hono/body-limit";
import { contextStorage } from "hono/context-storage";
import { csrf } from "hono/csrf";
import { HTTPException } from "hono/http-exception";
import { html } from "hono/html";
import { secureHeaders } from "hono/secure-headers";
import type { ContentfulStatusCode } from "hono/utils/http-status";
import { classifyError, describeError, VedetteError } from "../base/errors.ts";
import { formatAdvice } from "../base/program-name.ts";
import { advise, type Advice } from "../base/remedy.ts";
import type { Context } from "../engine/context.ts";
import { isConsoleOnLoopback, type ConsoleSettings } from "../config/settings/console-settings.ts";
import { isLoopback } from "../config/names-and-addresses.ts";
import { isClusterProbePath, registerApiRoutes, INVALID_MONTH_MESSAGE } from "./api-routes.ts";
import { renderFindingHelpPage } from "./static-pages.ts";
import {
  registerAuthRoutes,
  installAuthMiddleware,
  isPublicPath,
  requiresLogin,
  SessionStore,
  type ConsoleExposure,
} from "./console-auth.ts";
import { renderStaticConsolePage } from "../html/html.ts";
import { limitConcurrency, CONSOLE_LIMITS, SseStreamServer } from "./console-limits.ts";
import { renderConsoleReportPage } from "../features/history/monthly-report-page.ts";
import { renderJobMenu } from "./job-pages.ts";
import { registerJobRoutes } from "./job-routes.ts";
import { registerPageRoutes } from "./page-routes.ts";
import { registerAssetRoutes } from "./browser-assets.ts";
import { renderMasthead } from "./masthead.ts";
import type { ConsolePageModelProvider } from "./cluster-watcher.ts";
import type { CliRunner } from "./background-data.ts";
import type { ConsoleJobRunner } from "./jobs.ts";
import { logRequestErrors } from "./console-log.ts";
import { renderRemedy } from "./remedy-html.ts";

/** The dependencies of the console. The caller supplies them because they depend on the runtime. */
export interface ConsoleDependencies {
  settings: ConsoleSettings;
  exposure: ConsoleExposure;
  /**
   * Returns the PEM certificate and key, and is called repeatedly to pick up renewals. Null for plain HTTP,
   * which is served only on this host or behind a Kubernetes Service.
   */
  tls: (() => { cert: string; key: string }) | null;
  /**
   * Returns the password that allows running jobs. Called for each use, because the password can be changed.
   */
  password: () => string;
  /** The token of the read-only share link. It changes with the password and with the process. */
  linkToken: () => string;
  jobRunner: ConsoleJobRunner;
  runCli: CliRunner;
}

type ConsoleAppContext = Pick<Context, "topology" | "clock" | "report">;

/** The maximum size of a form submission, in bytes. */
const MAX_FORM_BYTES = 16_384;

const REQUEST_REJECTED_MESSAGE =
  "the request came from another site or is too large; open the console directly and submit the form again";
const LOCALHOST_ONLY_MESSAGE =
  "this console accepts requests only at localhost; open it there, or set console.bind in vedette.yaml\n";

/** Creates the console's HTTP application: HTML pages, the JSON API, and the security middleware for both. */
export function createConsoleApp(
  ctx: ConsoleAppContext,
  deps: ConsoleDependencies,
  watcher: Omit<ConsolePageModelProvider, "close">,
): Hono {
  const { topology } = ctx;
  const sessions = new SessionStore(topology.name, deps.settings.port, deps.password, deps.linkToken, () =>
    ctx.clock.now(),
  );
  const needsLogin = requiresLogin(deps, topology);
  const isAuthorized = (request: Request) => !needsLogin || sessions.find(request) !== null;
  const canRunJobs = (request: Request) => sessions.find(request)?.role !== "viewer";
  const streams = new SseStreamServer(isAuthorized);
  const app = new Hono();
  app.use(logRequestErrors(ctx));
  // Prevent DNS rebinding: another site could point its host name at the loopback address and read the
  // console through a local browser.
  app.use(async (request, next) => {
    const host = new URL(request.req.url).hostname.replace(/^\[|\]$/g, "");
    if (isConsoleOnLoopback(deps.settings) && !isLoopback(host))
      return request.text(LOCALHOST_ONLY_MESSAGE, 403);
    return next();
  });
  app.use(
    secureHeaders({
      contentSecurityPolicy: {
        defaultSrc: ["'self'"],
        formAction: ["'self'"],
        baseUri: ["'none'"],
        frameAncestors: ["'none'"],
      },
      // With `no-referrer`, browsers would send `Origin: null` even for the console's own forms.
      referrerPolicy: "same-origin",
      // HSTS would apply to every port on this host, and Grafana uses plain HTTP.
      strictTransportSecurity: false,
    }),
  );
  // Otherwise the Back button would show a page after the logout, or a state that has long changed.
  app.use((request, next) => {
    request.header("cache-control", "no-store");
    return next();
  });
  app.use(contextStorage(), (request, next) => {
    const isLoggedIn = sessions.find(request)?.role === "operator";
    const login = isLoggedIn ? "active" : deps.exposure === "viewer" ? "impossible" : "possible";
    request.set("frame", {
      cluster: topology.name,
      // A getter, so that the menu follows the observation that the page has waited for.
      get masthead() {
        const menu = canRunJobs(request)
          ? renderJobMenu(deps.exposure !== "direct", watcher.allowsActions())
          : null;
        return renderMasthead(topology.name, new URL(request.req.url), menu, login);
      },
    });
    return next();
  });
  app.use(
    csrf(deps.exposure === "service" ? { origin: isOwnOrigin } : {}),
    bodyLimit({ maxSize: MAX_FORM_BYTES }),
  );
  installAuthMiddleware(app, deps.exposure, sessions, needsLogin);
  limitReads(app);
  registerAuthRoutes(app, ctx, deps.exposure, sessions);
  registerPageRoutes(app, topology, watcher, streams, canRunJobs);
  app.get("/finding/:code", (request) => {
    const page = renderFindingHelpPage(request.req.param("code"));
    return page === null ? request.notFound() : request.html(page);
  });
  app.get("/docs/*", async (request) => {
    const { renderDocPage } = await import("./doc-pages.ts");
    const page = renderDocPage(request.req.path.slice("/docs/".length));
    return page === null ? request.notFound() : request.html(page);
  });
  app.get("/report", async (request) => {
    const month = await watcher.getMonthReport(request.req.query("month"));
    if (month === null) return respondWithError(request, 400, "Invalid month", INVALID_MONTH_MESSAGE.trim());
    return request.html(renderConsoleReportPage(month));
  });
  registerAssetRoutes(app);
  registerJobRoutes(app, ctx, deps.jobRunner, sessions, streams);
  registerApiRoutes(app, topology, watcher, streams);
  app.notFound((request) =>
    respondWithError(
      request,
      404,
      "Page not found",
      "the link is incorrect or outdated; use the navigation, or see /openapi.json for the API endpoints",
    ),
  );
  app.onError((error, request) =>
    error instanceof HTTPException
      ? respondWithError(request, error.status, "Request rejected", REQUEST_REJECTED_MESSAGE)
      : respondWithFailure(request, error, isAuthorized(request)),
  );
  return app;
}

/** Also accepts the HTTPS origin of a plain HTTP request, because an Ingress terminates TLS and keeps the host. */
function isOwnOrigin(origin: string, request: Request): boolean {
  const url = new URL(request.req.url);
  return origin === url.origin || origin === `https://${url.host}`;
}

/** Limits expensive reads. Health checks and the login page are exempt, so that readers cannot crowd them out. */
function limitReads(app: Hono): void {
  const reads = limitConcurrency(CONSOLE_LIMITS.reads, "requests");
  app.get("*", (request, next) => (isPublicPath(request.req.path) ? next() : reads(request, next)));
  app.on("GET", ["/report", "/api/report"], limitConcurrency(CONSOLE_LIMITS.reports, "reports"));
}

/** Responds to a request whose handler threw. Only a bug is an internal error; a node that is down is not. */
function respondWithFailure(
  request: Request,
  error: Error,
  canSeeCause: boolean,
): Response | Promise<Response> {
  const isBug = classifyError(error) === "BUG";
  const remedy = error instanceof VedetteError ? error.remedy : null;
  const cause = remedy === null ? describeError(error) : advise`${describeError(error)}; ${remedy}`;
  return respondWithError(
    request,
    isBug && !isClusterProbePath(request.req.path) ? 500 : 503,
    isBug ? "Internal error" : "Not available",
    canSeeCause ? cause : "log in to see the cause",
  );
}

/** Responds with an error: an HTML page for browsers, or plain text for other clients. */
function respondWithError(
  request: Request,
  code: ContentfulStatusCode,
  title: string,
  message: Advice,
): Response | Promise<Response> {
  return request.req.header("accept")?.includes("text/html") === true
    ? request.html(
        renderStaticConsolePage(title, html`<p class="refused">${renderRemedy(message)}</p>`),
        code,
      )
    : request.text(`${title.toLowerCase()}: ${formatAdvice(message)}\n`, code);
}
