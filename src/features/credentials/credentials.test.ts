import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { generateIdentity, identityToRecipient } from "../../../test/support/recovery/age-keys.ts";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createFakeRuntime } from "../../../test/support/fakes/fake-runtime.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import { describeError } from "../../base/errors.ts";
import { DAY_MS } from "../../base/units.ts";
import { createCertificateAuthority } from "../../certificates/certificate-authority.ts";
import { parseTopology } from "../../config/load-topology.ts";
import type { Topology } from "../../config/topology.ts";
import { createContext } from "../../engine/context.ts";
import { NO_SECRETS, type Secrets } from "../../runtimes/interface/credentials.ts";
import { CREDENTIALS_FAILURE_RECORD } from "../../state/state-records.ts";
import { DirectoryBackupStore } from "../../data/store/directory-store.ts";
import {
  encryptPart,
  validateCredentials,
  type ClusterCredentials,
} from "../../data/catalog/credentials-format.ts";
import { CredentialsSaver } from "./credentials-task.ts";
import { loadSavedCredentials } from "./load-credentials.ts";
import { planCredentials } from "./plan-credentials.ts";
import {
  ENCRYPTED_CA_KEYS,
  readCurrentCredentials,
  saveCredentialsWithBackup,
} from "../../data/catalog/save-credentials.ts";

const IDENTITY = await generateIdentity();
const RECIPIENT = await identityToRecipient(IDENTITY);
const createCa = (notAfter = Date.now() + DAY_MS) =>
  createCertificateAuthority({ name: "shop CA", notBefore: Date.now() - DAY_MS, notAfter });
const CA = await createCa();
const SAVED: ClusterCredentials = {
  passwords: { users: { password: "hunter2" }, additionalUsers: [], previous: null },
  ca: CA,
};

function toSecrets(password: string): Secrets {
  const [operator, application, replication, sentinel, exporter, backup] = Array(6).fill(password);
  return { ...NO_SECRETS, passwords: { operator, application, replication, sentinel, exporter, backup } };
}

function setUp() {
  const dir = mkdtempSync(join(tmpdir(), "vedette-credentials-"));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  const store = new DirectoryBackupStore(join(dir, "store"));
  mkdirSync(store.location);
  const parse = (yaml: string): Topology => {
    const text = `name: shop\nbackup: { dir: ${store.location}, recipients: [${RECIPIENT}] }\n${yaml}`;
    return parseTopology(text, join(dir, "vedette.yaml"), "vedette.yaml").topology;
  };
  const openCluster = (id: string, password: string, topology = parse("security: { auth: password }")) => {
    const origin = { id, host: "db-1", directory: "/srv/shop", hasOwnHistory: true };
    const stateDirectory = { getOrigin: async () => origin };
    const runtime = createFakeRuntime({ store: createMemoryStore(), stateDirectory });
    return createContext(topology, runtime, toSecrets(password));
  };
  const load = async (name: string) =>
    (await loadSavedCredentials(store, name, [IDENTITY], Date.now())).credentials.passwords.users["password"];
  return { dir, store, parse, openCluster, load };
}

it("saves when the store is first used, after a change, and when the file is lost or altered", async () => {
  const { store, openCluster, load } = setUp();
  const ctx = openCluster("aaaaaaaa-1", "first");
  const task = new CredentialsSaver(ctx);
  const { snapshot } = buildDefaultCluster();
  const backupInventory = {
    location: store.location,
    originId: "",
    ids: [],
    deleting: [],
    missingNewest: null,
  };
  const runAt = (seconds: number) => task.run({ ...snapshot, backupInventory, observedAt: seconds * 1000 });
  const file = join(store.location, "credentials-aaaaaaaa-1.json");
  await task.run(snapshot);
  expect(readdirSync(store.location)).toEqual([]);
  await runAt(0);
  const text = readFileSync(file, "utf8");
  await runAt(30);
  expect(readFileSync(file, "utf8")).toBe(text);
  Object.assign(ctx.secrets, toSecrets("second"));
  await runAt(31);
  expect(await load("shop")).toBe("second");
  rmSync(file);
  await runAt(61);
  expect(await load("shop")).toBe("second");
  writeFileSync(file, "x".repeat(300_000));
  await runAt(91);
  expect(await load("shop")).toBe("second");

  rmSync(store.location, { recursive: true });
  await expect(runAt(121)).rejects.toThrow("writing");
  expect(await ctx.runtime.store.read(CREDENTIALS_FAILURE_RECORD)).toMatchObject({
    location: store.location,
  });
  mkdirSync(store.location);
  await runAt(151);
  expect(await load("shop")).toBe("second");
  expect(await ctx.runtime.store.read(CREDENTIALS_FAILURE_RECORD)).toBeNull();
});

