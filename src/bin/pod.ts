import { hostname } from "node:os";
import { describeError } from "../base/errors.ts";
import { preparePod } from "../runtimes/kubernetes/prepare-pod.ts";

/** Prepares a Kubernetes pod before its Redis or Sentinel server starts. */
try {
  preparePod(process.env["HOSTNAME"] ?? hostname());
} catch (error) {
  process.stderr.write(`vedette: ${describeError(error)}\n`);
  process.exitCode = 1;
}
