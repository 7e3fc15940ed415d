import { request } from "node:http";
import type { Browser, BrowserContext, Page } from "playwright-core";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { deriveShareLinkToken, CliJobRunner } from "../../src/console/console-dependencies.ts";
import { pollUntil } from "../../src/base/clock.ts";
import { getConsolePassword, resetConsolePassword } from "../../src/runtimes/host/aux-service-secrets.ts";
import { getProcessIdentity } from "../../src/state/process-identity.ts";
import { JOB_DEFINITIONS } from "../../src/console/jobs.ts";
import { CONSOLE_ID } from "../../src/config/settings/console-settings.ts";
import { expectAccessible, shouldSkipBrowserTests, openBrowser } from "../support/browser.ts";
import { withBackgroundLoad } from "../support/background-load.ts";
import { runVedetteSync, runVedetteInProcess } from "../support/cli.ts";
import { reserveTestPorts, LiveCluster } from "../support/live-cluster.ts";
import { useSharedCluster } from "../support/shared-cluster.ts";
import { TrackingWriter } from "../support/tracking-writer.ts";
import { itExtended } from "../support/extended-tests.ts";
import { inspectAuxServices } from "../../src/runtimes/aux-service-host.ts";

// These tests read pages without a login. secured-cluster.test.ts and test/attack/ cover the console with authentication.
const getCluster = useSharedCluster(async () =>
  LiveCluster.createAndStart(`security: { auth: off }\nconsole: { port: ${await reserveTestPorts(1)} }\n`, {
    supervisor: true,
  }),
);

const POLL_OPTIONS = { timeoutMs: 20_000, intervalMs: 50 };

const inspectConsole = async () =>
  (await inspectAuxServices(getCluster().runtime.auxServices)).find(({ node }) => node === CONSOLE_ID) ??
  null;
const getConsoleUrl = () => `http://127.0.0.1:${getCluster().topology.console?.port}`;
const fetchStatusCode = async (path: string) => (await fetch(`${getConsoleUrl()}${path}`)).status;

/** Subscribes to the event streams at these paths and accumulates the text that they send. */
function subscribe(...paths: string[]) {
  const controller = new AbortController();
  const received = { text: "", end: async () => {} };
  const listening = paths.map(async (path) => {
    const decoder = new TextDecoder();
    const response = await fetch(`${getConsoleUrl()}${path}`, { signal: controller.signal });
    for await (const chunk of response.body ?? [])
      received.text += decoder.decode(chunk as Uint8Array, { stream: true });
  });
  received.end = async () => {
    controller.abort();
    await Promise.allSettled(listening);
  };
  return received;
}

it("runs with the cluster, streams a failover, and serves health checks as HTTP status codes", async () => {
  await getCluster().waitForConvergence();
  const oldMaster = await getCluster().getMaster();
  expect(await (await fetch(getConsoleUrl())).text()).toMatch(/data-writes="ok".*class="reason">master /s);
  expect((await runVedetteInProcess(getCluster().dir, "status")).out).toContain(`console ${getConsoleUrl()}`);
  expect(await fetchStatusCode(`/primary/${oldMaster}`)).toBe(200);
  expect(await fetchStatusCode(`/replica/${oldMaster}`)).toBe(503);
  expect(await fetchStatusCode("/readiness")).toBe(200);

  const received = subscribe("/live/all", "/api/events");
  expect(await pollUntil(async () => received.text.includes("Writes OK"), POLL_OPTIONS)).toBe(true);
  await getCluster().runtime.control.injectFault(oldMaster, "kill");
  const newMaster = (await getCluster().waitForNewMaster(oldMaster)).master?.node ?? "";
  const hasReportedFailover = async () =>
    received.text.includes(`master ${newMaster} since`) && received.text.includes('"event":"+switch-master"');
  expect(await pollUntil(hasReportedFailover, POLL_OPTIONS), received.text.slice(-2_000)).toBe(true);
  await received.end();
  await getCluster().waitForConvergence();
  // The console's status may be up to a second old.
  for (const path of [`/primary/${newMaster}`, `/replica/${oldMaster}?lag=1mb`])
    expect(await pollUntil(async () => (await fetchStatusCode(path)) === 200, POLL_OPTIONS), path).toBe(true);
  expect(await fetchStatusCode(`/replica/${oldMaster}?lag=much`)).toBe(400);
});

