import type { LogLine } from "./log-lines.ts";

/** The reason why Alertmanager could not deliver a notification. */
export interface AlertNotificationFailure {
  reason: string;
  /** True if Alertmanager has given up on this notification; otherwise a retry may still deliver it. */
  final: boolean;
}

/** Matches a failed attempt, which Alertmanager logs the first time and whenever the reason changes. */
const FAILED_ATTEMPT =
  /\bintegration="?(\w+\[\d+\])"?.*\bmsg="Notify attempt failed|\bmsg="Notify attempt failed.*\bintegration="?(\w+\[\d+\])"?/;
const ERROR_FIELD = /\berr="((?:[^"\\]|\\.)*)"/;
/** Matches an abandoned notification. One log line can list several integrations. */
const RETRY_CANCELED =
  /(\w+)\/(\w+\[\d+\]): notify retry canceled (?:due to unrecoverable error )?after \d+ attempts?: /g;

/**
 * Returns the last failed notification of each integration (such as `webhook[0]`) in the Alertmanager log.
 *
 * @param receiver if set, only notifications to this receiver count
 */
export function findAlertNotificationFailures(
  lines: readonly LogLine[],
  receiver: string | null = null,
): Map<string, AlertNotificationFailure> {
  const failures = new Map<string, AlertNotificationFailure>();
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

/** Removes URLs from an error message, because a webhook URL may contain a secret. */
function redactUrls(error: string): string {
  return error
    .replaceAll(/\b(?:Post|Get) "[^"]*": /g, "")
    .replaceAll(/https?:\/\/\S+?(?=:?(?:\s|$))/g, "<URL>")
    .replace(/[\s;]+$/, "");
}
