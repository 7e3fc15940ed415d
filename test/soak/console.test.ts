import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { CONSOLE } from "../../src/topology/console.ts";
import { openBrowser } from "../kit/browser.ts";
import { freePorts, LiveCluster } from "../kit/live-cluster.ts";

const minutes = Number(process.env["SOAK_CONSOLE"] ?? 0);

const MINUTE_MS = 60_000;
/** The memory that the console may take, with all that it shares with other processes: bytes. */
const MOST = 80_000_000;
/** Beyond what a page has after its first minute. */
const GROWTH = 1.5;
/** So many looks in a row find it: what the page is just replacing is there twice. */
const LASTING = 3;

// Instead of the random kills of everything: `make soak SOAK_CONSOLE=60`.
it.runIf(minutes > 0)(
  `keeps a page open for ${minutes} minutes without growing, while the master moves each minute`,
  { timeout: 0 },
  async () => {
    const port = await freePorts(1);
    const cluster = await LiveCluster.started(`security: { auth: off }\nconsole: { port: ${port} }\n`, {
      steward: true,
    });
    const browser = await openBrowser();
    try {
      const page = await browser.newPage();
      await page.goto(`http://127.0.0.1:${port}`);
      const inspector = await page.context().newCDPSession(page);
      const sizes: number[] = [];
      const hasGrown = async () => {
        await cluster.runtime.fault(await cluster.master(), "kill");
        await cluster.settled();
        await inspector.send("HeapProfiler.collectGarbage");
        const { usedSize } = await inspector.send("Runtime.getHeapUsage");
        const running = (await cluster.runtime.companions.inspect()).find(({ node }) => node === CONSOLE);
        const status = readFileSync(`/proc/${running?.pid}/status`, "utf8");
        const taken = Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) * 1_024;
        process.stdout.write(`page ${usedSize} bytes, console ${taken} bytes\n`);
        sizes.push(usedSize);
        const [first = 0] = sizes;
        const isLarger = sizes.slice(-LASTING).every((size) => size > first * GROWTH);
        return isLarger || taken > MOST ? { taken, sizes } : null;
      };
      const grown = await until(hasGrown, { deadlineMs: minutes * MINUTE_MS, everyMs: MINUTE_MS });
      expect(grown).toBeNull();
    } finally {
      await browser.close();
      await cluster.destroy();
    }
  },
);
