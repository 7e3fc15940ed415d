import type { ConsoleJobStatus } from "../runtimes/host/job-files.ts";
import { html } from "hono/html";
import { listAllNodes, type Topology } from "../config/topology.ts";
import {
  getJobDefinition,
  getJobFormUrl,
  JOB_DEFINITIONS,
  type JobFormValues,
  type JobName,
  type ConsoleJobPreview,
} from "./jobs.ts";
import {
  LIVE_UPDATE_SCRIPT_TAG,
  renderHtmlDocument,
  renderStaticConsolePage,
  type Html,
} from "../html/html.ts";
import { formatDateAndMinute } from "../base/time-format.ts";

/**
 * The menu of jobs that can be started from the cluster pages. It is a native popover, so it needs no script.
 */
export const JOB_MENU_HTML: Html = html`<button popovertarget="job-menu">Jobs</button>
  <nav class="job-menu" id="job-menu" popover aria-label="Jobs">
    ${Object.entries(JOB_DEFINITIONS).map(
      ([name, { title, description }]) =>
        html`<a href="/job/${name}"><b>${title}</b> <small>${description}</small></a>`,
    )}
    <a href="/jobs"><b>Job history</b> <small>Show recent jobs and their results.</small></a>
  </nav>`;

/**
 * Renders a link to the job that runs a finding's suggested command. Returns null if the console cannot run
 * that command.
 */
export function renderJobLink(action: string): Html | null {
  const link = getJobFormUrl(action);
  return link === null ? null : html`<a class="do" href="${link}">Preview</a>`;
}

/** The state of a job form: the job type, the values entered so far and the CSRF token. */
export interface JobFormState {
  name: JobName;
  input: JobFormValues;
  /** The CSRF token of the current session. */
  token: string;
}

/** Renders the form for a job's parameters, with any validation errors. */
export function renderJobForm(
  topology: Topology,
  form: JobFormState,
  problems: readonly string[] = [],
): Html {
  const { title, description, fields } = getJobDefinition(form.name);
  const fieldRenderers = {
    to: renderTargetField,
    node: renderNodeField,
    for: renderDurationField,
    reason: renderReasonField,
  };
  return renderStaticConsolePage(
    `${title}: ${topology.name}`,
    html`<p>${description}</p>
      ${renderErrors(problems)}
      <form method="post" action="/job/${form.name}">
        <input type="hidden" name="token" value="${form.token}" />
        ${fields.map((field) => fieldRenderers[field](topology, form))}
        <button>Preview</button>
      </form>`,
  );
}

/**
 * Renders a job's preview: its steps, their impact and the confirmation button.
 * @param previewId identifies the previewed plan; the form submits it with the confirmation
 */
export function renderJobPreview(
  topology: Topology,
  { name, input, token }: JobFormState,
  { output, question }: ConsoleJobPreview,
  previewId: string,
  problems: readonly string[] = [],
): Html {
  return renderStaticConsolePage(
    `${getJobDefinition(name).title}: ${topology.name}`,
    html`${renderErrors(problems)}
      <pre tabindex="0">${output.trim()}</pre>
      <form method="post" action="/job/${name}">
        <input type="hidden" name="token" value="${token}" />
        <input type="hidden" name="shown" value="${previewId}" />
        ${Object.entries(input).map(([field, value]) => html`<input type="hidden" name="${field}" value="${value}" />`)}
        ${question === null ? null : html`<p class="question">${question.text}</p>`}
        ${
          question !== null && question.answer !== "yes"
            ? html`<label
                >Type the cluster name (${topology.name}) to confirm
                <input name="sure" required autocomplete="off"
              /></label>`
            : html`<input type="hidden" name="sure" value="${topology.name}" />`
        }
        <button>Run</button>
      </form>`,
  );
}

const JOB_STATE_LABELS = {
  running: ["plain", "In progress"],
  done: ["good", "Done"],
  failed: ["bad", "Failed"],
  interrupted: ["bad", "Interrupted"],
} as const;

