// The `prepare` script, which is the only script that npm runs to build a package from a Git URL.
//
// npm also runs it after `npm ci` and `npm install` in a checkout, and in its own clone. It builds only when npm is
// about to pack the directory, which npm shows by setting npm_package_resolved to that directory's path.
import { execFileSync } from "node:child_process";
import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const {
  npm_package_resolved: resolved = "",
  npm_execpath: npm,
  npm_config_global_prefix: prefix,
} = process.env;

const isRoot = (path) => existsSync(path) && realpathSync(path) === root;
const runNode = (...args) => execFileSync(process.execPath, args, { cwd: root, stdio: ["ignore", 2, 2] });

/**
 * Corrects `npm install --global GIT_URL`. npm 10 and 11 pass --global on to the `npm install` in their temporary clone.
 * That installs no dependencies, and replaces the package's directory with a link to the clone, which npm then deletes.
 */
function removeLinkToClone() {
  const target = join(prefix, "lib/node_modules/vedette");
  if (!isRoot(target) || !lstatSync(target).isSymbolicLink()) return;
  unlinkSync(target);
  mkdirSync(target);
}

if (isRoot(resolved)) {
  if (!existsSync(join(root, "node_modules/esbuild"))) {
    if (prefix !== undefined) removeLinkToClone();
    runNode(npm, "ci", "--global=false", "--include=dev", "--ignore-scripts", "--no-audit", "--no-fund");
  }
  runNode("scripts/build.mjs", "--types");
}
