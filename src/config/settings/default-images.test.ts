import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { NODEJS_IMAGE } from "./default-images.ts";

it("uses the default Node.js image in every stage of the Dockerfile", () => {
  const stages = [...readFileSync("Dockerfile", "utf8").matchAll(/^FROM (\S+)/gm)];
  expect(new Set(stages.map(([, image]) => image))).toEqual(new Set([NODEJS_IMAGE]));
});
