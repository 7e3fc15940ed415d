import { request } from "node:http";
import type { Page } from "playwright-core";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { pollUntil } from "../../../src/base/clock.ts";
import { getConsolePassword } from "../../../src/runtimes/control-plane/secrets/aux-service-secrets.ts";
import { readHeading, useBrowserPage, waitForHeading } from "../../support/pages/browser.ts";
import { withBackgroundLoad } from "../../support/load/background-load.ts";
import { runVedetteAsync, runVedetteSync, runVedetteInProcess } from "../../support/cli.ts";
import { useSharedConsole } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { logIn } from "../../support/attacks/console-attacks.ts";

// These tests read pages without a login. secured-cluster.test.ts and test/attack/ cover the console with authentication.
const { getCluster, getConsoleUrl, inspectConsole } = useSharedConsole();

const POLL_OPTIONS = { timeoutMs: 20_000, intervalMs: 50 };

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
  await expect
    .poll(async () => (await fetch(getConsoleUrl())).text(), { timeout: 20_000 })
    .toMatch(/data-writes="ok".*class="reason">master /s);
  expect((await runVedetteInProcess(getCluster().dir, "status")).out).toContain(`console ${getConsoleUrl()}`);
  expect(await fetchStatusCode(`/primary/${oldMaster}`)).toBe(200);
  expect(await fetchStatusCode(`/replica/${oldMaster}`)).toBe(503);
  expect(await fetchStatusCode("/readiness")).toBe(200);

  const received = subscribe("/live/all", "/api/events");
  await waitFor("the console to report working writes", async () => received.text.includes("Writes OK"), {
    ...POLL_OPTIONS,
    describeState: () => received.text.slice(-2_000),
  });
  await getCluster().runtime.control.injectFault(oldMaster, "kill");
  const newMaster = (await getCluster().waitForNewMaster(oldMaster)).master?.node ?? "";
  const hasReportedFailover = async () =>
    received.text.includes(`master ${newMaster} since`) && received.text.includes('"event":"+switch-master"');
  await waitFor("the console to report the failover", hasReportedFailover, {
    ...POLL_OPTIONS,
    describeState: () => received.text.slice(-2_000),
  });
  await received.end();
  await getCluster().waitForConvergence();
  // The console's status may be up to a second old.
  for (const path of [`/primary/${newMaster}`, `/replica/${oldMaster}?lag=1mb`])
    await waitFor(`status 200 from ${path}`, async () => (await fetchStatusCode(path)) === 200, {
      ...POLL_OPTIONS,
      describeState: () => fetchStatusCode(path),
    });
  expect(await fetchStatusCode(`/replica/${oldMaster}?lag=much`)).toBe(400);
});

/** Pauses failover until the test ends, so that the Sentinels do not replace an unresponsive master. */
async function pauseFailoverDuringTest(): Promise<void> {
  const run = async (...args: string[]) =>
    expect(await runVedetteInProcess(getCluster().dir, ...args)).toMatchObject({ code: 0 });
  await run("pause", "--for", "10m");
  onTestFinished(() => run("resume"));
}

