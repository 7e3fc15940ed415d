import { expect, it } from "vitest";
import { formatConfigChangeResults, type ConfigChangeResult } from "./reconfigure.ts";

const memory = { name: "maxmemory", from: ["maxmemory 256mb"], to: ["maxmemory 300mb"] };
const databases = { name: "databases", from: [], to: ["databases 32"] };
const createResults = (
  nodes: string[],
  change: ConfigChangeResult["change"],
  restartReason: string | null = null,
): ConfigChangeResult[] => nodes.map((node) => ({ node, change, restartReason }));

it("reports a change in one line, regardless of the number of nodes", () => {
  expect(
    formatConfigChangeResults([
      ...createResults(["a", "b", "c"], memory),
      ...createResults(["a"], databases, "read only at startup"),
      ...createResults(["a", "b"], { ...databases, to: ["databases 64"] }, "read only at startup"),
    ]),
  ).toEqual([
    "maxmemory 256mb → 300mb on 3 nodes, no interruption",
    "databases 32 on a requires a restart (read only at startup); run `vedette restart a`",
    "databases 64 on 2 nodes requires a restart (read only at startup); run `vedette restart`",
  ]);
});

it("shows a Sentinel setting without the master name", () => {
  const line = (ms: number) => [`sentinel down-after-milliseconds mymaster ${ms}`];
  const change = { name: "sentinel down-after-milliseconds", from: line(5000), to: line(2500) };
  expect(formatConfigChangeResults(createResults(["a"], change))).toEqual([
    "sentinel down-after-milliseconds 5000 → 2500 on a, no interruption",
  ]);
});

it("shows neither the old nor the new value of a secret", () => {
  const change = { name: "requirepass", from: ["requirepass old"], to: ["requirepass new"] };
  expect(formatConfigChangeResults(createResults(["a"], change))).toEqual([
    "requirepass changed on a, no interruption",
  ]);
  expect(formatConfigChangeResults(createResults(["a"], { ...change, to: [] }))).toEqual([
    "requirepass removed on a, no interruption",
  ]);
});

it.each([
  [[], ["user billing on #new"], "changed on a, no interruption"],
  [
    ["user billing on #old"],
    ["user billing on #new"],
    "changed on a, its connections were closed if a password was revoked",
  ],
  [["user billing on #old"], [], "removed on a, its connections were closed"],
])("says what the change of a user from %j to %j does to its clients", (from, to, expected) => {
  const results = createResults(["a"], { name: "user billing", from, to });
  expect(formatConfigChangeResults(results)).toEqual([`user billing ${expected}`]);
});
