import { html } from "hono/html";
import { renderRemedy, renderInlineCode } from "./remedy-html.ts";
import { advise, toRemedy, vedette, type Advice, type Remedy } from "../base/remedy.ts";
import { formatDateAndMinute } from "../base/time-format.ts";
import { listAllNodes, type NodeId, type Topology } from "../config/topology.ts";
import { IMPACT_AREAS, type Impact } from "../engine/operation.ts";
import { isActingMaster } from "../features/lifecycle/lifecycle-impacts.ts";
import { LIVE_UPDATE_SCRIPT_TAG, renderHtmlDocument, renderStaleNotice, type Html } from "../html/html.ts";
import type { ConsoleJobStatus } from "../runtimes/control-plane/job-files.ts";
import type { ConsolePageModel } from "./cluster-watcher.ts";
import { listJobResultFacts, parseJobLog, type JobFailure } from "./job-output.ts";
import {
  addJobInput,
  digestPlan,
  getJobDefinition,
  getJobFormUrl,
  getJobSeverity,
  isJobName,
  JOB_DEFINITIONS,
  type ConsoleJobPreview,
  type JobFormValues,
  type JobName,
  type JobSeverity,
} from "./jobs.ts";
import { canBeRunning } from "../cluster/status/host-status.ts";
import { getExpectations } from "../cluster/expectations.ts";

const SEVERITY_SUMMARIES: Record<JobSeverity, string> = {
  harmless: "Clients are not affected.",
  disruptive: "Clients can notice this action, or it reduces redundancy or ends an alert.",
  destructive: "Data or a copy of it can be lost.",
};

function summarizeImpacts(impacts: readonly Impact[]): string {
  return impacts.some(({ area, severity }) => area === "writes" && severity === "destructive")
    ? "Writes fail or data can be lost."
    : SEVERITY_SUMMARIES[getJobSeverity(impacts)];
}

/** The label of each area, and what to say if it has no impact. Areas without such a text are then omitted. */
const AREA_TEXTS: Record<Impact["area"], { label: string; unaffected?: string }> = {
  writes: { label: "Writes", unaffected: "Not interrupted." },
  connections: { label: "Connections", unaffected: "Not dropped." },
  data: { label: "Data", unaffected: "This action loses no data." },
  failover: { label: "Failover" },
  configuration: { label: "Configuration" },
};

const JOB_STATE_LABELS: Record<ConsoleJobStatus["state"], string> = {
  running: "In progress",
  done: "Done",
  failed: "Failed",
  interrupted: "Interrupted",
};

/**
 * Renders the menu of the actions that start a job. It is a native popover, so it needs no script. An acknowledgment
 * starts at its incident instead.
 *
 * @param isInPod omits `up`, which cannot run in a Kubernetes pod
 * @param allowsActions false omits every other action, because the cluster would refuse it
 */
export function renderJobMenu(isInPod: boolean, allowsActions: boolean): Html | null {
  const jobs = Object.entries(JOB_DEFINITIONS).filter(
    ([name]) => name !== "acknowledge" && (name === "up" ? !isInPod : allowsActions),
  );
  if (jobs.length === 0) return null;
  return html`<button class="button" popovertarget="job-menu">Actions</button>
    <nav class="job-menu" id="job-menu" popover aria-label="Actions">
      ${jobs.map(([name, { title, description, severity }]) =>
        renderActionLink(`/job/${name}`, title, description, severity),
      )}
    </nav>`;
}

/**
 * Renders a link to the job that runs a finding's suggested command. Returns null if the console cannot run
 * that command.
 */
export function renderJobLink(remedy: Remedy, label = "Preview"): Html | null {
  const link = getJobFormUrl(remedy);
  return link === null ? null : html`<a class="do" href="${link}">${label}</a>`;
}

/**
 * Renders links to the actions that apply to a data node or a Sentinel in its current state, or one sentence in
 * a read-only session.
 */
