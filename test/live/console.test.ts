import { request } from "node:http";
import type { Browser, BrowserContext, Page } from "playwright-core";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { deriveLinkToken, OrderDesk } from "../../src/cli/console-house.ts";
import { until } from "../../src/clock.ts";
import { consolePassword, renewConsolePassword } from "../../src/runtimes/state/companion-files.ts";
import { identify } from "../../src/runtimes/state/identity.ts";
import { ORDERS } from "../../src/console/orders.ts";
import { CONSOLE } from "../../src/topology/console.ts";
import { expectAccessible, lacksBrowser, openBrowser } from "../kit/browser.ts";
import { busily } from "../kit/busily.ts";
import { vedette, vedetteInline } from "../kit/cli.ts";
import { freePorts, LiveCluster } from "../kit/live-cluster.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";
import { Writer } from "../kit/writer.ts";
import { seldom } from "../kit/seldom.ts";

// These tests read pages without a login. secured.test.ts and test/attack/ cover the console with authentication.
const shared = sharedCluster(async () =>
  LiveCluster.started(`security: { auth: off }\nconsole: { port: ${await freePorts(1)} }\n`, {
    steward: true,
  }),
);

const SOON = { deadlineMs: 20_000, everyMs: 50 };

const seen = async () =>
  (await shared().runtime.companions.inspect()).find(({ node }) => node === CONSOLE) ?? null;
const url = () => `http://127.0.0.1:${shared().topology.console?.port}`;
const codeOf = async (path: string) => (await fetch(`${url()}${path}`)).status;

/** The text that the streams at these paths send from now on. */
function listen(...paths: string[]) {
  const left = new AbortController();
  const heard = { text: "", end: async () => {} };
  const listening = paths.map(async (path) => {
    const decoder = new TextDecoder();
    const news = await fetch(`${url()}${path}`, { signal: left.signal });
    for await (const piece of news.body ?? [])
      heard.text += decoder.decode(piece as Uint8Array, { stream: true });
  });
  heard.end = async () => {
    left.abort();
    await Promise.allSettled(listening);
  };
  return heard;
}

it("runs beside the cluster, follows it through a failover, and answers programs by codes", async () => {
  await shared().settled();
  const old = await shared().master();
  expect(await (await fetch(url())).text()).toMatch(/Writes OK<small>master /);
  expect((await vedetteInline(shared().dir, "status")).out).toContain(`console ${url()}`);
  expect(await codeOf(`/primary/${old}`)).toBe(200);
  expect(await codeOf(`/replica/${old}`)).toBe(503);
  expect(await codeOf("/readiness")).toBe(200);

  const heard = listen("/live/all", "/api/events");
  expect(await until(async () => heard.text.includes("Writes OK"), SOON)).toBe(true);
  await shared().runtime.fault(old, "kill");
  const next = (await shared().movedFrom(old)).master?.node ?? "";
  const isTold = async () =>
    heard.text.includes(`master ${next} since`) && heard.text.includes('"event":"+switch-master"');
  expect(await until(isTold, SOON), heard.text.slice(-2_000)).toBe(true);
  await heard.end();
  await shared().settled();
  // The console's view may be a second old.
  for (const path of [`/primary/${next}`, `/replica/${old}?lag=1mb`])
    expect(await until(async () => (await codeOf(path)) === 200, SOON), path).toBe(true);
  expect(await codeOf(`/replica/${old}?lag=much`)).toBe(400);
});

it("says at once that a master is silent, and when it has been so for longer, that it takes no writes", async () => {
  await shared().settled();
  const [master, heard] = [await shared().master(), listen("/live/all")];
  const says = (words: string) => until(async () => heard.text.includes(words), SOON);
  expect(await says("Writes OK")).toBe(true);
  await shared().runtime.fault(master, "hang");
  const isTold = await says("NO WRITES");
  await shared().runtime.fault(master, "continue");
  await heard.end();
  expect(isTold).toBe(true);
  expect(heard.text.split("NO WRITES")[0]).toMatch(
    /Writes unknown<small>the master \S+ has not answered for/,
  );
});

