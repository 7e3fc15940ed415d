import { html, raw } from "hono/html";
import { VERSION } from "../base/version.ts";
import type { Html } from "../html/html.ts";
import { getLoginUrl } from "./console-auth.ts";

const SECTIONS = {
  "/": "Overview",
  "/nodes": "Nodes",
  "/metrics": "Metrics",
  "/memory": "Memory",
  "/events": "Events",
  "/incidents": "Incidents",
  "/backups": "Backups",
  "/alerts": "Alerts",
  "/jobs": "Jobs",
  "/report": "Report",
  "/wall": "Wall",
};

/** Renders the product name, the version and the cluster name. */
export function renderBrand(cluster: string): Html {
  return html`<p class="brand"><b>Vedette</b> <small>${VERSION}</small> <span>${cluster}</span></p>`;
}

/**
 * Renders the bar at the top of every page.
 * @param url the URL of the current page
 * @param jobMenu null for a read-only session
 * @param login `active` if the user logged in with the password, `impossible` if the console has none
 */
export function renderMasthead(
  cluster: string,
  { pathname, search }: URL,
  jobMenu: Html | null,
  login: "active" | "possible" | "impossible",
): Html {
  const currentSection = `/${pathname.split("/")[1]}`;
  const links = Object.entries(SECTIONS)
    .filter(([href]) => href !== "/memory" || login !== "impossible")
    .map(
      ([href, label]) =>
        html`<a href="${href}" ${href === currentSection ? raw('aria-current="page"') : ""}>${label}</a>`,
    );
  const offersLogin = login === "possible" && !["/login", "/share"].includes(currentSection);
  return html`<header class="masthead">
    ${renderBrand(cluster)}
    <nav class="tabs" aria-label="Pages">${links}</nav>
    <div class="tools">
      ${jobMenu} ${offersLogin ? html`<a href="${getLoginUrl(pathname + search)}">Log in</a>` : null}
      ${login === "active" ? html`<form method="post" action="/logout"><button>Log out</button></form>` : null}
    </div>
  </header>`;
}
