// Types, lint, format, dead code and shell scripts, all at once: one after the other they leave a processor idle half of the time.
//
// Usage: node scripts/lint.mjs
// Prints what each of them has to say in one piece, and fails when one does.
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
  // Its type checker finds what tsc does, in a quarter of the time; `npm run types` asks tsc.
  ["oxlint", "--type-aware", "--type-check", "--deny-warnings"],
  // Prettier's style, for which Prettier took 50 s of a processor.
  ["oxfmt", "--check"],
  ["knip"],
  ["shellcheck", ".ci/run", ...SHELL_SCRIPTS],
];

/** Resolves with whether it passed, once all that it said is printed. */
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
