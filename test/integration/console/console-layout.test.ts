import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import type { ConsolePageModel } from "../../../src/console/cluster-watcher.ts";
import { formatHourMinute } from "../../../src/base/time-format.ts";
import { renderChart } from "../../../src/console/pages/metrics-page.ts";
import type { MetricGraph } from "../../../src/features/monitoring/metric-graphs.ts";
import { expectAccessible, openBrowser } from "../../support/pages/browser.ts";
import {
  createClusterBuilder,
  buildDefaultCluster,
  FIXTURE_NOW,
} from "../../support/fixtures/cluster-builder.ts";
import {
  buildGraphs,
  buildPageModel,
  INCIDENTS,
  LOADED_DATA,
  serveFixtureConsole,
  WRITES_FAILING,
} from "../../support/fixtures/console-fixtures.ts";

const MASTER_DOWN_CLUSTER = createClusterBuilder()
  .down("redis-master")
  .replica("redis-slave-1")
  .replica("redis-slave-2", { link: "down" })
  .sentinels(2)
  .sentinelDown("redis-sentinel-3");

const DEGRADED_CLUSTER = createClusterBuilder()
  .master("redis-master")
  .replica("redis-slave-1")
  .down("redis-slave-2")
  .sentinel("redis-sentinel-1", { quorumOk: false })
  .sentinelDown("redis-sentinel-2")
  .sentinelDown("redis-sentinel-3");

/** Cluster states that would be slow to create live. The page layout must fit all of them. */
const CLUSTERS = [
  { what: "a healthy cluster", built: buildDefaultCluster(), overrides: {} },
  {
    what: "nine nodes with long names",
    built: Array.from({ length: 8 }, (_, i) => `orders-eu-central-1-production-redis-${i + 2}`)
      .reduce(
        (all, id) => all.replica(id, { lagBytes: 123_456 }),
        createClusterBuilder().master("orders-eu-central-1-production-redis-1"),
      )
      .sentinels(5),
    overrides: {},
  },
  { what: "a cluster without a quorum", built: DEGRADED_CLUSTER, overrides: {} },
  { what: "a master that is down", built: MASTER_DOWN_CLUSTER, overrides: { writes: WRITES_FAILING } },
  {
    what: "a stopped cluster",
    built: createClusterBuilder().down("redis-master").down("redis-slave-1").sentinelDown("redis-sentinel-1"),
    overrides: { writes: WRITES_FAILING },
  },
];

const listPaths = (node: string) => [
  "/",
  "/nodes",
  `/nodes/${node}`,
  "/metrics",
  "/events",
  "/incidents",
  "/backups",
  "/alerts",
  "/wall",
];

/**
 * A browser expression that lists the elements that overflow the viewport. Charts are excluded because they
 * scroll within their container.
 */
const FIND_OVERFLOW_SCRIPT = `[...document.querySelectorAll("body *")]
  .filter((each) => !each.closest(".scroll") && each.getBoundingClientRect().right > innerWidth)
  .map((each) => each.outerHTML.slice(0, 80))`;

