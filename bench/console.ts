import { chromium, type Browser } from "playwright-core";
import { reservePorts } from "../src/runtimes/local/port-reservation.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";

const CHROMIUM = "/usr/bin/chromium";
/** The start page, and the heaviest page, which loads the chart library. */
const PATHS = ["/", "/metrics"];

/** Measures the first paint and the transferred size of console pages on loopback, with an empty browser cache. */
export async function benchConsole(bench: BenchContext): Promise<Measurement[]> {
  const port = await reservePorts(1, Date.now());
  bench.cleanup.defer(async () => port.release());
  const cluster = await ManagedCluster.create(
    bench.cleanup,
    {},
    `security: { auth: off }\nconsole: { port: ${port.first} }\n`,
  );
  await cluster.timeCommand("up");
  const browser = await chromium.launch({
    executablePath: CHROMIUM,
    args: ["--no-sandbox", "--disable-gpu"],
  });
  bench.cleanup.defer(() => browser.close());
  const measurements: Measurement[] = [];
  for (const path of PATHS) {
    const url = `http://127.0.0.1:${port.first}${path}`;
    await loadPage(browser, url); // the warm-up run starts the console's background loads
    const loads = [];
    for (let run = 0; run < bench.runs; run++) loads.push(await loadPage(browser, url));
    measurements.push(
      createMeasurement(
        "console",
        `${path}: first paint`,
        "ms",
        loads.map(({ paintMs }) => paintMs),
        {
          targets: [{ field: "value", bound: "most", value: 500 }],
        },
      ),
      createMeasurement(
        "console",
        `${path}: transferred`,
        "KB",
        loads.map(({ bytes }) => bytes / 1_000),
        {
          targets: [{ field: "value", bound: "most", value: 150 }],
        },
      ),
    );
  }
  await browser.close();
  await cluster.destroy();
  return measurements;
}

/** Returns the time to the first contentful paint, and the bytes of the document and its assets. */
async function loadPage(browser: Browser, url: string): Promise<{ paintMs: number; bytes: number }> {
  const page = await browser.newPage();
  await page.goto(url);
  const paintMs = await page.evaluate<number>(`new Promise((resolve) =>
    new PerformanceObserver((list) => {
      for (const { startTime } of list.getEntriesByName("first-contentful-paint")) resolve(startTime);
    }).observe({ type: "paint", buffered: true }))`);
  const bytes = await page.evaluate<number>(
    "performance.getEntries().reduce((sum, entry) => sum + (entry.transferSize ?? 0), 0)",
  );
  await page.close();
  return { paintMs, bytes };
}
