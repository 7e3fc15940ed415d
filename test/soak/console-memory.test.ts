import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { pollUntil } from "../../src/base/clock.ts";
import { CONSOLE_ID } from "../../src/config/settings/console-settings.ts";
import { openBrowser } from "../support/pages/browser.ts";
import { reserveTestPorts, LiveCluster } from "../support/live-cluster.ts";
import { inspectAuxServices } from "../../src/runtimes/interface/aux-service-host.ts";

const TEST_MINUTES = 10;
const MINUTE_MS = 60_000;
/** Maximum resident set size of the console process, including shared memory, in bytes. */
const MAX_CONSOLE_RSS_BYTES = 80_000_000;
/** Maximum size of the page's heap, as a multiple of its first sample. */
const MAX_HEAP_GROWTH_FACTOR = 1.5;
/**
 * Number of consecutive samples that must exceed the heap limit. One sample can be high because the page
 * briefly holds both the old and the new data.
 */
const CONSECUTIVE_SAMPLES = 3;

it(
  `does not leak memory with a page open for ${TEST_MINUTES} minutes and one failover per minute`,
  { timeout: 0 },
  async () => {
    const port = await reserveTestPorts(1);
    const cluster = await LiveCluster.createAndStart(
      `security: { auth: off }\nconsole: { port: ${port} }\n`,
      {
        supervisor: true,
      },
    );
    const browser = await openBrowser();
    try {
      const page = await browser.newPage();
      await page.goto(`http://127.0.0.1:${port}`);
      const inspector = await page.context().newCDPSession(page);
      const sizes: number[] = [];
      const detectMemoryGrowth = async () => {
        await cluster.runtime.control.injectFault(await cluster.getMaster(), "kill");
        await cluster.waitForConvergence();
        await inspector.send("HeapProfiler.collectGarbage");
        const { usedSize } = await inspector.send("Runtime.getHeapUsage");
        const consoleProcess = (await inspectAuxServices(cluster.runtime.auxServices)).find(
          ({ node }) => node === CONSOLE_ID,
        );
        const status = readFileSync(`/proc/${consoleProcess?.pid}/status`, "utf8");
        const rssBytes = Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) * 1_024;
        process.stdout.write(`page ${usedSize} bytes, console ${rssBytes} bytes\n`);
        sizes.push(usedSize);
        const [first = 0] = sizes;
        const isLarger = sizes
          .slice(-CONSECUTIVE_SAMPLES)
          .every((size) => size > first * MAX_HEAP_GROWTH_FACTOR);
        return isLarger || rssBytes > MAX_CONSOLE_RSS_BYTES ? { taken: rssBytes, sizes } : null;
      };
      // allow-poll: the test passes if the memory does not grow for the whole time window
      const grown = await pollUntil(detectMemoryGrowth, {
        timeoutMs: TEST_MINUTES * MINUTE_MS,
        intervalMs: MINUTE_MS,
      });
      expect(grown).toBeNull();
    } finally {
      await browser.close();
      await cluster.destroy();
    }
  },
);
