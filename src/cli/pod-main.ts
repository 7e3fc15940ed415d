import { hostname } from "node:os";
import { describeError } from "../errors.ts";
import { preparePod } from "../runtimes/kubernetes/prepare-pod.ts";

/** The program that runs in each pod on Kubernetes before its server does. */
try {
  preparePod(process.env["HOSTNAME"] ?? hostname());
} catch (error) {
  process.stderr.write(`vedette: ${describeError(error)}\n`);
  process.exitCode = 1;
}