export function renderNodeActions(
  nodeId: NodeId,
  { view: { snapshot }, canRunJobs }: { view: Pick<ConsolePageModel, "snapshot">; canRunJobs: boolean },
): Html {
  const expected = getExpectations(snapshot);
  if (!expected.actions) return html`<p>${expected.reasons.actions}</p>`;
  if (!canRunJobs) return html`<p>This session is read-only; log in with the password to run actions.</p>`;
  const dataNode = snapshot.nodes.find(({ node }) => node === nodeId);
  const sentinel = snapshot.sentinels.find(({ node }) => node === nodeId);
  const status = dataNode ?? sentinel;
  const isStopped = dataNode?.state === "down" || sentinel?.up === false;
  const isMaster = isActingMaster(snapshot, nodeId);
  const actions: Parameters<typeof renderActionLink>[] = [];
  const forNode = (name: JobName) => `/job/${name}?node=${nodeId}`;
  if (isStopped && status !== undefined && !canBeRunning(status))
    actions.push([forNode("start"), "Start", "Start this node and keep it running.", "harmless"]);
  else {
    if (isMaster)
      actions.push(["/job/switchover", "Switch over", "Move the master role to a replica.", "disruptive"]);
    else if (dataNode?.link === "up" && dataNode.priority !== 0)
      actions.push([
        `/job/switchover?to=${nodeId}`,
        "Promote",
        "Make this replica the master.",
        "disruptive",
      ]);
    const restart = isMaster
      ? "Switch over if possible, then restart this node."
      : "Stop and start this node.";
    actions.push(
      [forNode("restart"), "Restart", restart, "disruptive"],
      [
        forNode("stop"),
        "Stop",
        "Stop this node and keep it stopped.",
        isMaster ? "destructive" : "disruptive",
      ],
    );
  }
  return html`<ul class="node-actions">
    ${actions.map((action) => html`<li>${renderActionLink(...action)}</li>`)}
  </ul>`;
}

/** The state of a job form: the job type, the values entered so far and the CSRF token. */
export interface JobFormState {
  name: JobName;
  input: JobFormValues;
  /** The CSRF token of the current session. */
  token: string;
}

/** Renders the form for a job's parameters, with any validation errors. */
export function renderJobForm(topology: Topology, form: JobFormState, problems: readonly string[]): Html {
  const { title, description } = getJobDefinition(form.name);
  return renderActionPage(
    title,
    html`<p class="job-description">${description}</p>
      ${problems.map(renderProblem)} ${renderInputForm(topology, form, "Preview")}`,
  );
}

/** Renders the reason why an action is not allowed now, followed by its form. */
export function renderJobRefusal(topology: Topology, form: JobFormState, failure: JobFailure): Html {
  return renderActionPage(
    getJobDefinition(form.name).title,
    html`${renderFailure("This action is not possible now", failure)}
    ${renderInputForm(topology, form, "Preview again")}`,
  );
}

/**
 * Renders a job's preview: its severity, its effect on clients, its steps and the confirmation button.
 * @param problem the reason why the previous confirmation was rejected
 */
export function renderJobPreview(
  topology: Topology,
  { name, input, token }: JobFormState,
  preview: ConsoleJobPreview,
  problem: string | null = null,
): Html {
  const { steps, impacts, question } = preview;
  const severity = getJobSeverity(impacts);
  const title = formatJobTitle(name, input);
  const confirmed = [digestPlan(name, preview), ...impacts.map(({ text }) => text)].join("\n");
  const fields = { ...input, token, confirmed };
  return renderActionPage(
    title,
    html`${problem === null ? null : renderProblem(problem)}
      <p class="job-summary ${severity}">${renderSeverity(severity)} ${summarizeImpacts(impacts)}</p>
      <section class="card">
        <h2>Expected effect</h2>
        <dl class="job-facts">${IMPACT_AREAS.map((area) => renderImpactArea(area, impacts))}</dl>
      </section>
      ${steps.length === 0 ? html`<p>There is nothing to do.</p>` : renderSteps("Steps", steps)}
      <form class="job-form" method="post" action="/job/${name}">
        ${Object.entries(fields).map(([field, value]) => html`<input type="hidden" name="${field}" value="${value}" />`)}
        ${
          question !== null && question.answer !== "yes"
            ? html`<label
                >Type the cluster name (${topology.name}) to confirm
                <input name="sure" required autocomplete="off"
              /></label>`
            : html`<input type="hidden" name="sure" value="${topology.name}" />`
        }
        <div class="job-buttons">
          <button class="button ${severity === "destructive" ? "danger" : "primary"}">
            Confirm: ${title}
          </button>
          <a class="button" href="${addJobInput(`/job/${name}`, input)}">Edit</a>
          <a class="button" href="/">Cancel</a>
        </div>
      </form>`,
  );
}

