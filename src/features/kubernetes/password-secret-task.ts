import type { Clock } from "../../base/clock.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import type { PasswordSecrets } from "../../runtimes/kubernetes/password-secrets.ts";

/** The interval between checks, in ms. Each check sends four read requests to the Kubernetes API. */
const CHECK_INTERVAL_MS = 10_000;

/** Creates the task that publishes the active passwords, and detects changes in the password Secret. */
export function createPasswordSecretTask(secrets: PasswordSecrets, clock: Clock): SupervisorTask {
  let checkedAt = -Infinity;
  return {
    name: "password-secret",
    timeoutMs: 60_000,
    async run() {
      if (clock.monotonic() - checkedAt < CHECK_INTERVAL_MS) return;
      checkedAt = clock.monotonic();
      await secrets.publishActive();
      await secrets.recordChanges();
      await secrets.publishApplication();
    },
  };
}
