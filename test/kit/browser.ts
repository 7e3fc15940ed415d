import { existsSync } from "node:fs";
import axe from "axe-core";
import { chromium, type Browser, type Page } from "playwright-core";
import { expect } from "vitest";

const CHROMIUM = "/usr/bin/chromium";

/** For `skipIf`. `make test` installs Chromium if it has root or sudo; with `ALL=1` a missing browser fails the tests. */
export function shouldSkipBrowserTests(): boolean {
  return !existsSync(CHROMIUM) && process.env["TEST_ALL"] !== "1";
}

export function openBrowser(): Promise<Browser> {
  return chromium.launch({ executablePath: CHROMIUM, args: ["--no-sandbox", "--disable-gpu"] });
}

/** Finds nothing of what keeps people from using the page who see little, or have no mouse. */
export async function expectAccessible(page: Page): Promise<void> {
  await page.evaluate(axe.source);
  const problems = await page.evaluate(async () => {
    const { violations } = await (globalThis as unknown as { axe: typeof axe }).axe.run();
    return violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ html }) => html).join(" ")}`);
  });
  expect.soft(problems, page.url()).toEqual([]);
}
