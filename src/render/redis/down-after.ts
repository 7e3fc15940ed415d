import { isTimeWindowActive, type TimeWindow } from "../../base/time-window.ts";

/**
 * Returns the `down-after-milliseconds` that every Sentinel should currently have. `baseMs` is the value
 * without a failover pause.
 *
 * During a pause, the value is the pause's full duration. A master that fails at the start is then not marked
 * down before the pause is over, and Sentinels that are never reset act at most one pause duration late.
 */
export function getEffectiveDownAfterMs(baseMs: number, pause: TimeWindow | null, now: number): number {
  if (pause === null || !isTimeWindowActive(pause, now)) return baseMs;
  return Math.max(baseMs, pause.until - pause.since);
}

/**
 * Returns the text of a sentinel.conf with `down-after-milliseconds` set for one master. `SENTINEL SET`
 * persists the value in the file, so a Sentinel that was down when a pause started or expired would otherwise
 * restart with the wrong value.
 */
export function withDownAfter(conf: string, master: string, ms: number): string {
  const isDownAfterLine = (line: string): boolean => {
    const [first, key, name] = line.replaceAll('"', "").trim().split(/\s+/);
    return first === "sentinel" && key?.toLowerCase() === "down-after-milliseconds" && name === master;
  };
  const replace = (line: string): string =>
    isDownAfterLine(line) ? line.trim().replace(/\S+$/, String(ms)) : line;
  if (conf.split("\n").some(isDownAfterLine)) return conf.split("\n").map(replace).join("\n");
  // Sentinel omits the directive when it equals the default (30 s). Append it, because it must follow the
  // `monitor` line.
  return `${conf.replace(/\n*$/, "\n")}sentinel down-after-milliseconds ${master} ${ms}\n`;
}
