import { expect, it } from "vitest";
import { replaceOptions } from "./command-line.ts";

it.each([
  ["report", "report --out new"],
  ["report --out old --json", "report --json --out new"],
  ["report --out=old -f a.yaml", "report --out new"],
  ["--file=a.yaml report -oold", "report --out new"],
  ["-yf a.yaml report -yo old", "-y report -y --out new"],
  ["pause --reason --out --for 1h", "pause --reason --out --for 1h --out new"],
  ["connect -- -f --out old", "connect --out new -- -f --out old"],
])("replaces --out and removes --file in %s", (line, expected) => {
  expect(replaceOptions(line.split(" "), { "--out": "new", "--file": null }).join(" ")).toBe(expected);
});
