import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { SECURITY_MODES, THREAT_MATRIX, type Attacker, type SecurityModeName } from "./kit/threats.ts";
import { formatMarkdown } from "./markdown.ts";

const FILE = "docs/security.md";
const TABLE_PATTERN = /<!-- threats -->[\s\S]*?<!-- end -->/;

// test/attack/threats.test.ts has all of THREATS tried: so no cell is without a test.
it("docs/security.md says who gets what, as it is tried", async () => {
  const modes = Object.keys(SECURITY_MODES) as SecurityModeName[];
  const titles = ["Who", ...modes.map((mode) => mode.replace(/\b(?!and\b)\w+/g, "`$&`"))];
  const rows = (Object.keys(THREAT_MATRIX) as Attacker[]).map((attacker) => [
    attacker,
    ...modes.map((mode) => THREAT_MATRIX[attacker][mode]),
  ]);
  const table = [titles, titles.map(() => "---"), ...rows].map((row) => `| ${row.join(" | ")} |`).join("\n");
  const text = readFileSync(FILE, "utf8");
  expect(text).toMatch(TABLE_PATTERN);
  const filled = text.replace(TABLE_PATTERN, () => `<!-- threats -->\n\n${table}\n\n<!-- end -->`);
  await expect(await formatMarkdown(filled)).toMatchFileSnapshot(`../${FILE}`);
});
