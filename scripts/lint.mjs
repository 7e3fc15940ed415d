// Checks types, lint rules, formatting, dead code and shell scripts. The checks run in parallel, because in sequence
// they leave a CPU idle half of the time.
//
// Usage: node scripts/lint.mjs
// Prints each tool's output as one block, and exits with 1 if any tool fails.
import { spawn } from "node:child_process";
import { readdirSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = dirname(dirname(fileURLToPath(import.meta.url)));

const SHELL_SCRIPTS = ["assets", "scripts"].flatMap((dir) =>
  readdirSync(join(root, dir))
    .filter((name) => name.endsWith(".sh"))
    .map((name) => join(dir, name)),
);

const PATH = [join(root, "node_modules", ".bin"), process.env.PATH].join(delimiter);

const CHECKS = [
  // oxlint finds the same type errors as tsc in a quarter of the time. `npm run types` runs tsc.
  ["oxlint", "--type-aware", "--type-check", "--deny-warnings"],
  // oxfmt applies Prettier's style. Prettier itself took 50 s of CPU time.
  ["oxfmt", "--check"],
  ["knip"],
  ["depcruise", "src"],
  // The files in assets/lib share variables, so they are checked as part of each script that sources them.
  ["shellcheck", "--check-sourced", ".ci/run", "vedette", "config/docker/node-start.sh", ...SHELL_SCRIPTS],
];

/** Runs one tool, prints its output when it exits, and resolves to true if it passed. */
function runCheck([tool, ...args]) {
  return new Promise((resolve) => {
    const child = spawn(tool, args, {
      cwd: root,
      env: { ...process.env, PATH },
      stdio: ["ignore", "pipe", "pipe"],
    });
    const output = [];
    child.stdout.on("data", (data) => output.push(data));
    child.stderr.on("data", (data) => output.push(data));
    child.on("error", (error) =>
      output.push(Buffer.from(`running ${tool}: ${error.message}. Is it installed?\n`)),
    );
    child.on("close", (code) => {
      process.stdout.write(Buffer.concat(output));
      if (code !== 0) console.error(`lint: ${tool} failed`);
      resolve(code === 0);
    });
  });
}

const passed = await Promise.all(CHECKS.map(runCheck));
process.exitCode = passed.every(Boolean) ? 0 : 1;
