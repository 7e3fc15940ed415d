import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { copyPackageTo } from "../cli.ts";

async function runIn(cwd: string, command: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(command, args, { cwd })).stdout.trim();
}

/** The first release has no tag. */
const FIRST_RELEASE = "2a6c7afb";

/** Returns `TEST_UPGRADE_FROM`, or the last release. */
async function findPreviousRevision(): Promise<string> {
  const tags = await runIn(".", "git", "tag", "--list", "v*", "--merged", "HEAD^", "--sort=-version:refname");
  return process.env["TEST_UPGRADE_FROM"] || tags.split("\n")[0] || FIRST_RELEASE;
}

/** An installation of the previous build of Vedette, which can be replaced in place, as a package manager does. */
export class PreviousBuild {
  private readonly dir = mkdtempSync(join(tmpdir(), "vedette-previous-"));
  private readonly packageDir = join(this.dir, "package");

  /** Builds the previous revision. Throws if the clone lacks that history. */
  async install(): Promise<void> {
    const { dir, packageDir } = this;
    const archive = join(dir, "source.tar");
    mkdirSync(packageDir);
    await runIn(".", "git", "archive", "--output", archive, await findPreviousRevision());
    await runIn(packageDir, "tar", "--extract", "--no-same-permissions", "--file", archive);
    if (readFileSync("package-lock.json").equals(readFileSync(join(packageDir, "package-lock.json"))))
      symlinkSync(resolve("node_modules"), join(packageDir, "node_modules"));
    else
      await runIn(
        packageDir,
        "npm",
        "ci",
        "--include=dev",
        "--ignore-scripts",
        "--prefer-offline",
        "--no-audit",
      );
    await runIn(packageDir, process.execPath, "scripts/build.mjs");
  }

  replaceWithCurrentBuild(): void {
    rmSync(this.packageDir, { recursive: true });
    copyPackageTo(this.dir);
  }

  /** Runs the installed CLI. Throws with its output if it fails. */
  vedette(cwd: string, ...args: string[]): Promise<string> {
    return runIn(cwd, process.execPath, join(this.packageDir, "dist/vedette.js"), ...args);
  }

  remove(): void {
    rmSync(this.dir, { recursive: true, force: true });
  }
}