it("shows what happened, what clients meet, how safe the data is, and the figures of the nodes", async () => {
  await shared().settled();
  const shows = (path: string, ...words: RegExp[]) =>
    until(
      async () => {
        const text = await (await fetch(`${url()}${path}`)).text();
        return words.every((each) => each.test(text));
      },
      { deadlineMs: 40_000, everyMs: 500 },
    );
  const [replica] = (await shared().look()).nodes.filter(({ role }) => role === "replica");
  await busily(
    shared(),
    replica?.node ?? "",
    (redis) => redis.callAll([["SET", "a", "b"]]),
    async () => expect(await shows("/", /READONLY at/, /writes \(SET\) to/)).toBe(true),
    50,
  );
  const story = [/Clients could not write for/, /is back as a replica/, /backup that was loaded/];
  expect(await shows("/", ...story)).toBe(true);
  expect(await shows("/figures", /class="line0" d="M/)).toBe(true);
  await shared().call(await shared().master(), "MSET", "cart:1", "a", "cart:2", "b", "cart:3", "c");
  expect(await shows("/memory", /cart:\*/)).toBe(true);
  expect(await shows("/report", /\d % available/, /<style>/)).toBe(true);
  expect(await codeOf("/report?month=2026-13")).toBe(400);
  expect(await codeOf("/api/clusters")).toBe(404);
  for (const path of ["/api/clients", "/api/backups", "/api/figures", "/api/memory"])
    expect(await shows(path, /^\{"schema":1,/), path).toBe(true);
  expect(await shows("/api/history", /"failovers": \[\s*\{/)).toBe(true);
  expect(await shows("/api/report", /"availability":0\.\d/)).toBe(true);
});

it("counts a time in which the master lived and took no writes", async () => {
  await shared().settled();
  const isNoted = (kind: string) =>
    until(async () => (await shared().runtime.store.history()).at(-1)?.kind === kind, SOON);
  const [master, begun] = [await shared().master(), Date.now()];
  await shared().call(master, "CLIENT", "PAUSE", "60000", "WRITE");
  expect(await isNoted("writes-stopped")).toBe(true);
  expect((await vedetteInline(shared().dir, "status")).out).toMatch(/NO WRITES for \d/);
  await shared().call(master, "CLIENT", "UNPAUSE");
  expect(await isNoted("writes-again")).toBe(true);
  const { out } = await vedetteInline(shared().dir, "report", "--json");
  const { gaps } = JSON.parse(out) as { gaps: { from: string; why: string }[] };
  const since = gaps.filter(({ from }) => Date.parse(from) >= begun);
  expect(since.map(({ why }) => why)).toEqual([`the master ${master} does not answer`]);
});

it("answers nobody who comes by another name, for a page of another site could have that lead here", async () => {
  const answer = new Promise((resolve, reject) => {
    const headers = { host: "evil.example" };
    const asked = request({ host: "127.0.0.1", port: new URL(url()).port, path: "/api/status", headers });
    asked
      .on("response", (response) => resolve(response.resume().statusCode))
      .on("error", reject)
      .end();
  });
  expect(await answer).toBe(403);
});

it("is led to, and another one is not served at a port that is taken", async () => {
  const told = vedette(shared().dir, "console");
  expect(told).toMatchObject({ code: 0, out: `${url()}\n` });
  expect(told.err).toContain(consolePassword(shared().topology.stateDir));
  const second = vedette(shared().dir, "console", "--port", new URL(url()).port);
  expect(second).toMatchObject({
    code: 1,
    err: expect.stringContaining("another port: vedette console --port"),
  });
});

describe.skipIf(lacksBrowser())("in a browser", () => {
  let browser: Browser;
  let visit: BrowserContext;
  let page: Page;

  beforeAll(async () => (browser = await openBrowser()));
  afterAll(() => browser.close());
  beforeEach(async () => {
    await visit?.close();
    visit = await browser.newContext();
    page = await visit.newPage();
    page.setDefaultTimeout(20_000);
    await shared().settled();
  });

  const heading = () => page.locator("h1").innerText();
  const says = (words: string | RegExp) => page.locator("h1", { hasText: words }).waitFor();

  async function logIn(): Promise<void> {
    await page.getByLabel("Your name").fill("Anna");
    await page.getByLabel("Password").fill(consolePassword(shared().topology.stateDir));
    await page.getByRole("button", { name: "Log in" }).click();
  }

  /** By the keyboard alone, from the page of the cluster to the end of the order. */
  async function order(title: string, reason: string, node?: string): Promise<void> {
    await page.goto(url());
    await page.getByRole("button", { name: "Orders" }).press("Enter");
    await page.getByRole("link", { name: title }).press("Enter");
    await page.waitForURL(/\/(?:order|login)/);
    if ((await heading()).startsWith("Log in")) await logIn();
    if (node !== undefined) await page.getByLabel("Which node").selectOption(node);
    await page.getByLabel("Why").fill(reason);
    await page.getByLabel("Why").press("Enter");
    await page.getByRole("button", { name: "Do it" }).press("Enter");
    await page.waitForURL("**/orders/*");
  }

  it("says what a writer sees while the master is away, and has failover paused and resumed by its buttons", async () => {
    const writer = new Writer(shared()).start();
    try {
      await writer.wroteAgain();
      await order("Pause failover", "a new disk");
      await says("Done");
      await expectAccessible(page);
      const old = await shared().master();
      await page.goto(url());
      await says("Writes OK");
      await expectAccessible(page);
      await shared().runtime.fault(old, "kill");
      await says(/NO WRITES for \d+s/i);
      const before = writer.acknowledged.length;
      await says(/NO WRITES for (?:[2-9]|\d\d)s/i);
      expect(writer.acknowledged.length).toBe(before);
      expect(await page.locator("h1").innerText()).toContain(`the master ${old} is down`);

      page = await visit.newPage();
      await order("Resume failover", "it is in");
      await writer.wroteAgain();
      await page.goto(url());
      await says("Writes OK");
    } finally {
      await writer.stop();
    }
    const { out } = await vedetteInline(shared().dir, "history");
    expect(out).toMatch(/pause .*a new disk.* for Anna/);
    expect(out).toMatch(/resume.*it is in; by vedette resume for Anna/);
  });

  seldom(
    "backs up, stops, starts, brings up and restarts, each with what it does first and the name in the history",
    async () => {
      // Six nodes restart one after the other, and a busy machine takes its time for each.
      const done = () => page.locator("h1", { hasText: "Done" }).waitFor({ timeout: 90_000 });
      const isUp = (node: string, up: boolean) =>
        shared().eventually(
          `${node} is ${up ? "up" : "down"}`,
          ({ nodes, sentinels }) =>
            [...nodes.filter(({ state }) => state === "up"), ...sentinels.filter((each) => each.up)].some(
              (each) => each.node === node,
            ) === up,
        );
      const pids = async () => (await shared().runtime.inspect()).map(({ node, pid }) => `${node} ${pid}`);
      const replica = (await shared().look()).nodes.find(({ role }) => role === "replica")?.node ?? "";

      await order("Back up", "before the change");
      await done();
      expect(vedette(shared().dir, "backup", "list").out).toMatch(/good|loaded|verified/);
      await order("Stop a node", "a new disk", replica);
      await done();
      await isUp(replica, false);
      await order("Bring up", "it is in");
      await done();
      await isUp(replica, true);
      vedette(shared().dir, "stop", "redis-sentinel-1");
      await isUp("redis-sentinel-1", false);
      await order("Start a node", "needed", "redis-sentinel-1");
      await done();
      await isUp("redis-sentinel-1", true);
      const before = await pids();
      await order("Restart", "a new kernel");
      await done();
      expect((await pids()).filter((each) => before.includes(each))).toEqual([]);

      const { out } = vedette(shared().dir, "history");
      for (const told of [/backup .*before the change/, /a new disk/, /it is in/, /needed/, /a new kernel/])
        expect(out).toMatch(new RegExp(`${told.source}.*for Anna`));
    },
  );

  it("moves the master, though the console is killed in the middle of it", async () => {
    const [old, desk] = [await shared().master(), new OrderDesk(shared().topology)];
    await order("Move the master", "practice");
    expect(desk.last()[0]).toMatchObject({ state: "running", by: "Anna", reason: "practice" });
    const killed = (await seen())?.pid ?? 0;
    // Not before: the steward, which brings the console back, would be at work, and the order be refused.
    const hasBegun = async () => (await shared().runtime.store.operation())?.kind === "move-master";
    expect(await until(hasBegun, { deadlineMs: 20_000, everyMs: 10 })).toBe(true);
    process.kill(killed, "SIGKILL");
    await page.getByText("gets no news any more").waitFor();
    expect(await until(async () => desk.last()[0]?.state === "done", SOON), desk.last()[0]?.said).toBe(true);
    expect((await shared().settled()).master?.node).not.toBe(old);
    // The steward brings it back, and the page finds it.
    await says("Done");
    expect((await seen())?.pid).not.toBe(killed);
    await page.goto(`${url()}/orders`);
    await expectAccessible(page);
  });

  it("takes orders from nobody who may only look, by a wrong password, or after his session", async () => {
    await page.goto(`${url()}/wall`);
    await says("Writes OK");
    expect(await page.getByRole("link").count()).toBe(0);
    await page.goto(url());
    await page.getByRole("button", { name: "Orders" }).click();
    await page.getByRole("link", { name: "Stop a node" }).click();
    await says("Log in");
    await expectAccessible(page);
    await page.getByLabel("Your name").fill("Eve");
    await page.getByLabel("Password").fill("guess");
    await page.getByRole("button", { name: "Log in" }).click();
    await page.getByRole("alert").waitFor();
    await logIn();
    await page.getByLabel("Which node").selectOption("redis-sentinel-1");
    await expectAccessible(page);
    renewConsolePassword(shared().topology.stateDir);
    await page.getByRole("button", { name: "See what it does" }).click();
    await says("Not ordered");
    expect((await shared().look()).sentinels.every(({ up }) => up)).toBe(true);
  });

  it("shows no button to whom the link lets in to look, and takes no order from him", async () => {
    const server = identify((await seen())?.pid ?? 0)!;
    await page.goto(`${url()}/look/${deriveLinkToken(consolePassword(shared().topology.stateDir), server)}`);
    await says("Writes OK");
    await page.goto(url());
    await says("Writes OK");
    expect(await page.getByRole("button").count()).toBe(0);
    expect(await page.locator("a[href*='/order']:visible").count()).toBe(0);
    for (const name of Object.keys(ORDERS)) {
      const answer = await page.request.post(`${url()}/order/${name}`, {
        headers: { origin: url() },
        form: { node: "redis-sentinel-1", sure: shared().topology.name, shown: "" },
      });
      expect(answer.status(), name).toBe(403);
    }
  });
});
