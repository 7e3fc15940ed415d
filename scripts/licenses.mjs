// Describes the packages bundled into dist/: their license texts, as their licenses require, and an SBOM.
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
 * Returns the name, version, license and license text of every package in `inputs`, once for each version.
 *
 * @param inputs the paths from esbuild's metafile, relative to `root`
 */
export async function readBundledPackages(root, inputs) {
  const packages = new Map();
  for (const directory of listPackageDirectories(inputs)) {
    const { name, version, license } = JSON.parse(
      await readFile(join(root, directory, "package.json"), "utf8"),
    );
    const licenseText = await readLicenseText(join(root, directory));
    packages.set(`${name}@${version}`, { name, version, license, licenseText });
  }
  return [...packages.values()];
}

/** Returns one text with the licenses of all `packages`. */
export function renderThirdPartyLicenses(packages) {
  const sections = packages.map(
    ({ name, version, license, licenseText }) =>
      `${name} ${version} (${license})\n\n${licenseText || "The package contains no license file."}`,
  );
  const separator = `\n\n${"-".repeat(78)}\n\n`;
  return `Vedette's bundles contain code from the following packages.${separator}${sections.join(separator)}\n`;
}

/**
 * Returns a CycloneDX SBOM of `packages`, as JSON. `npm sbom` cannot produce it, because the bundled packages and the
 * build tools are all development dependencies.
 *
 * @param manifest Vedette's package.json
 */
export function renderSbom(manifest, packages) {
  const describe = ({ name, version, license }) => ({ name, version, licenses: [{ expression: license }] });
  const sbom = {
    bomFormat: "CycloneDX",
    specVersion: "1.6",
    version: 1,
    metadata: { component: { type: "application", ...describe(manifest) } },
    components: packages.map((each) => ({
      type: "library",
      ...describe(each),
      purl: `pkg:npm/${each.name.replace("@", "%40")}@${each.version}`,
    })),
  };
  return `${JSON.stringify(sbom, null, 2)}\n`;
}