/** Renders the part of a job's page that is updated while the job runs. */
export function renderJobProgress(job: ConsoleJobStatus): Html {
  const { state, by, reason, at, steps } = job;
  const { name, input, title } = parseJobCommand(job);
  const { progress, failure } = parseJobLog(job.log);
  const facts = name === null ? [] : listJobResultFacts(name, job.result);
  const retryUrl = addJobInput(`/job/${name}`, { ...input, reason });
  return html`<h1>${title} ${renderState(state)}</h1>
    <p class="job-description">
      Started by ${by} at ${formatDateAndMinute(at)}${reason === "" ? "" : `: ${reason}`}
    </p>
    ${failure === null ? null : renderFailure("The job did not complete", failure)}
    ${
      state === "interrupted"
        ? renderFailure("The job did not complete", {
            message: "the job's process was killed",
            next: advise`run ${vedette`status`} to check the cluster; the next command cleans up after the job`,
          })
        : null
    }
    ${
      facts.length === 0
        ? null
        : html`<section class="card">
            <h2>Result</h2>
            <dl class="job-facts">
              ${facts.map(
                ([label, value]) =>
                  html`<dt>${label}</dt>
                    <dd>${renderInlineCode(value)}</dd>`,
              )}
            </dl>
          </section>`
    }
    ${
      progress.length === 0
        ? null
        : html`<section class="card">
            <h2>Progress</h2>
            <ul class="job-progress">
              ${progress.map((line) => html`<li>${renderInlineCode(line)}</li>`)}
            </ul>
          </section>`
    }
    ${steps.length === 0 ? null : renderSteps("Confirmed plan", steps)}
    <div class="job-buttons">
      ${state === "failed" && name !== null ? html`<a class="button" href="${retryUrl}">Preview again</a>` : null}
      <a class="button" href="/jobs">Job history</a>
    </div>`;
}

/** Renders the page that shows a job's state and result, with live updates. */
export function renderJobPage(job: ConsoleJobStatus): Html {
  return renderHtmlDocument(
    parseJobCommand(job).title,
    html`<main id="now" class="job-page" data-from="/live/job/${job.id}">${renderJobProgress(job)}</main>
      <p id="lost" role="status" hidden>
        Connection lost. This page no longer updates, but the job is not affected.
      </p>`,
    html`${LIVE_UPDATE_SCRIPT_TAG}<noscript
        >${job.state === "running" ? html`<meta http-equiv="refresh" content="2" />` : null}</noscript
      >`,
  );
}

/** Renders the page that lists jobs and their states. */
export function renderJobList(jobs: readonly ConsoleJobStatus[]): Html {
  const renderItem = (job: ConsoleJobStatus) =>
    html`<li>
      <a href="/jobs/${job.id}">${parseJobCommand(job).title}</a> ${renderState(job.state)}
      <small
        >${formatDateAndMinute(job.at)}, started by
        ${job.by}${job.reason === "" ? "" : `: ${job.reason}`}</small
      >
    </li>`;
  return renderActionPage(
    "Job history",
    jobs.length === 0
      ? html`<p>No jobs have run yet. A job is an action that an operator has confirmed in this console.</p>`
      : html`<ul class="card job-list">
          ${jobs.map(renderItem)}
        </ul>`,
  );
}

/** Renders the response to a job request without a valid session or CSRF token. */
export function renderExpiredSession(loginUrl: string): Html {
  const message = html`<p>
    Nothing was changed, because your session has expired or is read-only;
    <a href="${loginUrl}">log in</a> and submit the job again.
  </p>`;
  return renderActionPage("Job not started", message);
}

/** Renders the page for an action name that does not exist. */
export function renderUnknownAction(): Html {
  const message = html`<p>This action does not exist; select one from the Actions menu.</p>`;
  return renderActionPage("Action not found", message);
}

/** Renders the page for a job ID that does not exist. */
export function renderUnknownJob(): Html {
  const message = html`<p>
    This job does not exist or is no longer kept; select a recent one from the
    <a href="/jobs">job history</a>.
  </p>`;
  return renderActionPage("Job not found", message);
}

function renderActionPage(title: string, content: Html): Html {
  return renderHtmlDocument(
    title,
    html`<main class="job-page">
        <h1>${title}</h1>
        ${content}
      </main>
      ${renderStaleNotice()}`,
    LIVE_UPDATE_SCRIPT_TAG,
  );
}

/** Returns a title that names the action and its node, such as `Stop redis-slave-1`. */
function formatJobTitle(name: JobName, { node = "", to = "", incident }: JobFormValues): string {
  const { title, fields } = getJobDefinition(name);
  if (name === "switchover" && to !== "") return `Switch over to ${to}`;
  if (name === "acknowledge" && incident !== undefined) return `Acknowledge ${incident}`;
  if (!fields.includes("node")) return title;
  return `${capitalize(name)} ${node === "" ? "all nodes" : node}`;
}

