import { expect, it } from "vitest";
import type { RedisCommandInfo } from "../../redis/command-table.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { createWriteScanner } from "./archived-writes.ts";
import { ReplayPlanner, type ScriptCall } from "./replay-planner.ts";
import { createWriteFilter } from "./write-filter.ts";

const describeCommand = (name: string): [string, RedisCommandInfo] => [
  name,
  {
    name,
    flags: ["write"],
    categories: [],
    keySpecs: [{ first: 1, last: 1, step: 1 }],
    subcommands: new Map(),
  },
];

/** Plans `selected` in the selected second and `later` after it. Returns the calls of the script as text. */
function plan(selected: string[], later: string[], maxKeys = 10): string[] {
  const periods = [{ from: 1_000, until: 1_000 }];
  const filter = createWriteFilter({ periods, patterns: ["*"], databases: null, commands: null });
  const refusal = { action: "undoing", next: "" };
  const planner = new ReplayPlanner({
    filter,
    earlierUndos: new Map(),
    replacedUndos: new Set(),
    databaseCount: 16,
    isCopy: false,
    refusal,
    maxKeys,
  });
  const calls: ScriptCall[] = [];
  const sink = { call: (call: ScriptCall) => calls.push(call), run: () => {} };
  const scanner = createWriteScanner(new Map(["set", "future"].map(describeCommand)), (writes) =>
    planner.plan(writes, sink),
  );
  for (const [index, lines] of [selected, later].entries())
    scanner.push(
      Buffer.concat([
        Buffer.from(`#TS:${index + 1}\r\n`),
        ...lines.map((line) => encodeRespCommand(line.split(" "))),
      ]),
    );
  return calls.map((call) => call.join(" "));
}

it("lists the key of a later command or option that it does not know", () => {
  expect(plan(["SET a 1"], ["FUTURE a", "SET a 2 SOMEHOW", "SET a 3"]).slice(1)).toEqual([
    "write 2000 future 0 a unknown future a",
    "write 2000 set 0 a unknown set a 2 SOMEHOW",
    "write 2000 set 0 a replace",
  ]);
});

it("refuses a selection with more keys than the limit while it reads the archive", () => {
  expect(() => plan(["SET a 1", "SET b 1", "SET a 2"], [], 2)).not.toThrow();
  expect(() => plan(["SET a 1", "SET b 1", "SET c 1"], [], 2)).toThrow(
    /more than 2 keys.*nothing was changed/,
  );
});