/** Renders the part of a job's page that is updated while the job runs. */
export function renderJobProgress({ state, argv, by, reason, at, output }: ConsoleJobStatus): Html {
  const [tone, title] = JOB_STATE_LABELS[state];
  return html`<h1 class="${tone}">${title}<small>${formatJobCommand(argv)}</small></h1>
    <p>${formatDateAndMinute(at)}, started by ${by}${formatReasonSuffix(reason)}</p>
    <pre tabindex="0">${output.replaceAll(/^ {2}/gm, "").trim() || "No output yet."}</pre>
    ${
      state === "interrupted"
        ? html`<p>
            The job's process was killed. Run <code>vedette status</code> to check the cluster. The next
            command cleans up after the interrupted job.
          </p>`
        : null
    }`;
}

/** Renders the page that shows a job's state and output, with live updates. */
export function renderJobPage(job: ConsoleJobStatus): Html {
  return renderHtmlDocument(
    formatJobCommand(job.argv),
    html`<main id="now" class="plain-page" data-from="/live/job/${job.id}">${renderJobProgress(job)}</main>
      <nav class="plain-page" aria-label="Other pages">
        <a href="/">Back to the cluster</a> · <a href="/jobs">Job history</a>
      </nav>
      <p id="lost" role="status" hidden>
        Connection lost. This page no longer updates, but the job is not affected.
      </p>`,
    html`${LIVE_UPDATE_SCRIPT_TAG}<noscript
        >${job.state === "running" ? html`<meta http-equiv="refresh" content="2" />` : null}</noscript
      >`,
  );
}

/** Renders the page that lists jobs and their states. */
export function renderJobList({ name }: Topology, jobs: readonly ConsoleJobStatus[]): Html {
  const renderItem = ({ id, argv, by, reason, at, state }: ConsoleJobStatus) =>
    html`<li>
      <a href="/jobs/${id}">${formatJobCommand(argv)}</a>: ${JOB_STATE_LABELS[state][1].toLowerCase()}<br />
      <span class="code">${formatDateAndMinute(at)}, started by ${by}${formatReasonSuffix(reason)}</span>
    </li>`;
  return renderStaticConsolePage(
    `Jobs: ${name}`,
    html`${
        jobs.length === 0
          ? html`<p>No jobs yet.</p>`
          : html`<ul>
              ${jobs.map(renderItem)}
            </ul>`
      }
      <form method="post" action="/logout"><button>Log out</button></form>`,
  );
}

/** Formats a job's command line as a user would type it. Omits `--reason`, which is shown separately. */
const formatJobCommand = (args: readonly string[]) =>
  `vedette ${args.filter((arg) => !arg.startsWith("--reason=")).join(" ")}`;

const formatReasonSuffix = (reason: string) => (reason === "" ? "" : `: ${reason}`);

function renderErrors(problems: readonly string[]): Html | null {
  return problems.length === 0 ? null : html`<p class="refused" role="alert">${problems.join("\n")}</p>`;
}

function renderSelect(
  label: string,
  name: string,
  placeholder: string,
  options: readonly string[],
  selected = "",
): Html {
  return html`<label>
    ${label}
    <select name="${name}">
      <option value="">${placeholder}</option>
      ${options.map((option) => html`<option ${option === selected ? "selected" : ""}>${option}</option>`)}
    </select>
  </label>`;
}

function renderTargetField({ redis }: Topology, { input }: JobFormState): Html {
  const nodes = redis.nodes.map(({ id }) => id);
  return renderSelect("New master", "to", "the best eligible replica", nodes, input.to);
}

function renderNodeField(topology: Topology, { name, input }: JobFormState): Html {
  const nodes = listAllNodes(topology).map(({ id }) => id);
  return renderSelect(
    "Node",
    "node",
    name === "restart" ? "all nodes, one at a time" : "select a node",
    nodes,
    input.node,
  );
}

function renderDurationField(_: Topology, { input }: JobFormState): Html {
  return html`<label>Duration <input name="for" value="${input.for ?? "30m"}" required /></label>`;
}

function renderReasonField(_: Topology, { input }: JobFormState): Html {
  return html`<label
    >Reason (recorded in the history) <input name="reason" value="${input.reason ?? ""}" maxlength="200"
  /></label>`;
}
