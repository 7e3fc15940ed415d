import type { ActivityReport } from "../../../cluster/resources/node-activity-report.ts";
import { parseInfoMetrics } from "../../../engine/parse-diagnostics.ts";
import { toCommandName } from "./client-groups.ts";

const SCRIPT_COMMAND = /^(?:EVAL|EVALSHA|FCALL)(?:_RO)?$/;

/** A thread that gets less than a fifth of a CPU is not given more allowance. */
const MAX_SLOWDOWN = 5;

/** Returns true if a command's time includes that of other commands. */
export const hasInnerCommands = (name: string): boolean => name === "EXEC" || SCRIPT_COMMAND.test(name);

/** A node's counters at one instant. */
export interface ActivityCounters {
  runId: string;
  isValkey: boolean;
  /** The numeric fields of `INFO`. */
  metrics: Record<string, number>;
  commands: Map<string, { calls: number; micros: number }>;
}

/** Parses the reply to `INFO all`, which that to `INFO debug` may follow. */
export function parseActivityCounters(info: string): ActivityCounters {
  const stats = [...info.matchAll(/^cmdstat_([^:]+):calls=(\d+),usec=(\d+)/gm)];
  return {
    runId: /^run_id:(\w+)/m.exec(info)?.[1] ?? "",
    isValkey: /^valkey_version:/m.test(info),
    metrics: parseInfoMetrics(info),
    commands: new Map(
      stats.map(([, name = "", calls, micros]) => [
        toCommandName(name),
        { calls: Number(calls), micros: Number(micros) },
      ]),
    ),
  };
}

/** What the main thread did in an interval. `commands` has all that ran. */
export interface MainThreadUsage extends Pick<
  ActivityReport,
  "intervalMs" | "busyFraction" | "unexplainedFraction" | "commands"
> {
  /** The work outside commands whose time the server reports, as fractions of the interval. */
  timed: Record<"expiration" | "forks" | "aof" | "defragmentation", number>;
  /** How many times longer the work took than its CPU time, because the thread waited for a CPU. At least 1. */
  slowdown: number;
  /** Returns the increase of an `INFO` field per second, or 0. */
  getRate: (name: string) => number;
  /** Returns an `INFO` field at the end of the interval, or 0. */
  getValue: (name: string) => number;
}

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
        causeShare: 0,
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
    sumShares((name) => !hasInnerCommands(name)),
  );
  const getRate = (name: string) => Math.max(0, getIncrease(name)) / seconds;
  const getValue = (name: string) => after.metrics[name] ?? 0;
  const isDefragmenting = getRate("active_defrag_hits") + getRate("active_defrag_misses") > 0;
  const timed = {
    expiration: getRate("expire_cycle_cpu_milliseconds") / 1e3,
    forks: (getRate("total_forks") * getValue("latest_fork_usec")) / 1e6,
    aof: getRate("eventloop_duration_aof_sum") / 1e6,
    // The percentage of a CPU that the server allows itself.
    defragmentation: isDefragmenting ? getValue("active_defrag_running") / 100 : 0,
  };
  const cpu = getRate("used_cpu_user_main_thread") + getRate("used_cpu_sys_main_thread");
  // Valkey's main thread polls while its I/O threads have work. Only since 9.1 does it report its working time separately.
  const isPolling =
    after.isValkey && getRate("io_threaded_reads_processed") + getRate("io_threaded_writes_processed") > 0;
  // The event loop's duration exists since Redis 7.2. Unlike CPU time, it includes waits for the disk.
  const worked =
    "used_active_time_main_thread" in after.metrics
      ? getRate("used_active_time_main_thread")
      : isPolling
        ? 0
        : Math.max(getRate("eventloop_duration_sum") / 1e6, cpu);
  // Valkey's working time omits defragmentation. A fork can be part of a command.
  const known =
    Math.max(explained, timed.forks) + timed.expiration + timed.aof + Math.min(timed.defragmentation, cpu);
  const busyFraction = Math.min(1, Math.max(known, worked));
  return {
    intervalMs: Math.round(seconds * 1000),
    busyFraction,
    unexplainedFraction: Math.max(0, busyFraction - explained),
    commands,
    timed,
    slowdown: cpu === 0 ? 1 : Math.min(MAX_SLOWDOWN, Math.max(1, (busyFraction - timed.aof) / cpu)),
    getRate,
    getValue,
  };
}
