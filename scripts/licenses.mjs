// Collects the license texts of the packages bundled into dist/, as their licenses require.
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";

function listPackageDirectories(inputs) {
  const directories = new Set();
  for (const input of inputs) {
    const match = /^(.*node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(input);
    if (match) directories.add(match[1]);
  }
  return [...directories].sort((a, b) => (a < b ? -1 : 1));
}

async function readLicenseText(directory) {
  const names = await readdir(directory);
  const files = names.filter((name) => /^(licen[cs]e|copying|notice)([.-].*)?$/i.test(name)).sort();
  const texts = await Promise.all(files.map((name) => readFile(join(directory, name), "utf8")));
  return texts.map((text) => text.trim()).join("\n\n");
}

/**
 * Returns one text with the name, version, license and license text of every package in `inputs`.
 *
 * @param inputs the paths from esbuild's metafile, relative to `root`
 */
export async function renderThirdPartyLicenses(root, inputs) {
  const sections = [];
  for (const directory of listPackageDirectories(inputs)) {
    const manifest = JSON.parse(await readFile(join(root, directory, "package.json"), "utf8"));
    const text = await readLicenseText(join(root, directory));
    sections.push(
      `${manifest.name} ${manifest.version} (${manifest.license})\n\n${text || "The package contains no license file."}`,
    );
  }
  const separator = `\n\n${"-".repeat(78)}\n\n`;
  return `Vedette's bundles contain code from the following packages.${separator}${sections.join(separator)}\n`;
}
