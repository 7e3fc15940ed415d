import { expect, it } from "vitest";
import { prefixCommandsWithNpx } from "./main.ts";

it.each([
  ["→ vedette doctor --fix; or `vedette up`", "→ npx vedette doctor --fix; or `npx vedette up`"],
  ["add it to vedette.yaml and run vedette\n  up", "add it to vedette.yaml and run npx vedette\n  up"],
  ["vedette: starting a", "vedette: starting a"],
  ["up: done; by vedette up", "up: done; by vedette up"],
  [
    "npx vedette up, node dist/vedette.js up, vedette updates",
    "npx vedette up, node dist/vedette.js up, vedette updates",
  ],
])("rewrites %j to %j for a source checkout", (text, expected) => {
  expect(prefixCommandsWithNpx(text)).toBe(expected);
});
