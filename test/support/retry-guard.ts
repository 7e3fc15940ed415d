import { beforeEach } from "vitest";
import { WaitTimeoutError } from "./wait-timeout.ts";

/** Only tests that start real processes can time out because the host is busy. */
const RETRYABLE_FILES = /^test\/(?:integration|docker|attack)\//;

// Vitest matches `retry.condition` against the message of the last error only. Without this hook, a wait
// timeout in `afterEach` or after `expect.soft` would start a retry that hides the failed assertion before it.
beforeEach(({ task }) => {
  const { retryCount = 0, errors = [] } = task.result ?? {};
  if (retryCount === 0) return;
  if (!RETRYABLE_FILES.test(task.file.name) || errors.some(({ name }) => name !== WaitTimeoutError.name))
    throw new Error("not retried: only a wait timeout in an integration, Docker or attack test is retried");
  // Vitest does not print the errors of a test that passes on retry.
  for (const { message } of errors) console.warn(`RETRIED after ${message}`);
});
