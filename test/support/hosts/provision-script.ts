import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { onTestFinished } from "vitest";
import { readStandaloneScript } from "../../../src/runtimes/control-plane/package-files.ts";

/** Runs lines of shell code with the functions of assets/provision-host.sh, which the lines may replace. */
export function runScript(...lines: string[]): string {
  const input = [readStandaloneScript("provision-host.sh"), ...lines].join("\n");
  return execFileSync("sh", ["-s"], { input, encoding: "utf8", stdio: "pipe" });
}

/** Creates a temporary directory with files, given as their content by relative path. */
export function createTree(files: Record<string, string>): string {
  const dir = mkdtempSync(join(tmpdir(), "vedette-provision-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), content);
  }
  return dir;
}
