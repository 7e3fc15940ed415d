import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { OPEN_SECURITY } from "../../../test/kit/secrets.ts";
import { UsageError } from "../../errors.ts";
import type { Topology } from "../../topology/model.ts";
import type { SecretSource } from "../../topology/security.ts";
import { adoptedFiles, adoptNext, forgetPrevious, makeNext, readAlso } from "./rotation-files.ts";
import { followSecrets, makePasswords, readSecrets } from "./secrets.ts";

let stateDir: string;
beforeEach(() => {
  stateDir = mkdtempSync(join(tmpdir(), "vedette-rotation-"));
});

function topology(password?: SecretSource): Topology {
  const source = password ?? { from: "generated", path: join(stateDir, "secrets", "app") };
  return {
    ...seedCluster().topology,
    stateDir,
    security: { ...OPEN_SECURITY, auth: "acl", password: source },
  };
}

const underWay = () => writeFileSync(join(stateDir, "rotation.json"), "{}");

it("gives a Secret the passwords alone, and keeps the old one though they come back from there half way", () => {
  const of = topology();
  makePasswords(of);
  const old = readSecrets(of).passwords?.application;
  makeNext(of, ["application"], null);
  underWay();
  const next = readSecrets(of).also.application;
  const secret = adoptedFiles(of, ["application"]);
  expect(secret).toEqual({ app: next, "application.previous": old });
  for (const [name, text] of Object.entries(secret)) writeFileSync(join(stateDir, "secrets", name), text);
  expect(adoptedFiles(of, ["application"])).toEqual({});
  adoptNext(of, ["application"]);
  expect(readSecrets(of)).toMatchObject({ passwords: { application: next }, also: { application: old } });
});

it("goes from the old passwords over both to the new ones, and may stop and go on anywhere", () => {
  const of = topology();
  makePasswords(of);
  const old = readSecrets(of);
  const users = ["operator", "application"] as const;
  makeNext(of, users, null);
  expect(readSecrets(of)).toEqual(old); // nothing has begun
  underWay();
  const both = readSecrets(of);
  expect(both.passwords).toEqual(old.passwords);
  expect(Object.keys(both.also).toSorted()).toEqual(["application", "operator"]);
  makeNext(of, users, null);
  expect(readSecrets(of)).toEqual(both);
  for (let again = 0; again < 2; again++) {
    adoptNext(of, users);
    const fresh = readSecrets(of);
    expect([fresh.passwords?.operator, fresh.also.operator]).toEqual([
      both.also.operator,
      old.passwords?.operator,
    ]);
    expect(fresh.also.application).toBe(old.passwords?.application);
    expect(fresh.passwords?.backup).toBe(old.passwords?.backup);
  }
  forgetPrevious(of, users);
  expect(readAlso(of)).toEqual({});
});

it("changes all or none: a password that somebody else keeps stops it before anything is written", () => {
  mkdirSync(join(stateDir, "secrets"));
  const of = topology({ from: "command", command: "pass show redis" });
  expect(() => makeNext(of, ["operator", "application"], null)).toThrow(UsageError);
  expect(existsSync(join(stateDir, "secrets", "operator.next"))).toBe(false);
  const readable = join(stateDir, "given");
  writeFileSync(readable, "new\n", { mode: 0o644 });
  expect(() => makeNext(topology(), ["application"], readable)).toThrow(/others than its owner/);
});

it("leaves the user's own file with the new one in it", () => {
  const [own, given] = [join(stateDir, "own"), join(stateDir, "given")];
  writeFileSync(own, "first\n", { mode: 0o600 });
  writeFileSync(given, "second\n", { mode: 0o600 });
  const of = topology({ from: "file", path: own });
  makeNext(of, ["application"], given);
  underWay();
  adoptNext(of, ["application"]);
  expect(readFileSync(own, "utf8")).toBe("second\n");
  expect(readAlso(of)).toEqual({ application: "first" });
});

it("is followed to its end by a process that lives through it, and which no lost file disturbs", () => {
  const of = topology();
  makePasswords(of);
  const followed = followSecrets(of);
  const old = followed.passwords?.operator;
  makeNext(of, ["operator"], null);
  underWay();
  expect(followed.also.operator).toBeTruthy();
  adoptNext(of, ["operator"]);
  forgetPrevious(of, ["operator"]);
  rmSync(join(stateDir, "rotation.json"));
  const fresh = readSecrets(of).passwords?.operator;
  expect(fresh).not.toBe(old);
  expect([followed.passwords?.operator, followed.also]).toEqual([fresh, {}]);
  rmSync(join(stateDir, "secrets", "backup"));
  expect(followed.passwords?.operator).toBe(fresh);
});
