import { accessSync, constants, openSync, readSync } from "node:fs";
import { isAbsolute, join } from "node:path";
import { pathToFileURL } from "node:url";
import { compileFunction } from "node:vm";

// The code of every program's file in dist/, such as vedette.js. See docs/decisions/single-bundle.md.

/** Where a chunk is in the bundle. The offset and the length are in bytes. */
type ChunkLocation = [offset: number, length: number, line: number];

/** Defined by scripts/build.mjs: the bundle's file name, its chunks, and the chunk that starts this program. */
declare const PROGRAM: { bundle: string; chunks: Record<string, ChunkLocation>; main: string };

/** The exit code of Node.js for a top-level `await` that never settles. */
const UNSETTLED_EXIT_CODE = 13;

/** A socket's path may have about 100 bytes, and a temporary server needs 30 of them. */
const MAX_TEMP_DIR_BYTES = 70;

// A listener keeps SIGUSR1 from opening the inspector; see also base/node-options.ts.
process.on("SIGUSR1", () => {});
if (process.features.inspector) (require("node:inspector") as { close(): void }).close();
// A value of 0 would turn off the verification of every TLS server.
delete process.env["NODE_TLS_REJECT_UNAUTHORIZED"];
// Node.js then uses /tmp. The directory of a login session can be deleted while the supervisor still runs.
for (const name of ["TMPDIR", "TMP", "TEMP"])
  if (!isUsableTempDir(process.env[name])) delete process.env[name];

/** Returns true if this user can create files in `dir`, and the path leaves room for a Unix socket's name. */
function isUsableTempDir(dir: string | undefined): boolean {
  if (dir === undefined || !isAbsolute(dir) || Buffer.byteLength(dir) > MAX_TEMP_DIR_BYTES) return false;
  try {
    accessSync(`${dir}/.`, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

const bundlePath = join(__dirname, PROGRAM.bundle);
const bundleUrl = pathToFileURL(bundlePath).href;
// Never closed, so that the code stays readable after an upgrade deletes the file or the process drops its privileges.
const bundle = openSync(bundlePath, "r");
const loadedChunks = new Map<string, { exports: unknown }>();

/** The `require` of the chunks. Returns the exports of another chunk or of a built-in module. */
function requireChunk(name: string): unknown {
  const location = PROGRAM.chunks[name];
  if (location === undefined) return require(name);
  const loaded = loadedChunks.get(name);
  if (loaded !== undefined) return loaded.exports;
  const [offset, length, lineOffset] = location;
  const source = Buffer.allocUnsafe(length);
  if (readSync(bundle, source, 0, length, offset) !== length)
    throw new Error(`reading ${bundlePath}: the file is truncated; reinstall vedette`);
  const parameters = ["module", "require", "__dirname", "__filename", "__url"];
  const run = compileFunction(source.toString("latin1"), parameters, { filename: bundlePath, lineOffset });
  const chunk = { exports: {} };
  run(chunk, requireChunk, __dirname, bundlePath, bundleUrl);
  loadedChunks.set(name, chunk);
  return chunk.exports;
}

// A program that runs to completion exports a promise. It must not exit with 0 if it runs out of work before that settles.
const { ended } = requireChunk(PROGRAM.main) as { ended?: Promise<unknown> };
const reportUnsettled = () => (process.exitCode ??= UNSETTLED_EXIT_CODE);
process.on("beforeExit", reportUnsettled);
void Promise.resolve(ended).then(() => process.off("beforeExit", reportUnsettled));
