// Bundles Vedette into dist/. Usage: node scripts/build.mjs [--force] [--types] [--dev]
//
//   --force  rebuild even if dist/ is up to date
//   --types  also write dist/types/*.d.ts, which `npm pack` includes
//   --dev    do not minify the programs, and write source maps for the library
import { createHash } from "node:crypto";
import { execFileSync, spawnSync } from "node:child_process";
import { chmod, mkdir, readdir, readFile, rename, rm, utimes, writeFile } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { readBundledPackages, renderSbom, renderThirdPartyLicenses } from "./licenses.mjs";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const dist = join(root, "dist");
// scripts/bootstrap.sh compares this file's modification time with the sources, and skips this script if none is newer.
const stampFile = join(dist, ".stamp");

// All programs share one bundle, from which src/bin/entry-point.ts loads only the chunks that a process imports.
const programs = {
  vedette: "src/bin/vedette.ts",
  "kubectl-vedette": "src/bin/kubectl-vedette.ts",
  supervisor: "src/bin/supervisor.ts",
  agent: "src/bin/agent.ts",
  "server-agent": "src/bin/server-agent.ts",
  console: "src/bin/console.ts",
  pod: "src/bin/pod.ts",
  "role-labeler": "src/bin/role-labeler.ts",
  "uninstall-hook": "src/bin/uninstall-hook.ts",
  "console-service": "src/bin/console-service.ts",
  viewer: "src/bin/viewer.ts",
  "terminal-relay": "src/bin/terminal-relay.ts",
};

// Some bundled packages are CommonJS. They use require() for built-in modules and __filename for unique temporary file
// names, and ES modules provide neither.
const requireBanner =
  'import { createRequire as __createRequire } from "node:module"; const require = __createRequire(import.meta.url); const __filename = import.meta.filename;';

const COMMONJS_OPTIONS = {
  format: "cjs",
  supported: { "dynamic-import": false },
  define: { "import.meta.url": "__url" },
};

/** Returns the sorted paths of the files that affect the build, relative to the repository. */
async function listInputFiles() {
  const sources = await readdir(join(root, "src"), { recursive: true });
  const sourceFiles = sources.filter(
    (file) => /\.(ts|js|json|sh|html|css)$/.test(file) && !file.endsWith(".test.ts"),
  );
  const projectFiles = ["package.json", "package-lock.json", "tsconfig.json", "tsconfig.types.json"];
  const scripts = ["scripts/build.mjs", "scripts/licenses.mjs"];
  return [...sourceFiles.map((file) => join("src", file)), ...projectFiles, ...scripts].sort((a, b) =>
    a < b ? -1 : 1,
  );
}

/** Hashes the build inputs by content, so that switching to another branch and back does not cause a rebuild. */
async function hashInputs() {
  const hash = createHash("sha256");
  for (const file of await listInputFiles()) {
    const content = await readFile(join(root, file));
    hash.update(`${file}\0${content.length}\0`).update(content);
  }
  return hash.digest("hex");
}

/** Lists the time of the checked-out commit as YYYYMMDDhhmmss in UTC. A source archive has none. */
function listCommitTime() {
  const args = ["--git-dir=.git", "log", "-1", "--format=%cd", "--date=format-local:%Y%m%d%H%M%S"];
  const { stdout } = spawnSync("git", args, { cwd: root, env: { ...process.env, TZ: "UTC" } });
  return /^\d{14}$/m.exec(String(stdout)) ?? [];
}

async function readStamp() {
  try {
    return JSON.parse(await readFile(stampFile, "utf8"));
  } catch {
    return null; // no build yet, or the last build was interrupted
  }
}

async function writeStamp(stamp, startedAt) {
  await writeFile(stampFile, `${JSON.stringify(stamp)}\n`);
  // Use the build's start time, so that a source file saved during the build counts as newer.
  await utimes(stampFile, startedAt, startedAt);
}

// ioredis adds about 600 methods to a class one at a time, and V8 copies the property list for each, which costs 35 ms
// at every CLI start. Deleting a property first switches the prototype to dictionary mode, which avoids the copies.
const ioredisStartupPlugin = {
  name: "quick-methods",
  setup(build) {
    build.onLoad({ filter: /ioredis[\\/]built[\\/]utils[\\/]Commander\.js$/ }, async ({ path }) => {
      const text = await readFile(path, "utf8");
      const loop = "commands.forEach(function (commandName) {";
      if (!text.includes(loop))
        throw new Error(`${path} has changed: check whether the quick-methods plugin is still needed`);
      const patch =
        "{ const { sendCommand } = Commander.prototype; delete Commander.prototype.sendCommand; Commander.prototype.sendCommand = sendCommand; }";
      return { contents: text.replace(loop, `${patch}\n${loop}`), loader: "js" };
    });
  },
};

