import { expect, onTestFinished } from "vitest";
import { openBrowser } from "./browser.ts";
import { spawnVedette } from "../cli.ts";
import { reserveTestPorts } from "../live-cluster.ts";
import { waitFor } from "../wait-timeout.ts";

const POLL = { timeout: 90_000, interval: 1_000 };

/**
 * Runs `vedette console` in a cluster's directory, and logs in with the printed password. Asserts that every page of the
 * navigation loads all its data, and fits a desktop and a phone. Only the alerts may be left to the user's own Prometheus.
 */
export async function expectConsolePagesToWork(dir: string): Promise<void> {
  const port = await reserveTestPorts(1);
  const child = spawnVedette(dir, "console", "--port", String(port));
  onTestFinished(() => void child.kill());
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream?.on("data", (data) => (output += String(data)));
  const password = await waitFor(
    "the password",
    async () => /password {3}(\S+)\s/.exec(output)?.[1] ?? null,
    {
      timeoutMs: POLL.timeout,
      describeState: () => output,
    },
  );
  const baseURL = `http://127.0.0.1:${port}`;
  await expect.poll(async () => (await fetch(`${baseURL}/login`)).status, POLL).toBe(200);

  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ baseURL });
  const errors: string[] = [];
  page.on("pageerror", ({ message }) => errors.push(message));
  await page.goto("/login");
  await page.getByLabel("Your name").fill("Anna");
  await page.getByLabel("Password").fill(password);
  await page.getByRole("button", { name: "Log in" }).click();
  const links = page.getByRole("navigation", { name: "Pages" }).getByRole("link");
  await links.first().waitFor();
  const paths = await Promise.all((await links.all()).map((link) => link.getAttribute("href")));
  expect(paths).toEqual(expect.arrayContaining(["/backups", "/memory", "/jobs"]));

  for (const path of paths.map(String)) {
    expect((await page.goto(path))?.status(), path).toBe(200);
    await expect
      .poll(() => page.locator("body").innerText(), { ...POLL, message: path })
      .not.toMatch(/^Loading |Could not (load|measure)(?!.*use your own Prometheus)/m);
    for (const width of [1_280, 390]) {
      await page.setViewportSize({ width, height: 900 });
      await expect
        .poll(() => page.evaluate("document.documentElement.scrollWidth"), { message: path })
        .toBeLessThanOrEqual(width);
    }
  }
  expect(errors).toEqual([]);
}
