import { runAsProcess } from "../terminal/io.ts";
import { runCli } from "../cli/main.ts";

/** Runs the CLI as the `vedette` process. The launcher in scripts/build.mjs awaits this export by name. */
export const ended = runAsProcess(runCli);