// commander needs child_process only for subcommands that are separate executables, and Vedette has none.
const commanderStartupPlugin = {
  name: "no-child-process",
  setup(build) {
    build.onLoad({ filter: /commander[\\/]lib[\\/]command\.js$/ }, async ({ path }) => ({
      contents: (await readFile(path, "utf8")).replace("require('node:child_process')", "null"),
      loader: "js",
    }));
  },
};

/**
 * Escapes the non-ASCII characters that esbuild leaves in tagged templates, regular expressions and comments. One such
 * character makes V8 store the whole source with two bytes per character, and the entry points read the bundle as
 * ASCII. Only `String.raw` can tell the difference.
 */
function escapeNonAscii(source) {
  return source.replace(
    /[\u0080-\uffff]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** Runs esbuild with the shared options. Returns the output files, without writing them, and the paths of their sources. */
async function bundle(options, { dev, version, buildId }) {
  const { build } = await import("esbuild");
  const result = await build({
    absWorkingDir: root,
    outdir: dist,
    bundle: true,
    platform: "node",
    target: "node26",
    minifySyntax: true,
    sourcemap: dev ? "linked" : false,
    legalComments: "none",
    plugins: [ioredisStartupPlugin, commanderStartupPlugin],
    // The same code as ES modules, which need no wrapper functions. V8 parses the code in a function twice.
    alias: { yaml: "./node_modules/yaml/browser/index.js" },
    metafile: true,
    write: false,
    logLevel: "warning",
    ...options,
    define: {
      __VEDETTE_VERSION__: JSON.stringify(version),
      __VEDETTE_BUILD__: JSON.stringify(buildId),
      ...options.define,
    },
  });
  const files = result.outputFiles.map(({ path, text }) => ({
    path,
    text: /\.m?js$/.test(path) ? escapeNonAscii(text) : text,
  }));
  const inputs = Object.values(result.metafile.outputs)
    .flatMap((output) => Object.entries(output.inputs))
    .flatMap(([path, { bytesInOutput }]) => (bytesInOutput > 0 ? [path] : []));
  return { files, inputs };
}

/** Builds the library as ES modules. */
function bundleLibrary(settings) {
  const entryPoints = { index: "src/index.ts" };
  const banner = { js: requireBanner };
  const output = { entryPoints, chunkNames: "library-[hash]", outExtension: { ".js": ".mjs" } };
  return bundle({ ...output, format: "esm", splitting: true, banner }, settings);
}

/** Builds the library as one CommonJS file, for Jest, which cannot load ES modules by default. */
function bundleCommonJsLibrary(settings) {
  const output = { entryPoints: { index: "src/index.ts" }, outExtension: { ".js": ".cjs" } };
  const banner = { js: '"use strict"; const __url = require("node:url").pathToFileURL(__filename).href;' };
  return bundle({ ...output, ...COMMONJS_OPTIONS, banner }, settings);
}

/** Builds the console's stylesheet and scripts, which `src/console/browser-assets.ts` serves. */
function bundleBrowserAssets(settings) {
  const entryPoints = ["style.css", "live.ts", "charts.ts"].map((file) => `src/console/browser/${file}`);
  const output = { entryPoints, entryNames: "browser-[name]", minify: true };
  return bundle({ ...output, platform: "browser", target: "es2023" }, settings);
}

/** Splits the programs into CommonJS chunks at every dynamic import. esbuild can only split ES modules. */
async function buildChunks(settings) {
  const { transform } = await import("esbuild");
  const options = {
    entryPoints: programs,
    format: "esm",
    splitting: true,
    chunkNames: "[hash]",
    sourcemap: false,
  };
  const { files, inputs } = await bundle(options, settings);
  // Keep the names for stack traces, and limit the line length because Node.js prints the source line of a crash.
  const minify = settings.dev ? {} : { minifyWhitespace: true, lineLimit: 200 };
  const chunks = await Promise.all(
    files.map(async ({ path, text }) => {
      const { code } = await transform(text, { ...COMMONJS_OPTIONS, ...minify, target: "node26" });
      return { name: `./${basename(path)}`, code: `"use strict";${escapeNonAscii(code)}\n` };
    }),
  );
  return { chunks, inputs };
}

/** Builds the shared bundle, which is the concatenation of all chunks, and one entry point for each program in it. */
async function bundlePrograms(settings) {
  const { chunks, inputs } = await buildChunks(settings);
  const locations = {};
  let [text, line] = ["", 0];
  for (const { name, code } of chunks) {
    locations[name] = [text.length, code.length, line];
    text += code;
    line += code.split("\n").length - 1;
  }
  const name = `programs-${createHash("sha256").update(text).digest("hex").slice(0, 16)}.bundle`;
  const loader = await bundle(
    { entryPoints: ["src/bin/entry-point.ts"], format: "cjs", sourcemap: false },
    settings,
  );
  const entryPoints = Object.keys(programs).map((program) => {
    const constant = JSON.stringify({ bundle: name, main: `./${program}.js`, chunks: locations });
    return {
      path: join(dist, `${program}.js`),
      text: `#!/usr/bin/env node\n"use strict";\nconst PROGRAM = ${constant};\n${loader.files[0].text}`,
    };
  });
  // The ES module loader would add a third to the startup time of Node.js. This file also applies to dist/types/: both
  // module systems can import CommonJS declarations, but CommonJS cannot import those of an ES module.
  const manifest = { path: join(dist, "package.json"), text: '{ "type": "commonjs" }\n' };
  return { files: [{ path: join(dist, name), text }, manifest, ...entryPoints], inputs };
}

/**
 * Writes each file atomically, and the entry points last. A command that starts during the build loads either the old
 * or the new program.
 */
async function writeOutputs(files) {
  const getWriteOrder = ({ path }) => (/^(?:library-|programs-|package\.json)/.test(basename(path)) ? 0 : 1);
  for (const { path, text } of files.toSorted((a, b) => getWriteOrder(a) - getWriteOrder(b))) {
    const temporary = `${path}.${process.pid}.tmp`;
    await writeFile(temporary, text);
    if (text.startsWith("#!")) await chmod(temporary, 0o755);
    await rename(temporary, path);
  }
}

/** Deletes every entry of dist/ whose name is not in `keep`. */
async function removeStaleOutputs(keep) {
  for (const name of await readdir(dist)) {
    if (!keep.has(name)) await rm(join(dist, name), { recursive: true, force: true });
  }
}

async function emitTypes() {
  const tsc = join(root, "node_modules", "typescript", "bin", "tsc");
  execFileSync(process.execPath, [tsc, "-p", "tsconfig.types.json"], { cwd: root, stdio: "inherit" });
}

async function main() {
  const flags = new Set(process.argv.slice(2));
  const unknown = [...flags].filter((flag) => !["--force", "--types", "--dev"].includes(flag));
  if (unknown.length > 0) throw new Error(`scripts/build.mjs: unknown option ${unknown.join(" ")}`);
  const [force, types, dev] = [flags.has("--force"), flags.has("--types"), flags.has("--dev")];

  const startedAt = new Date();
  const hash = await hashInputs();
  const stamp = await readStamp();
  const isUpToDate = stamp?.hash === hash && stamp.dev === dev && (stamp.types || !types);
  if (isUpToDate && !force) {
    await writeStamp(stamp, startedAt);
    return;
  }

  process.stderr.write(
    `Building Vedette into dist/ (${force ? "forced" : stamp ? "the sources have changed" : "first build"}) ...\n`,
  );
  const manifest = JSON.parse(await readFile(join(root, "package.json"), "utf8"));
  const { version } = manifest;
  const buildId = `${version}+${[...listCommitTime(), hash.slice(0, 8)].join(".")}`;
  await mkdir(dist, { recursive: true });
  await rm(stampFile, { force: true });
  const bundles = await Promise.all(
    [bundleLibrary, bundleCommonJsLibrary, bundlePrograms, bundleBrowserAssets].map((createBundle) =>
      createBundle({ dev, version, buildId }),
    ),
  );
  const packages = await readBundledPackages(
    root,
    bundles.flatMap((each) => each.inputs),
  );
  const files = [
    ...bundles.flatMap((each) => each.files),
    { path: join(dist, "THIRD-PARTY-LICENSES.txt"), text: renderThirdPartyLicenses(packages) },
    { path: join(dist, "sbom.cdx.json"), text: renderSbom(manifest, packages) },
  ];
  await writeOutputs(files);
  await removeStaleOutputs(new Set(files.map((file) => relative(dist, file.path))));
  if (types) await emitTypes();
  await writeStamp({ hash, dev, types }, startedAt);
}

try {
  await main();
} catch (error) {
  // esbuild and tsc have already printed their own errors.
  if (!("errors" in error) && !("status" in error)) console.error(error);
  process.exitCode = 1;
}
