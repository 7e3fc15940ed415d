import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import { listPasswordSecretKeys } from "../../render/kubernetes/object-helpers.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { readSecrets } from "../control-plane/secrets/cluster-secrets.ts";
import {
  createNextPasswordFiles,
  promoteNextPasswordFiles,
} from "../control-plane/secrets/password-rotation-files.ts";
import { copyMountedPasswordsToStateDir, PasswordSecrets } from "./password-secrets.ts";

type Values = Record<string, string>;

function createTempDir(): string {
  const dir = mkdtempSync(join(tmpdir(), "vedette-secrets-"));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

/** Creates a new cluster's Secrets, in which each user's password is `old-KEY`, and a fake API for them. */
function setUp(auth = "acl", kubernetes = "{}") {
  const dir = createTempDir();
  const config = `name: cache\nruntime: kubernetes\nsecurity: { auth: ${auth} }\nkubernetes: ${kubernetes}`;
  const { topology } = parseTopology(config, join(dir, "vedette.yaml"), "vedette.yaml");
  const users: Values = Object.fromEntries(
    listPasswordSecretKeys(topology).map((key) => [key, `old-${key}`]),
  );
  const active: Values = {};
  const application: Values = {};
  const json = async (path: string, { body }: { body?: object }) => {
    const values =
      { "secrets/cache-users": users, "secrets/cache-app-credentials": application }[path] ?? active;
    for (const [key, value] of Object.entries((body as { data: object } | undefined)?.data ?? {})) {
      if (value === null) delete values[key];
      else values[key] = atob(value as string);
    }
    return { data: Object.fromEntries(Object.entries(values).map(([key, value]) => [key, btoa(value)])) };
  };
  const startPod = () => {
    const mountDir = createTempDir();
    for (const [key, value] of Object.entries({ ...users, ...active }))
      writeFileSync(join(mountDir, key), value);
    copyMountedPasswordsToStateDir(topology, mountDir);
    return readSecrets(topology).passwords;
  };
  const recordRotation = () => {
    mkdirSync(topology.stateDir, { recursive: true });
    writeFileSync(getStatePaths(topology).rotation, "{}");
  };
  const secrets = new PasswordSecrets(topology, { json }, { read: async () => null, write: async () => {} });
  return { topology, users, active, application, secrets, startPod, recordRotation };
}

async function setUpRunningCluster(auth?: string) {
  const cluster = setUp(auth);
  cluster.startPod();
  await cluster.secrets.publishActive();
  return cluster;
}

describe("a starting pod", () => {
  it.each([
    ["", "the key app is missing or empty"],
    ["a b", "the key app is invalid: the password contains spaces"],
  ])("of a new cluster names the Secret and the key if the password is %j", (value, problem) => {
    const { users, startPod } = setUp();
    users["app"] = value;
    expect(startPod).toThrow(`reading the Secret cache-users: ${problem}`);
  });

  it("uses the active passwords after the password Secret has changed", async () => {
    const { users, startPod } = await setUpRunningCluster();
    users["operator"] = "new";
    delete users["app"];
    expect(startPod()).toMatchObject({ operator: "old-operator", application: "old-app" });
  });
});

describe("findChanges", () => {
  it("lists new passwords and unusable keys, and ignores a trailing newline", async () => {
    const { users, secrets } = await setUpRunningCluster();
    users["backup"] += "\n";
    expect(await secrets.findChanges()).toBeNull();
    Object.assign(users, { app: "new", sentinel: "" });
    expect(await secrets.findChanges()).toEqual({
      secret: "cache-users",
      users: ["application"],
      problems: ["the key sentinel is missing or empty"],
    });
  });

  it("reports the shared password as the application's", async () => {
    const { users, secrets } = await setUpRunningCluster("password");
    users["password"] = "new";
    expect((await secrets.findChanges())?.users).toEqual(["application"]);
  });
});

describe("the applications' Secret", () => {
  it("has only the application's password, and only once the nodes accept it", async () => {
    const { users, application, secrets, recordRotation } = await setUpRunningCluster();
    users["app"] = "new";
    await secrets.copyToNext(["application"]);
    recordRotation();
    await secrets.publishApplication();
    expect(application).toEqual({ username: "app", password: "old-app" });
    await secrets.publishNext(["application"]);
    expect(application).toEqual({ username: "app", password: "new" });
    // The files still have the old password at this point.
    delete application["password"];
    await secrets.publishApplication();
    expect(application["password"]).toBe("new");
  });

  it("does not get a shared password, which grants full access", async () => {
    const { topology, application, secrets } = await setUpRunningCluster("password");
    await secrets.publishApplication();
    createNextPasswordFiles(topology, ["application"], null);
    await secrets.publishNext(["application"]);
    expect(application).toEqual({});
  });
});

describe("a rotation", () => {
  it("writes the new password to both Secrets, and keeps the previous one active until the end", async () => {
    const { topology, users, active, secrets, recordRotation } = await setUpRunningCluster();
    createNextPasswordFiles(topology, ["application"], null);
    recordRotation();
    const next = readSecrets(topology).alternatePasswords.application;
    await secrets.publishNext(["application"]);
    await secrets.publishActive();
    expect(users["app"]).toBe(next);
    expect(active).toMatchObject({ "active-app": next, "active-application.previous": "old-app" });
    expect(await secrets.findChanges()).toBeNull();
    await secrets.deletePrevious(["application"]);
    expect(Object.keys(active)).not.toContain("active-application.previous");
  });

  it("restores a lost next password from the Secret, and keeps one that exists", async () => {
    const { topology, users, secrets, recordRotation } = await setUpRunningCluster();
    users["operator"] = "second";
    await secrets.copyToNext(["operator"]);
    recordRotation();
    Object.assign(users, { operator: "third", app: "new" });
    await secrets.restoreNext(["application", "operator", "backup"]);
    expect(readSecrets(topology).alternatePasswords).toEqual({ application: "new", operator: "second" });
  });

  it("keeps and reports a password that is put into the Secret in the meantime", async () => {
    const { topology, users, active, secrets, recordRotation } = await setUpRunningCluster();
    users["operator"] = "second";
    await secrets.copyToNext(["operator"]);
    recordRotation();
    users["operator"] = "third";
    await secrets.publishNext(["operator"]);
    promoteNextPasswordFiles(topology, ["operator"]);
    expect([users["operator"], active["active-operator"]]).toEqual(["third", "second"]);
    expect((await secrets.findChanges())?.users).toEqual(["operator"]);
  });
});

it("repairs the active passwords if another tool has changed them", async () => {
  const { active, secrets } = await setUpRunningCluster();
  const before = { ...active };
  Object.assign(active, { "active-app": "wrong", "active-other": "unknown" });
  await secrets.publishActive();
  expect(active).toEqual(before);
});

it("reads and rotates a password under a renamed key", async () => {
  const { topology, users, active, secrets, startPod, recordRotation } = setUp(
    "acl",
    "{ usersSecret: cache-users, usersSecretKeys: { app: shop } }",
  );
  users["shop"] = "renamed";
  expect(startPod()?.application).toBe("renamed");
  expect(await secrets.findChanges()).toBeNull();
  createNextPasswordFiles(topology, ["application"], null);
  recordRotation();
  const next = readSecrets(topology).alternatePasswords.application;
  await secrets.publishNext(["application"]);
  expect([users["shop"], active["active-app"], users["app"]]).toEqual([next, next, "old-app"]);
});
