import {
  DEFAULT_SCRAPE_INTERVAL_MS,
  type MonitoringSettings,
} from "../../config/settings/monitoring-settings.ts";
import { formatDuration } from "../../base/units.ts";

/** Helpers for PromQL range windows, scaled by `monitoring.timeScale`. */
export interface PromqlRangeWindows {
  /**
   * Returns a range window as a PromQL duration. It covers at least four scrapes, because a rate needs two
   * samples.
   */
  window: (seconds: number) => string;
  /** Returns the scaled window as a number of seconds, for comparison with a time value. */
  windowSeconds: (seconds: number) => number;
}

/** Returns the helpers that scale PromQL range windows by `monitoring.timeScale`. */
export function createPromqlRangeWindows(monitoring: MonitoringSettings): PromqlRangeWindows {
  return {
    window: (seconds) => formatPromDuration(getPromqlRangeWindowMs(monitoring, seconds)),
    windowSeconds: (seconds) => getPromqlRangeWindowMs(monitoring, seconds) / 1000,
  };
}

/** The shortest scrape interval that `monitoring.timeScale` can produce, in ms. */
const MIN_SCALED_SCRAPE_MS = 500;

/**
 * Returns the interval between scrapes and between rule evaluations, in ms. A `monitoring.timeScale` below 1
 * shortens it.
 */
export function getScrapeIntervalMs({ timeScale, prometheus }: MonitoringSettings): number {
  const configuredMs = prometheus?.scrapeMs ?? DEFAULT_SCRAPE_INTERVAL_MS;
  return Math.max(configuredMs * Math.min(timeScale, 1), Math.min(configuredMs, MIN_SCALED_SCRAPE_MS));
}

/**
 * Returns an alert's `for` duration scaled by `monitoring.timeScale`, in ms. Scaling never reduces it below two
 * scrapes, so a single sample cannot fire the alert.
 */
export function getAlertPendingDurationMs(monitoring: MonitoringSettings, forMs: number): number {
  return Math.max(forMs * monitoring.timeScale, Math.min(forMs, 2 * getScrapeIntervalMs(monitoring)));
}

/** Returns the timeout for scraping one exporter, in ms. */
export function getScrapeTimeoutMs(monitoring: MonitoringSettings): number {
  return Math.min(getScrapeIntervalMs(monitoring), 10_000);
}

/**
 * Returns Prometheus's lookback delta (the maximum age of a current sample), in ms. With the default of 5
 * minutes, series from before a Prometheus restart would overlap with new ones. After a switchover, they
 * would show two masters and fire alerts on a healthy cluster. Two intervals are too few, because a scrape
 * that times out is stored one interval after its timestamp.
 */
export function getLookbackDeltaMs(monitoring: MonitoringSettings): number {
  return Math.max(3 * getScrapeIntervalMs(monitoring), 2_000);
}

/** Returns a range window scaled by `monitoring.timeScale`, in ms. It covers at least four scrapes. */
export function getPromqlRangeWindowMs(monitoring: MonitoringSettings, seconds: number): number {
  return Math.max(seconds * 1000 * monitoring.timeScale, 4 * getScrapeIntervalMs(monitoring));
}

/**
 * Formats milliseconds as a Prometheus duration, in the largest unit that needs no fraction: 300000 → `5m`.
 */
export function formatPromDuration(ms: number): string {
  return formatDuration(Math.round(ms));
}
