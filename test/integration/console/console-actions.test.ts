import type { Page } from "playwright-core";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { systemClock } from "../../../src/base/clock.ts";
import { listOpenIncidents, type Incident } from "../../../src/cluster/incident.ts";
import { deriveShareLinkToken, CliJobRunner } from "../../../src/console/console-dependencies.ts";
import { JOB_DEFINITIONS } from "../../../src/console/jobs.ts";
import { prepareSwitchover } from "../../../src/features/failover/switchover/switchover.ts";
import type { RedisConnection } from "../../../src/redis/connection.ts";
import {
  getConsolePassword,
  resetConsolePassword,
} from "../../../src/runtimes/control-plane/secrets/aux-service-secrets.ts";
import { INCIDENTS_RECORD, recordIncident } from "../../../src/state/incident-record.ts";
import { getProcessIdentity } from "../../../src/state/process-identity.ts";
import { withBackgroundLoad } from "../../support/load/background-load.ts";
import {
  expectAccessible,
  readHeading,
  useBrowserPage,
  waitForHeading,
} from "../../support/pages/browser.ts";
import { runVedetteSync, runVedetteInProcess } from "../../support/cli.ts";
import { useSharedConsole } from "../../support/shared-cluster.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const POLL_OPTIONS = { timeoutMs: 20_000, intervalMs: 50 };

