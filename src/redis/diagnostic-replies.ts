/** Parsers for `SLOWLOG`, `LATENCY` and `MONITOR` output. Entries in an unexpected format are skipped. */

/** One entry of the slow log. */
export interface SlowlogEntry {
  /** A sequential ID. It continues across `SLOWLOG RESET` and restarts when the server restarts. */
  id: number;
  /** The server's wall-clock time in ms, with a resolution of one second. */
  time: number;
  durationMicros: number;
  /** The command and its arguments. Redis truncates long arguments. */
  command: string[];
  /** The client's address, such as `127.0.0.1:50000`; null before Redis 4. */
  client: string | null;
  /** The name set with `CLIENT SETNAME`, truncated, or null if there is none. */
  clientName: string | null;
}

/** Redis truncates the arguments in an entry, but not the name. */
const MAX_CLIENT_NAME_LENGTH = 128;

/** Parses a `SLOWLOG GET` reply, in which the newest entry is first. */
export function parseSlowlog(reply: unknown): SlowlogEntry[] {
  return toReplyArray(reply).flatMap((entry) => {
    const [id, seconds, micros, command, client, name] = toReplyArray(entry);
    if (typeof id !== "number" || typeof seconds !== "number" || typeof micros !== "number") return [];
    const args = toReplyArray(command).map(String);
    return [
      {
        id,
        time: seconds * 1000,
        durationMicros: micros,
        command: args,
        client: toNonEmptyString(client),
        clientName: toNonEmptyString(name)?.slice(0, MAX_CLIENT_NAME_LENGTH) ?? null,
      },
    ];
  });
}

/** One latency sample of an event type. */
export interface LatencySample {
  event: string;
  /** The server's wall-clock time in ms, with a resolution of one second. */
  time: number;
  ms: number;
}

/** Parses a `LATENCY LATEST` reply into the most recent sample of each event type. */
export function parseLatencyLatest(reply: unknown): LatencySample[] {
  return toReplyArray(reply).flatMap((entry) => {
    const [event, seconds, ms] = toReplyArray(entry);
    return typeof event === "string" && typeof seconds === "number" && typeof ms === "number"
      ? [{ event, time: seconds * 1000, ms }]
      : [];
  });
}

/**
 * Parses a `LATENCY HISTORY` reply into one sample for each second in which the event occurred, oldest first.
 */
export function parseLatencyHistory(event: string, reply: unknown): LatencySample[] {
  return toReplyArray(reply).flatMap((entry) => {
    const [seconds, ms] = toReplyArray(entry);
    return typeof seconds === "number" && typeof ms === "number" ? [{ event, time: seconds * 1000, ms }] : [];
  });
}

/** A command as reported by `MONITOR`. */
export interface MonitoredCommand {
  /** The server's wall-clock time, in ms. */
  time: number;
  database: number;
  /** The client's address, such as `127.0.0.1:50000`, or `lua` for a script. */
  client: string;
  command: string[];
}

/**
 * Parses a `MONITOR` line, such as `1700000000.123456 [0 127.0.0.1:50000] "SET" "key" "a \"quoted\" value"`.
 * Returns null for any other format.
 */
export function parseMonitorLine(line: string): MonitoredCommand | null {
  const [, seconds, database, client = "", args = ""] = /^(\d+\.\d+) \[(\d+) (\S+)\] (.*)$/.exec(line) ?? [];
  if (seconds === undefined) return null;
  const command = [...args.matchAll(/"((?:[^"\\]|\\.)*)"/g)].map(([, arg = ""]) => unescapeArgument(arg));
  return { time: Math.round(Number(seconds) * 1000), database: Number(database), client, command };
}

const ESCAPES = new Map([
  ["n", "\n"],
  ["r", "\r"],
  ["t", "\t"],
  ["a", "\x07"],
  ["b", "\b"],
]);

/** Reverses the escaping of sdscatrepr(), which writes non-printable bytes as `\xHH`. */
function unescapeArgument(arg: string): string {
  const bytes = arg.replaceAll(/\\(x[0-9a-f]{2}|.)/g, (_, code: string) =>
    code.length === 3 ? String.fromCharCode(Number.parseInt(code.slice(1), 16)) : (ESCAPES.get(code) ?? code),
  );
  return Buffer.from(bytes, "latin1").toString("utf8");
}

/** Returns a Redis reply if it is an array, and otherwise an empty array. */
export function toReplyArray(value: unknown): unknown[] {
  return Array.isArray(value) ? value : [];
}

function toNonEmptyString(value: unknown): string | null {
  return typeof value === "string" && value !== "" ? value : null;
}
