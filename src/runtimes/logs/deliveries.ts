import type { LogLine } from "./log-lines.ts";

/** Why Alertmanager could not hand a message over. */
export interface Failure {
  why: string;
  /** It tries this message no more; another attempt may still reach somebody otherwise. */
  final: boolean;
}

/** At the first attempt, and whenever the reason changes. */
const ATTEMPT =
  /\bintegration="?(\w+\[\d+\])"?.*\bmsg="Notify attempt failed|\bmsg="Notify attempt failed.*\bintegration="?(\w+\[\d+\])"?/;
const ERR = /\berr="((?:[^"\\]|\\.)*)"/;
/** Of several ways in one line. */
const GIVEN_UP =
  /(\w+)\/(\w+\[\d+\]): notify retry canceled (?:due to unrecoverable error )?after \d+ attempts?: /g;

/**
 * The failures in Alertmanager's log of messages that reached nobody, the last of each way (`webhook[0]`).
 *
 * @param receiver only those to one of its receivers
 */
export function undelivered(lines: readonly LogLine[], receiver: string | null = null): Map<string, Failure> {
  const found = new Map<string, Failure>();
  for (const { message } of lines) {
    const error = (ERR.exec(message)?.[1] ?? "").replaceAll(/\\(.)/g, "$1");
    const attempt = ATTEMPT.exec(message);
    const way = attempt?.[1] ?? attempt?.[2];
    if (way !== undefined && isTo(message, receiver)) found.set(way, { why: reason(error), final: false });
    const ends = [...error.matchAll(GIVEN_UP)];
    ends.forEach(({ 0: words, 1: to, 2: id = "", index }, at) => {
      const text = error.slice(index + words.length, ends[at + 1]?.index);
      if (receiver === null || to === receiver) found.set(id, { why: reason(text), final: true });
    });
  }
  return found;
}

function isTo(message: string, receiver: string | null): boolean {
  return receiver === null || new RegExp(`\\breceiver="?${receiver}\\b`).test(message);
}

/** Without the link, which may end in what is as good as a password. */
function reason(error: string): string {
  return error
    .replaceAll(/\b(?:Post|Get) "[^"]*": /g, "")
    .replaceAll(/https?:\/\/\S+?(?=:?(?:\s|$))/g, "its link")
    .replace(/[\s;]+$/, "");
}
