import { hash } from "node:crypto";
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { VedetteError } from "../../base/errors.ts";

/**
 * Returns the absolute path of a file in the Vedette package, whether running from `src/` or from the bundle
 * in `dist/`.
 */
export function resolvePackageFile(relative: string): string {
  let dir = dirname(fileURLToPath(import.meta.url));
  for (;;) {
    const candidate = join(dir, relative);
    if (existsSync(join(dir, "package.json")) && existsSync(candidate)) return candidate;
    const parent = dirname(dir);
    if (parent === dir) break;
    dir = parent;
  }
  throw new VedetteError(`locating ${relative} in the vedette package: the file is missing`, {
    next: "reinstall vedette",
  });
}

/** Returns the absolute path of the package's documentation. Some installations, such as the image, omit it. */
export function getPackageDocsDir(): string {
  return join(dirname(resolvePackageFile("assets")), "docs");
}

/**
 * Lists the manual's Markdown pages, relative to the package: the runbooks, and the pages to which they link. Empty if
 * the documentation is not installed.
 */
export function listManualPages(): string[] {
  return globSync("**/*.md", { cwd: getPackageDocsDir(), exclude: ["decisions/**"] })
    .map((page) => `docs/${page}`)
    .toSorted();
}

/** Reads the pages that `listManualPages` lists. */
export function readManualPages(): { path: string; content: string }[] {
  const root = dirname(getPackageDocsDir());
  return listManualPages().map((path) => ({ path, content: readFileSync(join(root, path), "utf8") }));
}

/** Matches a line that sources a file from `assets/lib`. */
const SOURCE_LINE_PATTERN = /^\. "\$\{0%\/\*\}\/(lib\/[\w-]+\.sh)"$/gm;

/** Returns a script from `assets/` with its version, and with the files that it sources inlined, so that it can run from anywhere. */
export function readStandaloneScript(name: string): string {
  const script = inlineSourcedFiles(name);
  return script.replace(/^script_version=source$/m, `script_version=${computeScriptVersion(script)}`);
}

const scriptVersions = new Map<string, string>();

/** Returns the version that `readStandaloneScript` gives a script. */
export function getScriptVersion(name: string): string {
  return scriptVersions.getOrInsertComputed(name, () => computeScriptVersion(inlineSourcedFiles(name)));
}

/** Ignores comment lines, so that an edit of one asks for no restart. */
function computeScriptVersion(script: string): string {
  return hash("sha256", script.replaceAll(/^ *#.*\n/gm, "")).slice(0, 12);
}

function inlineSourcedFiles(name: string): string {
  const readAsset = (path: string) => readFileSync(resolvePackageFile(`assets/${path}`), "utf8");
  return readAsset(name).replace(
    SOURCE_LINE_PATTERN,
    (_, path: string) => `# --- assets/${path} ---\n${readAsset(path)}`,
  );
}
