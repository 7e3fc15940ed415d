import { existsSync } from "node:fs";
import { join } from "node:path";
import { html } from "hono/html";
import type { Topology } from "../../config/topology.ts";
import { ALERT_RUNBOOKS, hasRunbook } from "../../render/monitoring/alert-runbooks.ts";
import { getPackageDocsDir } from "../../runtimes/control-plane/package-files.ts";
import { renderInlineCode } from "../remedy-html.ts";
import type { ActiveAlert } from "../../features/monitoring/prometheus-api.ts";
import type { Html } from "../../html/html.ts";
import {
  linkNodes,
  renderBadge,
  renderCard,
  renderLoaded,
  type BadgeTone,
  type PageInput,
} from "./components.ts";
import { formatRoughDuration } from "../../base/durations.ts";

const SEVERITY_TONES: Partial<Record<string, BadgeTone>> = { critical: "bad", warning: "warn" };

/** Renders the firing and pending alerts of the cluster's Prometheus. */
export function renderAlertsPage(input: PageInput): Html {
  const renderList = (alerts: readonly ActiveAlert[]) =>
    html`<ul class="rows">
      ${alerts.map((alert) => renderAlert(input, alert))}
    </ul>`;
  const renderAlerts = (alerts: readonly ActiveAlert[]) => {
    const allFiring = alerts.filter(({ state }) => state === "firing");
    const firing = allFiring.filter(({ labels }) => labels["severity"] !== "info");
    const infos = allFiring.filter(({ labels }) => labels["severity"] === "info");
    const pending = alerts.filter(({ state }) => state === "pending");
    return html`${renderCard("firing", "Firing", firing.length === 0 ? html`<p>No ${infos.length === 0 ? "" : "critical or warning "}alerts are firing.</p>` : renderList(firing))}
    ${pending.length === 0 ? null : renderCard("pending", "Pending: these fire if their condition persists", renderList(pending))}
    ${infos.length === 0 ? null : renderCard("informational", "Informational: these send no notification", renderList(infos))}`;
  };
  return html`<div class="heading"><h1>Alerts</h1></div>
    ${renderLoaded("the alerts", input.view.getAlerts(), renderAlerts)}`;
}

function renderAlert(
  { topology, view }: PageInput,
  { name, labels, annotations, activeAt }: ActiveAlert,
): Html {
  const { severity = "unknown" } = labels;
  const { summary = "", description = "", runbook_url: runbook } = annotations;
  return html`<li data-key="${name} ${JSON.stringify(labels)}">
    <div class="heading">
      ${renderBadge(SEVERITY_TONES[severity] ?? "neutral", severity)} <b>${name}</b>
      <span class="soft">for ${formatRoughDuration(view.snapshot.observedAt - activeAt)}</span>
      ${runbook === undefined ? null : renderRunbook(topology, name, runbook)}
    </div>
    <p>${linkNodes(topology, summary)}</p>
    <p class="soft">${renderInlineCode(description)}</p>
  </li>`;
}

/** Links only to web addresses. The value may also be a path, or come from a foreign server on Prometheus's port. */
function renderRunbook({ monitoring }: Topology, alert: string, url: string): Html {
  // Unless the user has published the runbooks, the URL leads to Prometheus, which serves them as plain text.
  if (monitoring?.runbooks == null && hasRunbook(alert)) {
    const path = `runbooks/${ALERT_RUNBOOKS[alert]}`;
    const file = join(getPackageDocsDir(), path.replace(/#.*/, ""));
    if (url.endsWith(`/user/${path}`) && existsSync(file))
      return html`<a class="end" href="/docs/${path}">Runbook</a>`;
  }
  return /^https?:\/\//.test(url)
    ? html`<a class="end" href="${url}" rel="noreferrer">Runbook</a>`
    : html`<span class="end">Runbook: <code>${url}</code></span>`;
}
