import { expect, it } from "vitest";
import { STANDBY_COMMANDS } from "./standby-commands.ts";
import { COMMANDS } from "./commands.ts";

it("allows only commands that exist on a standby", () => {
  const names = COMMANDS.map(({ usage }) => usage.replace(/ [<[].*/, ""));
  expect(STANDBY_COMMANDS.filter((name) => !names.includes(name))).toEqual([]);
});