describe("console pages without a cluster", () => {
  let browser: Browser;
  beforeAll(async () => (browser = await openBrowser()));
  afterAll(() => browser.close());

  /** Serves a fixture and opens a tab. The test fails on any script error or violation of the security policy. */
  async function openConsole(
    built = buildDefaultCluster(),
    overrides: Partial<ConsolePageModel> = {},
    auth: "off" | "acl" = "off",
  ) {
    const topology = { ...built.topology, security: { ...built.topology.security, auth } };
    const fixture = await serveFixtureConsole(
      topology,
      buildPageModel(built, { ...LOADED_DATA, ...overrides }),
    );
    const page = await browser.newPage({ baseURL: fixture.url });
    page.setDefaultTimeout(20_000);
    const errors: string[] = [];
    page.on("pageerror", ({ message }) => errors.push(message));
    page.on(
      "console",
      (line) => void (line.text().includes("Content Security Policy") && errors.push(line.text())),
    );
    onTestFinished(async () => {
      await page.close();
      fixture.close();
      expect(errors).toEqual([]);
    });
    const update = (changes: Partial<ConsolePageModel>) =>
      (fixture.state.view = { ...fixture.state.view, ...changes });
    return { ...fixture, page, update };
  }

  async function expectToFit(page: Page, widths: readonly number[]): Promise<void> {
    for (const width of widths) {
      await page.setViewportSize({ width, height: 800 });
      // The charts are resized in the next frame.
      await expect
        .poll(() => page.evaluate<string[]>(FIND_OVERFLOW_SCRIPT), {
          message: `${page.url()} at ${width} px`,
          timeout: 10_000,
        })
        .toEqual([]);
    }
  }

  for (const { what, built, overrides } of CLUSTERS)
    it(`renders each page accessibly in both themes and fits it on all screens: ${what}`, async () => {
      const { page } = await openConsole(built, overrides);
      const otherPaths = [
        "/nodes/redis-sentinel-1",
        "/nodes/none",
        "/?range=none",
        "/finding/NO_QUORUM",
        "/login",
        "/jobs",
        "/report",
        "/docs/runbooks/memory-full.md",
        "/memory",
      ];
      for (const path of [...listPaths(built.topology.redis.nodes[0].id), ...otherPaths]) {
        await page.goto(path);
        if (path === "/memory") {
          await page.fill("[name=name]", "Anna");
          await page.fill("[name=password]", "secret");
          await Promise.all([page.waitForURL(path), page.click("button.primary")]);
        }
        await expectToFit(page, [390, 820, 1280]);
        for (const colorScheme of ["dark", "light"] as const) {
          await page.emulateMedia({ colorScheme });
          await expectAccessible(page);
        }
      }
    });

  it("shows new incidents accessibly on all screens, and selects a command with one click", async () => {
    const { page, update } = await openConsole();
    await page.goto("/nodes");
    const hostile = { ...INCIDENTS.possible, id: "x".repeat(80), message: `<img src=x>${"y".repeat(200)}` };
    update({
      snapshot: { ...buildDefaultCluster().snapshot, incidents: [...Object.values(INCIDENTS), hostile] },
    });
    await page.locator("#banner[data-state=healthy]").getByRole("link", { name: "1 with data loss" }).click();
    await page.getByText("vedette restore dump-1").click();
    expect(await page.evaluate("String(getSelection())")).toBe(
      "vedette restore dump-1 --store s3://backups/shop --keys '*' --db 0",
    );
    expect(await page.locator("img").count()).toBe(0);
    for (const path of ["/incidents", "/", "/wall"]) {
      await page.goto(path);
      await expectToFit(page, [390, 820, 1280]);
      for (const colorScheme of ["dark", "light"] as const) {
        await page.emulateMedia({ colorScheme });
        await expectAccessible(page);
      }
    }
  });

  it("keeps an open failover, focus, selection and form input when a new event arrives", async () => {
    const { page, update } = await openConsole();
    await page.goto("/events");
    await page.getByLabel("Kind").selectOption("failover");
    await page.locator("summary").press("Enter");
    const step = page.getByText("was promoted to master");
    await step.selectText();
    await page.locator("summary").focus();
    update({
      history: [...LOADED_DATA.history, { time: FIXTURE_NOW, kind: "drill", cause: "a new event", by: "x" }],
    });
    await page.getByText("a new event").waitFor();
    expect(await step.isVisible()).toBe(true);
    expect(await page.evaluate("[document.activeElement.localName, String(getSelection())]")).toEqual([
      "summary",
      "redis-master was promoted to master",
    ]);
    await page.getByRole("button", { name: "Apply" }).click();
    await page.waitForURL("**/events?kind=failover&node=&range=24h");
    expect(await page.locator(".event").count()).toBe(1);
  });

  it("shows a tooltip on a chart, and keeps its zoom when new samples arrive", async () => {
    const { page, update } = await openConsole();
    await page.goto("/metrics");
    const chart = page.locator("metric-chart").first();
    const { x, y, width, height } = (await chart.locator(".u-over").boundingBox())!;
    const moveTo = (fraction: number) => page.mouse.move(x + fraction * width, y + height / 2, { steps: 2 });
    const expectTooltipAt = async (fraction: number, value: number) => {
      await moveTo(fraction);
      await chart.locator(".chart-tooltip", { hasText: `redis-master: ${value}/s` }).waitFor();
    };
    await expectTooltipAt(0.5, 30);
    await page.mouse.down();
    await moveTo(5 / 6);
    await page.mouse.up();
    await expectTooltipAt(0.5, 40);
    // The new samples end five minutes later, so the value at each time is lower by five.
    const graphs = buildGraphs(FIXTURE_NOW + 5 * 60_000);
    update({
      getMetrics: () => ({ value: { graphs, prometheusError: null, slowCommands: [], slowLogGaps: [] } }),
    });
    await page.getByText("KEYS", { exact: true }).waitFor({ state: "detached" });
    await expectTooltipAt(0.25, 30);
    await chart.getByRole("button", { name: "Reset zoom" }).click();
    await expectTooltipAt(0.25, 15);
  });

  async function logIn(page: Page, name = "Anna"): Promise<void> {
    await page.getByLabel("Your name").fill(name);
    await page.getByLabel("Password").fill("secret");
    await page.getByRole("button", { name: "Log in" }).click();
  }

  it.each([390, 1280])("leads from the read-only link to every allowed page at %i px", async (width) => {
    const { page } = await openConsole(buildDefaultCluster(), {}, "acl");
    await page.setViewportSize({ width, height: 800 });
    await page.goto("/share/link");
    await page.getByRole("link", { name: "All pages" }).click();
    const follow = (name: string) => page.locator(".masthead").getByRole("link", { name }).click();
    for (const name of ["Nodes", "Metrics", "Events", "Incidents", "Backups", "Alerts", "Jobs", "Report"]) {
      await follow(name);
      await page.waitForURL(`**/${name.toLowerCase()}`);
      await expectToFit(page, [width]);
    }
    await follow("Memory");
    await page.getByText("The Memory page shows key names").waitFor();
    await follow("Wall");
    await page.getByRole("link", { name: "All pages" }).click();
    await follow("Log in");
    await logIn(page);
    await page.getByRole("button", { name: "Actions" }).waitFor();
    await expectToFit(page, [width]);
  });

  it.each(["/jobs", "/report", "/nodes", "/job/stop"])(
    "shows the login page, not %s, for Back after a logout",
    async (path) => {
      const { page } = await openConsole(buildDefaultCluster(), {}, "acl");
      await page.goto(path);
      await logIn(page);
      await page.getByRole("button", { name: "Log out" }).click();
      await page.waitForURL("**/login?to=%2F");
      await page.goBack();
      await page.getByLabel("Password").waitFor({ timeout: 5_000 });
    },
  );

  it("keeps a job's input through a new login, and refuses a name of only spaces", async () => {
    const { page } = await openConsole(buildDefaultCluster(), {}, "acl");
    const reason = "disk #2 (rack 4): 50% & *more*, für Ana's <b>";
    await page.goto("/job/pause");
    await logIn(page);
    await page.getByLabel("Duration").fill("2h");
    await page.getByLabel("Reason").fill(reason);
    await page.context().clearCookies();
    await page.getByRole("button", { name: "Preview" }).click();
    await logIn(page, "   ");
    await page.getByRole("alert").getByText("Enter your name").waitFor({ timeout: 5_000 });
    await logIn(page);
    expect(await page.getByLabel("Duration").inputValue()).toBe("2h");
    expect(await page.getByLabel("Reason").inputValue()).toBe(reason);
  });

  it("needs no sideways scrolling on a phone for the report's chart or a failed verification", async () => {
    const { value } = LOADED_DATA.getBackups();
    const problems = [
      "the temporary server could not load the file: short read or OOM while loading the data",
    ];
    const backups = value.backups.map((backup) => ({ ...backup, verified: false, problems }));
    const { page } = await openConsole(buildDefaultCluster(), {
      getBackups: () => ({ value: { ...value, backups } }),
    });
    await page.setViewportSize({ width: 390, height: 800 });
    for (const [path, selector] of [
      ["/report", ".chart:visible"],
      ["/backups", `text=${problems[0]}`],
    ] as const) {
      await page.goto(path);
      const { x, width } = (await page.locator(selector).first().boundingBox())!;
      expect.soft(x + width, path).toBeLessThanOrEqual(390);
    }
  });

  it("draws charts in the console's time zone, and one sample on an axis of an hour", async () => {
    vi.stubEnv("TZ", "Asia/Kolkata");
    onTestFinished(() => void vi.unstubAllEnvs());
    const { page, update } = await openConsole();
    await page.addInitScript(`window.labels = [];
      const { fillText } = CanvasRenderingContext2D.prototype;
      CanvasRenderingContext2D.prototype.fillText = function (text, ...rest) {
        labels.push(text);
        fillText.call(this, text, ...rest);
      };`);
    const readTicks = async () =>
      (await page.evaluate<string[]>("labels")).filter((label) => /^\d\d:\d\d$/.test(label));
    // The time is on a tick of either axis.
    const time = Math.floor(FIXTURE_NOW / 1_800_000) * 1_800_000;
    const getMetrics = (graphs: MetricGraph[]) => () => ({
      value: { ...LOADED_DATA.getMetrics().value, graphs },
    });
    update({ getMetrics: getMetrics(buildGraphs(time + 1_800_000)) });
    await page.goto("/metrics");
    await page.locator("metric-chart .u-over").first().hover();
    expect.soft(await page.locator(".chart-tooltip").first().innerText()).toContain("+05:30");
    expect.soft(await readTicks()).toContain(formatHourMinute(time));

    const chart = {
      unit: "bytes",
      max: null,
      times: [time / 1_000],
      series: [{ name: "a", style: 0, values: [1] }],
    };
    await page.evaluate("labels.length = 0");
    await page.evaluate(
      `document.body.insertAdjacentHTML("beforeend", ${JSON.stringify(String(await renderChart({ title: "", description: "" }, chart)))})`,
    );
    await expect.poll(readTicks).toContain(formatHourMinute(time));
  });

  it("opens an alert's runbook as a page whose links work", async () => {
    const value = LOADED_DATA.getAlerts().value.map((alert) => ({
      ...alert,
      name: "RedisNodeDown",
      annotations: { runbook_url: "http://127.0.0.1:9090/user/runbooks/node-down.md" },
    }));
    const { page } = await openConsole(buildDefaultCluster(), { getAlerts: () => ({ value }) });
    await page.goto("/alerts");
    const link = page.getByRole("link", { name: "Runbook" });
    expect(await link.getAttribute("href")).toBe("/docs/runbooks/node-down.md");
    await link.click();
    await page.locator("h1", { hasText: "Node down" }).waitFor();
    await page.locator("main a[href*='.md']").first().click();
    await page.locator("main.document h1", { hasNotText: "Node down" }).waitFor();
  });

  it("marks a page as stale when its connection is lost, and recovers by itself", async () => {
    const { page, server, url, close } = await openConsole();
    await page.goto("/nodes");
    close();
    await page.locator("#banner[data-writes=unknown]").waitFor();
    expect(await page.locator("#lost").isVisible()).toBe(true);
    server.listen(Number(new URL(url).port), "127.0.0.1");
    await page.locator("#banner[data-writes=ok]").waitFor();
    expect(await page.locator("#lost").isVisible()).toBe(false);
  });

  it("marks a page that was opened in a background tab as stale until it is shown", async () => {
    const { page } = await openConsole();
    await page.addInitScript(
      `Object.defineProperty(document, "hidden", { value: true, configurable: true })`,
    );
    await page.goto("/nodes");
    expect(await page.locator("#banner").getAttribute("data-writes")).toBe("unknown");
    await page.evaluate(`delete document.hidden; document.dispatchEvent(new Event("visibilitychange"))`);
    await page.locator("#banner[data-writes=ok]").waitFor();
  });

  it("marks a page without live content as stale", async () => {
    const { page, close } = await openConsole();
    await page.goto("/login");
    close();
    await page.getByText("the console is not responding").waitFor();
  });

  it("asks for a new login when the session of an open page ends, and returns to that page", async () => {
    const { page, state } = await openConsole(buildDefaultCluster(), {}, "acl");
    await page.goto("/share/link");
    await page.waitForURL("**/wall");
    await page.goto("/events?range=7d");
    state.password = "changed";
    await page.getByText("Your session has expired").waitFor();
    await page.getByLabel("Your name").fill("Anna");
    await page.getByLabel("Password").fill("changed");
    await page.getByRole("button", { name: "Log in" }).click();
    await page.waitForURL("**/events?range=7d");
  });
});
