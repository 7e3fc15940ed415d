/** Parsers for `SLOWLOG` and `LATENCY` output. Entries in an unexpected format are skipped. */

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

/** Returns a Redis reply if it is an array, and otherwise an empty array. */
export function toReplyArray(value: unknown): unknown[] {
  return Array.isArray(value) ? value : [];
}

function toNonEmptyString(value: unknown): string | null {
  return typeof value === "string" && value !== "" ? value : null;
}
