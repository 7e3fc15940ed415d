import { existsSync } from "node:fs";
import axe from "axe-core";
import { chromium, type Browser, type Page } from "playwright-core";
import { expect } from "vitest";

const CHROMIUM = "/usr/bin/chromium";

/**
 * Returns true if browser tests should be skipped because Chromium is not installed. `make test` installs it
 * if it has root or sudo; with `ALL=1` a missing browser fails the tests instead.
 */
export function shouldSkipBrowserTests(): boolean {
  return !existsSync(CHROMIUM) && process.env["TEST_ALL"] !== "1";
}

/** Launches the system's Chromium in headless mode. */
export function openBrowser(): Promise<Browser> {
  return chromium.launch({ executablePath: CHROMIUM, args: ["--no-sandbox", "--disable-gpu"] });
}

/** Asserts (softly) that axe-core finds no accessibility violations on the page. */
export async function expectAccessible(page: Page): Promise<void> {
  await page.evaluate(axe.source);
  const problems = await page.evaluate(async () => {
    const { violations } = await (globalThis as unknown as { axe: typeof axe }).axe.run();
    return violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ html }) => html).join(" ")}`);
  });
  expect.soft(problems, page.url()).toEqual([]);
}
