import type { Page } from "playwright-core";
import { expect, it, onTestFinished, vi } from "vitest";
import { CONSOLE_ID } from "../../../src/config/settings/console-settings.ts";
import { getConsolePassword } from "../../../src/runtimes/control-plane/secrets/aux-service-secrets.ts";
import { inspectAuxServices } from "../../../src/runtimes/interface/aux-service-host.ts";
import { useBrowserPage } from "../../support/pages/browser.ts";
import { runVedetteAsync, runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, reserveTestPorts } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const getCluster = useSharedCluster(async () =>
  LiveCluster.createAndStart(
    `security: { auth: acl }\ndurability: fenced\nconsole: { port: ${await reserveTestPorts(1)} }\n`,
    { supervisor: true },
  ),
);
const getUrl = (path: string) => `http://127.0.0.1:${getCluster().topology.console?.port}${path}`;
let page: Page;
useBrowserPage((each) => (page = each));

async function run(...args: string[]): Promise<string> {
  const { code, out, err } = await runVedetteAsync(getCluster().dir, ...args);
  expect(code, err).toBe(0);
  return out;
}

/** Opens a page, after a login if the console has restarted. */
async function open(path: string): Promise<void> {
  const isListening = () =>
    fetch(getUrl("/liveness")).then(
      ({ ok }) => ok,
      () => false,
    );
  await waitFor("the console to listen", isListening, { timeoutMs: 30_000, intervalMs: 100 });
  await page.goto(getUrl(path));
  if (!page.url().includes("/login")) return;
  await page.getByLabel("Your name").fill("Anna");
  await page.getByLabel("Password").fill(getConsolePassword(getCluster().topology.stateDir));
  await page.getByRole("button", { name: "Log in" }).click();
  await page.waitForURL(getUrl(path));
}

const getConsolePid = async () =>
  (await inspectAuxServices(getCluster().runtime.auxServices)).find(({ node }) => node === CONSOLE_ID)?.pid;

it("restarts the console during a pause, with the user's program name, and leaves a stopped replica alone", async () => {
  vi.stubEnv("VEDETTE_PROGRAM", "./vedette");
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const command of ["down", "up"])
    expect((await runVedetteInProcess(getCluster().dir, command)).code).toBe(0);
  const replica = (await getCluster().waitForConvergence()).nodes.find(
    ({ role }) => role === "replica",
  )!.node;
  await run("pause", "--for", "20m");
  onTestFinished(async () => {
    await run("resume");
    await run("start", replica);
  });
  await run("stop", replica);
  const pid = (await getConsolePid())!;
  process.kill(pid, "SIGKILL");
  const hasRestarted = async () => ((await getConsolePid()) ?? pid) !== pid;
  await waitFor("the supervisor to restart the console", hasRestarted, {
    timeoutMs: 20_000,
    intervalMs: 100,
  });

  await open("/");
  const commands = await page.locator("code", { hasText: "vedette " }).allTextContents();
  expect(commands).toContain("./vedette resume");
  expect(commands.filter((command) => !command.startsWith("./vedette "))).toEqual([]);
  expect((await getCluster().observe()).nodes.find(({ node }) => node === replica)?.pid).toBeNull();
  await open(`/events?node=${replica}`);
  expect(await page.locator("#events").innerText()).toContain(`stop ${replica}: done`);
  await open("/events?kind=pause");
  expect(await page.locator("#events").innerText()).toContain("length 20m");
});

it("counts no rejected command and lists no failure for a switchover, a restart, a rotation and a restore", async () => {
  await getCluster().waitForConvergence();
  await open("/");
  const tile = page.locator(".tile", { hasText: "commands rejected since" });
  await tile.waitFor();
  const master = await getCluster().getMaster();
  await run("switchover", "--yes");
  const newMaster = await getCluster().getMaster();
  const other = getCluster()
    .listDataNodeIds()
    .find((id) => id !== master && id !== newMaster)!;
  await run("restart", other, "--yes");
  // One rejected application command shows that the console has read the counters after that work.
  await expect(getCluster().call(master, "SET", "a", "b")).rejects.toThrow("READONLY");
  await page.locator(".tile.bad", { hasText: "commands rejected" }).waitFor({ timeout: 40_000 });
  expect.soft(await tile.innerText()).toMatch(new RegExp(`^1\\s.*READONLY on ${master}`, "s"));

  await run("restart", "--yes");
  const { id } = JSON.parse(await run("backup", "--json")) as { id: string };
  await run("restore", id, "--yes");
  await run("restore", "--commit", "--yes");
  await run("rotate", "password", "--yes");
  await open("/events");
  expect(await page.locator("#events").innerText()).toMatch(/Restore.*Switchover/s);
  expect(await page.locator("#events tr:has(.badge.bad)").allInnerTexts()).toEqual([]);
  await open("/");
  expect(await page.locator("#timeline").textContent()).not.toContain("does not accept writes");
}, 300_000);
