// Prints the version and the interfaces of a Git revision, one fact per line. See test/interfaces/README.md.
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { build } from "esbuild";

const [revision, ...extraArguments] = process.argv.slice(2);
if (revision === undefined || revision.startsWith("-") || extraArguments.length > 0) {
  console.error("usage: node scripts/list-interfaces.mjs REVISION");
  process.exit(2);
}

const root = fileURLToPath(new URL("..", import.meta.url));
const outfile = join(root, "node_modules", ".cache", "vedette", "list-facts.mjs");
await build({
  entryPoints: [join(root, "test", "interfaces", "list-facts.ts")],
  outfile,
  bundle: true,
  packages: "external",
  platform: "node",
  format: "esm",
  // test/repo-files.ts derives the repository root from its own URL.
  define: { "import.meta.url": JSON.stringify(pathToFileURL(join(root, "test", "repo-files.ts"))) },
});
const { listFacts } = await import(pathToFileURL(outfile).href);

const directory = mkdtempSync(join(tmpdir(), "vedette-interfaces-"));
try {
  const archive = join(directory, "revision.tar");
  execFileSync("git", ["archive", "--output", archive, revision], { cwd: root });
  execFileSync("tar", ["-xf", archive], { cwd: directory });
  const read = (path) =>
    existsSync(join(directory, path)) ? readFileSync(join(directory, path), "utf8") : undefined;
  console.log([JSON.parse(read("package.json")).version, ...listFacts(read)].join("\n"));
} finally {
  rmSync(directory, { recursive: true });
}
