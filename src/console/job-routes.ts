import { createHash } from "node:crypto";
import type { Context as Request, Hono } from "hono";
import { html } from "hono/html";
import { describeError, VedetteError } from "../base/errors.ts";
import type { Context } from "../engine/context.ts";
import { getOperatorSession, getLoginUrl, type SessionStore } from "./console-auth.ts";
import {
  JOB_FIELDS,
  isJobName,
  getJobDefinition,
  parseJobFormToCliArgs,
  type ConsoleJobRunner,
  type JobFormValues,
  type ConsoleJobPreview,
} from "./jobs.ts";
import { renderStaticConsolePage } from "../html/html.ts";
import {
  renderJobForm,
  renderJobList,
  renderJobPage,
  renderJobProgress,
  renderJobPreview,
} from "./job-pages.ts";
import type { SseStreamServer } from "./console-limits.ts";

/** The interval at which a running job's output is polled. */
const JOB_POLL_INTERVAL_MS = 300;

/**
 * Registers the routes for console jobs: the input form, the preview and the result. They use plain HTML
 * forms. Read-only sessions can see only the results.
 *
 * The routes do not change the cluster themselves. Each job runs as a separate `vedette` command, which
 * requires the same confirmations as in a terminal.
 */
export function registerJobRoutes(
  app: Hono,
  ctx: Pick<Context, "topology" | "clock" | "report">,
  jobRunner: ConsoleJobRunner,
  sessions: SessionStore,
  streams: SseStreamServer,
): void {
  const { topology } = ctx;
  app.get("/job/:name", (request) => {
    const name = request.req.param("name");
    if (!isJobName(name)) return request.notFound();
    const session = getOperatorSession(request, sessions);
    const { pathname, search } = new URL(request.req.url);
    if (session === null) return request.redirect(getLoginUrl(pathname + search));
    const formState = { name, input: readJobInput(request.req.query()), token: session.csrfToken };
    return request.html(renderJobForm(topology, formState));
  });
  app.post("/job/:name", async (request) => {
    const name = request.req.param("name");
    if (!isJobName(name)) return request.notFound();
    const form = await request.req.parseBody();
    const session = getOperatorSession(request, sessions);
    if (session === null || !sessions.isCsrfToken(session, form["token"]))
      return respondForbidden(request, name);
    const formState = { name, input: readJobInput(form), token: session.csrfToken };
    const job = parseJobFormToCliArgs(topology, name, formState.input);
    if (Array.isArray(job)) return request.html(renderJobForm(topology, formState, job), 400);
    let preview: ConsoleJobPreview;
    try {
      const { staticPreview } = getJobDefinition(name);
      preview =
        staticPreview === undefined
          ? await jobRunner.preview(job)
          : { output: staticPreview, question: null };
    } catch (error) {
      if (!(error instanceof VedetteError)) throw error;
      return request.html(renderJobForm(topology, formState, [describeError(error)]), 409);
    }
    const fingerprint = hashJobPreview(preview);
    const isConfirmation = form["shown"] !== undefined;
    const problems = isConfirmation ? validateConfirmation(form, fingerprint, topology.name) : [];
    if (!isConfirmation || problems.length > 0)
      return request.html(renderJobPreview(topology, formState, preview, fingerprint, problems));
    const id = jobRunner.start(job, session.name, preview.question !== null);
    ctx.report(`${session.name} started job ${id}`, {
      event: "job-started",
      user: session.name,
      job: name,
      id,
    });
    return request.redirect(`/jobs/${id}`, 303);
  });
  app.get("/jobs", (request) => request.html(renderJobList(topology, jobRunner.listRecent())));
  app.get("/jobs/:id", (request) => {
    const job = jobRunner.find(request.req.param("id"));
    return job === null ? request.notFound() : request.html(renderJobPage(job));
  });
  app.get("/live/job/:id", (request) =>
    streams.serve(request, (disconnected) =>
      streamJobProgress(ctx, disconnected, () => jobRunner.find(request.req.param("id"))),
    ),
  );
}

/**
 * Yields a job's rendered progress whenever it changes. When the job has finished, sends an `end` event so
 * that the browser does not reconnect.
 */
async function* streamJobProgress(
  { clock }: Pick<Context, "clock">,
  disconnected: AbortSignal,
  getJob: () => ReturnType<ConsoleJobRunner["find"]>,
) {
  for (let last = ""; !disconnected.aborted; await clock.sleep(JOB_POLL_INTERVAL_MS, disconnected)) {
    const job = getJob();
    const rendered = job === null ? "" : String(await renderJobProgress(job));
    if (rendered !== last) yield { data: rendered };
    last = rendered;
    if (job?.state !== "running") {
      yield { event: "end", data: "over" };
      return;
    }
  }
}

/**
 * Responds with 403 to a job request from a read-only session, from an expired session, or without a valid
 * CSRF token.
 */
function respondForbidden(request: Request, name: string): Response | Promise<Response> {
  const login = getLoginUrl(`/job/${name}`);
  const message = html`<p>
    Nothing was changed. Running a job requires a valid login: <a href="${login}">log in</a> and submit the
    job again.
  </p>`;
  return request.html(renderStaticConsolePage("Job not started", message), 403);
}

/**
 * Returns a hash that identifies a job preview. Numbers are ignored, because they change between the preview
 * and the confirmation.
 */
function hashJobPreview({ output, question }: ConsoleJobPreview): string {
  const text = `${output}\n${question?.text ?? ""}`.replaceAll(/(?<![\w-])\d[\d.,]*/g, "0");
  return createHash("sha256").update(text).digest("base64url");
}

/**
 * Returns the reasons to reject a job's confirmation: the preview has changed, or the typed cluster name is
 * wrong.
 */
function validateConfirmation(
  { shown, sure }: Record<string, unknown>,
  fingerprint: string,
  cluster: string,
): string[] {
  if (shown !== fingerprint)
    return ["The cluster has changed since the preview. Review the updated plan and confirm again."];
  return sure === cluster
    ? []
    : [`The name that you typed does not match the cluster name (${cluster}). Nothing was changed.`];
}

function readJobInput(form: Record<string, unknown>): JobFormValues {
  const input: JobFormValues = {};
  for (const field of JOB_FIELDS) if (typeof form[field] === "string") input[field] = form[field];
  return input;
}
