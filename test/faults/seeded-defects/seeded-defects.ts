import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";

const UNCOPIED = ["node_modules", "dist", "release", "backups", ".git", ".vedette"];

/** A patch that breaks Vedette on purpose. The other fields come from `NAME: VALUE` lines before the diff. */
export interface SeededDefect {
  name: string;
  file: string;
  /** `Breaks`: the checker must report one of these rules, so that an unrelated failure does not count. */
  rules: string[];
  /** `Gate: FILE > TITLE`: a test of `make test` that detects it. The title is a regular expression. */
  gateTest: { file: string; title: string };
  /** `Mode`: the mode of the harness that detects it. */
  mode: string;
  /** `FAULTS_*`: these variables only save time, by selecting a part of the ordinary trials. */
  env: Record<string, string>;
}

/** Reads the patches in this directory. */
export function listSeededDefects(): SeededDefect[] {
  const files = readdirSync(import.meta.dirname).filter((name) => name.endsWith(".patch"));
  return files.map((name) => {
    const file = join(import.meta.dirname, name);
    const fields = [...readFileSync(file, "utf8").matchAll(/^(\w+): (.*)$/gm)].map(
      ([, key, value]) => [key!, value!] as const,
    );
    const { Breaks: rules = "", Gate: gate = "", Mode: mode = "", ...env } = Object.fromEntries(fields);
    const [testFile = "", title = ""] = gate.split(" > ");
    const gateTest = { file: testFile, title };
    return { name: basename(name, ".patch"), file, rules: rules.split(" "), gateTest, mode, env };
  });
}

/** Builds a copy of the checkout with the patch, and returns its directory, which the caller deletes. */
export function buildWithDefect(file: string): string {
  const cwd = mkdtempSync(join(tmpdir(), "vedette-seeded-"));
  cpSync(resolve(), cwd, {
    recursive: true,
    filter: (path) => path === resolve() || !UNCOPIED.includes(basename(path)),
  });
  symlinkSync(resolve("node_modules"), join(cwd, "node_modules"));
  execFileSync("git", ["apply", file], { cwd });
  execFileSync(process.execPath, ["scripts/build.mjs"], { cwd, stdio: "pipe" });

  return cwd;
}
