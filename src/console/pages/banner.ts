import { html } from "hono/html";
import {
  areEndpointsAvailable,
  listEndpointProblems,
} from "../../cluster/availability/endpoint-availability.ts";
import { renderInlineCode } from "../remedy-html.ts";
import { formatDateAndMinute } from "../../base/time-format.ts";
import { pluralize } from "../../base/units.ts";
import { formatWriteAvailability, type AvailabilityAnswer } from "../../cluster/availability/availability.ts";
import { isDataLoss, listOpenIncidents, summarizeIncidents } from "../../cluster/incident.ts";
import { summarizeStandby } from "../../cluster/standby/standby-summary.ts";
import type { Html } from "../../html/html.ts";
import type { ConsolePageModel } from "../cluster-watcher.ts";
import { getExpectations } from "../../cluster/expectations.ts";
import { groupFindings } from "./findings.ts";

interface StatusSummary {
  state: "healthy" | "degraded" | "down" | "unknown";
  headline: string;
  /** The cause of the state, or the master if the cluster is healthy. */
  reason: string | null;
}

const ANSWER_LABELS = { writes: "Writes", discovery: "Discovery", failover: "Failover" } as const;

/** A longer write outage is reported as a failure, even during a switchover. */
const MAX_SWITCHOVER_PAUSE_MS = 5_000;

const toAnswerState = ({ ok }: AvailabilityAnswer) => (ok === null ? "unknown" : ok ? "ok" : "failing");

/**
 * Renders the cluster's state in one sentence, with the three availability answers. The `data-` attributes
 * are a stable interface for scripts. An open loss adds a link, and does not change the state.
 * @param isLarge makes the sentence the page's heading
 */
export function renderBanner(view: ConsolePageModel, isLarge: boolean): Html {
  const summary = summarizeStatus(view);
  const { state, headline } = summary;
  const reason = renderInlineCode(summary.reason ?? "");
  const answers = (["writes", "discovery", "failover"] as const).map((name) => {
    const answerState = toAnswerState(view[name]);
    if (name === "writes" && areEndpointsAvailable(view.writes.endpoints) === false)
      return html`<li>${ANSWER_LABELS[name]} <b class="failing">Partly failing</b></li>`;
    const text = { ok: "OK", unknown: "Unknown", failing: name === "writes" ? "Failing" : "Unavailable" }[
      answerState
    ];
    return html`<li title="${view[name].reason?.replaceAll("`", "") ?? ""}">
      ${ANSWER_LABELS[name]} <b class="${answerState}">${text}</b>
    </li>`;
  });
  const open = listOpenIncidents(view.snapshot);
  // Scripts read the three answers from the `data-` attributes, as `ok`, `failing` or `unknown`.
  return html`<section
    id="banner"
    class="banner ${isLarge ? "large" : ""}"
    aria-label="Cluster status"
    data-state="${state}"
    data-writes="${toAnswerState(view.writes)}"
    data-discovery="${toAnswerState(view.discovery)}"
    data-failover="${toAnswerState(view.failover)}"
  >
    <div>
      ${
        isLarge
          ? html`<h1 class="headline">${headline}</h1>
              <p class="reason">${reason}</p>`
          : html`<p><span class="headline">${headline}</span><span class="reason">: ${reason}</span></p>`
      }
      ${open.some(isDataLoss) ? html`<a class="loss" href="/incidents">${summarizeIncidents(open)}</a>` : null}
    </div>
    ${
      getExpectations(view.snapshot).master
        ? html`<ul class="answers">
            ${answers}
          </ul>`
        : null
    }
  </section>`;
}

function summarizeStatus(view: ConsolePageModel): StatusSummary {
  const { snapshot, writes, findings } = view;
  const problems = groupFindings(findings.filter(({ severity }) => severity !== "info"));
  if (snapshot.standby !== undefined && !view.isExpired) {
    const reason = summarizeStandby(snapshot.standby, snapshot.observedAt);
    return problems.length === 0
      ? { state: "healthy", headline: "Read-only", reason }
      : { state: "degraded", headline: `Read-only, ${pluralize(problems.length, "problem")} to fix`, reason };
  }
  const writesText = formatWriteAvailability(writes, snapshot.observedAt).replace(/^w/, "W");
  if (isPausedForSwitchover(view))
    return { state: "degraded", headline: "Writes paused", reason: "a switchover is moving the master role" };
  const endpointProblems = listEndpointProblems(writes.endpoints);
  if (endpointProblems.length > 0) {
    const state = areEndpointsAvailable(writes.endpoints) === false ? "down" : "degraded";
    return { state, headline: writesText, reason: endpointProblems.join("; ") };
  }
  if (writes.ok !== true) {
    const stopped = findings.find(({ code }) => code === "NOT_STARTED" || code === "ALL_DOWN");
    const state = writes.ok === null ? "unknown" : "down";
    return { state, headline: writesText, reason: stopped?.message ?? writes.reason };
  }
  const impaired = (["discovery", "failover"] as const).filter((name) => view[name].ok !== true);
  if (impaired.length > 0) {
    const clauses = impaired.map((name) => `${name} ${view[name].ok === null ? "unknown" : "unavailable"}`);
    const reason = impaired.map((name) => view[name].reason).join("; ");
    return { state: "degraded", headline: [writesText, ...clauses].join(", "), reason };
  }
  if (problems[0] === undefined)
    return { state: "healthy", headline: writesText, reason: describeMaster(view) };
  const headline = `${writesText}, ${pluralize(problems.length, "problem")} to fix`;
  return { state: "degraded", headline, reason: problems[0].main.message };
}

/** Returns true if the old master's write pause, fence or demotion explains the failing writes. */
function isPausedForSwitchover({ snapshot, writes: { cause, since } }: ConsolePageModel): boolean {
  return (
    snapshot.operation?.kind === "move-master" &&
    (cause === "unresponsive" || cause === "min-replicas" || cause === "read-only") &&
    (since === null || snapshot.observedAt - since < MAX_SWITCHOVER_PAUSE_MS)
  );
}

function describeMaster({ writes: { node }, history }: ConsolePageModel): string {
  const since = history.findLast(
    ({ kind, to }) => (kind === "failover" || kind === "switchover") && to === node,
  )?.time;
  return `master ${node}${since === undefined ? "" : ` since ${formatDateAndMinute(since)}`}`;
}
