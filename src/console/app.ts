import { Hono, type Context as Request } from "hono";
import { bodyLimit } from "hono/body-limit";
import { csrf } from "hono/csrf";
import { HTTPException } from "hono/http-exception";
import { html, raw } from "hono/html";
import { secureHeaders } from "hono/secure-headers";
import type { ContentfulStatusCode } from "hono/utils/http-status";
import { explain } from "../errors.ts";
import type { Context } from "../operations/context.ts";
import { isLoginRequired, isPrivate, type ConsoleSettings } from "../topology/console.ts";
import { isLoopback } from "../topology/names.ts";
import { answers, NO_MONTH } from "./answers.ts";
import { LIVE, STYLE, STYLE_HASH } from "./assets.ts";
import { findingPage, memory } from "./still-pages.ts";
import { entrance, guard, isPublicPath } from "./entrance.ts";
import { plainPage, type Html } from "./html.ts";
import { limitConcurrency, LIMITS, Streams } from "./limits.ts";
import { monthReport } from "./month-report.ts";
import { orderRoutes } from "./order-routes.ts";
import { page, pageOf, PAGES } from "./page.ts";
import { PAGE_STYLE } from "./page-style.ts";
import { Visitors } from "./visitors.ts";
import type { Watch } from "./watch.ts";
import type { Ask } from "./beside.ts";
import type { Desk } from "./orders.ts";

/** The console's surroundings, which only those who choose a runtime know. */
export interface House {
  place: ConsoleSettings;
  /** PEM; null for plain HTTP, which stays on this machine. Asked again: certificates are renewed. */
  tls: (() => { cert: string; key: string }) | null;
  /** With which one may give orders. Asked each time: it may be renewed meanwhile. */
  password: () => string;
  /** The token of the read-only share link. It changes with the password and with the process. */
  linkToken: () => string;
  desk: Desk;
  ask: Ask;
  /** docs/findings.md */
  findings: () => string;
}

type Surroundings = Pick<Context, "topology" | "clock">;

/** Of a form: bytes. */
const LARGEST_FORM = 16_384;

const REFUSED =
  "the browser says that another site's page has sent it, or it is too long: open the console by its own address and give it there";
const ELSEWHERE =
  "this console answers at localhost alone: open it there, or set console.bind in vedette.yaml\n";

/** Pages for people and answers for programs. */
export function consoleApp(ctx: Surroundings, house: House, watch: Omit<Watch, "close">): Hono {
  const { topology } = ctx;
  const visitors = new Visitors(topology.name, house.place.port, house.password, house.linkToken, () =>
    ctx.clock.now(),
  );
  const needsLogin = isLoginRequired(house.place, topology.security);
  const isAuthorized = (request: Request) => !needsLogin || visitors.of(request) !== null;
  const streams = new Streams(isAuthorized);
  const app = new Hono();
  // Another site's page could have its name lead here, and read what a browser of this machine may read.
  app.use(async (request, next) => {
    const host = new URL(request.req.url).hostname.replace(/^\[|\]$/g, "");
    if (isPrivate(house.place) && !isLoopback(host)) return request.text(ELSEWHERE, 403);
    return next();
  });
  app.use(
    secureHeaders({
      contentSecurityPolicy: {
        defaultSrc: ["'self'"],
        styleSrc: ["'self'", STYLE_HASH],
        formAction: ["'self'"],
        baseUri: ["'none'"],
        frameAncestors: ["'none'"],
      },
      // With none at all browsers say of our own forms, too, that they come from nowhere.
      referrerPolicy: "same-origin",
      // It would hold for every port of this machine, and Grafana's speaks plain HTTP.
      strictTransportSecurity: false,
    }),
  );
  app.use(csrf(), bodyLimit({ maxSize: LARGEST_FORM }));
  guard(app, needsLogin, visitors);
  limitReads(app);
  entrance(app, ctx, visitors);
  const shown = (request: Request, name: string, now: Html) => {
    const visitor = visitors.of(request);
    return request.html(page(topology.name, name, now, visitor?.may !== "look"));
  };
  for (const [name, draw] of PAGES)
    app.get(name === "all" ? "/" : `/${name}`, async (request) =>
      shown(request, name, raw(await watch.drawn(draw, await watch.now()))),
    );
  app.get("/memory", async (request) => shown(request, "memory", memory(await watch.prefixes())));
  app.get("/finding/:code", (request) => {
    const page = findingPage(house.findings(), request.req.param("code"));
    return page === null ? request.notFound() : request.html(page);
  });
  app.get("/report", async (request) => {
    const month = await watch.month(request.req.query("month"));
    if (month === null) return told(request, 400, "There is no such month", NO_MONTH.trim());
    return request.html(await monthReport(month));
  });
  app.get("/style.css", (request) => request.body(STYLE + PAGE_STYLE, 200, { "content-type": "text/css" }));
  app.get("/live.js", (request) => request.body(LIVE, 200, { "content-type": "text/javascript" }));
  app.get("/favicon.ico", (request) => request.body(null, 204)); // browsers ask, and would tell that there is none
  app.get("/live/:page", (request) =>
    streams.serve(request, async function* (left) {
      const draw = pageOf(request.req.param("page"));
      let last = "";
      for await (const seen of watch.follow(left)) {
        const data = await watch.drawn(draw, seen);
        if (data !== last) yield { data };
        last = data;
      }
    }),
  );
  orderRoutes(app, ctx, house.desk, visitors, streams);
  answers(app, topology, watch, streams);
  app.notFound((request) =>
    told(
      request,
      404,
      "There is no such page",
      "the link is wrong, or an old one; /openapi.json has what there is for programs",
    ),
  );
  app.onError((error, request) =>
    error instanceof HTTPException
      ? told(request, error.status, "This was not taken", REFUSED)
      : told(
          request,
          500,
          "This cannot be shown now",
          isAuthorized(request) ? explain(error) : "log in to see the cause",
        ),
  );
  return app;
}

/** Limits expensive reads. Health checks and the login page are exempt, so that readers cannot crowd them out. */
function limitReads(app: Hono): void {
  const reads = limitConcurrency(LIMITS.reads, "requests");
  app.get("*", (request, next) => (isPublicPath(request.req.path) ? next() : reads(request, next)));
  app.on("GET", ["/report", "/api/report"], limitConcurrency(LIMITS.reports, "reports"));
}

/** People get a page with a way back, programs the sentence. */
function told(
  request: Request,
  code: ContentfulStatusCode,
  title: string,
  words: string,
): Response | Promise<Response> {
  return request.req.header("accept")?.includes("text/html") === true
    ? request.html(plainPage(title, html`<p class="refused">${words}</p>`), code)
    : request.text(`${title.toLowerCase()}: ${words}\n`, code);
}
