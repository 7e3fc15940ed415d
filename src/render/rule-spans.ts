import { DEFAULT_SCRAPE_INTERVAL_MS, type MonitoringSettings } from "../topology/monitoring.ts";
import { formatDuration } from "../topology/units.ts";

/** Spans of time as PromQL writes them, at the pace of a topology. */
export interface RuleWindows {
  /** A look back over so many seconds, but never over fewer than four scrapes: a rate needs two samples. */
  window: (seconds: number) => string;
  /** The same as a number of seconds, to compare a time with. */
  windowSeconds: (seconds: number) => number;
}

export function createRuleWindows(monitoring: MonitoringSettings): RuleWindows {
  return {
    window: (seconds) => formatPromDuration(getRuleWindowMs(monitoring, seconds)),
    windowSeconds: (seconds) => getRuleWindowMs(monitoring, seconds) / 1000,
  };
}

/** Exporters are asked no more often for the sake of a pace: ms. */
const MIN_SCALED_SCRAPE_MS = 500;

/** Between two scrapes, and two evaluations of the rules, at the topology's pace: ms. */
export function getScrapeIntervalMs({ pace, prometheus }: MonitoringSettings): number {
  const configuredMs = prometheus?.scrapeMs ?? DEFAULT_SCRAPE_INTERVAL_MS;
  return Math.max(configuredMs * Math.min(pace, 1), Math.min(configuredMs, MIN_SCALED_SCRAPE_MS));
}

/** How long a condition must hold that does so for `forMs` at the ordinary pace: ms. At no pace does a single look page anybody. */
export function getAlertForMs(monitoring: MonitoringSettings, forMs: number): number {
  return Math.max(forMs * monitoring.pace, Math.min(forMs, 2 * getScrapeIntervalMs(monitoring)));
}

/** How long Prometheus may take to ask one exporter: ms. */
export function getScrapeTimeoutMs(monitoring: MonitoringSettings): number {
  return Math.min(getScrapeIntervalMs(monitoring), 10_000);
}

/**
 * How old a value may be and still count: ms. By default 5 minutes, for which series of a Prometheus that was started anew
 * would go on beside those of now: after a switchover two masters, who fire alerts on a healthy cluster.
 */
export function getLookbackDeltaMs(monitoring: MonitoringSettings): number {
  return Math.max(2 * getScrapeIntervalMs(monitoring), 2_000);
}

/** A look back over so many seconds at the topology's pace: ms. */
export function getRuleWindowMs(monitoring: MonitoringSettings, seconds: number): number {
  return Math.max(seconds * 1000 * monitoring.pace, 4 * getScrapeIntervalMs(monitoring));
}

/** The largest unit without a fraction, as Prometheus itself would write it: 300000 → `5m`. */
export function formatPromDuration(ms: number): string {
  return formatDuration(Math.round(ms));
}
