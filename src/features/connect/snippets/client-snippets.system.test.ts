import { execFileSync } from "node:child_process";
import { describe, expect, it } from "vitest";
import { CLUSTERS } from "../../../../test/support/client-examples/client-configs.ts";
import { CLIENT_SNIPPETS } from "./client-snippets.ts";

describe.each(CLIENT_SNIPPETS.filter(({ language }) => language === "python"))("$name", ({ render }) => {
  it.each(Object.entries(CLUSTERS))("renders valid Python for a %s cluster", (_, cluster) => {
    const parse = "import ast, sys; ast.parse(sys.stdin.read())";
    expect(execFileSync("python3", ["-c", parse], { input: render(cluster), encoding: "utf8" })).toBe("");
  });
});
