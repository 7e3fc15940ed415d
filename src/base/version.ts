declare const __VEDETTE_VERSION__: string | undefined;

/**
 * The package version, which the build injects from package.json. A placeholder is used when running from
 * source.
 */
export const VERSION = typeof __VEDETTE_VERSION__ === "string" ? __VEDETTE_VERSION__ : "0.0.0-source";
