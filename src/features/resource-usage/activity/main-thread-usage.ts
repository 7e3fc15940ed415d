import type { ActivityReport } from "../../../cluster/node-activity-report.ts";
import { parseInfoMetrics } from "../../../engine/parse-diagnostics.ts";
import { toCommandName } from "./client-groups.ts";

const MAX_COMMANDS = 8;
const SCRIPT_COMMAND = /^(?:EVAL|EVALSHA|FCALL)(?:_RO)?$/;

/** A node's counters at one instant. */
export interface ActivityCounters {
  runId: string;
  /** The numeric fields of `INFO`. */
  metrics: Record<string, number>;
  commands: Map<string, { calls: number; micros: number }>;
}

/** Parses the reply to `INFO all`. */
export function parseActivityCounters(info: string): ActivityCounters {
  const stats = [...info.matchAll(/^cmdstat_([^:]+):calls=(\d+),usec=(\d+)/gm)];
  return {
    runId: /^run_id:(\w+)/m.exec(info)?.[1] ?? "",
    metrics: parseInfoMetrics(info),
    commands: new Map(
      stats.map(([, name = "", calls, micros]) => [
        toCommandName(name),
        { calls: Number(calls), micros: Number(micros) },
      ]),
    ),
  };
}

type MainThreadUsage = Pick<
  ActivityReport,
  "intervalMs" | "busyFraction" | "unexplainedFraction" | "commands"
>;

/**
 * Computes what the main thread did between two readings. The interval is by the server's clock, so a late reply does not
 * distort it. Returns null if the server has restarted, or its clock was set back.
 */
export function computeMainThreadUsage(
  before: ActivityCounters,
  after: ActivityCounters,
): MainThreadUsage | null {
  const getIncrease = (name: string) => (after.metrics[name] ?? 0) - (before.metrics[name] ?? 0);
  const seconds = getIncrease("server_time_usec") / 1e6;
  if (before.runId !== after.runId || seconds <= 0) return null;
  const commands = [...after.commands]
    .flatMap(([name, now]) => {
      const old = before.commands.get(name) ?? { calls: 0, micros: 0 };
      const [calls, micros] = [now.calls - old.calls, now.micros - old.micros];
      if (calls <= 0 || micros < 0) return []; // unused, or CONFIG RESETSTAT has run
      const share = Math.min(1, micros / 1e6 / seconds);
      return {
        name,
        callsPerSecond: calls / seconds,
        share,
        meanMs: micros / 1e3 / calls,
        likelyClients: [],
      };
    })
    .sort((a, b) => b.share - a.share);
  const sumShares = (matches: (name: string) => boolean) =>
    commands.reduce((sum, { name, share }) => sum + (matches(name) ? share : 0), 0);
  // A transaction can contain scripts, and both contain other commands. Only the largest level is certain.
  const explained = Math.max(
    sumShares((name) => name === "EXEC"),
    sumShares((name) => SCRIPT_COMMAND.test(name)),
    sumShares((name) => name !== "EXEC" && !SCRIPT_COMMAND.test(name)),
  );
  // Valkey's main thread polls while I/O threads are active, so it reports its working time separately since 9.1. The
  // event loop's duration exists since Redis 7.2. Unlike CPU time, it includes waits for the disk.
  const workedSeconds =
    "used_active_time_main_thread" in after.metrics
      ? getIncrease("used_active_time_main_thread")
      : Math.max(
          getIncrease("eventloop_duration_sum") / 1e6,
          getIncrease("used_cpu_user_main_thread") + getIncrease("used_cpu_sys_main_thread"),
        );
  const busyFraction = Math.min(1, Math.max(explained, workedSeconds / seconds));
  return {
    intervalMs: Math.round(seconds * 1000),
    busyFraction,
    unexplainedFraction: Math.max(0, busyFraction - explained),
    commands: commands.slice(0, MAX_COMMANDS),
  };
}
