import { spawnSync } from "node:child_process";
import { delimiter, join } from "node:path";
import { expect, it } from "vitest";
import { repoFiles, repoRoot } from "../../repo-files.ts";

it("finds no actionlint errors in the GitHub Actions workflows", () => {
  const workflows = repoFiles.filter((path) => path.startsWith(".github/workflows/"));
  // scripts/bootstrap.sh installs actionlint here if it is not on the PATH.
  const PATH = [process.env["PATH"], join(repoRoot, "node_modules/.cache/actionlint/bin")].join(delimiter);
  const { error, status, stdout, stderr } = spawnSync("actionlint", workflows, {
    cwd: repoRoot,
    env: { ...process.env, PATH },
    encoding: "utf8",
  });
  expect({ error, status, output: stdout + stderr }).toEqual({ error: undefined, status: 0, output: "" });
});
