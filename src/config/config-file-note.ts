// Messages say "set X in vedette.yaml" without knowing where the configuration came from. The CLI and the console
// add one note to such advice if the cluster has no file of that name.

/** Returns true if a text names `vedette.yaml` without a path. A message with a path already names the right file. */
export function mentionsConfigFile(text: string): boolean {
  return /(?<![\w./-])vedette\.yaml/.test(text);
}

/**
 * Returns the note for a cluster that has no `vedette.yaml`, or null if it has one.
 * @param file the cluster's configuration file; null if it uses the built-in defaults
 */
export function describeMissingConfigFile(file: string | null): string | null {
  if (file === null)
    return "vedette.yaml does not exist yet, so the built-in defaults apply. To create it, run `vedette init`.";
  return file.split("/").at(-1) === "vedette.yaml"
    ? null
    : `this cluster uses ${file} instead of vedette.yaml.`;
}
