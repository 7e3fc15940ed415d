import { asProcess } from "./io.ts";
import { plugin } from "./kubernetes/plugin.ts";

/** The `kubectl-vedette` process, which kubectl finds on PATH. */
export const ended = asProcess(plugin);
