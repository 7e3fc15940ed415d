import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { COMMANDS } from "../src/cli/commands.ts";
import { CLIENT_SNIPPETS } from "../src/features/connect/snippets/client-snippets.ts";
import {
  buildClientConnectionConfig,
  getInitialClientAddresses,
} from "../src/features/connect/snippets/client-config.ts";
import { FRAMEWORK_RECIPES } from "../src/features/connect/recipes/framework-recipes.ts";
import { loadTopology } from "../src/config/load-topology.ts";
import { readGuideExamples } from "./support/client-guides.ts";
import { formatMarkdown } from "./markdown.ts";
import { expectGeneratedFile } from "./generated-file.ts";

const FILE = "docs/guides/clients.md";
const { topology } = loadTopology(null, "/srv/app");
const cluster = buildClientConnectionConfig(topology, getInitialClientAddresses(topology));
const EXAMPLES = CLIENT_SNIPPETS.filter((snippet) => !FRAMEWORK_RECIPES.some((recipe) => recipe === snippet));

describe("docs/guides/clients.md", () => {
  const text = readFileSync(FILE, "utf8");

  it("contains each client's example as `vedette connect-info` prints it for the defaults", async () => {
    let filled = text;
    for (const { name, language, render } of EXAMPLES) {
      const sectionPattern = new RegExp(`<!-- ${name} -->[\\s\\S]*?<!-- end -->`);
      expect(filled).toMatch(sectionPattern);
      const block = `\`\`\`${language}\n${render(cluster)}\n\`\`\``;
      filled = filled.replace(sectionPattern, () => `<!-- ${name} -->\n\n${block}\n\n<!-- end -->`);
    }
    await expectGeneratedFile(FILE, await formatMarkdown(filled));
  });

  it("contains the examples verbatim, so that testing the document also tests the command", () => {
    const documented = readGuideExamples();
    for (const { name, render } of EXAMPLES)
      expect([name, documented.get(name)]).toEqual([name, render(cluster)]);
  });

  it("covers the same clients as the command's help", () => {
    const spec = COMMANDS.find(({ usage }) => usage === "connect-info");
    const clientsInHelp = spec?.options?.[0]?.[1].replace("print code for ", "").split(/, | or /);
    expect(clientsInHelp).toEqual(CLIENT_SNIPPETS.map(({ name }) => name));
    const headings = [
      ...`${text}${readFileSync("docs/guides/frameworks.md", "utf8")}`.matchAll(/^### (\S+)$/gm),
    ].map(([, name]) => name?.toLowerCase());
    for (const { name } of CLIENT_SNIPPETS) expect(headings).toContain(name);
  });
});
