import { parseMarkdownPage } from "../../markdown.ts";
import { readRepoFile } from "../../repo-files.ts";

/** A `sh` block of a page, and the lines of the `text` blocks after it, as `toComparableLines` returns them. */
export interface PageStep {
  script: string;
  expected: string[];
}

/** Masks what differs between runs: numbers, node names and column widths. */
export function toComparableLines(text: string): string[] {
  return text
    .replaceAll(/redis-(?:master|slave-\d|\d)/g, "NODE")
    .replaceAll(/\d+(?:\.\d+)? ?m?s\b/g, "DURATION")
    .replaceAll(/\d+/g, "N")
    .split("\n")
    .map((line) => line.trim().replaceAll(/ +/g, " "))
    .filter((line) => line !== "");
}

/** Returns the commands of a documentation page, each with the output that the page shows for it. */
export function readPageSteps(page: string): PageStep[] {
  const steps: PageStep[] = [];
  for (const { language, text } of parseMarkdownPage(readRepoFile(page)).code) {
    if (language === "sh") steps.push({ script: text, expected: [] });
    if (language !== "text") continue;
    const step = steps.at(-1);
    if (step === undefined) throw new Error(`${page} shows output before its first command`);
    step.expected.push(...toComparableLines(text));
  }
  return steps;
}
