import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";
import { listSeededDefects } from "./seeded-defects.ts";

it.each(listSeededDefects())("can apply the seeded defect $name to the current sources", ({ file }) => {
  expect(spawnSync("git", ["apply", "--check", file], { encoding: "utf8" })).toMatchObject({
    status: 0,
    stderr: "",
  });
});
