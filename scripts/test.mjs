// Runs areas of the tests (test/areas.json), after installing what they need. The area `gate` includes lint.
//
// Usage: node scripts/test.mjs [AREA...] [-- VITEST_ARGUMENT...]
// An area that lacks a program is an error if it was named, or if CI is set. Otherwise the other areas run, and the last
// lines list those that did not. Exits with 1 on a failure, and with 2 for an unknown area.
//
// This script runs before `npm ci`, so it can import only Node.js modules.
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

process.chdir(fileURLToPath(new URL("..", import.meta.url)));

const AREAS = JSON.parse(readFileSync("test/areas.json", "utf8"));
const BOOTSTRAP = "scripts/bootstrap.sh";
const IS_ROOT = process.getuid?.() === 0;

/** Test clusters use this tmpfs, because on a disk fsync takes a fifth of a cluster's start time. */
const TMPFS_DIR = "/dev/shm";
const MIN_FREE_BYTES = 4 * 1024 ** 3;

function formatAreas() {
  const width = Math.max(...Object.keys(AREAS).map((name) => name.length));
  return Object.entries(AREAS)
    .map(([name, { description }]) => `  ${name.padEnd(width)}  ${description}`)
    .join("\n");
}

const lacksRoot = (area) => AREAS[area].needsRoot === true && !IS_ROOT;

/** Installs what the areas need, and builds Vedette. Returns false if no test can run. */
function install(areas) {
  const needs = new Set(areas.filter((area) => !lacksRoot(area)).flatMap((area) => AREAS[area].needs));
  if (/^\w/.test(process.env.TEST_SERVER ?? "")) needs.add(process.env.TEST_SERVER);
  return spawnSync(BOOTSTRAP, ["test", ...needs], { stdio: "inherit" }).status === 0;
}

/** Returns why the area cannot run on this machine, or null if it can. */
function findBlocker(area) {
  if (lacksRoot(area)) return "it needs root";
  const missing = execFileSync(BOOTSTRAP, ["missing", ...AREAS[area].needs], {
    encoding: "utf8",
  });
  return missing === "" ? null : `these packages are missing: ${missing.trim().split(/\s+/).join(", ")}`;
}

/** In containers, /dev/shm is usually small and mounted with noexec. */
function isTmpfsUsable() {
  if (process.platform !== "linux") return false;
  const mounts = readFileSync("/proc/mounts", "utf8").split("\n");
  const mount = mounts.findLast((line) => line.includes(` ${TMPFS_DIR} `)) ?? "";
  if (!mount.includes("tmpfs rw") || mount.includes("noexec")) return false;
  const { bavail, bsize } = statfsSync(TMPFS_DIR);
  return bavail * bsize >= MIN_FREE_BYTES;
}

/** Resolves to true if the tests pass. */
async function runVitest(areas, args) {
  const env = { ...(isTmpfsUsable() && { TEST_CLUSTERS_IN: TMPFS_DIR }), ...process.env };
  // Only the client tests use the network, and every Node.js process would parse this file.
  if (!areas.includes("clients") && !areas.includes("packaging")) delete env.NODE_EXTRA_CA_CERTS;
  // Many unit tests leave their temporary files. Other areas create sockets, for which a longer path may be too long.
  const tempDir = String(areas) === "gate" ? mkdtempSync(join(tmpdir(), "vedette-")) : null;
  if (tempDir !== null) env.TMPDIR = tempDir;
  const projects = areas.map((area) => `--project=${area}`);
  const vitest = spawn("node_modules/.bin/vitest", ["run", ...projects, ...args], { env, stdio: "inherit" });
  // Ctrl-C reaches the whole process group, but `make` passes SIGTERM only to this process.
  process.once("SIGTERM", () => vitest.kill());
  const passed = (await once(vitest, "close"))[0] === 0;
  if (passed && tempDir !== null) rmSync(tempDir, { recursive: true, force: true });
  return passed;
}

/**
 * Lint has no timeouts, so it runs at the lowest priority and uses the CPU time that the tests leave. It gets one
 * thread, because parallel type checkers would each check the shared files.
 */
async function runLint() {
  const lint = spawn("nice", ["-n", "19", process.execPath, "scripts/lint.mjs"], {
    env: { ...process.env, GOMAXPROCS: "1", GOGC: "300" },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const chunks = [];
  for (const stream of [lint.stdout, lint.stderr]) stream.on("data", (chunk) => chunks.push(chunk));
  const [code] = await once(lint, "close");
  return { passed: code === 0, output: Buffer.concat(chunks) };
}

/** Returns the exit code. */
async function main(argv) {
  const separator = argv.includes("--") ? argv.indexOf("--") : argv.length;
  const named = [...new Set(argv.slice(0, separator))];
  if (named.join() === "list") {
    console.log(formatAreas());
    return 0;
  }
  const unknown = named.filter((area) => !Object.hasOwn(AREAS, area));
  if (unknown.length > 0) {
    console.error(`Unknown test area: ${unknown.join(", ")}. The areas are:\n${formatAreas()}`);
    return 2;
  }

  const selected = named.length > 0 ? named : Object.keys(AREAS);
  if (!install(selected)) return 1;
  const blocked = new Map(
    selected.map((area) => [area, findBlocker(area)]).filter(([, why]) => why !== null),
  );
  const areas = selected.filter((area) => !blocked.has(area));
  const requiresAll = named.length > 0 || Boolean(process.env.CI);
  if (blocked.has("gate") || (requiresAll && blocked.size > 0)) {
    for (const [area, why] of blocked) console.error(`Cannot run the test area ${area}: ${why}.`);
    return 1;
  }

  const startedAt = performance.now();
  const [testsPassed, lint] = await Promise.all([
    runVitest(areas, argv.slice(separator + 1)),
    areas.includes("gate") ? runLint() : null,
  ]);
  if (lint?.passed === false) process.stdout.write(lint.output);
  for (const [area, why] of blocked) console.log(`not run: the area ${area}, because ${why}`);
  const seconds = Math.round((performance.now() - startedAt) / 1000);
  const results = [`Tests ${testsPassed ? "passed" : "FAILED"}`];
  if (lint !== null) results.push(`lint ${lint.passed ? "passed" : "FAILED"}`);
  console.log(`${results.join(", ")} (${Math.floor(seconds / 60)} min ${seconds % 60} s).`);
  return testsPassed && lint?.passed !== false ? 0 : 1;
}

process.exitCode = await main(process.argv.slice(2));
