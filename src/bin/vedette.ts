import { runAsProcess } from "../terminal/io.ts";
import { runCli } from "../cli/main.ts";

/** Runs the CLI as the `vedette` process. `entry-point.ts` awaits this export by name. */
export const ended = runAsProcess(runCli);
