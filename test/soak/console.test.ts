import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { pollUntil } from "../../src/clock.ts";
import { CONSOLE_ID } from "../../src/topology/console.ts";
import { openBrowser } from "../kit/browser.ts";
import { reserveTestPorts, LiveCluster } from "../kit/live-cluster.ts";

const minutes = Number(process.env["SOAK_CONSOLE"] ?? 0);

const MINUTE_MS = 60_000;
/** The memory that the console may take, with all that it shares with other processes: bytes. */
const MAX_CONSOLE_RSS_BYTES = 80_000_000;
/** Beyond what a page has after its first minute. */
const MAX_HEAP_GROWTH_FACTOR = 1.5;
/** So many looks in a row find it: what the page is just replacing is there twice. */
const CONSECUTIVE_SAMPLES = 3;

// Instead of the random kills of everything: `make soak SOAK_CONSOLE=60`.
it.runIf(minutes > 0)(
  `keeps a page open for ${minutes} minutes without growing, while the master moves each minute`,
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
        await cluster.runtime.injectFault(await cluster.getMaster(), "kill");
        await cluster.waitForConvergence();
        await inspector.send("HeapProfiler.collectGarbage");
        const { usedSize } = await inspector.send("Runtime.getHeapUsage");
        const consoleProcess = (await cluster.runtime.companions.inspect()).find(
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
      const grown = await pollUntil(detectMemoryGrowth, {
        timeoutMs: minutes * MINUTE_MS,
        intervalMs: MINUTE_MS,
      });
      expect(grown).toBeNull();
    } finally {
      await browser.close();
      await cluster.destroy();
    }
  },
);
