import { expect, it } from "vitest";
import { ALERT_DEFAULTS } from "../../config/settings/alert-defaults.ts";
import { DEFAULT_SCRAPE_INTERVAL_MS } from "../../config/settings/monitoring-settings.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { getAlertPendingDurationMs, getScrapeIntervalMs } from "./rule-timing.ts";

function createMonitoring(timeScale: number, scrapeInterval = "15s") {
  const text = `monitoring: { timeScale: ${timeScale}, prometheus: { scrapeInterval: ${scrapeInterval} } }`;
  const { monitoring } = parseTopology(text, "/x/vedette.yaml", "vedette.yaml").topology;
  if (monitoring === null) throw new Error("expected monitoring to be enabled");
  return monitoring;
}

it("shortens the scrape interval with monitoring.timeScale, down to the minimum", () => {
  expect([1, 0.05, 0.01, 10].map((timeScale) => getScrapeIntervalMs(createMonitoring(timeScale)))).toEqual([
    15_000, 750, 500, 15_000,
  ]);
  expect(getScrapeIntervalMs(createMonitoring(0.01, "250ms"))).toBe(250);
});

it.each([1, 0.05, 0.01])(
  "requires at least two scrapes before a delayed alert fires at timeScale %s",
  (timeScale) => {
    const monitoring = createMonitoring(timeScale, `${DEFAULT_SCRAPE_INTERVAL_MS}ms`);
    const delayedAlerts = Object.values(ALERT_DEFAULTS).filter(({ forMs }) => forMs > 0);
    for (const { forMs } of delayedAlerts)
      expect(getAlertPendingDurationMs(monitoring, forMs)).toBeGreaterThanOrEqual(
        2 * getScrapeIntervalMs(monitoring),
      );
    expect(getAlertPendingDurationMs(monitoring, 0)).toBe(0);
    expect(getAlertPendingDurationMs(createMonitoring(1, "1m"), 30_000)).toBe(30_000);
  },
);
