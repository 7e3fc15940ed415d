import { readFileSync } from "node:fs";

/**
 * Returns the fields that docs/reference/json-output.md lists for a command, such as `status` or
 * `doctor --production`, in their order. They do not include the common fields (see `isCommandField`).
 */
export function readDocumentedFields(command: string): string[] {
  const text = readFileSync(new URL("../../docs/reference/json-output.md", import.meta.url), "utf8");
  const section = text.split("\n### ").find((each) => each.startsWith(`\`vedette ${command} --json\``)) ?? "";
  return [...section.matchAll(/^\| `([^`]+)`/gm)].map(([, name = ""]) => name);
}

/** Returns false for the fields that all commands share, which the page describes only once. */
export function isCommandField(path: string): boolean {
  return path !== "schema" && path !== "cluster";
}
