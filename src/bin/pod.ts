import { hostname } from "node:os";
import { describeError, VedetteError } from "../base/errors.ts";
import { preparePod } from "../runtimes/kubernetes/prepare-pod.ts";

/** Prepares a Kubernetes pod before its Redis or Sentinel server starts. */
preparePod(process.env["HOSTNAME"] ?? hostname()).catch((error: unknown) => {
  // Keep it on one line: `vedette status` and `vedette up` show the last line of the termination message.
  const next = error instanceof VedetteError && error.next !== null ? `; ${error.next}` : "";
  process.stderr.write(`vedette: ${describeError(error)}${next}\n`);
  process.exitCode = 1;
});