it("reports an unresponsive master immediately, and a write outage if it stays unresponsive", async () => {
  await getCluster().waitForConvergence();
  await pauseFailoverDuringTest();
  const [master, received] = [await getCluster().getMaster(), subscribe("/live/all")];
  // allow-poll: the test must resume the master before it asserts the result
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
  const cookie = await logIn(getCluster(), getConsoleUrl());
  const waitForPage = (path: string, ...patterns: RegExp[]) =>
    waitFor(
      `${patterns.join(" and ")} in ${path}`,
      async () => {
        const headers = path.endsWith("/memory") ? { cookie } : {};
        const text = await (await fetch(`${getConsoleUrl()}${path}`, { headers })).text();
        return patterns.every((pattern) => pattern.test(text));
      },
      {
        timeoutMs: 40_000,
        intervalMs: 500,
        describeState: async () => (await fetch(`${getConsoleUrl()}${path}`)).text(),
      },
    );
  const [replica] = (await getCluster().observe()).nodes.filter(({ role }) => role === "replica");
  await withBackgroundLoad(
    getCluster(),
    replica?.node ?? "",
    (redis) => redis.callPipelined([["SET", "a", "b"]]),
    () => waitForPage("/", /READONLY on/, /writes \(SET\) to/),
    50,
  );
  await waitForPage("/", /Clients could not write for/, /last verified backup/);
  await waitForPage("/events", /rejoined as a replica/);
  await waitForPage("/metrics", /Command latency<\/figcaption>\s*<metric-chart/);
  await waitForPage("/nodes/redis-sentinel-1", /\+switch-master/);
  for (const key of ["cart:1", "cart:2", "cart:3"]) await getCluster().writeReplicated(key, "a");
  expect((await runVedetteAsync(getCluster().dir, "top", "--census")).code).toBe(0);
  await waitForPage("/memory", /cart:\*/, /Main thread/);
  await waitForPage("/report", /\d % available/, /class="masthead"/);
  await waitForPage("/docs/runbooks/node-down.md", /class="masthead".*<h2 id="mitigation">/s);
  expect(await fetchStatusCode("/report?month=2026-13")).toBe(400);
  expect(await fetchStatusCode("/api/clusters")).toBe(404);
  for (const path of ["/api/clients", "/api/backups", "/api/metrics", "/api/memory"])
    await waitForPage(path, /^\{"schema":1,/);
  await waitForPage("/api/history", /"failovers": \[\s*\{/);
  await waitForPage("/api/report", /"availability":0\.\d/);
});

it("shows a node's slow log and log without application data or secrets", async () => {
  await getCluster().waitForConvergence();
  const master = await getCluster().getMaster();
  const password = getConsolePassword(getCluster().topology.stateDir);
  const script =
    "redis.log(redis.LOG_WARNING, 'leaked ' .. ARGV[1]); redis.log(redis.LOG_WARNING, ARGV[2]) for i = 1, 5e6 do end";
  await getCluster().call(master, "EVAL", script, "0", password, "argv[1]: customer-record");
  const readPage = async () => (await fetch(`${getConsoleUrl()}/nodes/${master}`)).text();
  await waitFor(
    "the page to list the slow script",
    async () => /<td>EVAL<.*leaked /s.test(await readPage()),
    { ...POLL_OPTIONS, describeState: readPage },
  );
  const text = await readPage();
  expect(text).not.toContain(password);
  expect(text).not.toContain("customer-record");
});

it("records an outage when the master is running but does not accept writes", async () => {
  await getCluster().waitForConvergence();
  await pauseFailoverDuringTest();
  const waitForHistoryEvent = (kind: string) =>
    waitFor(
      `the history event ${kind}`,
      async () => (await getCluster().runtime.store.readHistory()).at(-1)?.kind === kind,
      {
        ...POLL_OPTIONS,
        describeState: async () => (await getCluster().runtime.store.readHistory()).slice(-3),
      },
    );
  const [master, startedAt] = [await getCluster().getMaster(), Date.now()];
  await getCluster().call(master, "CLIENT", "PAUSE", "60000", "WRITE");
  await waitForHistoryEvent("writes-stopped");
  expect((await runVedetteInProcess(getCluster().dir, "status")).out).toMatch(/NO WRITES for \d/);
  await getCluster().call(master, "CLIENT", "UNPAUSE");
  await waitForHistoryEvent("writes-resumed");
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

describe("console in a browser", () => {
  let page: Page;
  useBrowserPage((each) => (page = each));
  beforeEach(async () => void (await getCluster().waitForConvergence()));

  it("marks the wall view as stale while the console is frozen, and recovers by itself", async () => {
    await page.goto(`${getConsoleUrl()}/wall`);
    const writesOk = page.locator("#banner[data-writes=ok]");
    await writesOk.waitFor();
    expect(await page.getByRole("link").allInnerTexts()).toEqual(["All pages"]);
    const pid = (await inspectConsole())!.pid!;
    process.kill(pid, "SIGSTOP");
    try {
      await page.getByText("the console is not responding").waitFor();
      expect(await page.locator("#banner").getAttribute("data-writes")).toBe("unknown");
      expect(await readHeading(page)).not.toContain("OK");
    } finally {
      process.kill(pid, "SIGCONT");
    }
    await writesOk.waitFor();
    expect(await page.locator("#lost").isVisible()).toBe(false);
  });

  it("reports that only failover is unavailable while two Sentinels are frozen", async () => {
    const frozen = getCluster().listSentinelIds().slice(1);
    await page.goto(getConsoleUrl());
    for (const id of frozen) await getCluster().runtime.control.injectFault(id, "hang");
    try {
      await page
        .locator("#banner[data-state=degraded][data-writes=ok][data-discovery=ok][data-failover=failing]")
        .waitFor();
      await waitForHeading(page, "Writes OK, failover unavailable");
    } finally {
      for (const id of frozen) await getCluster().runtime.control.injectFault(id, "continue");
    }
  });
});

it("suggests commands with the program name of the command that started it", async () => {
  vi.stubEnv("VEDETTE_PROGRAM", "./vedette");
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const command of ["down", "up"])
    expect((await runVedetteInProcess(getCluster().dir, command)).code).toBe(0);
  const suggestsLauncher = async () =>
    (await (await fetch(getConsoleUrl())).text()).includes("<code>./vedette ");
  await waitFor("the console to suggest commands with the launcher", suggestsLauncher, POLL_OPTIONS);
});
