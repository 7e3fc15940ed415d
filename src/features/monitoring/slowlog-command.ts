import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import prettyMs from "pretty-ms";
import { UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { getConnectTarget, type RedisNode, type Topology } from "../../config/topology.ts";
import { requireNode, type Context } from "../../engine/context.ts";
import type { ConnectionCredentials } from "../../redis/access.ts";
import { withConnection } from "../../redis/connection.ts";
import { parseMonitorLine } from "../../redis/diagnostic-replies.ts";
import type { BinaryInvocation } from "../../runtimes/runtime.ts";
import type { Colors } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { warnAboutForeignNodes } from "../../terminal/foreign-node-warning.ts";
import { createStopAbortSignal, type Io } from "../../terminal/io.ts";
import { openPasswordOptionalContext } from "../../terminal/open-context.ts";
import { buildRedisCliCommand } from "../../terminal/redis-cli.ts";
import {
  escapeControlChars,
  formatPreciseTimestamp,
  createNodeNameFormatter,
} from "../../terminal/text-format.ts";
import {
  formatMonitoredCommandJson,
  formatSlowlogEventJson,
  watchSlowCommands,
  type SlowlogEvent,
} from "./slow-watch.ts";

const RETRY_INTERVAL_MS = 1_000;
const CONNECT_TIMEOUT_MS = 1_000;

/**
 * Implements `vedette slowlog`: streams slow log entries and latency events until Ctrl-C, or every command
 * with `--raw`.
 */
export async function runSlowlogCommand({ io, args, options }: Invocation): Promise<number> {
  const ctx = openPasswordOptionalContext(io, options);
  await warnAboutForeignNodes(io, ctx);
  const nodes = selectNodes(ctx.topology, args[0]);
  const names = nodes.map(({ id }) => id);
  const format = options.json ? formatSlowlogEventJson : createSlowEventFormatter(names, io.colors);
  const printEvent = (event: SlowlogEvent) => io.out(format(event, ctx.clock.now()));
  if (options.raw) return streamRawCommands(io, ctx, nodes, options.json === true, printEvent);
  const signal = createStopAbortSignal();
  if (!options.json) io.log("watching for new slow log entries and latency events; press Ctrl-C to stop");
  await Promise.all(nodes.map(async (node) => watchSlowCommands(ctx, node, signal, printEvent)));
  return 0;
}

/** Streams MONITOR output from one node through redis-cli until Ctrl-C. */
async function streamRawCommands(
  io: Io,
  ctx: Context,
  nodes: readonly RedisNode[],
  asJson: boolean,
  printEvent: (event: SlowlogEvent) => void,
): Promise<number> {
  const [node, extraNode] = nodes;
  if (node === undefined || extraNode !== undefined) {
    throw new UsageError("monitoring all commands: --raw requires a node name", {
      next: advise`specify one node, because MONITOR slows it down: ${vedette`slowlog --raw ${nodes.slice(-1).map(({ id }) => id)}`}`,
    });
  }
  io.log(
    `monitoring all commands on ${node.id}; MONITOR can halve the node's throughput; press Ctrl-C to stop`,
  );
  const onLine = (text: string) => {
    const command = asJson ? parseMonitorLine(text) : null;
    io.out(command === null ? text : formatMonitoredCommandJson(node.id, command));
  };
  const binary = await ctx.runtime.binaries.resolve("redis-cli");
  const target = { binary, node, access: ctx.access };
  const signal = createStopAbortSignal();
  // If the node goes down, report it and resume MONITOR when the node is back.
  let isDisconnected = false;
  const onStarted = () => {
    if (isDisconnected) printEvent({ node: node.id, kind: "reconnected", restarted: false });
    isDisconnected = false;
  };
  while (!signal.aborted) {
    const failure = await findConnectionError(target);
    if (failure === null)
      await runMonitorSession(target, signal, { onStarted, onLine, onStderr: (text) => io.log(text) });
    if (signal.aborted) break;
    if (!isDisconnected)
      printEvent({ node: node.id, kind: "lost", reason: failure ?? "the connection was closed" });
    isDisconnected = true;
    await ctx.clock.sleep(RETRY_INTERVAL_MS, signal);
  }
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

interface MonitorTarget {
  binary: BinaryInvocation;
  node: RedisNode;
  access: ConnectionCredentials;
}

/** Sends PING to the node. Returns null on success, otherwise the error message. */
async function findConnectionError({ node, access }: MonitorTarget): Promise<string | null> {
  try {
    const options = { ...getConnectTarget(node), ...access, timeoutMs: CONNECT_TIMEOUT_MS };
    await withConnection(options, (redis) => redis.call("PING"));
    return null;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/**
 * Runs `redis-cli MONITOR` until the connection closes or the signal aborts. The start callback fires once
 * the server confirms MONITOR; from then on, no command is missed.
 */
async function runMonitorSession(
  { binary, node, access }: MonitorTarget,
  signal: AbortSignal,
  handlers: { onStarted: () => void; onLine: (text: string) => void; onStderr: (text: string) => void },
): Promise<void> {
  const command = buildRedisCliCommand(binary, node, access, ["MONITOR"]);
  const child = spawn(command.binary, command.args, { stdio: ["ignore", "pipe", "pipe"], env: command.env });
  const stop = () => void child.kill("SIGTERM");
  signal.addEventListener("abort", stop, { once: true });
  const exited = new Promise<void>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", () => resolve());
  });
  createInterface({ input: child.stdout }).on("line", (text) => {
    if (text === "OK") handlers.onStarted();
    else if (text !== "") handlers.onLine(text);
  });
  createInterface({ input: child.stderr }).on("line", handlers.onStderr);
  try {
    await exited;
  } finally {
    signal.removeEventListener("abort", stop);
  }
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