describe("console actions", () => {
  const { getCluster, getConsoleUrl, inspectConsole } = useSharedConsole();
  let page: Page;
  useBrowserPage((each) => (page = each));
  beforeEach(async () => void (await getCluster().waitForConvergence()));

  async function logIn(): Promise<void> {
    await page.getByLabel("Your name").fill("Anna");
    await page.getByLabel("Password").fill(getConsolePassword(getCluster().topology.stateDir));
    await page.getByRole("button", { name: "Log in" }).click();
  }

  const readMain = () => page.locator("main").innerText();
  const readFact = (label: string) => page.locator(`dt:text-is("${label}") + dd`).innerText();

  /** Opens an action's preview using only the keyboard, starting from the cluster page. */
  async function previewJob(title: string, reason: string, node?: string): Promise<void> {
    await page.goto(getConsoleUrl());
    await page.getByRole("button", { name: "Actions" }).press("Enter");
    const menu = page.getByRole("navigation", { name: "Actions" });
    await menu.getByRole("link", { name: new RegExp(`^${title}`) }).press("Enter");
    await page.waitForURL(/\/(?:job\/|login)/);
    if ((await readHeading(page)).startsWith("Log in")) await logIn();
    if (node !== undefined) await page.getByLabel("Node").selectOption(node);
    await page.getByLabel("Reason").fill(reason);
    await page.getByLabel("Reason").press("Enter");
    await page.locator(".job-summary, [role=alert]").waitFor();
  }

  async function confirmJob(): Promise<void> {
    await page.getByRole("button", { name: /^Confirm/ }).press("Enter");
    await page.waitForURL("**/jobs/*");
  }

  async function expectPreview(severity: string): Promise<void> {
    expect(await page.locator("main .job-severity").textContent()).toBe(severity);
    expect(await page.locator(".job-steps li").count()).toBeGreaterThan(0);
    await expectAccessible(page);
  }

  async function expectJobDone(result: RegExp): Promise<void> {
    // A rolling restart of six nodes is slow on a busy host.
    await page.locator("h1 .job-state:not(.running)").waitFor({ timeout: 90_000 });
    expect(await readHeading(page), await readMain()).toContain("Done");
    expect(await readMain()).toMatch(result);
    await expectAccessible(page);
  }

  /** Previews an action and checks its severity, then confirms it and checks its result. */
  async function runJob(title: string, reason: string, severity: string, result: RegExp, node?: string) {
    await previewJob(title, reason, node);
    await expectPreview(severity);
    await confirmJob();
    await expectJobDone(result);
  }

  const record = (incident: Incident) =>
    recordIncident(getCluster().runtime.store, incident, { kind: "lost-writes", by: "test" });
  const listOpenIds = async () =>
    listOpenIncidents({ incidents: await getCluster().runtime.store.read(INCIDENTS_RECORD) }).map(
      ({ id }) => id,
    );

  /** Opens the preview of an acknowledgment, starting from the list of incidents. */
  async function previewAcknowledgment(id: string, note: string): Promise<void> {
    await page.goto(`${getConsoleUrl()}/incidents`);
    await page.getByRole("link", { name: `Acknowledge ${id}` }).click();
    await logIn();
    await page.getByLabel("Note").fill(note);
    await expectAccessible(page);
    await page.getByRole("button", { name: "Preview" }).click();
    await page.locator(".job-summary, [role=alert]").waitFor();
  }

  it("promotes the confirmed replica under write load, although the best candidate keeps changing", async () => {
    const cluster = getCluster();
    const writer = new TrackingWriter(cluster).start();
    const switchOver = async () => {
      await previewJob("Switchover", "under load");
      const confirmed = await page.locator("input[name=to]").inputValue();
      await expectPreview("disruptive");
      const hasCandidateChanged = async () =>
        (await prepareSwitchover(cluster.ctx, null, { isDryRun: true })).to !== confirmed;
      await waitFor("another replica to become the switchover candidate", hasCandidateChanged, POLL_OPTIONS);
      await confirmJob();
      await expectJobDone(/Acknowledged writes lost\s+None/);
      expect(await readFact("New master")).toBe(confirmed);
      expect((await cluster.waitForConvergence()).master?.node).toBe(confirmed);
    };
    // The switchover closes this connection, so only the tracking writer continues on the new master.
    const write = (redis: RedisConnection) => redis.call("INCR", "load").catch(() => systemClock.sleep(50));
    try {
      for (let round = 0; round < 3; round++)
        await withBackgroundLoad(cluster, await cluster.getMaster(), write, switchOver);
    } finally {
      await writer.stop();
    }
    expect(writer.acknowledged.length).toBeGreaterThan(0);
    expect(await writer.findLostWrites()).toEqual([]);
  });

  it("refuses to stop the master if it can no longer be replaced, in the preview and in the job", async () => {
    const [master, jobRunner] = [await getCluster().getMaster(), new CliJobRunner(getCluster().topology)];
    const job = { name: "stop" as const, args: ["stop", master], reason: "" };
    const confirmed = await jobRunner.preview(job);
    await previewJob("Stop a node", "", master);
    await expectPreview("destructive");
    await runVedetteInProcess(getCluster().dir, "pause", "--for", "10m");
    onTestFinished(async () => void (await runVedetteInProcess(getCluster().dir, "resume")));

    await page.getByRole("button", { name: `Confirm: Stop ${master}` }).click();
    expect(await page.getByRole("alert").innerText()).toContain("until it is started again");
    // The cluster can also change between the console's check and the start of the job.
    await page.goto(`${getConsoleUrl()}/jobs/${jobRunner.start(job, "Anna", confirmed)}`);
    await page.locator("h1 .job-state:not(.running)").waitFor();
    expect(await readMain()).toMatch(/not in the confirmed plan: .*until it is started again[^]*What to do:/);
    await expectAccessible(page);
    expect(await getCluster().call(master, "PING")).toBe("PONG");
  });

  it("shows why an action is not possible, and what to do", async () => {
    await runVedetteInProcess(getCluster().dir, "pause", "--for", "10m");
    onTestFinished(async () => void (await runVedetteInProcess(getCluster().dir, "resume")));
    await previewJob("Switchover", "");
    expect(await page.getByRole("alert").innerText()).toMatch(
      /not possible now[^]*paused[^]*What to do:.*vedette resume/,
    );
    await expectAccessible(page);
  });

  it("shows the write outage that a client sees, and pauses and resumes failover with buttons", async () => {
    const writer = new TrackingWriter(getCluster()).start();
    try {
      await writer.waitForWrite();
      await runJob("Pause failover", "a new disk", "disruptive", /Failover is paused until/);
      const oldMaster = await getCluster().getMaster();
      await page.goto(getConsoleUrl());
      await waitForHeading(page, "Writes OK");
      await expectAccessible(page);
      await getCluster().runtime.control.injectFault(oldMaster, "kill");
      await waitForHeading(page, /NO WRITES for \d+s/i);
      const before = writer.acknowledged.length;
      await waitForHeading(page, /NO WRITES for (?:[2-9]|\d\d)s/i);
      expect(writer.acknowledged.length).toBe(before);
      expect(await page.locator("#banner").innerText()).toContain(`the master ${oldMaster} is down`);

      page = await page.context().newPage();
      await runJob("Resume failover", "disk replaced", "harmless", /No longer paused/);
      await writer.waitForWrite();
      await page.goto(getConsoleUrl());
      await waitForHeading(page, "Writes OK");
    } finally {
      await writer.stop();
    }
    const { out } = await runVedetteInProcess(getCluster().dir, "history");
    expect(out).toMatch(/pause .*a new disk.* for Anna/);
    expect(out).toMatch(/resume.*disk replaced; by vedette resume for Anna/);
  });

  it("runs backup, stop, up, start and restart jobs, and records the reason and the user in the history", async () => {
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

    await runJob("Back up", "before the change", "harmless", /Verification\s+Passed/);
    expect(runVedetteSync(getCluster().dir, "backup", "list").out).toMatch(/  verified/);
    await runJob("Stop a node", "a new disk", "disruptive", /Stopped until/, replica);
    await waitForNodeState(replica, false);
    await runJob("Start and apply configuration", "disk replaced", "harmless", /Running with/);
    await waitForNodeState(replica, true);
    runVedetteSync(getCluster().dir, "stop", "redis-sentinel-1");
    await waitForNodeState("redis-sentinel-1", false);
    await runJob("Start a node", "needed", "harmless", /Starting/, "redis-sentinel-1");
    await waitForNodeState("redis-sentinel-1", true);
    const before = await listPids();
    await runJob("Restart", "a new kernel", "disruptive", /Restarted[^]*Progress[^]*restarted \(1 of/);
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
  });

  it("acknowledges a mass deletion on a phone, after showing that this unpins its backup", async () => {
    const cluster = getCluster();
    const master = await cluster.getMaster();
    await cluster.call(master, "EVAL", "for i = 1, 5000 do redis.call('SET', 'order:' .. i, i) end", "0");
    await cluster.waitForConvergence();
    await runVedetteInProcess(cluster.dir, "backup");
    await cluster.call(master, "FLUSHALL");
    await page.setViewportSize({ width: 390, height: 800 });
    await page.goto(`${getConsoleUrl()}/incidents`);
    await page.locator("#open", { hasText: "mass-deletion" }).waitFor({ timeout: 60_000 });
    expect(await page.locator("#banner").innerText()).toContain("with data loss");
    const incidents = await cluster.runtime.store.read(INCIDENTS_RECORD);
    const { id, backup } = incidents!.find(({ kind }) => kind === "mass-deletion")!;

    await previewAcknowledgment(id, "a <b>planned</b> flush");
    await expectPreview("destructive");
    expect(await readFact("Data")).toMatch(new RegExp(`${backup!.id} .* may then delete it`));
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(390);
    expect(await listOpenIds()).toContain(id);
    await confirmJob();
    await expectJobDone(new RegExp(`Unpinned backup\\s+${backup!.id}`));

    await page.getByRole("link", { name: "Incidents" }).click();
    await page.locator("#acknowledged", { hasText: id }).waitFor();
    expect(await readMain()).toMatch(/by Anna at [^]*a <b>planned<\/b> flush/);
    expect(await listOpenIds()).not.toContain(id);
    const { out } = await runVedetteInProcess(cluster.dir, "history");
    expect(out).toMatch(/a <b>planned<\/b> flush.*by vedette acknowledge for Anna/);
  });

  it("leaves an incident open if it gains evidence of a loss after the preview", async () => {
    const incident: Incident = { id: "a", kind: "possible-loss", time: Date.now(), node: null, message: "x" };
    await record(incident);
    onTestFinished(
      async () => void (await runVedetteInProcess(getCluster().dir, "acknowledge", "a", "--reason=x")),
    );
    const jobRunner = new CliJobRunner(getCluster().topology);
    const job = { name: "acknowledge" as const, args: ["acknowledge", "a", "--reason=fine"], reason: "fine" };
    const confirmed = await jobRunner.preview(job);
    await previewAcknowledgment("a", "fine");
    await expectPreview("harmless");
    await record({ ...incident, kind: "lost-writes" });

    await page.getByRole("button", { name: "Confirm: Acknowledge a" }).click();
    expect(await page.getByRole("alert").innerText()).toContain("the cluster lost data");
    await page.goto(`${getConsoleUrl()}/jobs/${jobRunner.start(job, "Anna", confirmed)}`);
    await page.getByRole("link", { name: "Preview again" }).click();
    expect(await page.getByLabel("Incident").inputValue()).toBe("a");
    expect(await page.getByLabel("Note").inputValue()).toBe("fine");
    expect(await listOpenIds()).toContain("a");
  });

  it("asks again if another operator has acknowledged the incident since the preview", async () => {
    await record({ id: "c", kind: "archive-gap", time: Date.now(), node: null, message: "a hole" });
    await previewAcknowledgment("c", "second note");
    await runVedetteInProcess(getCluster().dir, "acknowledge", "c", "--reason=first note");
    const readNote = async () =>
      (await getCluster().runtime.store.read(INCIDENTS_RECORD))?.find(({ id }) => id === "c")?.acknowledgment
        ?.reason;

    await page.getByRole("button", { name: "Confirm: Acknowledge c" }).click();
    await page.getByRole("alert").waitFor();
    expect(await readMain()).toMatch(/Nothing was changed.*first note/s);
    expect(await readNote()).toBe("first note");
    await confirmJob();
    await expectJobDone(/Acknowledged\s+c/);
    expect(await readNote()).toBe("second note");
  });

  it("names the operator in the preview of a pause, and asks again if another pause has begun since", async () => {
    const pause = async (reason: string) =>
      runVedetteInProcess(getCluster().dir, "pause", "--for", "10m", "--reason", reason);
    onTestFinished(async () => void (await runVedetteInProcess(getCluster().dir, "resume")));
    await previewJob("Pause failover", "mine");
    expect.soft(await readMain()).toContain("pause of 30m by Anna");
    await pause("a new disk");
    await page.getByRole("button", { name: /^Confirm/ }).click();
    await page.getByRole("alert").waitFor();
    expect(await readMain()).toMatch(/Nothing was changed.*a new disk/s);

    await previewJob("Resume failover", "");
    await pause("a new kernel");
    await page.getByRole("button", { name: /^Confirm/ }).click();
    await page.getByRole("alert").waitFor();
    expect(await readMain()).toMatch(/Nothing was changed.*a new kernel/s);
    expect((await getCluster().observe()).pause?.reason).toBe("a new kernel");
  });

  it("completes a switchover even if the console is killed during it", async () => {
    const [oldMaster, jobRunner] = [await getCluster().getMaster(), new CliJobRunner(getCluster().topology)];
    await previewJob("Switchover", "practice");
    await confirmJob();
    expect(jobRunner.listRecent()[0]).toMatchObject({ state: "running", by: "Anna", reason: "practice" });
    const consolePid = (await inspectConsole())?.pid ?? 0;
    // Wait until the switchover has started. If the console died earlier, the supervisor would be busy
    // restarting it and the job would be refused.
    const hasStarted = async () => (await getCluster().runtime.store.getOperation())?.kind === "move-master";
    await waitFor("the switchover to start", hasStarted, {
      timeoutMs: 20_000,
      intervalMs: 10,
      describeState: () => getCluster().runtime.store.getOperation(),
    });
    process.kill(consolePid, "SIGKILL");
    await page.getByText("This page no longer updates").waitFor();
    await waitFor("the job to finish", async () => jobRunner.listRecent()[0]?.state === "done", {
      ...POLL_OPTIONS,
      describeState: () => jobRunner.listRecent()[0],
    });
    expect((await getCluster().waitForConvergence()).master?.node).not.toBe(oldMaster);
    // The supervisor restarts the console, and the page reconnects.
    await waitForHeading(page, "Done");
    expect((await inspectConsole())?.pid).not.toBe(consolePid);
    await page.goto(`${getConsoleUrl()}/jobs`);
    await expectAccessible(page);
  });

  it("refuses jobs without a login, with a wrong password, and after the session is invalidated", async () => {
    await page.goto(getConsoleUrl());
    await page.getByRole("button", { name: "Actions" }).click();
    await page.getByRole("link", { name: "Stop a node" }).click();
    await waitForHeading(page, "Log in");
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
    await waitForHeading(page, "Job not started");
    await page.locator("main").getByRole("link", { name: "log in" }).click();
    await logIn();
    expect(await page.getByLabel("Node").inputValue()).toBe("redis-sentinel-1");
    expect((await getCluster().observe()).sentinels.every(({ up }) => up)).toBe(true);
  });

  it("shows no buttons and refuses jobs for a read-only link", async () => {
    const server = getProcessIdentity((await inspectConsole())?.pid ?? 0)!;
    await page.goto(
      `${getConsoleUrl()}/share/${deriveShareLinkToken(getConsolePassword(getCluster().topology.stateDir), server)}`,
    );
    await waitForHeading(page, "Writes OK");
    await page.goto(getConsoleUrl());
    await waitForHeading(page, "Writes OK");
    expect(await page.getByRole("button").count()).toBe(0);
    expect(await page.locator("a[href*='/job/']:visible").count()).toBe(0);
    await record({ id: "b", kind: "archive-gap", time: Date.now(), node: null, message: "a gap" });
    await page.goto(`${getConsoleUrl()}/incidents`);
    await page.getByText("a gap").waitFor();
    expect(await page.locator("a[href*='/job/']").count()).toBe(0);
    for (const name of Object.keys(JOB_DEFINITIONS)) {
      const response = await page.request.post(`${getConsoleUrl()}/job/${name}`, {
        headers: { origin: getConsoleUrl() },
        form: { node: "redis-sentinel-1", sure: getCluster().topology.name, confirmed: "" },
      });
      expect(response.status(), name).toBe(403);
    }
  });
});
