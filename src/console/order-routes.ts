import { createHash } from "node:crypto";
import type { Context as Request, Hono } from "hono";
import { html } from "hono/html";
import { explain, VedetteError } from "../errors.ts";
import type { Context } from "../operations/context.ts";
import { actor, loginFor } from "./entrance.ts";
import { FIELDS, isOrder, kindOf, orderOf, type Desk, type Given, type Proposed } from "./orders.ts";
import { plainPage } from "./html.ts";
import { orderForm, orderList, orderPage, progress, proposal } from "./order-pages.ts";
import type { Streams } from "./limits.ts";
import type { Visitors } from "./visitors.ts";

/** Between two looks at what a command has said: ms. */
const FOLLOW_MS = 300;

/**
 * Orders, by forms alone: what is asked, what it would do, and then what came of it. Whoever may only look sees the last. Nothing is done
 * here: a command of its own does it, and asks whatever it asks in a terminal.
 */
export function orderRoutes(
  app: Hono,
  ctx: Pick<Context, "topology" | "clock">,
  desk: Desk,
  visitors: Visitors,
  streams: Streams,
): void {
  const { topology } = ctx;
  app.get("/order/:name", (request) => {
    const name = request.req.param("name");
    if (!isOrder(name)) return request.notFound();
    const visitor = actor(request, visitors);
    const { pathname, search } = new URL(request.req.url);
    if (visitor === null) return request.redirect(loginFor(pathname + search));
    const asked = { name, given: givenIn(request.req.query()), token: visitor.formToken };
    return request.html(orderForm(topology, asked));
  });
  app.post("/order/:name", async (request) => {
    const name = request.req.param("name");
    if (!isOrder(name)) return request.notFound();
    const form = await request.req.parseBody();
    const visitor = actor(request, visitors);
    if (visitor === null || !visitors.isFormToken(visitor, form["token"])) return turnedAway(request, name);
    const asked = { name, given: givenIn(form), token: visitor.formToken };
    const order = orderOf(topology, name, asked.given);
    if (Array.isArray(order)) return request.html(orderForm(topology, asked, order), 400);
    let proposed: Proposed;
    try {
      const { words } = kindOf(name);
      proposed = words === undefined ? await desk.propose(order) : { words, question: null };
    } catch (error) {
      if (!(error instanceof VedetteError)) throw error;
      return request.html(orderForm(topology, asked, [explain(error)]), 409);
    }
    const mark = markOf(proposed);
    const isShown = form["shown"] !== undefined;
    const problems = isShown ? whyNot(form, mark, topology.name) : [];
    if (!isShown || problems.length > 0)
      return request.html(proposal(topology, asked, proposed, mark, problems));
    const id = desk.begin(order, visitor.name, proposed.question !== null);
    return request.redirect(`/orders/${id}`, 303);
  });
  app.get("/orders", (request) => request.html(orderList(topology, desk.last())));
  app.get("/orders/:id", (request) => {
    const order = desk.find(request.req.param("id"));
    return order === null ? request.notFound() : request.html(orderPage(order));
  });
  app.get("/live/order/:id", (request) =>
    streams.serve(request, (left) => follow(ctx, left, () => desk.find(request.req.param("id")))),
  );
}

/** Until the command has ended, which is told, so that nobody asks again. */
async function* follow(
  { clock }: Pick<Context, "clock">,
  left: AbortSignal,
  look: () => ReturnType<Desk["find"]>,
) {
  for (let last = ""; !left.aborted; await clock.sleep(FOLLOW_MS, left)) {
    const order = look();
    const drawn = order === null ? "" : String(await progress(order));
    if (drawn !== last) yield { data: drawn };
    last = drawn;
    if (order?.state !== "running") {
      yield { event: "end", data: "over" };
      return;
    }
  }
}

/** The refusal for a visitor who may only look, whose time is over, or whom another site's page has sent. */
function turnedAway(request: Request, name: string): Response | Promise<Response> {
  const login = loginFor(`/order/${name}`);
  const words = html`<p>
    Nothing was done. Orders need the password: <a href="${login}">log in</a> and give it again.
  </p>`;
  return request.html(plainPage("Not ordered", words), 403);
}

/** Tells one proposal from another, whatever its figures are by now. */
function markOf({ words, question }: Proposed): string {
  const text = `${words}\n${question?.text ?? ""}`.replaceAll(/(?<![\w-])\d[\d.,]*/g, "0");
  return createHash("sha256").update(text).digest("base64url");
}

/** Why what was shown is not to be done yet. */
function whyNot({ shown, sure }: Record<string, unknown>, mark: string, cluster: string): string[] {
  if (shown !== mark) return ["Things have changed since, and this is what it would do now."];
  return sure === cluster ? [] : [`That is not the cluster's name, ${cluster}. Nothing was touched.`];
}

function givenIn(form: Record<string, unknown>): Given {
  const given: Given = {};
  for (const field of FIELDS) if (typeof form[field] === "string") given[field] = form[field];
  return given;
}
