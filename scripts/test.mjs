// Runs the tests and ends with one line for machines: `N passed, N failed, N skipped`. Before it stand what failed, and
// what passed only when it was tried again.
//
// Usage: node scripts/test.mjs [--lint] [vitest arguments]
//   --lint  runs `npm run lint` as well; a complaint counts as one failure.
// Without a --project the unit, live and docker tests run; soak runs only when asked for. Of these three, what takes long
// and seldom changes (seldom.mjs) runs only with TEST_ALL=1, or by its name.
// With TEST_SUMMARY_FILE the last lines are written there as well, and all that they are made of to the same name with
// .json behind it.
import { spawn } from "node:child_process";
import { existsSync, readFileSync, statfsSync } from "node:fs";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { SELDOM } from "./seldom.mjs";
import { closingLines, failedFiles, summarize } from "./test-report.mjs";

const root = dirname(dirname(fileURLToPath(import.meta.url)));

/** Exit code of the command; 1 when a signal ended it or it could not start. */
function run(command, args, more = {}) {
  return new Promise((resolve) => {
    const child = spawn(command, args, { cwd: root, stdio: "inherit", env: { ...process.env, ...more } });
    child.on("error", (error) => {
      console.error(`running ${command}: ${error.message}`);
      resolve(1);
    });
    child.on("exit", (code) => resolve(code ?? 1));
  });
}

async function readReport(file) {
  try {
    return JSON.parse(await readFile(file, "utf8"));
  } catch {
    return null; // vitest died before it could write one
  }
}

/** @throws when there is no such file (any more): it would be left out of nothing */
function excluded(file) {
  if (!existsSync(join(root, file))) throw new Error(`scripts/seldom.mjs names ${file}, which is not there`);
  return `--exclude=${file}`;
}

/** Tests of real processes fail for want of a processor, too: what failed among them is tried again with nothing beside it. */
const OF_PROCESSES = /^test\/(live|docker|attack)\//;
/** So many files do not fail for want of a processor. */
const MOST_TRIED_AGAIN = 8;

/** On a disk a fifth of a cluster's start is syncing, of which no test sees anything. `ALL=1` and the soak stay there. */
const IN_MEMORY = "/dev/shm";
const ROOM_BYTES = 4 * 1024 ** 3;

/** In containers it is small, and no program may lie in it. */
function hasRoom(directory) {
  try {
    const mount = readFileSync("/proc/mounts", "utf8")
      .split("\n")
      .findLast((line) => line.includes(` ${directory} `));
    const { bavail, bsize } = statfsSync(directory);
    return /tmpfs rw/.test(mount) && !mount.includes("noexec") && bavail * bsize >= ROOM_BYTES;
  } catch {
    return false; // not Linux
  }
}

/** `--project NAME` and `--project=NAME` among the arguments. */
function projectsIn(args) {
  return args.filter((each, at) => each.startsWith("--project") || args[at - 1] === "--project");
}

async function runTests(args) {
  const given = projectsIn(args);
  const projects = ["--project", "all"];
  const leftOut = args.length === 0 && process.env["TEST_ALL"] !== "1" ? SELDOM.map(excluded) : [];
  const directory = await mkdtemp(join(tmpdir(), "vedette-test-"));
  // The cache of what was tried in one test is shared with the others, and nothing is left at home.
  delete process.env.VEDETTE_VIA; // commands in tests are typed by a user, whoever has started the tests
  // These speak to nobody outside, and each of some 300 Nodes would read the whole file at its start.
  if (leftOut.length > 0) delete process.env.NODE_EXTRA_CA_CERTS;
  if (leftOut.length > 0 && hasRoom(IN_MEMORY)) process.env.TEST_CLUSTERS_IN ??= IN_MEMORY;
  process.env.XDG_CACHE_HOME = join(directory, "cache");
  const vitest = async (...wanted) => {
    const file = join(directory, "report.json");
    await rm(file, { force: true });
    const program = join(root, "node_modules", "vitest", "vitest.mjs");
    const reporters = ["--reporter=default", "--reporter=json", `--outputFile.json=${file}`];
    const exitCode = await run(process.execPath, [program, "run", ...reporters, ...wanted]);
    return { exitCode, report: await readReport(file) };
  };
  const first = await vitest(...(given.length > 0 ? [] : projects), ...leftOut, ...args);
  const failed = failedFiles(first.report);
  const again = failed.filter((file) => OF_PROCESSES.test(relative(root, file)));
  const worthIt = again.length > 0 && failed.length <= MOST_TRIED_AGAIN;
  if (worthIt)
    console.log(`\nAgain, with nothing beside them: ${again.length} files in which something failed`);
  const second = worthIt
    ? await vitest(...(given.length > 0 ? given : projects), "--no-file-parallelism", ...again)
    : null;
  await rm(directory, { recursive: true });
  return summarize(first, second, root);
}

async function main() {
  const args = process.argv.slice(2).filter((argument) => argument !== "--lint");
  const lint = process.argv.includes("--lint");
  // The type checker, Helm, promtool and Docker are written in Go, and a fifth of their short lives is collecting garbage.
  process.env.GOGC ??= "300";
  // Lint has no deadlines: it gets what the tests leave of the processors while they wait. Two checkers would both check what they share.
  const [linted, summary] = await Promise.all([
    lint ? run("nice", ["-n", "19", "npm", "run", "--silent", "lint"], { GOMAXPROCS: "1" }) : 0,
    runTests(args),
  ]);
  if (linted !== 0) {
    const error = "see `lint:` above, or type make lint";
    summary.failures.push({ file: "npm run lint", test: null, line: null, error });
    summary.failed += 1;
  }
  const text = `${closingLines(summary).join("\n")}\n`;
  const file = process.env["TEST_SUMMARY_FILE"];
  if (file) {
    // make adds a line of its own after a failure; .ci/run prints ours again from here.
    await writeFile(file, text);
    await writeFile(`${file}.json`, `${JSON.stringify(summary, null, 2)}\n`);
  }
  process.stdout.write(text);
  process.exitCode = summary.failed > 0 ? 1 : 0;
}

await main();