it("reports an unresponsive master immediately, and a write outage if it stays unresponsive", async () => {
  await getCluster().waitForConvergence();
  const [master, received] = [await getCluster().getMaster(), subscribe("/live/all")];
  const waitForText = (text: string) => pollUntil(async () => received.text.includes(text), POLL_OPTIONS);
  expect(await waitForText("Writes OK")).toBe(true);
  await getCluster().runtime.control.injectFault(master, "hang");
  const reportedOutage = await waitForText("NO WRITES");
  await getCluster().runtime.control.injectFault(master, "continue");
  await received.end();
  expect(reportedOutage).toBe(true);
  expect(received.text.split("NO WRITES")[0]).toMatch(
    /Writes unknown<.*?class="reason">the master \S+ has not responded for/s,
  );
});

/** Kills the master, unless the cluster has already failed over, and waits until the cluster is healthy. */
async function ensureFailedOver(): Promise<void> {
  if ((await getCluster().waitForConvergence()).epoch !== 0) return;
  const oldMaster = await getCluster().getMaster();
  await getCluster().runtime.control.injectFault(oldMaster, "kill");
  await getCluster().waitForNewMaster(oldMaster);
  await getCluster().waitForConvergence();
}

it("shows the history, client errors, backup status and node metrics", async () => {
  await ensureFailedOver();
  const waitForPage = (path: string, ...patterns: RegExp[]) =>
    pollUntil(
      async () => {
        const text = await (await fetch(`${getConsoleUrl()}${path}`)).text();
        return patterns.every((pattern) => pattern.test(text));
      },
      { timeoutMs: 40_000, intervalMs: 500 },
    );
  const [replica] = (await getCluster().observe()).nodes.filter(({ role }) => role === "replica");
  await withBackgroundLoad(
    getCluster(),
    replica?.node ?? "",
    (redis) => redis.callPipelined([["SET", "a", "b"]]),
    async () => expect(await waitForPage("/", /READONLY on/, /writes \(SET\) to/)).toBe(true),
    50,
  );
  const timelinePatterns = [/Clients could not write for/, /rejoined as a replica/, /last verified backup/];
  expect(await waitForPage("/", ...timelinePatterns)).toBe(true);
  expect(await waitForPage("/metrics", /Command latency<\/figcaption>\s*<metric-chart/)).toBe(true);
  expect(await waitForPage("/nodes/redis-sentinel-1", /\+switch-master/)).toBe(true);
  await getCluster().call(
    await getCluster().getMaster(),
    "MSET",
    "cart:1",
    "a",
    "cart:2",
    "b",
    "cart:3",
    "c",
  );
  expect(await waitForPage("/memory", /cart:\*/)).toBe(true);
  expect(await waitForPage("/report", /\d % available/, /<style>/)).toBe(true);
  expect(await fetchStatusCode("/report?month=2026-13")).toBe(400);
  expect(await fetchStatusCode("/api/clusters")).toBe(404);
  for (const path of ["/api/clients", "/api/backups", "/api/metrics", "/api/memory"])
    expect(await waitForPage(path, /^\{"schema":1,/), path).toBe(true);
  expect(await waitForPage("/api/history", /"failovers": \[\s*\{/)).toBe(true);
  expect(await waitForPage("/api/report", /"availability":0\.\d/)).toBe(true);
});

it("shows a node's slow log and log without application data or secrets", async () => {
  await getCluster().waitForConvergence();
  const master = await getCluster().getMaster();
  const password = getConsolePassword(getCluster().topology.stateDir);
  const script =
    "redis.log(redis.LOG_WARNING, 'leaked ' .. ARGV[1]); redis.log(redis.LOG_WARNING, ARGV[2]) for i = 1, 5e6 do end";
  await getCluster().call(master, "EVAL", script, "0", password, "argv[1]: customer-record");
  const readPage = async () => (await fetch(`${getConsoleUrl()}/nodes/${master}`)).text();
  expect(await pollUntil(async () => /<td>EVAL<.*leaked /s.test(await readPage()), POLL_OPTIONS)).toBe(true);
  const text = await readPage();
  expect(text).not.toContain(password);
  expect(text).not.toContain("customer-record");
});

it("records an outage when the master is running but does not accept writes", async () => {
  await getCluster().waitForConvergence();
  const waitForHistoryEvent = (kind: string) =>
    pollUntil(
      async () => (await getCluster().runtime.store.readHistory()).at(-1)?.kind === kind,
      POLL_OPTIONS,
    );
  const [master, startedAt] = [await getCluster().getMaster(), Date.now()];
  await getCluster().call(master, "CLIENT", "PAUSE", "60000", "WRITE");
  expect(await waitForHistoryEvent("writes-stopped")).toBe(true);
  expect((await runVedetteInProcess(getCluster().dir, "status")).out).toMatch(/NO WRITES for \d/);
  await getCluster().call(master, "CLIENT", "UNPAUSE");
  expect(await waitForHistoryEvent("writes-resumed")).toBe(true);
  const { out } = await runVedetteInProcess(getCluster().dir, "report", "--json");
  const { gaps } = JSON.parse(out) as { gaps: { from: string; reason: string }[] };
  const recentGaps = gaps.filter(({ from }) => Date.parse(from) >= startedAt);
  expect(recentGaps.map(({ reason }) => reason)).toEqual([`the master ${master} is not responding`]);
});

it("rejects an unknown Host header to prevent DNS rebinding", async () => {
  const statusCode = new Promise((resolve, reject) => {
    const headers = { host: "evil.example" };
    const clientRequest = request({
      host: "127.0.0.1",
      port: new URL(getConsoleUrl()).port,
      path: "/api/status",
      headers,
    });
    clientRequest
      .on("response", (response) => resolve(response.resume().statusCode))
      .on("error", reject)
      .end();
  });
  expect(await statusCode).toBe(403);
});

it("prints the URL of the running console, and refuses to start another on a port in use", async () => {
  const result = runVedetteSync(getCluster().dir, "console");
  expect(result).toMatchObject({ code: 0, out: `${getConsoleUrl()}\n` });
  expect(result.err).toContain(getConsolePassword(getCluster().topology.stateDir));
  const second = runVedetteSync(getCluster().dir, "console", "--port", new URL(getConsoleUrl()).port);
  expect(second).toMatchObject({
    code: 1,
    err: expect.stringContaining("use another port, for example `vedette console --port"),
  });
});

describe.skipIf(shouldSkipBrowserTests())("console in a browser", () => {
  let browser: Browser;
  let browserContext: BrowserContext;
  let page: Page;

  beforeAll(async () => (browser = await openBrowser()));
  afterAll(() => browser.close());
  beforeEach(async () => {
    await browserContext?.close();
    browserContext = await browser.newContext();
    page = await browserContext.newPage();
    page.setDefaultTimeout(20_000);
    await getCluster().waitForConvergence();
  });

  const readHeading = () => page.locator("h1").innerText();
  const waitForHeading = (text: string | RegExp) => page.locator("h1", { hasText: text }).waitFor();

  async function logIn(): Promise<void> {
    await page.getByLabel("Your name").fill("Anna");
    await page.getByLabel("Password").fill(getConsolePassword(getCluster().topology.stateDir));
    await page.getByRole("button", { name: "Log in" }).click();
  }

  /** Submits a job using only the keyboard, from the cluster page to the job's progress page. */
  async function submitJob(title: string, reason: string, node?: string): Promise<void> {
    await page.goto(getConsoleUrl());
    await page.getByRole("button", { name: "Jobs" }).press("Enter");
    await page.getByRole("link", { name: new RegExp(`^${title}`) }).press("Enter");
    await page.waitForURL(/\/(?:job\/|login)/);
    if ((await readHeading()).startsWith("Log in")) await logIn();
    if (node !== undefined) await page.getByLabel("Node").selectOption(node);
    await page.getByLabel("Reason").fill(reason);
    await page.getByLabel("Reason").press("Enter");
    await page.getByRole("button", { name: "Run" }).press("Enter");
    await page.waitForURL("**/jobs/*");
  }

  it("marks the wall view as stale while the console is frozen, and recovers by itself", async () => {
    await page.goto(`${getConsoleUrl()}/wall`);
    const writesOk = page.locator("#banner[data-writes=ok]");
    await writesOk.waitFor();
    const pid = (await inspectConsole())!.pid!;
    process.kill(pid, "SIGSTOP");
    try {
      await page.getByText("the console is not responding").waitFor();
      expect(await page.locator("#banner").getAttribute("data-writes")).toBe("unknown");
      expect(await readHeading()).not.toContain("OK");
    } finally {
      process.kill(pid, "SIGCONT");
    }
    await writesOk.waitFor();
    expect(await page.locator("#lost").isVisible()).toBe(false);
  });

  itExtended("reports that only failover is unavailable while two Sentinels are frozen", async () => {
    const frozen = getCluster().listSentinelIds().slice(1);
    await page.goto(getConsoleUrl());
    for (const id of frozen) await getCluster().runtime.control.injectFault(id, "hang");
    try {
      await page
        .locator("#banner[data-state=degraded][data-writes=ok][data-discovery=ok][data-failover=failing]")
        .waitFor();
      await waitForHeading("Writes OK, failover unavailable");
    } finally {
      for (const id of frozen) await getCluster().runtime.control.injectFault(id, "continue");
    }
  });

  it("shows the write outage that a client sees, and pauses and resumes failover with buttons", async () => {
    const writer = new TrackingWriter(getCluster()).start();
    try {
      await writer.waitForWrite();
      await submitJob("Pause failover", "a new disk");
      await waitForHeading("Done");
      await expectAccessible(page);
      const oldMaster = await getCluster().getMaster();
      await page.goto(getConsoleUrl());
      await waitForHeading("Writes OK");
      await expectAccessible(page);
      await getCluster().runtime.control.injectFault(oldMaster, "kill");
      await waitForHeading(/NO WRITES for \d+s/i);
      const before = writer.acknowledged.length;
      await waitForHeading(/NO WRITES for (?:[2-9]|\d\d)s/i);
      expect(writer.acknowledged.length).toBe(before);
      expect(await page.locator("#banner").innerText()).toContain(`the master ${oldMaster} is down`);

      page = await browserContext.newPage();
      await submitJob("Resume failover", "disk replaced");
      await writer.waitForWrite();
      await page.goto(getConsoleUrl());
      await waitForHeading("Writes OK");
    } finally {
      await writer.stop();
    }
    const { out } = await runVedetteInProcess(getCluster().dir, "history");
    expect(out).toMatch(/pause .*a new disk.* for Anna/);
    expect(out).toMatch(/resume.*disk replaced; by vedette resume for Anna/);
  });

  itExtended(
    "runs backup, stop, up, start and restart jobs, and records the reason and the user in the history",
    async () => {
      // The six nodes restart one at a time, which is slow on a busy host.
      const waitForJobDone = () => page.locator("h1", { hasText: "Done" }).waitFor({ timeout: 90_000 });
      const waitForNodeState = (node: string, up: boolean) =>
        getCluster().waitFor(
          `${node} is ${up ? "up" : "down"}`,
          ({ nodes, sentinels }) =>
            [...nodes.filter(({ state }) => state === "up"), ...sentinels.filter((each) => each.up)].some(
              (each) => each.node === node,
            ) === up,
        );
      const listPids = async () =>
        (await getCluster().runtime.nodes.inspect()).map(({ node, pid }) => `${node} ${pid}`);
      const replica = (await getCluster().observe()).nodes.find(({ role }) => role === "replica")?.node ?? "";

      await submitJob("Back up", "before the change");
      await waitForJobDone();
      expect(runVedetteSync(getCluster().dir, "backup", "list").out).toMatch(/  verified/);
      await submitJob("Stop a node", "a new disk", replica);
      await waitForJobDone();
      await waitForNodeState(replica, false);
      await submitJob("Start and apply configuration", "disk replaced");
      await waitForJobDone();
      await waitForNodeState(replica, true);
      runVedetteSync(getCluster().dir, "stop", "redis-sentinel-1");
      await waitForNodeState("redis-sentinel-1", false);
      await submitJob("Start a node", "needed", "redis-sentinel-1");
      await waitForJobDone();
      await waitForNodeState("redis-sentinel-1", true);
      const before = await listPids();
      await submitJob("Restart", "a new kernel");
      await waitForJobDone();
      expect((await listPids()).filter((each) => before.includes(each))).toEqual([]);

      const { out } = runVedetteSync(getCluster().dir, "history");
      for (const pattern of [
        /backup .*before the change/,
        /a new disk/,
        /disk replaced/,
        /needed/,
        /a new kernel/,
      ])
        expect(out).toMatch(new RegExp(`${pattern.source}.*for Anna`));
    },
  );

  it("completes a switchover even if the console is killed during it", async () => {
    const [oldMaster, jobRunner] = [await getCluster().getMaster(), new CliJobRunner(getCluster().topology)];
    await submitJob("Switchover", "practice");
    expect(jobRunner.listRecent()[0]).toMatchObject({ state: "running", by: "Anna", reason: "practice" });
    const consolePid = (await inspectConsole())?.pid ?? 0;
    // Wait until the switchover has started. If the console died earlier, the supervisor would be busy
    // restarting it and the job would be refused.
    const hasStarted = async () => (await getCluster().runtime.store.getOperation())?.kind === "move-master";
    expect(await pollUntil(hasStarted, { timeoutMs: 20_000, intervalMs: 10 })).toBe(true);
    process.kill(consolePid, "SIGKILL");
    await page.getByText("This page no longer updates").waitFor();
    expect(
      await pollUntil(async () => jobRunner.listRecent()[0]?.state === "done", POLL_OPTIONS),
      jobRunner.listRecent()[0]?.output,
    ).toBe(true);
    expect((await getCluster().waitForConvergence()).master?.node).not.toBe(oldMaster);
    // The supervisor restarts the console, and the page reconnects.
    await waitForHeading("Done");
    expect((await inspectConsole())?.pid).not.toBe(consolePid);
    await page.goto(`${getConsoleUrl()}/jobs`);
    await expectAccessible(page);
  });

  it("refuses jobs without a login, with a wrong password, and after the session is invalidated", async () => {
    await page.goto(`${getConsoleUrl()}/wall`);
    await waitForHeading("Writes OK");
    expect(await page.getByRole("link").count()).toBe(0);
    await page.goto(getConsoleUrl());
    await page.getByRole("button", { name: "Jobs" }).click();
    await page.getByRole("link", { name: "Stop a node" }).click();
    await waitForHeading("Log in");
    await expectAccessible(page);
    await page.getByLabel("Your name").fill("Eve");
    await page.getByLabel("Password").fill("guess");
    await page.getByRole("button", { name: "Log in" }).click();
    await page.getByRole("alert").waitFor();
    await logIn();
    await page.getByLabel("Node").selectOption("redis-sentinel-1");
    await expectAccessible(page);
    resetConsolePassword(getCluster().topology.stateDir);
    await page.getByRole("button", { name: "Preview" }).click();
    await waitForHeading("Job not started");
    expect((await getCluster().observe()).sentinels.every(({ up }) => up)).toBe(true);
  });

  it("shows no buttons and refuses jobs for a read-only link", async () => {
    const server = getProcessIdentity((await inspectConsole())?.pid ?? 0)!;
    await page.goto(
      `${getConsoleUrl()}/share/${deriveShareLinkToken(getConsolePassword(getCluster().topology.stateDir), server)}`,
    );
    await waitForHeading("Writes OK");
    await page.goto(getConsoleUrl());
    await waitForHeading("Writes OK");
    expect(await page.getByRole("button").count()).toBe(0);
    expect(await page.locator("a[href*='/job']:visible").count()).toBe(0);
    for (const name of Object.keys(JOB_DEFINITIONS)) {
      const response = await page.request.post(`${getConsoleUrl()}/job/${name}`, {
        headers: { origin: getConsoleUrl() },
        form: { node: "redis-sentinel-1", sure: getCluster().topology.name, shown: "" },
      });
      expect(response.status(), name).toBe(403);
    }
  });
});
