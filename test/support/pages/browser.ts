import axe from "axe-core";
import { chromium, type Browser, type BrowserContext, type Page } from "playwright-core";
import { afterAll, beforeAll, beforeEach, expect } from "vitest";

const CHROMIUM = "/usr/bin/chromium";

/** Launches the system's Chromium in headless mode. */
export function openBrowser(): Promise<Browser> {
  return chromium.launch({ executablePath: CHROMIUM, args: ["--no-sandbox", "--disable-gpu"] });
}

/**
 * Shares one browser between the tests of a file or `describe`, and passes a new page to `onPage` before each test.
 * Each page has its own cookies.
 */
export function useBrowserPage(onPage: (page: Page) => void): void {
  let browser: Browser;
  let context: BrowserContext | undefined;
  beforeAll(async () => (browser = await openBrowser()));
  afterAll(() => browser.close());
  beforeEach(async () => {
    await context?.close();
    context = await browser.newContext();
    const page = await context.newPage();
    page.setDefaultTimeout(20_000);
    onPage(page);
  });
}

/** Returns the text of the page's `h1` element. */
export const readHeading = (page: Page): Promise<string> => page.locator("h1").innerText();

/** Waits until the page's `h1` element contains the text. */
export const waitForHeading = (page: Page, text: string | RegExp): Promise<void> =>
  page.locator("h1", { hasText: text }).waitFor();

/** Asserts (softly) that axe-core finds no accessibility violations on the page. */
export async function expectAccessible(page: Page): Promise<void> {
  await page.evaluate(axe.source);
  const problems = await page.evaluate(async () => {
    const { violations } = await (globalThis as unknown as { axe: typeof axe }).axe.run();
    return violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ html }) => html).join(" ")}`);
  });
  expect.soft(problems, page.url()).toEqual([]);
}
