import { expect, it } from "vitest";
import { formatPasswordHashRule } from "./auth-config.ts";
import { findVedetteCredentials } from "./access-settings.ts";

it("derives the credentials from the node's own configuration, regardless of the topology", () => {
  expect(findVedetteCredentials("port 6379\n", ["x"])).toEqual({ username: null, password: null });
  expect(findVedetteCredentials('requirepass "shared"\nuser default on #ab ~* &* +@all\n', ["x"])).toEqual({
    username: null,
    password: "shared",
  });
  const users = `user default off\nuser operator on sanitize-payload ${formatPasswordHashRule("old")} ~* &* +@all\n`;
  expect(findVedetteCredentials(users, ["new", "old"])).toEqual({ username: "operator", password: "old" });
  expect(findVedetteCredentials(users, ["new"])).toEqual({ username: "operator", password: null });
});
