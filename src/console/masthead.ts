import { html, raw } from "hono/html";
import { VERSION } from "../base/version.ts";
import type { Html } from "../html/html.ts";

const SECTIONS = {
  "/": "Overview",
  "/nodes": "Nodes",
  "/metrics": "Metrics",
  "/memory": "Memory",
  "/events": "Events",
  "/incidents": "Incidents",
  "/backups": "Backups",
  "/alerts": "Alerts",
};

/** Renders the product name, the version and the cluster name. */
export function renderBrand(cluster: string): Html {
  return html`<p class="brand"><b>Vedette</b> <small>${VERSION}</small> <span>${cluster}</span></p>`;
}

/**
 * Renders the bar at the top of every page.
 * @param path the path of the current page
 * @param jobMenu null for a read-only session
 * @param isLoggedIn true if the user logged in with the password
 */
export function renderMasthead(
  cluster: string,
  path: string,
  jobMenu: Html | null,
  isLoggedIn: boolean,
): Html {
  const currentSection = `/${path.split("/")[1]}`;
  const renderLink = (href: string, label: string) =>
    html`<a href="${href}" ${href === currentSection ? raw('aria-current="page"') : ""}>${label}</a>`;
  const links = Object.entries(SECTIONS).map(([href, label]) => renderLink(href, label));
  return html`<header class="masthead">
    ${renderBrand(cluster)}
    <nav class="tabs" aria-label="Pages">${links}</nav>
    <div class="tools">
      ${renderLink("/report", "Report")}<a href="/wall">Wall</a>${jobMenu}
      ${isLoggedIn ? html`<form method="post" action="/logout"><button>Log out</button></form>` : null}
    </div>
  </header>`;
}
