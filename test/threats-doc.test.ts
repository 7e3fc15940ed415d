import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { MODES, THREATS, type Attacker, type Mode } from "./kit/threats.ts";
import { formatted } from "./markdown.ts";

const FILE = "docs/security.md";
const PLACE = /<!-- threats -->[\s\S]*?<!-- end -->/;

// test/attack/threats.test.ts has all of THREATS tried: so no cell is without a test.
it("docs/security.md says who gets what, as it is tried", async () => {
  const modes = Object.keys(MODES) as Mode[];
  const titles = ["Who", ...modes.map((mode) => mode.replace(/\b(?!and\b)\w+/g, "`$&`"))];
  const rows = (Object.keys(THREATS) as Attacker[]).map((who) => [
    who,
    ...modes.map((mode) => THREATS[who][mode]),
  ]);
  const table = [titles, titles.map(() => "---"), ...rows].map((row) => `| ${row.join(" | ")} |`).join("\n");
  const text = readFileSync(FILE, "utf8");
  expect(text).toMatch(PLACE);
  const filled = text.replace(PLACE, () => `<!-- threats -->\n\n${table}\n\n<!-- end -->`);
  await expect(await formatted(filled)).toMatchFileSnapshot(`../${FILE}`);
});
