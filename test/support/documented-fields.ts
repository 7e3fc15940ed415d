import { readFileSync } from "node:fs";

/**
 * Returns the fields that docs/reference/json-output.md lists for a command, such as `status` or
 * `doctor --production`, in their order. They do not include the common fields (see `isCommandField`).
 */
export function readDocumentedFields(command: string): string[] {
  const section =
    readPage()
      .split("\n### ")
      .find((each) => each.startsWith(`\`vedette ${command} --json\``)) ?? "";
  return [...section.matchAll(/^\| `([^`]+)`/gm)].map(([, name = ""]) => name);
}

/** Returns false for the fields that all commands share, which the page describes only once. */
export function isCommandField(path: string): boolean {
  return path !== "schema" && path !== "cluster";
}

/** Returns the error codes that docs/reference/json-output.md lists, in their order. */
export function readDocumentedErrorCodes(): string[] {
  const section =
    readPage()
      .split("\n## ")
      .find((each) => each.startsWith("Errors")) ?? "";
  return [...section.matchAll(/^\| `([A-Z_]+)`/gm)].map(([, code = ""]) => code);
}

function readPage(): string {
  return readFileSync(new URL("../../docs/reference/json-output.md", import.meta.url), "utf8");
}
