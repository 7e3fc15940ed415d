import { raw } from "hono/html";
import type { Browser } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { evaluateFindings } from "../../src/cluster/evaluate-findings.ts";
import { BASE_CSS } from "../../src/html/assets.ts";
import { CONSOLE_PAGE_CSS } from "../../src/console/page-style.ts";
import { renderConsolePage as drawPage, getPageRenderer } from "../../src/console/dashboard-pages.ts";
import { expectAccessible, shouldSkipBrowserTests, openBrowser } from "../support/browser.ts";
import { createClusterBuilder, buildDefaultCluster } from "../support/cluster-builder.ts";

const MASTER_DOWN_CLUSTER = createClusterBuilder()
  .down("redis-master")
  .replica("redis-slave-1")
  .replica("redis-slave-2", { link: "down" })
  .sentinels(2)
  .sentinelDown("redis-sentinel-3");

/** Cluster states that would be slow to create live. The page layout must fit all of them. */
const CLUSTERS = [
  { what: "a healthy cluster", built: buildDefaultCluster() },
  {
    what: "nine nodes with long names",
    built: Array.from({ length: 8 }, (_, i) => `orders-eu-central-1-production-redis-${i + 2}`)
      .reduce(
        (all, id) => all.replica(id, { lagBytes: 123_456 }),
        createClusterBuilder().master("orders-eu-central-1-production-redis-1"),
      )
      .sentinels(5),
  },
  { what: "a master that is down", built: MASTER_DOWN_CLUSTER },
  {
    what: "a stopped cluster",
    built: createClusterBuilder().down("redis-master").down("redis-slave-1").sentinelDown("redis-sentinel-1"),
  },
] as const;

/**
 * A browser expression that lists the elements that overflow the viewport. Charts are excluded because they
 * scroll within their container.
 */
const FIND_OVERFLOW_SCRIPT = `[...document.querySelectorAll("body *")]
  .filter((each) => !each.closest(".scroll") && each.getBoundingClientRect().right > innerWidth)
  .map((each) => each.outerHTML.slice(0, 80))`;

describe.skipIf(shouldSkipBrowserTests())("console page layout", () => {
  let browser: Browser;
  beforeAll(async () => (browser = await openBrowser()));
  afterAll(() => browser.close());

  it.each(CLUSTERS)("fits phone, tablet and desktop widths: $what", async ({ built }) => {
    const { topology, snapshot } = built;
    const isUp = snapshot.master !== null && snapshot.nodes[0]?.state === "up";
    const status = {
      snapshot,
      findings: evaluateFindings(topology, snapshot),
      writes: {
        ok: isUp,
        reason: isUp ? null : "the master is down",
        since: null,
        latencyMs: null,
        node: null,
        cause: null,
      },
      writeLatencyMs: null,
      history: [{ time: snapshot.observedAt - 600_000, kind: "supervisor", by: "supervisor" } as const],
      unresponsive: [],
      failovers: null,
      clients: null,
      backups: null,
      getMetrics: () => null,
      loadCount: 0,
    };
    const text = String(
      await drawPage(topology.name, "all", raw(String(await getPageRenderer("all")(topology, status)))),
    );
    const page = await browser.newPage();
    await page.setContent(text.replaceAll(/<(?:link|script)[^>]*>/g, ""));
    await page.addStyleTag({ content: BASE_CSS + CONSOLE_PAGE_CSS });
    for (const width of [390, 820, 1280]) {
      await page.setViewportSize({ width, height: 800 });
      expect(await page.evaluate<string[]>(FIND_OVERFLOW_SCRIPT), `${width} px`).toEqual([]);
    }
    // The tests with a live cluster check accessibility in light mode and for a healthy cluster.
    if (built === MASTER_DOWN_CLUSTER) {
      await page.emulateMedia({ colorScheme: "dark" });
      await expectAccessible(page);
    }
    await page.close();
  });
});
