import { execFileSync } from "node:child_process";
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { getProgramName } from "../src/base/program-name.ts";
import { repoRoot } from "./repo-files.ts";

// The launcher runs in a fake checkout, in which the bootstrap script and Node.js only print their arguments.
const dir = realpathSync(mkdtempSync(join(tmpdir(), "vedette-launcher-")));
const checkout = join(dir, "a clone");
for (const path of ["a clone/scripts", "bin"]) mkdirSync(join(dir, path), { recursive: true });
copyFileSync(join(repoRoot, "vedette"), join(checkout, "vedette"));
symlinkSync("../a clone/vedette", join(dir, "bin/vedette"));
const writeScript = (path: string, body: string) =>
  writeFileSync(path, `#!/bin/sh\n${body}\n`, { mode: 0o755 });
writeScript(join(checkout, "scripts/bootstrap.sh"), 'echo "$1"');
writeScript(join(dir, "bin/node"), 'printf "%s|" "$VEDETTE_PROGRAM" "$PWD" "$@"');
afterAll(() => rmSync(dir, { recursive: true }));

function runShell(command: string, cwd = checkout): string[] {
  const env = { PATH: `${dir}/bin:${process.env["PATH"]}` };
  return execFileSync("sh", ["-c", command], { cwd, env, encoding: "utf8" }).split("\n");
}

test.each([
  ["./vedette", checkout, "./vedette", "."],
  ["'a clone/vedette'", dir, "a clone/vedette", "a clone"],
  ["bin/vedette", dir, "bin/vedette", checkout],
  ["vedette", dir, "vedette", checkout],
])("runs the checkout's CLI in the user's directory when started as %s", (command, cwd, name, root) => {
  expect(runShell(`${command} pause --reason 'new kernel'`, cwd).at(-1)).toBe(
    `${name}|${cwd}|${root}/dist/vedette.js|pause|--reason|new kernel|`,
  );
});

test.each([
  ["", ["build"]],
  ["init", ["build"]],
  ["up --help", ["build"]],
  ["up --dry-run", ["build"]],
  ["up --runtime kubernetes", ["build"]],
  ["up --runtime=docker", ["docker"]],
  ["up", ["runtime", "monitoring"]],
  ["-f staging.yaml up", ["runtime", "monitoring"]],
  ["connect-master -- GET up", ["runtime"]],
])("installs only what `./vedette %s` needs", (args, modes) => {
  expect(runShell(`./vedette ${args}`).slice(0, -1)).toEqual(modes);
});

test.each([
  [undefined, "vedette"],
  ["./vedette", "./vedette"],
  ["Al's clone/vedette", String.raw`'Al'\''s clone/vedette'`],
])("suggests commands that the shell can run if the launcher is %s", (path, name) => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("VEDETTE_PROGRAM", path);
  expect(getProgramName()).toBe(name);
});
