import { expect, it } from "vitest";
import type { RedisConnection } from "../../redis/connection.ts";
import { formatPasswordHashRule } from "../../runtimes/shared/node-config/auth-config.ts";
import { ACL_USERS } from "../../config/acl-users.ts";
import { planExternalAclGrant, buildAclGrantCommands, buildAclRevokeCommands } from "./access-grants.ts";

const hash = (password: string) => formatPasswordHashRule(password).slice(1);
const clusterUsers = ACL_USERS.map((name) => ({
  name: "user",
  args: [name, "on", formatPasswordHashRule(`cluster password of ${name}`), "+@all"],
}));

/** Creates a fake connection to a server whose ACL users have the given passwords. */
function createFakeServer(passwords: Record<string, string>): RedisConnection {
  const call = async (_: string, subcommand: string, user = "") =>
    subcommand === "USERS"
      ? ["default", ...Object.keys(passwords)]
      : ["flags", ["on"], "passwords", [hash(passwords[user] ?? "")], "commands", "+@all"];
  return { call } as unknown as RedisConnection;
}

it("creates all users on a server that has none of them, and deletes them on revocation", async () => {
  const grant = await planExternalAclGrant(createFakeServer({ shop: "x" }), "old", clusterUsers);
  expect(grant).toEqual({ users: [...ACL_USERS], shared: [] });
  expect(buildAclGrantCommands(clusterUsers, grant)[0]).toEqual([
    "ACL",
    "SETUSER",
    "operator",
    "reset",
    "on",
    formatPasswordHashRule("cluster password of operator"),
    "+@all",
  ]);
  expect(buildAclRevokeCommands(clusterUsers, grant)).toEqual([["ACL", "DELUSER", ...ACL_USERS]]);
});

it("adds a temporary second password to the existing users of another Vedette cluster", async () => {
  const existingPasswords = Object.fromEntries(
    ACL_USERS.map((name) => [name, `existing password of ${name}`]),
  );
  const server = createFakeServer({ ...existingPasswords, application: "cluster password of application" });
  const grant = await planExternalAclGrant(server, "old", clusterUsers);
  // A user that already has the same password is not changed.
  expect(grant).toEqual({ users: [], shared: ACL_USERS.filter((name) => name !== "application") });
  expect(buildAclGrantCommands(clusterUsers, grant)).toContainEqual([
    "ACL",
    "SETUSER",
    "backup",
    formatPasswordHashRule("cluster password of backup"),
  ]);
  expect(buildAclRevokeCommands(clusterUsers, grant)).toContainEqual([
    "ACL",
    "SETUSER",
    "backup",
    `!${hash("cluster password of backup")}`,
  ]);
});

it("refuses a server on which an unrelated user has the name of a cluster user", async () => {
  await expect(planExternalAclGrant(createFakeServer({ backup: "x" }), "old", clusterUsers)).rejects.toThrow(
    "old already has an ACL user named backup",
  );
});
