import { watchCpuStarvation } from "../base/cpu-starvation.ts";
import { runAsProcess } from "../terminal/io.ts";

/** Runs the CLI as the `vedette` process. `entry-point.ts` awaits this export by name. */
export const ended = runAsProcess(async (argv, io) => {
  // The shell waits for a completion at every Tab, so it skips the argument parser.
  if (argv[0] === "complete" && argv[1] === "--")
    return (await import("../cli/completions.ts")).runTabCompletionQuery(argv.slice(2));
  watchCpuStarvation({ stretchesTimeouts: true });
  return (await import("../cli/main.ts")).runCli(argv, io);
});