it("accepts a plain name only if all clusters with that name have the same credentials", async () => {
  const { store, openCluster, load } = setUp();
  await expect(load("shop")).rejects.toThrow("has none for that cluster");
  await saveCredentialsWithBackup(openCluster("aaaaaaaa-1", "lost"), store);
  await saveCredentialsWithBackup(openCluster("bbbbbbbb-1", "lost"), store);
  expect(await load("shop")).toBe("lost");
  await saveCredentialsWithBackup(openCluster("cccccccc-1", "staging"), store);
  await expect(load("shop")).rejects.toThrow("3 clusters");
  // The damaged file may be the one that the operator means.
  for (const id of ["aaaaaaaa", "bbbbbbbb"])
    writeFileSync(join(store.location, `credentials-${id}-1.json`), "{");
  await expect(load("shop")).rejects.toThrow("cannot read credentials-");
  expect(await load("shop-cccccccc")).toBe("staging");
});

it("refuses a wrong key, and a file whose encrypted content was altered", async () => {
  const { store, openCluster, load } = setUp();
  await saveCredentialsWithBackup(openCluster("a", "lost"), store);
  await expect(
    loadSavedCredentials(store, "shop", [await generateIdentity()], Date.now()),
  ).rejects.toMatchObject({
    message: expect.stringContaining("wrong key"),
    next: expect.stringContaining("last backup.recipients"),
  });
  const file = JSON.parse((await store.read("credentials-a.json")) ?? "");
  const passwords = Buffer.from(file.passwords, "base64").subarray(0, -1).toString("base64");
  await store.replace("credentials-a.json", JSON.stringify({ ...file, passwords }));
  await expect(load("shop")).rejects.toThrow("corrupted");
});

it("refuses forged passwords and CAs without quoting them", async () => {
  const withPassword = (password: string) => ({
    ...SAVED,
    passwords: { ...SAVED.passwords, users: { password } },
  });
  const check = (content: unknown) => {
    try {
      return validateCredentials(content, "reading", Date.now());
    } catch (error) {
      return describeError(error);
    }
  };
  expect(check(SAVED)).toEqual(SAVED);
  expect(check(withPassword("hunter2\nuser default on nopass"))).toMatch(
    /^reading: a password is empty, or has [a-zS ]+$/,
  );
  expect(check({ ...SAVED, ca: { ...CA, cert: "text" } })).toContain("CA certificate is invalid");
  expect(check({ ...SAVED, ca: { ...CA, key: (await createCa()).key } })).toContain("does not match");
  expect(check({ ...SAVED, ca: await createCa(Date.now() - 1000) })).toContain("expired");
  expect(check({ passwords: [] })).toContain("corrupted");
});

it("refuses another authentication mode, and warns if the saved CA is missing or unused", () => {
  const { parse } = setUp();
  const plan = (security: string, saved = SAVED) => planCredentials(parse(`security: ${security}`), saved);
  expect(plan("{ auth: password, tls: on }")).toMatchObject({ ca: CA, warnings: [] });
  expect(() => plan("on")).toThrow("no password for the user");
  expect(plan("{ auth: password }")).toMatchObject({
    ca: null,
    warnings: [expect.stringContaining("TLS is off")],
  });
  expect(plan("{ auth: password, tls: on }", { ...SAVED, ca: null }).warnings).toEqual([
    expect.stringContaining("no CA was saved"),
  ]);
});

it("saves the CA that `up` has encrypted for a pod, unless the recipients have changed", async () => {
  const { dir, store, parse, openCluster } = setUp();
  const base = parse("security: { auth: password, tls: on }");
  const providedFiles = { ca: join(dir, "ca.crt"), cert: "", key: "" };
  const tls = {
    clients: "off",
    dir,
    providedFiles,
    secret: { name: "shop-tls", from: "vedette up" },
  } as const;
  const ctx = openCluster("a", "lost", { ...base, security: { ...base.security, tls } });
  writeFileSync(join(dir, ENCRYPTED_CA_KEYS.ca), await encryptPart(CA, [RECIPIENT]));
  writeFileSync(join(dir, ENCRYPTED_CA_KEYS.recipients), "age1other");
  await expect(readCurrentCredentials(ctx)).rejects.toThrow("has not encrypted the CA");
  writeFileSync(join(dir, ENCRYPTED_CA_KEYS.recipients), RECIPIENT);
  await saveCredentialsWithBackup(ctx, store);
  expect((await loadSavedCredentials(store, "shop", [IDENTITY], Date.now())).credentials.ca).toEqual(CA);
});
