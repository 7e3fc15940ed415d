import type { LogLine } from "./log-lines.ts";

/** Why Alertmanager could not hand a message over. */
export interface NotificationFailure {
  reason: string;
  /** It tries this message no more; another attempt may still reach somebody otherwise. */
  final: boolean;
}

/** At the first attempt, and whenever the reason changes. */
const FAILED_ATTEMPT =
  /\bintegration="?(\w+\[\d+\])"?.*\bmsg="Notify attempt failed|\bmsg="Notify attempt failed.*\bintegration="?(\w+\[\d+\])"?/;
const ERROR_FIELD = /\berr="((?:[^"\\]|\\.)*)"/;
/** Of several ways in one line. */
const RETRY_CANCELED =
  /(\w+)\/(\w+\[\d+\]): notify retry canceled (?:due to unrecoverable error )?after \d+ attempts?: /g;

/**
 * The failures in Alertmanager's log of messages that reached nobody, the last of each way (`webhook[0]`).
 *
 * @param receiver only those to one of its receivers
 */
export function findNotificationFailures(
  lines: readonly LogLine[],
  receiver: string | null = null,
): Map<string, NotificationFailure> {
  const failures = new Map<string, NotificationFailure>();
  for (const { message } of lines) {
    const error = (ERROR_FIELD.exec(message)?.[1] ?? "").replaceAll(/\\(.)/g, "$1");
    const attempt = FAILED_ATTEMPT.exec(message);
    const integration = attempt?.[1] ?? attempt?.[2];
    if (integration !== undefined && isForReceiver(message, receiver))
      failures.set(integration, { reason: redactUrls(error), final: false });
    const cancellations = [...error.matchAll(RETRY_CANCELED)];
    cancellations.forEach(({ 0: matched, 1: to, 2: id = "", index }, position) => {
      const text = error.slice(index + matched.length, cancellations[position + 1]?.index);
      if (receiver === null || to === receiver) failures.set(id, { reason: redactUrls(text), final: true });
    });
  }
  return failures;
}

function isForReceiver(message: string, receiver: string | null): boolean {
  return receiver === null || new RegExp(`\\breceiver="?${receiver}\\b`).test(message);
}

/** Without the link, which may end in what is as good as a password. */
function redactUrls(error: string): string {
  return error
    .replaceAll(/\b(?:Post|Get) "[^"]*": /g, "")
    .replaceAll(/https?:\/\/\S+?(?=:?(?:\s|$))/g, "its link")
    .replace(/[\s;]+$/, "");
}
