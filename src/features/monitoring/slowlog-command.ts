import prettyMs from "pretty-ms";
import { UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { type RedisNode, type Topology } from "../../config/topology.ts";
import { requireNode } from "../../engine/context.ts";
import type { Colors } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { warnAboutForeignNodes } from "../../terminal/foreign-node-warning.ts";
import { createStopAbortSignal } from "../../terminal/io.ts";
import { openReadOnlyContext } from "../../terminal/open-context.ts";
import { formatPreciseTimestamp, createNodeNameFormatter } from "../../terminal/text-format.ts";
import { escapeControlChars } from "../../base/control-characters.ts";
import { formatSlowlogEventJson, watchSlowCommands, type SlowlogEvent } from "./slow-watch.ts";

/** Implements `vedette slowlog`: streams slow log entries and latency events until Ctrl-C. */
export async function runSlowlogCommand({ io, args, options }: Invocation): Promise<number> {
  const ctx = await openReadOnlyContext(io, options);
  await warnAboutForeignNodes(io, ctx);
  const nodes = selectNodes(ctx.topology, args[0]);
  const names = nodes.map(({ id }) => id);
  const format = options.json ? formatSlowlogEventJson : createSlowEventFormatter(names, io.colors);
  const printEvent = (event: SlowlogEvent) => io.out(format(event, ctx.clock.now()));
  const signal = createStopAbortSignal();
  if (!options.json) io.log("watching for new slow log entries and latency events; press Ctrl-C to stop");
  await Promise.all(nodes.map(async (node) => watchSlowCommands(ctx, node, signal, printEvent)));
  return 0;
}

function selectNodes(topology: Topology, name: string | undefined): readonly RedisNode[] {
  if (name === undefined) return topology.redis.nodes;
  const node = requireNode(topology, name);
  if (node.kind === "redis") return [node];
  throw new UsageError(`monitoring ${name}: Sentinels do not have a slow log`, {
    next: advise`run ${vedette`logs --follow ${name}`} to see the Sentinel's activity`,
  });
}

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
