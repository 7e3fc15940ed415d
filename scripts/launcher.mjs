#!/usr/bin/env node
// Each program in dist/ is this file: it runs its part of the one script that holds them all, and keeps what V8 has compiled of that
// beside it. scripts/build.mjs fills in the two names; docs/decisions/one-script.md has the reasons.
import { createRequire } from "node:module";

const require = createRequire(import.meta.url);
const fs = require("node:fs"); // `import` would set up all that these modules can do
const { cachedDataVersionTag } = require("node:v8");
const { Script } = require("node:vm");

const PROGRAM = "__PROGRAM__";
const script = `${import.meta.dirname}/__SCRIPT__`;

// Of the source V8 checks only the length: the script's name has its hash. The tag is of V8's flags and the processor.
const cacheOf = (run) => `${script}.${PROGRAM}.${process.version}.${cachedDataVersionTag()}.${run}.cache`;
/** Functions are compiled when they are first called, so a run that is longer than this leaves a better cache than `--version`: s. */
const LONG_S = 1;

function readCache(run) {
  try {
    return fs.readFileSync(cacheOf(run));
  } catch {
    return undefined; // none yet
  }
}

function writeCache(run, compiled) {
  const part = `${cacheOf(run)}.${process.pid}`;
  try {
    fs.accessSync(import.meta.dirname, fs.constants.W_OK);
    try {
      // Synced: V8 would run a cache of the right length that a power cut has filled with zeros.
      fs.writeFileSync(part, compiled.createCachedData(), { flag: "wx", mode: 0o644, flush: true });
      fs.renameSync(part, cacheOf(run));
    } finally {
      fs.rmSync(part, { force: true });
    }
  } catch {
    // Not ours to write, or the disk is full: it is compiled each time.
  }
}

function load() {
  const long = readCache("long");
  const cachedData = long ?? readCache("short");
  const compiled = new Script(fs.readFileSync(script, "latin1"), { filename: script, cachedData });
  const [hasLong, isTaken] = [long !== undefined, compiled.cachedDataRejected === false];
  // A pod is prepared once, and its server waits meanwhile.
  if ((!hasLong || !isTaken) && PROGRAM !== "pod")
    process.once("exit", (code) => {
      if (code !== 0) return; // a steward that has lost its Lease must end at once, whatever its disk does
      if (hasLong || process.uptime() > LONG_S) writeCache("long", compiled);
      else if (!isTaken) writeCache("short", compiled);
    });
  return compiled.runInThisContext();
}

// Node looks for source maps only of what it has loaded itself.
const programs = process.sourceMapsEnabled ? require(script) : load();
await programs(require, import.meta.url, import.meta.filename)[PROGRAM]();
