import { readdirSync, rmSync, truncateSync } from "node:fs";
import { join, resolve } from "node:path";
import type { Page } from "playwright-core";
import { expect, it } from "vitest";
import { useBrowserPage } from "../../support/pages/browser.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster, NO_AUTH_YAML, reserveTestPorts } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { openTerminal } from "../../support/attacks/terminal-session.ts";

const getCluster = useSharedCluster(async () =>
  LiveCluster.createAndStart(
    `${NO_AUTH_YAML}console: { port: ${await reserveTestPorts(1)} }\nbackup: { pointInTime: true }\n`,
    { supervisor: true },
  ),
);
const getUrl = (path: string) => `http://127.0.0.1:${getCluster().topology.console?.port}${path}`;
let page: Page;
useBrowserPage((each) => (page = each));

async function createBackup(): Promise<string> {
  await getCluster().writeReplicated("order", String(Date.now()));
  return (JSON.parse((await runVedetteAsync(getCluster().dir, "backup", "--json")).out) as { id: string }).id;
}

function listBackupFiles(id: string): string[] {
  const { dir } = getCluster().topology.backup;
  return readdirSync(dir)
    .filter((name) => name.startsWith(`${id}.`))
    .map((name) => join(dir, name));
}

/** Damages a backup and fails its verification, which adds nothing to the history. */
async function failVerification(id: string): Promise<void> {
  truncateSync(
    listBackupFiles(id).find((file) => !file.endsWith(".json"))!,
    20,
  );
  expect((await runVedetteAsync(getCluster().dir, "backup", "verify", id)).code).toBe(1);
}

const getRow = (id: string) => page.locator("#backups tr", { has: page.getByText(id, { exact: true }) });

async function fetchBackups() {
  return (await (await fetch(getUrl("/api/backups"))).json()) as {
    backups: { id: string; verified: boolean }[];
    recoveryWindow: { until: number } | null;
  };
}

it("shows no deleted or damaged backup as verified after a reload, and follows the archive", async () => {
  const [deleted, damaged] = [await createBackup(), await createBackup()];
  await page.goto(getUrl("/backups"));
  await getRow(damaged).getByText("verified").waitFor();
  await page.goto("about:blank");

  for (const file of listBackupFiles(deleted)) rmSync(file);
  await failVerification(damaged);
  await page.goto(getUrl("/backups"));
  await getRow(damaged).getByText("failed", { exact: true }).waitFor();
  expect(await getRow(deleted).count()).toBe(0);
  expect(await page.locator("#recovery").innerText()).toMatch(/Listed at .* ago/);

  const writtenAt = Date.now();
  await getCluster().writeReplicated("order", "later");
  const readArchiveEnd = async () =>
    Date.parse(/ to (\S+ \S+)/.exec(await page.locator("#recovery dl").innerText())?.[1] ?? "");
  await expect.poll(readArchiveEnd, { timeout: 60_000 }).toBeGreaterThan(writtenAt);
});

it("answers the API with the backups and failovers as they are now", async () => {
  const id = await createBackup();
  expect((await fetchBackups()).backups).toContainEqual(expect.objectContaining({ id, verified: true }));
  await failVerification(id);
  expect((await fetchBackups()).backups).toContainEqual(expect.objectContaining({ id, verified: false }));

  await getCluster().waitForConvergence();
  expect((await runVedetteAsync(getCluster().dir, "switchover", "--yes")).code).toBe(0);
  expect(await (await fetch(getUrl("/api/history"))).json()).toMatchObject({
    failovers: [{ kind: "switchover" }],
  });
});

it("says that the count of slow commands is incomplete if the slow log has overflowed", async () => {
  const master = await getCluster().getMaster();
  await getCluster().call(master, "CONFIG", "SET", "slowlog-log-slower-than", "0");
  for (let index = 0; index < 200; index++) await getCluster().call(master, "GET", "order");
  await getCluster().call(master, "CONFIG", "SET", "slowlog-log-slower-than", "10000");
  await page.goto(getUrl("/metrics"));
  await page.locator("#slow-commands").getByText(`The counts of ${master} are incomplete`).waitFor();
});

it.each([
  ["q", "q"],
  ["Ctrl-C", "\u0003"],
])("quits `vedette top` on %s and restores the terminal", async (_, key) => {
  const line = `${process.execPath} ${resolve("dist/vedette.js")} top; echo "exit $?"; stty -a`;
  const terminal = openTerminal(line, getCluster().dir);
  await terminal.typeAfter("Main thread", key);
  await terminal.typeAfter("exit 0", "", 20_000);
  expect(await terminal.readAll()).toMatch(/\sisig icanon/);
});
