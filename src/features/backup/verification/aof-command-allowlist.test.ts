import { expect, it } from "vitest";
import { createCommandTable } from "../../../../test/support/command-table.ts";
import { parseRedisConf } from "../../../config/conf-parser.ts";
import { restrictToAofCommands } from "./aof-command-allowlist.ts";

it("disables every command that is not a read, a write, part of an AOF, or needed by the caller", () => {
  const settings = restrictToAofCommands([], createCommandTable(), ["INFO"]);
  expect(settings.map(({ args }) => args)).toEqual(
    ["pfdebug", "migrate", "eval", "eval_ro", "acl"].map((command) => [command, ""]),
  );
});

it("disables a command under its configured name too, and keeps the names of writes", () => {
  const configured = parseRedisConf("rename-command EVAL run\nrename-command SET put");
  const settings = restrictToAofCommands(configured, createCommandTable(), []);
  expect(settings.filter(({ args }) => args[1] !== "").map(({ args }) => args)).toEqual([["SET", "put"]]);
});
