import { execFile as execFileCallback } from "node:child_process";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it, onTestFinished } from "vitest";
import { repoRoot } from "../../repo-files.ts";
import { LiveCluster, reserveTestPorts } from "../../support/live-cluster.ts";
import { readPageSteps, toComparableLines } from "../../support/page-steps.ts";

const execFile = promisify(execFileCallback);

const SEPARATOR = "--- end of block ---";

/** Defines the pages' commands so that they confirm every prompt, and neither install nor build anything. */
const PRELUDE = `
vedette() { node "$REPO/dist/vedette.js" --yes "$@"; }
make() { MAKEFLAGS= command make -f "$REPO/Makefile" YES=1 "$@"; }
`;

/**
 * Runs the `sh` blocks of a page in one shell, in a temporary directory and on free ports. Asserts that every
 * command succeeds, and that each `text` block appears in the output of the `sh` block before it.
 *
 * @param clusterDir the directory in which the page creates its cluster, relative to the starting directory
 * @returns the output of all commands
 */
async function runPage(page: string, clusterDir: string): Promise<string> {
  const steps = readPageSteps(page);
  const dir = mkdtempSync(join(tmpdir(), "vedette-docs-"));
  onTestFinished(async () => {
    const path = join(dir, clusterDir);
    if (existsSync(join(path, "vedette.yaml"))) await LiveCluster.open(path).destroy();
    rmSync(dir, { recursive: true, force: true });
  });
  // Replaces the launcher, which would install packages.
  writeFileSync(join(dir, "vedette"), '#!/bin/sh\nexec node "$REPO/dist/vedette.js" "$@"\n', { mode: 0o755 });

  const port = await reserveTestPorts(10);
  const settings = `redis: { port: ${port} }\nsentinel: { port: ${port + 5} }\nmonitoring: off\nconsole: off`;
  const start = steps.find(({ script }) => /^(?:make|vedette) up$/.test(script))!;
  start.script = `echo '${settings}' >> vedette.yaml\n${start.script}`;

  const script = PRELUDE + steps.map((step) => step.script).join(`\necho '${SEPARATOR}'\n`);
  const { stdout } = await execFile("bash", ["-ec", `exec 2>&1\n${script}`], {
    cwd: dir,
    env: { ...process.env, REPO: repoRoot, NO_COLOR: "1" },
  }).catch((error: Error & { stdout: string }) => {
    throw new Error(`a command in ${page} failed:\n${error.stdout}`, { cause: error });
  });

  const outputs = stdout.split(SEPARATOR);
  for (const [index, step] of steps.entries())
    expect(toComparableLines(outputs[index]!), step.script).toEqual(expect.arrayContaining(step.expected));
  return stdout;
}

it("fails over without losing a write when the commands of the quick start are run", async () => {
  const output = await runPage("docs/getting-started/quick-start.md", ".");
  expect(output).toMatch(/^master redis-master → redis-slave-\d, epoch/m);
  expect(output).toMatch(/^✓ acknowledged writes lost: 0 \(0 of \d+ overall\)/m);
  expect(output).toMatch(/^mymaster stopped .* all data is kept/m);
});

it("switches over, fails over and restores a key when the commands of the tutorial are run", async () => {
  const output = await runPage("docs/getting-started/tutorial.md", "shop");
  expect(output).toMatch(/^master redis-2 at /m);
  expect(output).toMatch(/^0 acknowledged writes lost/m);
  expect(output).toMatch(/^✓ acknowledged writes lost: 0 \(0 of \d+ overall\)/m);
  expect(output).toMatch(/ switchover +redis-1 → redis-2 .* failover +redis-2 → /s);
  expect(output).toMatch(/^shop was deleted/m);
});