/** Recovers a job's action and fields from its command line. `name` is null if this version has no such action. */
function parseJobCommand({ argv }: ConsoleJobStatus): {
  name: JobName | null;
  input: JobFormValues;
  title: string;
} {
  const [name = "", first, second] = argv;
  if (!isJobName(name)) return { name: null, input: {}, title: `vedette ${name}` };
  const input: JobFormValues = {};
  if ((first === "--to" || first === "--for") && second !== undefined)
    input[first === "--to" ? "to" : "for"] = second;
  else if (first !== undefined && !first.startsWith("--"))
    input[name === "acknowledge" ? "incident" : "node"] = first;
  return { name, input, title: formatJobTitle(name, input) };
}

const capitalize = (text: string) => `${text.charAt(0).toUpperCase()}${text.slice(1)}`;

/** Renders a clause from a command as a sentence. A leading node name keeps its case. */
function renderSentence(clause: Advice): Html {
  const parts = toRemedy(clause).map((part, index) =>
    index === 0 && typeof part === "string" ? part.replace(/^[a-z]+(?= )/, capitalize) : part,
  );
  const last = parts.at(-1);
  return renderRemedy(typeof last === "string" && /[.?]$/.test(last) ? parts : [...parts, "."]);
}

function renderActionLink(url: string, title: string, description: string, severity: JobSeverity): Html {
  return html`<a class="action-link ${severity}" href="${url}">
    <b>${title}</b> ${renderSeverity(severity)} <small>${description}</small>
  </a>`;
}

function renderSeverity(severity: JobSeverity): Html {
  return html`<span class="job-severity ${severity}">${severity}</span>`;
}

function renderState(state: ConsoleJobStatus["state"]): Html {
  return html`<span class="job-state ${state}">${JOB_STATE_LABELS[state]}</span>`;
}

function renderImpactArea(area: Impact["area"], impacts: readonly Impact[]): Html | null {
  const { label, unaffected } = AREA_TEXTS[area];
  const values = impacts
    .filter((impact) => impact.area === area)
    .map(({ severity, text }) => html`<dd class="job-impact ${severity}">${renderSentence(text)}</dd>`);
  if (values.length === 0 && unaffected === undefined) return null;
  return html`<dt>${label}</dt>
    ${values.length > 0 ? values : html`<dd class="job-impact harmless">${unaffected}</dd>`}`;
}

function renderSteps(heading: string, steps: readonly string[]): Html {
  return html`<section class="card">
    <h2>${heading}</h2>
    <ol class="job-steps">
      ${steps.map((step) => html`<li>${renderSentence(step)}</li>`)}
    </ol>
  </section>`;
}

function renderProblem(problem: string): Html {
  return html`<p class="job-failure" role="alert">${problem}</p>`;
}

function renderFailure(heading: string, { message, next }: JobFailure): Html {
  return html`<div class="job-failure" role="alert">
    <h2>${heading}</h2>
    <p class="job-failure-message">${renderSentence(message)}</p>
    ${next === null ? null : html`<p><b>What to do:</b> ${renderSentence(next)} ${renderJobLink(next, "Preview this command")}</p>`}
  </div>`;
}

function renderInputForm(topology: Topology, form: JobFormState, submitLabel: string): Html {
  const fieldRenderers = {
    to: renderTargetField,
    node: renderNodeField,
    for: renderDurationField,
    incident: renderIncidentField,
    reason: renderReasonField,
  };
  return html`<form class="card job-form" method="post" action="/job/${form.name}">
    <input type="hidden" name="token" value="${form.token}" />
    ${getJobDefinition(form.name).fields.map((field) => fieldRenderers[field](topology, form))}
    <div class="job-buttons">
      <button class="button primary">${submitLabel}</button>
      <small>Nothing changes until you confirm the plan.</small>
    </div>
  </form>`;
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

function renderIncidentField(_: Topology, { input }: JobFormState): Html {
  return html`<label>Incident <input name="incident" value="${input.incident ?? ""}" required /></label>`;
}

function renderReasonField(_: Topology, { name, input }: JobFormState): Html {
  const { needsNote } = getJobDefinition(name);
  return html`<label
    >${needsNote ? "Note" : "Reason"} (recorded in the history)
    <input name="reason" value="${input.reason ?? ""}" maxlength="200" ${needsNote ? "required" : ""}
  /></label>`;
}
