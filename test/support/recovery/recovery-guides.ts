import { expect } from "vitest";
import { parseMarkdownPage } from "../../markdown.ts";
import { readRepoFile } from "../../repo-files.ts";

const GUIDES = ["backups", "recovery"].map((name) => readRepoFile(`docs/guides/${name}.md`)).join("\n");

/** Returns the code blocks in one language between a heading of the guides and the next heading. */
export function readBlocks(heading: string, language: string): string[] {
  const section = GUIDES.split(/^#+ /m).find((each) => each.startsWith(`${heading}\n`)) ?? "";
  const blocks = parseMarkdownPage(section).code.filter((block) => block.language === language);
  expect(blocks, heading).not.toEqual([]);
  return blocks.map(({ text }) => text);
}
