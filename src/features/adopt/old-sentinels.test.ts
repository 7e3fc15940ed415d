import { expect, it } from "vitest";
import { RedisError } from "../../redis/redis-error.ts";
import { adviseOnSentinelFailure } from "./old-sentinels.ts";

it.each([
  [null, "ACL SETUSER default >PASSWORD and"],
  ["default", "ACL SETUSER default >PASSWORD and"],
  ["admin", "ACL SETUSER admin on >PASSWORD +@all and"],
])("names the command that adds the login if a Sentinel rejects the user %s", (username, command) => {
  const error = new RedisError("auth", "AUTH 10.0.0.6:26379", "WRONGPASS invalid username-password pair");
  expect(adviseOnSentinelFailure(error, username)).toContain(command);
});

it("suggests no password change if a Sentinel is unreachable", () => {
  const error = new RedisError("refused", "AUTH 10.0.0.6:26379", "connection refused");
  expect(adviseOnSentinelFailure(error, null)).not.toMatch(/password/i);
});
