import { runAsProcess } from "./io.ts";
import { runCli } from "./main.ts";

/** The `vedette` process. */
export const ended = runAsProcess(runCli);
