import { runAsProcess } from "../terminal/io.ts";
import { runKubectlPlugin } from "../cli/kubectl-plugin.ts";

/**
 * Runs the `kubectl-vedette` plugin, which kubectl finds on PATH. `entry-point.ts` awaits
 * this export by name.
 */
export const ended = runAsProcess(runKubectlPlugin);
