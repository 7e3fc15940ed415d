// Runs the tests and ends with a machine-readable line: `N passed, N failed, N skipped`.
//
// Usage: node scripts/test.mjs [--lint] [vitest arguments]
//   --lint  also runs `npm run lint`; a lint error counts as one failure.
// Without --project it runs the unit, integration and Docker tests. Tests tagged `extended` are skipped unless TEST_ALL=1.
// A file whose only failures are wait timeouts runs once more, alone. Any other failure fails the run.
// With TEST_SUMMARY_FILE, the summary is also written to that file, and as JSON to the same name plus `.json`.
import { spawn } from "node:child_process";
import { readFileSync, statfsSync } from "node:fs";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { formatSummary, selectRetries, summarize } from "./test-report.mjs";

const root = dirname(dirname(fileURLToPath(import.meta.url)));

/** Runs a command and resolves to its exit code, or to 1 if it was killed by a signal or could not start. */
function runCommand(command, args, extraEnv = {}) {
  return new Promise((resolve) => {
    const child = spawn(command, args, { cwd: root, stdio: "inherit", env: { ...process.env, ...extraEnv } });
    child.on("error", (error) => {
      console.error(`running ${command}: ${error.message}`);
      resolve(1);
    });
    child.on("exit", (code) => resolve(code ?? 1));
  });
}

async function readOutcomes(file) {
  try {
    return JSON.parse(await readFile(file, "utf8"));
  } catch {
    return null; // Vitest exited before it wrote the file
  }
}

/**
 * Test clusters use this tmpfs, because on a disk fsync takes a fifth of a cluster's start time and no test observes
 * it. `ALL=1` and the soak tests still use the disk.
 */
const TMPFS_DIR = "/dev/shm";
const MIN_FREE_BYTES = 4 * 1024 ** 3;

/**
 * Returns true if `directory` is a writable tmpfs that allows executables and has enough free space. In containers,
 * /dev/shm is usually small and mounted with noexec.
 */
function isUsableTmpfs(directory) {
  try {
    const mount = readFileSync("/proc/mounts", "utf8")
      .split("\n")
      .findLast((line) => line.includes(` ${directory} `));
    const { bavail, bsize } = statfsSync(directory);
    return /tmpfs rw/.test(mount) && !mount.includes("noexec") && bavail * bsize >= MIN_FREE_BYTES;
  } catch {
    return false; // not Linux
  }
}

/** Returns the arguments that a retry keeps: all but the test files, which it replaces. */
function dropFileFilters(args) {
  const isOptionValue = (index) => /^-[^=]+$/.test(args[index - 1] ?? "");
  return args.filter(
    (each, index) => each.startsWith("-") || (isOptionValue(index) && !each.endsWith(".test.ts")),
  );
}

async function runVitest(args, directory) {
  const file = join(directory, "outcomes.json");
  await rm(file, { force: true });
  const vitest = join(root, "node_modules", "vitest", "vitest.mjs");
  const reporters = ["--reporter=default", `--reporter=${join(root, "scripts", "test-reporter.mjs")}`];
  const exitCode = await runCommand(process.execPath, [vitest, "run", ...reporters, ...args], {
    TEST_OUTCOMES_FILE: file,
  });
  return { exitCode, outcomes: await readOutcomes(file) };
}

async function runTests(cliArgs) {
  const args = cliArgs.some((each) => each.startsWith("--project")) ? cliArgs : ["--project=all", ...cliArgs];
  const directory = await mkdtemp(join(tmpdir(), "vedette-test-"));
  delete process.env.VEDETTE_VIA; // tests expect the messages for direct CLI use, even under make
  if (cliArgs.length === 0 && process.env.TEST_ALL !== "1") {
    // The default tests use no network, and each of about 300 Node.js processes would parse this file.
    delete process.env.NODE_EXTRA_CA_CERTS;
    if (isUsableTmpfs(TMPFS_DIR)) process.env.TEST_CLUSTERS_IN ??= TMPFS_DIR;
  }
  // Tests share the cache of config dry runs, and leave nothing in the home directory.
  process.env.XDG_CACHE_HOME = join(directory, "cache");
  const first = await runVitest(args, directory);
  const files = selectRetries(first);
  let retry = null;
  if (files.length > 0) {
    console.log(`\nRetrying after a wait timeout, one file at a time: ${files.join(", ")}`);
    retry = await runVitest(["--no-file-parallelism", ...dropFileFilters(args), ...files], directory);
  }
  await rm(directory, { recursive: true });
  if (cliArgs.length === 0)
    console.log("Separate suites, not counted here: make attack, make soak, make test-kubernetes");
  return summarize(first, retry);
}

async function main() {
  const args = process.argv.slice(2).filter((argument) => argument !== "--lint");
  const lint = process.argv.includes("--lint");
  // The type checker, Helm, promtool and Docker are short-lived Go programs that spend a fifth of their time on garbage
  // collection.
  process.env.GOGC ??= "300";
  // Lint has no timeouts, so it runs at the lowest priority and uses the CPU time that the tests leave. It gets one
  // thread, because parallel type checkers would each check the shared files.
  const [lintExitCode, summary] = await Promise.all([
    lint ? runCommand("nice", ["-n", "19", "npm", "run", "--silent", "lint"], { GOMAXPROCS: "1" }) : 0,
    runTests(args),
  ]);
  if (lintExitCode !== 0) {
    const error = "see the `lint:` lines above, or run `make lint`";
    summary.failures.push({ file: "npm run lint", test: null, line: null, error });
    summary.failed += 1;
  }
  const text = `${formatSummary(summary).join("\n")}\n`;
  const file = process.env["TEST_SUMMARY_FILE"];
  if (file) {
    // make prints its own line after a failure, so .ci/run repeats the summary from this file.
    await writeFile(file, text);
    await writeFile(`${file}.json`, `${JSON.stringify(summary, null, 2)}\n`);
  }
  process.stdout.write(text);
  process.exitCode = summary.failed > 0 ? 1 : 0;
}

await main();
