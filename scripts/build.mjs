// Bundles Vedette into dist/. Usage: node scripts/build.mjs [--force] [--types] [--dev]
//
//   --force  build even if dist/ is up to date, and remove everything older from it
//   --types  also write dist/types/*.d.ts (what `npm pack` ships)
//   --dev    with source maps
import { createHash } from "node:crypto";
import { execFileSync } from "node:child_process";
import { chmod, mkdir, readdir, readFile, rename, rm, utimes, writeFile } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { renderThirdPartyLicenses } from "./licenses.mjs";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const dist = join(root, "dist");
// scripts/bootstrap.sh compares the time of this file with those of the sources before it starts Node at all.
const stampFile = join(dist, ".stamp");

// All are in one script, which Node has read whole at their start: the steward outlives rebuilds and upgrades, and none can pull a part
// from under it. Each sets up only the modules that it imports. One that ends by itself exports `ended`.
const programs = {
  vedette: "src/cli/bin.ts",
  "kubectl-vedette": "src/cli/kubectl-main.ts",
  steward: "src/cli/steward-main.ts",
  console: "src/cli/console-main.ts",
  pod: "src/cli/pod-main.ts",
  guide: "src/cli/guide-main.ts",
};

// Some bundled packages are CommonJS: they call require() for Node's own modules and read __filename (to make
// the names of temporary files unique), which ESM does not have.
const requireBanner =
  'import { createRequire as __createRequire } from "node:module"; const require = __createRequire(import.meta.url); const __filename = import.meta.filename;';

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

// By content, not by time: going to another branch and back must not rebuild.
async function hashInputs() {
  const hash = createHash("sha256");
  for (const file of await listInputFiles()) {
    const content = await readFile(join(root, file));
    hash.update(`${file}\0${content.length}\0`).update(content);
  }
  return hash.digest("hex");
}

async function readStamp() {
  try {
    return JSON.parse(await readFile(stampFile, "utf8"));
  } catch {
    return null; // never built, or a build that did not finish
  }
}

async function writeStamp(stamp, startedAt) {
  await writeFile(stampFile, `${JSON.stringify(stamp)}\n`);
  // Dated from the start of the build: a source that was saved meanwhile counts as newer.
  await utimes(stampFile, startedAt, startedAt);
}

// ioredis gives a class its 600 methods one by one, and V8 copies the list of all that are there for each: 35 ms at every start of
// a command. After a deletion it keeps them in a table.
const ioredisStartupPlugin = {
  name: "quick-methods",
  setup(build) {
    build.onLoad({ filter: /ioredis[\\/]built[\\/]utils[\\/]Commander\.js$/ }, async ({ path }) => {
      const text = await readFile(path, "utf8");
      const loop = "commands.forEach(function (commandName) {";
      if (!text.includes(loop))
        throw new Error(`${path} is written in another way: look whether quick-methods is needed`);
      const patch =
        "{ const { sendCommand } = Commander.prototype; delete Commander.prototype.sendCommand; Commander.prototype.sendCommand = sendCommand; }";
      return { contents: text.replace(loop, `${patch}\n${loop}`), loader: "js" };
    });
  },
};

// In code esbuild escapes them; in comments of packages it leaves them, and for a single one V8 keeps the whole file at two
// bytes a character: 5 MB of the steward.
const NON_ASCII = /[\u0080-\uffff]/g;

async function bundle(options, { dev, version }) {
  const { build } = await import("esbuild");
  const result = await build({
    absWorkingDir: root,
    outdir: dist,
    bundle: true,
    platform: "node",
    target: "node20",
    minifySyntax: true,
    sourcemap: dev ? "linked" : false,
    legalComments: "none",
    plugins: [ioredisStartupPlugin],
    metafile: true,
    write: false,
    logLevel: "warning",
    ...options,
    define: { __VEDETTE_VERSION__: JSON.stringify(version), ...options.define },
  });
  const files = result.outputFiles.map(({ path, text }) => ({
    path,
    text: path.endsWith(".js") ? text.replace(NON_ASCII, "?") : text,
  }));
  return { files, inputs: Object.keys(result.metafile.inputs) };
}

