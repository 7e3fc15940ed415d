// Builds and runs the benchmarks: `npm run bench -- [NAME]... [--runs N] [--quick] [--markdown]`.
//
// The benchmarks are written in TypeScript. They import Vedette's sources to observe clusters, but they measure the
// build in dist/.
import { execFileSync } from "node:child_process";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "esbuild";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const outfile = join(root, "node_modules", ".cache", "vedette", "bench.mjs");

execFileSync(process.execPath, [join(root, "scripts", "build.mjs")], { stdio: "inherit" });
await build({
  entryPoints: [join(root, "bench", "main.ts")],
  outfile,
  bundle: true,
  packages: "external",
  format: "esm",
  platform: "node",
  target: "node26",
  logLevel: "warning",
});
const { runBenchmarks } = await import(pathToFileURL(outfile).href);
process.exitCode = await runBenchmarks(process.argv.slice(2), root);
