import { expect, it } from "vitest";
import { stripClusterOptions } from "./forward-command.ts";

it.each([
  ["-f x.yaml status --runtime hosts --json", "status --json"],
  ["status --file=x.yaml -fy.yaml", "status"],
  ["connect-master -f x.yaml -- GET -f", "connect-master -- GET -f"],
])("removes the options that select the cluster from `%s`", (line, expected) => {
  expect(stripClusterOptions(line.split(" ")).join(" ")).toBe(expected);
});
