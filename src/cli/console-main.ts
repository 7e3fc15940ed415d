import { parseArgs } from "node:util";
import { explain } from "../errors.ts";
import { serveConsole } from "../console/serve.ts";
import { context } from "../operations/context.ts";
import { LocalRuntime } from "../runtimes/local/local-runtime.ts";
import { secretsAtHand } from "../runtimes/state/secrets.ts";
import { loadTopology } from "../topology/load.ts";
import { houseOf } from "./console-house.ts";
import { harmless } from "./print/text.ts";

const say = (line: string) => void process.stdout.write(`${new Date().toISOString()} ${harmless(line)}\n`);

/**
 * The console's process: `node dist/console.js --dir DIR [-f FILE]`, which `vedette up` starts beside the nodes, and the steward again
 * when it ends.
 */
async function main(args: string[]): Promise<void> {
  const { values } = parseArgs({
    args,
    options: { dir: { type: "string" }, file: { type: "string", short: "f" } },
  });
  process.chdir(values.dir ?? ".");
  const { topology } = loadTopology(values.file ?? null, process.cwd(), "local");
  if (topology.console === null) return say("vedette.yaml has no console any more");
  const secrets = secretsAtHand(topology, say);
  const ctx = context(topology, new LocalRuntime(topology, secrets), secrets, say);
  const end = new AbortController();
  for (const name of ["SIGTERM", "SIGINT"] as const) process.once(name, () => end.abort());
  process.on("SIGHUP", () => {}); // the terminal that started us may go
  await serveConsole(ctx, houseOf(topology, topology.console), end.signal, (url) => say(`serves ${url}`));
}

main(process.argv.slice(2)).then(
  () => process.exit(0),
  (error: unknown) => {
    say(`console: ${explain(error)}`);
    process.exit(1);
  },
);
