import { runAsProcess } from "./io.ts";
import { runKubectlPlugin } from "./kubernetes/plugin.ts";

/** The `kubectl-vedette` process, which kubectl finds on PATH. */
export const ended = runAsProcess(runKubectlPlugin);
