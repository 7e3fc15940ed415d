import { expect, it } from "vitest";
import { parseAclList, planPostAdoptionAclReset } from "./revoke-access.ts";

const SAVED = parseAclList(["user own on #1 ~* +get", "user deleted on #2 +get"]);

it("removes new users, restores changed users, and does not recreate deleted users", () => {
  const current = parseAclList([
    "user operator on #3 +@all",
    "user own on #1 #4 ~* +get",
    "user thief on nopass +@all",
  ]);
  expect(planPostAdoptionAclReset(current, ["operator"], SAVED)).toEqual({
    remove: ["thief"],
    restore: [["own", "on", "#1", "~*", "+get"]],
  });
});

it("ignores a user that differs only in flags that the server adds", () => {
  const current = parseAclList(["user own on sanitize-payload #1 ~* alldbs +get"]);
  expect(planPostAdoptionAclReset(current, [], SAVED)).toEqual({ remove: [], restore: [] });
});
