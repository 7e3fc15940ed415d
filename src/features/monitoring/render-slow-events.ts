import prettyMs from "pretty-ms";
import type { SlowlogEvent } from "./slow-watch.ts";
import {
  escapeControlChars,
  formatPreciseTimestamp,
  createNodeNameFormatter,
} from "../../terminal/text-format.ts";
import type { Colors } from "../../terminal/colors.ts";

const MAX_COMMAND_LENGTH = 160;

/**
 * Returns a function that formats an event of `vedette slowlog`, such as a slow command or a latency spike,
 * as one line.
 */
export function createSlowEventFormatter(
  names: readonly string[],
  colors: Colors,
): (event: SlowlogEvent, now: number) => string {
  const formatNode = createNodeNameFormatter(names, colors);
  return (event, now) => {
    const formatLine = (time: number, label: string, text: string) =>
      `${formatNode(event.node)}  ${colors.dim(formatPreciseTimestamp(time))}  ${label}  ${text}`;
    switch (event.kind) {
      case "slow": {
        const { time, durationMicros, command, client, clientName } = event.entry;
        const clientParts = [
          client,
          clientName === null ? null : `(${escapeControlChars(clientName)})`,
        ].filter((part) => part !== null);
        const from = clientParts.length === 0 ? "" : colors.dim(`  from ${clientParts.join(" ")}`);
        return formatLine(
          time,
          colors.yellow("slow   "),
          `${formatMicros(durationMicros)}  ${formatCommand(command)}${from}`,
        );
      }
      case "latency":
        return formatLine(
          event.sample.time,
          colors.magenta("latency"),
          `${formatMicros(event.sample.ms * 1000)}  ${event.sample.event}`,
        );
      case "missed":
        return formatLine(
          now,
          colors.yellow("missed "),
          `${event.count} entries: the slow log overflowed before they were read (see slowlog-max-len)`,
        );
      case "lost":
        return formatLine(now, colors.red("offline"), event.reason);
      case "reconnected":
        return formatLine(
          now,
          colors.green("online "),
          event.restarted ? "the server was restarted" : "reconnected",
        );
      case "thresholds":
        return formatLine(now, "logging", describeThresholds(event.slowlogMicros, event.latencyMs));
    }
  };
}

function describeThresholds(slowlogMicros: number | null, latencyMs: number | null): string {
  const slow =
    slowlogMicros === null || slowlogMicros < 0
      ? "no commands (slowlog-log-slower-than is off)"
      : `commands that take ${formatMicros(slowlogMicros)} or more (slowlog-log-slower-than ${slowlogMicros})`;
  const latency =
    latencyMs === null || latencyMs === 0
      ? "no latency events (latency-monitor-threshold is 0)"
      : `latency events of ${formatMicros(latencyMs * 1000)} or more (latency-monitor-threshold ${latencyMs})`;
  return `${slow}, ${latency}`;
}

/** Formats a Redis command as it could be typed, truncated to the maximum length. */
function formatCommand(command: readonly string[]): string {
  const text = command
    .map((arg) => (/^[\w:.,*@/+-]+$/.test(arg) ? arg : escapeControlChars(JSON.stringify(arg))))
    .join(" ");
  return text.length > MAX_COMMAND_LENGTH ? `${text.slice(0, MAX_COMMAND_LENGTH - 1)}…` : text;
}

function formatMicros(micros: number): string {
  if (micros < 1000) return `${micros} µs`;
  return prettyMs(micros / 1000, { millisecondsDecimalDigits: 1, unitCount: 2 }).replace(".0ms", "ms");
}
