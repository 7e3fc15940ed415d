import { expect, it } from "vitest";
import { formatPasswordHashRule } from "./auth-config.ts";
import { findOperatorLogin } from "./access-settings.ts";

it("derives the credentials from the node's own configuration, regardless of the topology", () => {
  expect(findOperatorLogin("port 6379\n", ["x"])).toEqual({ username: null, password: null });
  expect(findOperatorLogin('requirepass "shared"\nuser default on #ab ~* &* +@all\n', ["x"])).toEqual({
    username: null,
    password: "shared",
  });
  const users = `user default off\nuser operator on sanitize-payload ${formatPasswordHashRule("old")} ~* &* +@all\n`;
  expect(findOperatorLogin(users, ["new", "old"])).toEqual({ username: "operator", password: "old" });
  expect(findOperatorLogin(users, ["new"])).toEqual({ username: "operator", password: null });
});
