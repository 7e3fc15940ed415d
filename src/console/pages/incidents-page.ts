import { html } from "hono/html";
import { listUnreachableHosts } from "../../cluster/status/host-status.ts";
import {
  describeIncidentLoss,
  isDataLoss,
  listIncidentCopyIds,
  listOpenIncidents,
  toIncidentJson,
  type Incident,
} from "../../cluster/incident.ts";
import type { Html } from "../../html/html.ts";
import { renderRemedy } from "../remedy-html.ts";
import { linkNodes, renderBadge, renderCard, renderFacts, type PageInput } from "./components.ts";
import { formatDateAndSecond } from "../../base/time-format.ts";

/** Renders the open incidents, losses first, and the recently acknowledged ones. */
export function renderIncidentsPage(input: PageInput): Html {
  const { snapshot, isExpired } = input.view;
  const open = listOpenIncidents(snapshot).toSorted(
    (a, b) => Number(isDataLoss(b)) - Number(isDataLoss(a)) || b.time - a.time,
  );
  const acknowledged = (snapshot.incidents ?? [])
    .filter((each) => !open.includes(each))
    .toSorted((a, b) => (b.acknowledgment?.at ?? 0) - (a.acknowledgment?.at ?? 0));
  const notes = [
    ...(isExpired ? ["the console cannot observe the cluster"] : []),
    ...listUnreachableHosts(snapshot).map(({ name }) => `the agent of host ${name} does not respond`),
  ].map((cause) => html`<p class="note">Recent incidents may be missing, because ${cause}.</p>`);
  const renderList = (incidents: readonly Incident[]) =>
    html`<ul class="rows">
      ${incidents.map((incident) => renderIncident(input, incident))}
    </ul>`;
  const none = html`<p>${notes.length === 0 ? "No incident awaits review." : "None is known."}</p>`;
  return html`<div class="heading"><h1>Incidents</h1></div>
    ${notes} ${renderCard("open", "Open", open.length === 0 ? none : renderList(open))}
    ${acknowledged.length === 0 ? null : renderCard("acknowledged", "Recently acknowledged", renderList(acknowledged))}`;
}

function renderIncident({ topology, canRunJobs }: PageInput, incident: Incident): Html {
  const { id, kind, time, node, message, acknowledgment } = incident;
  const isOpen = acknowledgment === undefined;
  const copies = listIncidentCopyIds(incident).map((copy) => html`<div><code>${copy}</code></div>`);
  const action = html`<a class="do" href="/job/acknowledge?incident=${id}" aria-label="Acknowledge ${id}"
    >Acknowledge</a
  >`;
  // Another host may have written the text, and `renderFacts` would show a string's backticks as a command.
  const renderText = (text: string | null) => (text === null ? null : html`${text}`);
  return html`<li data-key="${id}">
    <div class="heading">
      ${renderBadge(isOpen ? (isDataLoss(incident) ? "bad" : "warn") : "neutral", kind)} <b>${id}</b>
    </div>
    <p>${message}</p>
    ${renderFacts([
      [
        "Acknowledged",
        renderText(isOpen ? null : `by ${acknowledgment.by} at ${formatDateAndSecond(acknowledgment.at)}`),
      ],
      ["Note", renderText(acknowledgment?.reason ?? null)],
      ["Reported loss", renderText(describeIncidentLoss(incident))],
      ["Detected", time === 0 ? "unknown" : formatDateAndSecond(time)],
      ["Node", node === null ? null : linkNodes(topology, node)],
      ["Safety copies", copies.length === 0 ? null : html`${copies}`],
    ])}
    <p>
      <b>${isOpen ? "What to do" : "Original advice"}:</b>
      ${renderRemedy(toIncidentJson(topology, incident).remedy)}
    </p>
    ${isOpen && canRunJobs ? html`<p>${action}</p>` : null}
  </li>`;
}
