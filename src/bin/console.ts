import { parseArgs } from "node:util";
import { watchCpuStarvation } from "../base/cpu-starvation.ts";
import { describeError } from "../base/errors.ts";
import { serveConsole } from "../console/console-server.ts";
import { createContext } from "../engine/context.ts";
import { createLocalRuntime } from "../runtimes/local/local-runtime.ts";
import { readAvailableSecrets } from "../runtimes/control-plane/secrets/cluster-secrets.ts";
import { loadTopology } from "../config/load-topology.ts";
import { createConsoleDependencies } from "../console/console-dependencies.ts";
import { createProcessLogger } from "../terminal/process-logger.ts";

/** Uses the configured format and level once they are known. */
let log = createProcessLogger("console", null);

/**
 * Runs the web console process: `node dist/console.js --dir DIR [-f FILE]`. `vedette up` starts it with the
 * nodes, and the supervisor restarts it if it exits.
 */
async function main(args: string[]): Promise<void> {
  watchCpuStarvation({ stretchesTimeouts: false });
  const { values } = parseArgs({
    args,
    options: { dir: { type: "string" }, file: { type: "string", short: "f" } },
  });
  process.chdir(values.dir ?? ".");
  const { topology } = loadTopology(values.file ?? null, process.cwd(), "local");
  log = createProcessLogger("console", topology);
  if (topology.console === null) return log("the console is no longer enabled in vedette.yaml; exiting");
  const secrets = readAvailableSecrets(topology, (line) => log(line, { level: "warn" }));
  const ctx = createContext(topology, createLocalRuntime(topology, secrets), secrets, log);
  const shutdown = new AbortController();
  for (const name of ["SIGTERM", "SIGINT"] as const) process.once(name, () => shutdown.abort());
  process.on("SIGHUP", () => {}); // keep running when the terminal closes
  await serveConsole(ctx, createConsoleDependencies(topology, topology.console), shutdown.signal, (url) =>
    log(`serving the console at ${url}`),
  );
}

main(process.argv.slice(2)).then(
  () => process.exit(0),
  (error: unknown) => {
    log(`exiting: ${describeError(error)}`, { level: "fatal", err: error });
    process.exit(1);
  },
);