function bundleLibrary(settings) {
  const entryPoints = { index: "src/index.ts" };
  const banner = { js: requireBanner };
  return bundle(
    { entryPoints, format: "esm", splitting: true, chunkNames: "library-[hash]", banner },
    settings,
  );
}

// An `import` would make Node scan the whole bundle for named exports before it runs.
function renderEntryPoint(name, script) {
  return `#!/usr/bin/env node
import { createRequire } from "node:module";
await createRequire(import.meta.url)("./${script}")["${name}"]();
`;
}

/** Builds the shared bundle and one entry point for each program in it. */
async function bundlePrograms(settings) {
  const loaders = Object.entries(programs).map(
    ([name, file]) => `"${name}": async () => (await import("./${file}")).ended`,
  );
  const { files, inputs } = await bundle(
    {
      stdin: { contents: `module.exports = { ${loaders.join(", ")} };`, resolveDir: root },
      format: "cjs",
      // Each process holds the text. Names stay, for stack traces, and Node prints the line at which it has crashed.
      minifyWhitespace: true,
      lineLimit: 200,
      supported: { "dynamic-import": false },
      define: { "import.meta.url": "__url" },
      banner: { js: '"use strict"; const __url = require("node:url").pathToFileURL(__filename).href;' },
    },
    settings,
  );
  const { text } = files.find(({ path }) => path.endsWith(".js"));
  const maps = files.filter(({ path }) => path.endsWith(".map"));
  const script = `programs-${createHash("sha256").update(text).digest("hex").slice(0, 16)}.cjs`;
  const entryPoints = Object.keys(programs).map((name) => ({
    path: join(dist, `${name}.js`),
    text: renderEntryPoint(name, script),
  }));
  return { files: [{ path: join(dist, script), text }, ...maps, ...entryPoints], inputs };
}

// What is loaded first is written last, each by rename: a command that starts meanwhile sees the old program or the new.
async function writeOutputs(files) {
  const getWriteOrder = ({ path }) => (/^(?:library|programs)-/.test(basename(path)) ? 0 : 1);
  for (const { path, text } of files.toSorted((a, b) => getWriteOrder(a) - getWriteOrder(b))) {
    const temporary = `${path}.${process.pid}.tmp`;
    await writeFile(temporary, text);
    if (text.startsWith("#!")) await chmod(temporary, 0o755);
    await rename(temporary, path);
  }
}

async function removeStaleOutputs(keep) {
  for (const name of await readdir(dist)) {
    if (!keep.has(name)) await rm(join(dist, name), { recursive: true, force: true });
  }
}

function emitTypes() {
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
  const { version } = JSON.parse(await readFile(join(root, "package.json"), "utf8"));
  await mkdir(dist, { recursive: true });
  await rm(stampFile, { force: true });
  const bundles = await Promise.all(
    [bundleLibrary, bundlePrograms].map((createBundle) => createBundle({ dev, version })),
  );
  const files = bundles.flatMap((each) => each.files);
  await writeOutputs(files);
  await writeFile(
    join(dist, "THIRD-PARTY-LICENSES.txt"),
    await renderThirdPartyLicenses(
      root,
      bundles.flatMap((each) => each.inputs),
    ),
  );
  await removeStaleOutputs(
    new Set([...files.map((file) => relative(dist, file.path)), "THIRD-PARTY-LICENSES.txt"]),
  );
  if (types) emitTypes();
  await writeStamp({ hash, dev, types }, startedAt);
}

try {
  await main();
} catch (error) {
  // esbuild and tsc have printed their own complaints already.
  if (!("errors" in error) && !("status" in error)) console.error(error);
  process.exitCode = 1;
}
