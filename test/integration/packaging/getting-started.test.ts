import { execFile as execFileCallback } from "node:child_process";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it, onTestFinished } from "vitest";
import { findInvocations } from "../../commands-in-docs.ts";
import { parseMarkdownPage } from "../../markdown.ts";
import { readRepoFile, repoRoot } from "../../repo-files.ts";
import { LiveCluster, reserveTestPorts } from "../../support/live-cluster.ts";
import { readPageSteps, toComparableLines, type PageStep } from "../../support/pages/page-steps.ts";

const execFile = promisify(execFileCallback);

const SEPARATOR = "--- end of block ---";

/** Defines the pages' commands so that they confirm every prompt, and neither install nor build anything. */
const PRELUDE = `
vedette() { node "$REPO/dist/vedette.js" --yes "$@"; }
make() { MAKEFLAGS= command make -f "$REPO/Makefile" YES=1 "$@"; }
`;

const createStep = (script: string, ...output: string[]): PageStep => ({
  script,
  expected: toComparableLines(output.join("\n")),
});

/**
 * Runs the steps in one shell, in a temporary directory and on free ports. Asserts that every command succeeds,
 * and that each step prints its expected lines.
 *
 * @param clusterDir the directory in which the steps create their cluster, relative to the starting directory
 * @returns the output of all commands
 */
async function runSteps(steps: PageStep[], clusterDir: string): Promise<string> {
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
    throw new Error(`a command failed:\n${error.stdout}`, { cause: error });
  });

  const outputs = stdout.split(SEPARATOR);
  for (const [index, step] of steps.entries())
    expect(toComparableLines(outputs[index]!), step.script).toEqual(expect.arrayContaining(step.expected));
  return stdout;
}

it("fails over without losing a write when the make targets of the README are run", async () => {
  expect(findInvocations("make", parseMarkdownPage(readRepoFile("README.md")).code)).toEqual(
    expect.arrayContaining([["up"], ["test-failover"], ["down"]]),
  );
  const steps = [
    createStep(
      "make up",
      "mymaster is up after 2.8 s",
      "master redis-master 127.0.0.1:6379",
      "├─ replica redis-slave-1 127.0.0.1:6380",
      "└─ replica redis-slave-3 127.0.0.1:6382",
      "sentinel redis-sentinel-1 127.0.0.1:26379",
    ),
    createStep(
      "make status",
      "mymaster writes OK, failover OK, discovery OK",
      "master redis-master at 127.0.0.1:6379",
      "epoch 0, quorum ok (3 of 3 Sentinels reachable, 2 needed)",
    ),
    createStep("./vedette connect-master -- SET greeting hello"),
    createStep(
      "make test-failover",
      "master redis-master → redis-slave-2, epoch 0 → 1",
      "✓ the cluster accepts writes again: yes",
      "✓ nodes promoted: 1 (redis-slave-2)",
      "✓ longest time without an acknowledged write: 0.28 s",
    ),
    createStep("./vedette connect-master -- GET greeting", "hello"),
    createStep("make down"),
  ];
  const output = await runSteps(steps, ".");
  expect(output).toMatch(/^master redis-master → redis-slave-\d, epoch/m);
  expect(output).toMatch(/^✓ acknowledged writes lost: 0 \(0 of \d+ overall\)/m);
  expect(output).toMatch(/^mymaster stopped .* all data is kept/m);
});

it("switches over, fails over and restores a key when the commands of the tutorial are run", async () => {
  const output = await runSteps(readPageSteps("docs/getting-started/tutorial.md"), "shop");
  expect(output).toMatch(/^master redis-2 at /m);
  expect(output).toMatch(/^0 acknowledged writes lost/m);
  expect(output).toMatch(/^✓ acknowledged writes lost: 0 \(0 of \d+ overall\)/m);
  expect(output).toMatch(/ switchover +redis-1 → redis-2 .* failover +redis-2 → /s);
  expect(output).toMatch(/^shop was deleted/m);
});
