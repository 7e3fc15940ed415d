import type { Context as Request, Hono } from "hono";
import { html, raw } from "hono/html";
import type { Topology } from "../config/topology.ts";
import { LIVE_UPDATE_SCRIPT_TAG, renderHtmlDocument, renderStaleNotice, type Html } from "../html/html.ts";
import type { RefreshablePart } from "./background-data.ts";
import type { ConsolePageModel, ConsolePageModelProvider } from "./cluster-watcher.ts";
import { CONSOLE_LIMITS, type SseStreamServer } from "./console-limits.ts";
import { renderAlertsPage } from "./pages/alerts-page.ts";
import { renderBackupsPage } from "./pages/backups-page.ts";
import { renderBanner } from "./pages/banner.ts";
import { PageInputError, type PageInput } from "./pages/components.ts";
import { renderEventsPage } from "./pages/events-page.ts";
import { renderIncidentsPage } from "./pages/incidents-page.ts";
import { renderMemoryPage } from "./pages/memory-page.ts";
import { renderMetricsPage } from "./pages/metrics-page.ts";
import { renderNodeListPage, renderNodePage } from "./pages/node-pages.ts";
import { renderOverviewPage, renderWallPage } from "./pages/overview-page.ts";

/** A page with live updates. */
interface LivePage {
  title: string;
  /** @throws {PageInputError} if a parameter is invalid */
  render: (input: PageInput) => Html;
  /** The query parameters that the page uses. Others are dropped, so that they cannot bypass the cache. */
  query?: readonly string[];
  /** True if the banner is the page's heading. */
  hasLargeBanner?: true;
  /** True for the wall view, which fills the screen and has no navigation. */
  isWall?: true;
  /** The URL of a script that only this page needs. */
  script?: string;
  /** The data that each request of the page loads again. */
  refreshes?: RefreshablePart;
}

const LIVE_PAGES: Record<string, LivePage> = {
  "/": { title: "Overview", render: renderOverviewPage, query: ["range"], hasLargeBanner: true },
  "/nodes": { title: "Nodes", render: renderNodeListPage },
  "/nodes/:id": { title: "Node", render: renderNodePage },
  "/metrics": { title: "Metrics", render: renderMetricsPage, query: ["range"], script: "/charts.js" },
  "/memory": { title: "Memory and load", render: renderMemoryPage, script: "/charts.js", refreshes: "top" },
  "/events": { title: "Events", render: renderEventsPage, query: ["kind", "node", "range"] },
  "/incidents": { title: "Incidents", render: renderIncidentsPage },
  "/backups": { title: "Backups", render: renderBackupsPage, refreshes: "backups" },
  "/alerts": { title: "Alerts", render: renderAlertsPage },
  "/wall": { title: "Wall", render: renderWallPage, hasLargeBanner: true, isWall: true },
};

/** Returns the path of the stream that updates the page at `path`. */
const getStreamPath = (path: string) => (path === "/" ? "/live/all" : `/live${path}`);

/**
 * Registers each live page and its stream, which sends the page's content whenever it changes. Without
 * JavaScript, a page does not update and has no charts.
 */
export function registerPageRoutes(
  app: Hono,
  topology: Topology,
  watcher: Pick<ConsolePageModelProvider, "getLiveView" | "follow">,
  streams: SseStreamServer,
  canRunJobs: (request: Request) => boolean,
): void {
  const cache = new WeakMap<ConsolePageModel, Map<string, Promise<PageContent>>>();
  /** Returns a function that renders the requested page, once per view however many clients show it. */
  const createRenderer = (page: LivePage, request: Request) => {
    const query = Object.entries(request.req.query()).filter(([name]) => page.query?.includes(name));
    // Hono provides the path's parameters only until the handler has returned.
    const params = { ...Object.fromEntries(query), ...request.req.param() };
    return (view: ConsolePageModel): Promise<PageContent> => {
      const input = { topology, view, params, canRunJobs: canRunJobs(request) };
      const key = JSON.stringify([page.title, params, input.canRunJobs]);
      const contents = cache.get(view) ?? new Map<string, Promise<PageContent>>();
      const content = contents.get(key) ?? renderContent(page, input);
      if (contents.size < CONSOLE_LIMITS.streams) cache.set(view, contents.set(key, content));
      return content;
    };
  };
  for (const [path, page] of Object.entries(LIVE_PAGES)) {
    app.get(path, async (request) => {
      const { text, status } = await createRenderer(page, request)(await watcher.getLiveView(page.refreshes));
      if (page.isWall) request.set("frame", { cluster: topology.name, masthead: null });
      return request.html(renderDocument(page, request, text), status);
    });
    app.get(getStreamPath(path), (request) => {
      const render = createRenderer(page, request);
      return streams.serve(request, async function* (signal) {
        let last = "";
        for await (const view of watcher.follow(signal)) {
          const { text } = await render(view);
          if (text !== last) yield { data: text };
          last = text;
        }
      });
    });
  }
}

interface PageContent {
  text: string;
  status: 200 | PageInputError["status"];
}

/** Renders the part of a page that changes: the banner, and the content or the reason why there is none. */
async function renderContent(page: LivePage, input: PageInput): Promise<PageContent> {
  const withBanner = async (content: Html, isLarge: boolean) =>
    String(await html`${renderBanner(input.view, isLarge)} ${content}`);
  try {
    return { text: await withBanner(page.render(input), page.hasLargeBanner === true), status: 200 };
  } catch (error) {
    if (!(error instanceof PageInputError)) throw error;
    const content = html`<div class="heading"><h1>${error.title}</h1></div>
      <p class="refused">${error.advice}</p>`;
    return { text: await withBanner(content, false), status: error.status };
  }
}

function renderDocument({ title, isWall, script }: LivePage, request: Request, content: string): Html {
  const { pathname, search } = new URL(request.req.url);
  return renderHtmlDocument(
    request.req.param("id") ?? title,
    html`<main id="now" class="${isWall ? "wall" : ""}" data-from="${getStreamPath(pathname)}${search}">
        ${raw(content)}
      </main>
      ${renderStaleNotice()}`,
    html`${LIVE_UPDATE_SCRIPT_TAG}${script === undefined ? null : html`<script src="${script}" defer></script>`}`,
  );
}
