import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { COMMANDS } from "../src/cli/commands.ts";
import { CLIENTS } from "../src/render/clients/catalog.ts";
import { clientCluster, standpointOf } from "../src/render/clients/cluster.ts";
import { loadTopology } from "../src/topology/load.ts";
import { guides } from "./kit/guides.ts";
import { formatted } from "./markdown.ts";

const FILE = "docs/clients.md";
const { topology } = loadTopology(null, "/srv/app");
const cluster = clientCluster(topology, standpointOf(topology));

describe("docs/clients.md", () => {
  const text = readFileSync(FILE, "utf8");

  it("has the code of every client, as `vedette connect-info` prints it for the defaults", async () => {
    let filled = text;
    for (const { name, language, render } of CLIENTS) {
      const place = new RegExp(`<!-- ${name} -->[\\s\\S]*?<!-- end -->`);
      expect(filled).toMatch(place);
      const block = `\`\`\`${language}\n${render(cluster)}\n\`\`\``;
      filled = filled.replace(place, () => `<!-- ${name} -->\n\n${block}\n\n<!-- end -->`);
    }
    await expect(await formatted(filled)).toMatchFileSnapshot(`../${FILE}`);
  });

  it("has it letter by letter, so that whoever tests the document tests the command", () => {
    const told = guides();
    for (const { name, render } of CLIENTS) expect([name, told.get(name)]).toEqual([name, render(cluster)]);
  });

  it("and the command's help name the same clients", () => {
    const spec = COMMANDS.find(({ usage }) => usage === "connect-info");
    const told = spec?.options?.[0]?.[1].split(/, | or /);
    expect(told).toEqual(CLIENTS.map(({ name }) => name));
    const headings = [...text.matchAll(/^## (\S+)$/gm)].map(([, name]) => name);
    for (const { name } of CLIENTS) expect(headings).toContain(name);
  });
});
