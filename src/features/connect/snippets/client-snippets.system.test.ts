import { execFileSync } from "node:child_process";
import { expect, it } from "vitest";
import { CLUSTERS } from "../../../../test/support/client-configs.ts";
import { CLIENT_SNIPPETS } from "./client-snippets.ts";

it.each(Object.entries(CLUSTERS))("renders valid Python for redis-py and a %s cluster", (_, cluster) => {
  const python = CLIENT_SNIPPETS.find(({ name }) => name === "redis-py")!.render(cluster);
  const parse = "import ast, sys; ast.parse(sys.stdin.read())";
  expect(execFileSync("python3", ["-c", parse], { input: python, encoding: "utf8" })).toBe("");
});
