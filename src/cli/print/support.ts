import prettyBytes from "pretty-bytes";
import type { Bundle } from "../../operations/support/bundle.ts";
import type { Missing } from "../../operations/support/part.ts";
import { CHECK_BEFORE_SENDING } from "../../operations/support/manifest.ts";
import type { Colours } from "./colours.ts";
import { harmless } from "./text.ts";
import { shellQuote } from "../../render/shell-word.ts";

/** `vedette support-bundle`: where it is, what is not in it, and what to look at before it is sent. */
export function printBundle({ path, bytes, manifest }: Bundle, colours: Colours): string {
  const { cluster, parts, missing, redaction } = manifest;
  const { known, looks } = redaction.replaced;
  const files = parts.length + 1; // with MANIFEST.json
  const unpack = colours.cyan(`tar -xzf ${shellQuote(path)}`);
  return [
    `${colours.bold(`support bundle of ${cluster}`)}  ${path}`,
    `${prettyBytes(bytes)}, ${files} files, readable by you alone; ${known + looks} places with secrets replaced`,
    ...block(colours.yellow("not in it"), reasons(missing)),
    ...block(colours.red("not known, so not looked for by value"), reasons(redaction.unread)),
    ...block("before you send it", [...CHECK_BEFORE_SENDING, `look into it: ${unpack}`]),
    "",
  ].join("\n");
}

function block(title: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : ["", title, ...lines.map((line) => `  ${line}`)];
}

/** One line a reason: without Docker every log is missing for the same one. */
function reasons(missing: readonly Missing[]): string[] {
  const by = new Map<string, string[]>();
  for (const { part, why } of missing) by.set(why, [...(by.get(why) ?? []), part]);
  return [...by].map(([why, parts]) => {
    const [first = "", ...others] = parts;
    return harmless(`${first}${others.length > 0 ? ` and ${others.length} more` : ""}: ${why}`);
  });
}
