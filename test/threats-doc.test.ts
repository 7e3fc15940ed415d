import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import {
  SECURITY_MODES,
  THREAT_MATRIX,
  type Attacker,
  type SecurityModeName,
} from "./support/attacks/threat-model.ts";
import { formatMarkdown } from "./markdown.ts";
import { expectGeneratedFile } from "./generated-file.ts";

const FILE = "test/attack/README.md";
const TABLE_PATTERN = /<!-- threats -->[\s\S]*?<!-- end -->/;

// The attack tests run every entry of `THREAT_MATRIX`, so each cell of the table is covered by a test.
it("test/attack/README.md shows the tested access of each attacker in each security mode", async () => {
  const modes = Object.keys(SECURITY_MODES) as SecurityModeName[];
  const titles = ["Attacker", ...modes.map((mode) => mode.replace(/\b(?!and\b)\w+/g, "`$&`"))];
  const rows = (Object.keys(THREAT_MATRIX) as Attacker[]).map((attacker) => [
    attacker,
    ...modes.map((mode) => THREAT_MATRIX[attacker][mode]),
  ]);
  const table = [titles, titles.map(() => "---"), ...rows].map((row) => `| ${row.join(" | ")} |`).join("\n");
  const text = readFileSync(FILE, "utf8");
  expect(text).toMatch(TABLE_PATTERN);
  const filled = text.replace(TABLE_PATTERN, () => `<!-- threats -->\n\n${table}\n\n<!-- end -->`);
  await expectGeneratedFile(FILE, await formatMarkdown(filled));
});
