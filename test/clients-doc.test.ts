import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { COMMANDS } from "../src/cli/commands.ts";
import { CLIENT_SNIPPETS } from "../src/features/connect/snippets/client-snippets.ts";
import { renderIoredisSnippet } from "../src/features/connect/snippets/javascript-snippets.ts";
import { createClientConfig } from "./support/client-examples/client-configs.ts";
import { readGuideExamples } from "./support/client-examples/client-guides.ts";
import { formatMarkdown } from "./markdown.ts";
import { expectGeneratedFile } from "./generated-file.ts";

const FILE = "docs/guides/clients.md";
const EXAMPLE_PATTERN = /<!-- ioredis -->[\s\S]*?<!-- end -->/;
const example = renderIoredisSnippet(createClientConfig("name: shop\nsecurity: on"));

describe("docs/guides/clients.md", () => {
  const text = readFileSync(FILE, "utf8");

  it("contains the ioredis example as `vedette connect-info` prints it with `security: on`", async () => {
    expect(text).toMatch(EXAMPLE_PATTERN);
    const section = `<!-- ioredis -->\n\n\`\`\`js\n${example}\n\`\`\`\n\n<!-- end -->`;
    await expectGeneratedFile(FILE, await formatMarkdown(text.replace(EXAMPLE_PATTERN, () => section)));
  });

  it("contains the example verbatim, so that testing the document also tests the command", () => {
    expect(readGuideExamples().get("ioredis")).toBe(example);
  });

  it("covers the same clients as the command's help", () => {
    const spec = COMMANDS.find(({ usage }) => usage === "connect-info");
    const clientsInHelp = spec?.options?.[0]?.[1].replace("print code for ", "").split(/, | or /);
    expect(clientsInHelp).toEqual(CLIENT_SNIPPETS.map(({ name }) => name));
    // A library has a list item, and a framework has a heading.
    const documented = [
      ...text.matchAll(/^- \*\*(\S+)\*\*/gm),
      ...readFileSync("docs/guides/frameworks.md", "utf8").matchAll(/^### (\S+)$/gm),
    ].map(([, name]) => name?.toLowerCase());
    for (const { name } of CLIENT_SNIPPETS) expect(documented).toContain(name);
  });
});
