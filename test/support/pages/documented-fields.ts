import { readFileSync } from "node:fs";

/**
 * Returns the top-level fields that docs/reference/json-output.md lists for the result of a command, such as
 * `restore --keys`. They do not include the common fields (see `isCommandField`).
 *
 * The page is generated from types, which do not exclude extra fields in an object that a result spreads.
 */
export function readDocumentedFields(command: string): string[] {
  const page = readFileSync(new URL("../../../docs/reference/json-output.md", import.meta.url), "utf8");
  const section = page.split("\n### ").find((each) => each.startsWith(`\`vedette ${command} --json\``)) ?? "";
  const list = section.split("\n\n").find((block) => block.startsWith("- ")) ?? "";
  return [...list.matchAll(/^- `(.+?)` \(/gm)].flatMap(([, names = ""]) => names.split("`, `"));
}

/** Returns false for the fields that all commands share, which the page describes only once. */
export function isCommandField(path: string): boolean {
  return path !== "schema" && path !== "cluster";
}
