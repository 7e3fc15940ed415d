import { raw } from "hono/html";
import type { Browser } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { findings } from "../../src/cluster/findings.ts";
import { STYLE } from "../../src/console/assets.ts";
import { PAGE_STYLE } from "../../src/console/page-style.ts";
import { page as drawPage, pageOf } from "../../src/console/page.ts";
import { expectAccessible, lacksBrowser, openBrowser } from "../kit/browser.ts";
import { cluster, seedCluster } from "../kit/cluster.ts";

const DOWN = cluster()
  .down("redis-master")
  .replica("redis-slave-1")
  .replica("redis-slave-2", { link: "down" })
  .sentinels(2)
  .sentinelDown("redis-sentinel-3");

/** Clusters that would take long to make, and pages that must hold them all. */
const CLUSTERS = [
  { what: "a whole cluster", built: seedCluster() },
  {
    what: "nine nodes with long names",
    built: Array.from({ length: 8 }, (_, i) => `orders-eu-central-1-production-redis-${i + 2}`)
      .reduce(
        (all, id) => all.replica(id, { lagBytes: 123_456 }),
        cluster().master("orders-eu-central-1-production-redis-1"),
      )
      .sentinels(5),
  },
  { what: "a master that is down", built: DOWN },
  {
    what: "nothing that runs",
    built: cluster().down("redis-master").down("redis-slave-1").sentinelDown("redis-sentinel-1"),
  },
] as const;

/** The elements that reach beyond the window. Charts scroll within themselves. */
const CUT_OFF = `[...document.querySelectorAll("body *")]
  .filter((each) => !each.closest(".scroll") && each.getBoundingClientRect().right > innerWidth)
  .map((each) => each.outerHTML.slice(0, 80))`;

describe.skipIf(lacksBrowser())("pages of the console", () => {
  let browser: Browser;
  beforeAll(async () => (browser = await openBrowser()));
  afterAll(() => browser.close());

  it.each(CLUSTERS)("fit a phone and a screen: $what", async ({ built }) => {
    const { topology, snapshot } = built;
    const isUp = snapshot.master !== null && snapshot.nodes[0]?.state === "up";
    const seen = {
      snapshot,
      findings: findings(topology, snapshot),
      writes: { ok: isUp, reason: isUp ? null : "the master is down", since: null, tookMs: null },
      answerMs: null,
      history: [{ time: snapshot.observedAt - 600_000, kind: "steward", by: "steward" } as const],
      late: [],
      failovers: null,
      clients: null,
      backups: null,
      figures: () => null,
      readings: 0,
    };
    const text = String(
      await drawPage(topology.name, "all", raw(String(await pageOf("all")(topology, seen)))),
    );
    const page = await browser.newPage();
    await page.setContent(text.replaceAll(/<(?:link|script)[^>]*>/g, ""));
    await page.addStyleTag({ content: STYLE + PAGE_STYLE });
    for (const width of [390, 820, 1280]) {
      await page.setViewportSize({ width, height: 800 });
      expect(await page.evaluate<string[]>(CUT_OFF), `${width} px`).toEqual([]);
    }
    // By day, and with all well, the tests of a running cluster look at it.
    if (built === DOWN) {
      await page.emulateMedia({ colorScheme: "dark" });
      await expectAccessible(page);
    }
    await page.close();
  });
});
