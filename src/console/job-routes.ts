import { isDeepStrictEqual } from "node:util";
import type { Hono } from "hono";
import { describeError, VedetteError } from "../base/errors.ts";
import type { Context } from "../engine/context.ts";
import { findUnconfirmedImpact } from "../engine/operation.ts";
import { getOperatorSession, getLoginUrl, type SessionStore } from "./console-auth.ts";
import {
  addJobInput,
  digestPlan,
  isJobName,
  listUnknownNodeProblems,
  parseJobFormToCliArgs,
  type ConsoleJobRunner,
  readJobInput,
  type JobName,
  type ConsoleJobPreview,
} from "./jobs.ts";
import {
  renderJobForm,
  renderJobList,
  renderJobPage,
  renderJobProgress,
  renderJobPreview,
  renderJobRefusal,
  renderExpiredSession,
  renderUnknownAction,
  renderUnknownJob,
} from "./job-pages.ts";
import type { SseStreamServer } from "./console-limits.ts";

/** The interval at which a running job's output is polled. */
const JOB_POLL_INTERVAL_MS = 300;

/**
 * Registers the routes for console jobs: the input form, the preview and the result. They use plain HTML
 * forms. Read-only sessions can see only the results.
 *
 * The routes do not change the cluster themselves. Each job runs as a separate `vedette` command, which
 * requires the same confirmations as in a terminal and refuses a plan that has gained an impact.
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
    if (!isJobName(name)) return request.html(renderUnknownAction(), 404);
    const session = getOperatorSession(request, sessions);
    const { pathname, search } = new URL(request.req.url);
    if (session === null) return request.redirect(getLoginUrl(pathname + search));
    const formState = { name, input: readJobInput(request.req.query()), token: session.csrfToken };
    const problems = listUnknownNodeProblems(topology, formState.input);
    return request.html(renderJobForm(topology, formState, problems), problems.length === 0 ? 200 : 404);
  });
  app.post("/job/:name", async (request) => {
    const name = request.req.param("name");
    if (!isJobName(name)) return request.html(renderUnknownAction(), 404);
    const form = await request.req.parseBody();
    const session = getOperatorSession(request, sessions);
    if (session === null || !sessions.isCsrfToken(session, form["token"]))
      return request.html(renderExpiredSession(getLoginUrl(addJobInput(`/job/${name}`, form))), 403);
    const formState = { name, input: readJobInput(form), token: session.csrfToken };
    const job = parseJobFormToCliArgs(topology, name, formState.input);
    if (Array.isArray(job)) return request.html(renderJobForm(topology, formState, job), 400);
    const preview = await jobRunner.preview(job, session.name).catch((error: unknown) => {
      if (error instanceof VedetteError) return error;
      throw error;
    });
    // A double click submits the confirmation twice. The first job may have started during the preview.
    const duplicate = jobRunner
      .listRecent()
      .find(({ state, argv }) => state === "running" && isDeepStrictEqual(argv, job.args));
    if (duplicate !== undefined) return request.redirect(`/jobs/${duplicate.id}`, 303);
    if (preview instanceof VedetteError) {
      const failure = { message: describeError(preview), next: preview.remedy };
      return request.html(renderJobRefusal(topology, formState, failure), 409);
    }
    // The confirmation names the previewed replica, because the best candidate changes constantly under write
    // load.
    if (preview.to !== undefined) formState.input.to = preview.to;
    if (form["confirmed"] === undefined) return request.html(renderJobPreview(topology, formState, preview));
    const problem = findConfirmationProblem(name, form, preview, topology.name);
    if (problem !== null) return request.html(renderJobPreview(topology, formState, preview, problem), 409);
    const id = jobRunner.start(job, session.name, preview);
    ctx.report(`${session.name} started job ${id}`, {
      event: "job-started",
      user: session.name,
      job: name,
      id,
    });
    return request.redirect(`/jobs/${id}`, 303);
  });
  app.get("/jobs", (request) => request.html(renderJobList(jobRunner.listRecent())));
  app.get("/jobs/:id", (request) => {
    const job = jobRunner.find(request.req.param("id"));
    return job === null ? request.html(renderUnknownJob(), 404) : request.html(renderJobPage(job));
  });
  app.get("/live/job/:id", (request) => {
    // Hono provides the path's parameters only until the handler has returned.
    const id = request.req.param("id");
    return streams.serve(request, (disconnected) =>
      streamJobProgress(ctx, disconnected, () => jobRunner.find(id)),
    );
  });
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
 * Returns the reason to reject a job's confirmation, or null: the plan has changed since the preview,
 * or the typed cluster name is wrong.
 */
function findConfirmationProblem(
  name: JobName,
  { confirmed, sure }: Record<string, unknown>,
  preview: ConsoleJobPreview,
  cluster: string,
): string | null {
  const [digest, ...confirmedImpacts] = typeof confirmed === "string" ? confirmed.split(/\r?\n/) : [];
  const unconfirmed = findUnconfirmedImpact(
    preview.impacts.map(({ text }) => text),
    confirmedImpacts,
  );
  if (unconfirmed !== undefined)
    return `Nothing was changed, because the plan has a new effect since the preview: ${unconfirmed}. Review the updated plan and confirm again.`;
  if (digest !== digestPlan(name, preview))
    return "Nothing was changed, because the steps or vedette.yaml have changed since the preview. Review the updated plan and confirm again.";
  return sure === cluster
    ? null
    : `The name that you typed does not match the cluster name (${cluster}). Nothing was changed.`;
}
