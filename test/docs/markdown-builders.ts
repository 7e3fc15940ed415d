import { posix } from "node:path";

/** Returns the text as a code span. */
export const formatCode = (text: string): string => `\`${text}\``;

/**
 * Escapes a description from the source code for Markdown. Keeps its code spans, turns command-line options
 * into code spans, and turns `docs/….md` paths into links from `docs/reference/`.
 */
export function formatText(text: string): string {
  const formatProse = (prose: string) =>
    prose
      .replaceAll(/[<*[]|(?<!\w)_/g, String.raw`\$&`)
      .replaceAll(/(?:vedette [a-z]+ )?(?<![\w-])--[a-z][a-z-]*/g, formatCode)
      .replaceAll(
        /\bdocs\/[\w/-]+\.md/g,
        (path) => `[${posix.basename(path)}](${posix.relative("docs/reference", path)})`,
      );
  return text
    .split(/(`[^`]*`)/)
    .map((part, index) => (index % 2 === 0 ? formatProse(part) : part))
    .join("");
}

/** Formats a description as a sentence, with a capital letter and a period. */
export function formatSentence(text: string): string {
  return formatText(text.charAt(0).toUpperCase() + text.slice(1)).replace(/\.?$/, ".");
}

/** Renders a table, or nothing if there are no rows. */
export function renderTable(titles: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return "";
  return [titles, titles.map(() => "---"), ...rows]
    .map((row) => `| ${row.map((cell) => cell.replaceAll("|", String.raw`\|`)).join(" | ")} |`)
    .join("\n");
}

/** Joins paragraphs, headings and tables, and omits the empty ones. */
export function joinBlocks(...blocks: readonly string[]): string {
  return blocks.filter((block) => block !== "").join("\n\n");
}
