import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, it } from "vitest";
import { readRepoFile, repoFiles, repoRoot } from "./repo-files.ts";

/** The actionlint binary on PATH, or else the one that `make test` installed (scripts/bootstrap.sh). */
const ACTIONLINT = ["actionlint", join(repoRoot, "node_modules/.cache/actionlint/bin/actionlint")].find(
  (binary) => spawnSync(binary, ["-version"]).status === 0,
);

it.skipIf(ACTIONLINT === undefined)("finds no actionlint errors in the GitHub Actions workflows", () => {
  const workflows = repoFiles.filter((path) => path.startsWith(".github/workflows/"));
  const { status, stdout, stderr } = spawnSync(ACTIONLINT ?? "", workflows, {
    cwd: repoRoot,
    encoding: "utf8",
  });
  expect({ status, output: stdout + stderr }).toEqual({ status: 0, output: "" });
});

it.each(["Dockerfile", "scripts/bootstrap.sh"])("runs no install scripts of npm packages in %s", (path) => {
  expect(readRepoFile(path).match(/npm ci --.*/g)).toEqual([expect.stringContaining("--ignore-scripts")]);
});

it.each(["release.yml", "run.yml"])("pins every action in %s to a commit", (name) => {
  expect(readRepoFile(`.github/workflows/${name}`)).not.toMatch(/uses: (?!\.\/|\S+@[0-9a-f]{40} # v\d)/);
});
