declare const __VEDETTE_VERSION__: string | undefined;
declare const __VEDETTE_BUILD__: string | undefined;

/**
 * The package version, which the build injects from package.json. A placeholder is used when running from
 * source.
 */
export const VERSION = typeof __VEDETTE_VERSION__ === "string" ? __VEDETTE_VERSION__ : "0.0.0-source";

/** Tells the builds of one version apart: `VERSION+TIME.HASH`, with the commit's time, if known, and a hash of the sources. */
export const BUILD = typeof __VEDETTE_BUILD__ === "string" ? __VEDETTE_BUILD__ : VERSION;

/** Returns true if `other` is known to be later than `build`: by its version, or else by the time of its commit. */
export function isLaterBuild(other: string, build: string): boolean {
  const [a, b] = [parseBuild(other), parseBuild(build)];
  if (a === null || b === null || (a.hash !== undefined && a.hash === b.hash)) return false;
  const compare = (x = "", y = "") => x.localeCompare(y, "en", { numeric: true });
  if (a.release !== b.release) return compare(a.release, b.release) > 0;
  // A release follows its prereleases.
  if (a.pre !== b.pre) return a.pre === undefined || (b.pre !== undefined && compare(a.pre, b.pre) > 0);
  return a.time !== undefined && b.time !== undefined && a.time > b.time;
}

function parseBuild(build: string): Record<string, string | undefined> | null {
  const pattern = /^(?<release>[\d.]+)(?:-(?<pre>[\w.-]+))?(?:\+(?:(?<time>\d{14})\.)?(?<hash>\w+))?$/;
  return pattern.exec(build)?.groups ?? null;
}
