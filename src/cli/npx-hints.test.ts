import { expect, it } from "vitest";
import { prefixCommandsWithNpx } from "./npx-hints.ts";

it.each([
  ["→ vedette doctor --fix; or `vedette up`", "→ npx vedette doctor --fix; or `npx vedette up`"],
  ["write it into vedette.yaml and vedette\n  up", "write it into vedette.yaml and npx vedette\n  up"],
  ["vedette: starting a", "vedette: starting a"],
  ["up: done; by vedette up", "up: done; by vedette up"],
  [
    "npx vedette up, node dist/vedette.js up, vedette updates",
    "npx vedette up, node dist/vedette.js up, vedette updates",
  ],
])("rewrites %j to %j for a source checkout", (text, expected) => {
  expect(prefixCommandsWithNpx(text)).toBe(expected);
});
