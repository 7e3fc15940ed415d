import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { expect, it, onTestFinished } from "vitest";
import { loadSavedCredentials } from "../../../src/features/credentials/load-credentials.ts";
import { DirectoryBackupStore } from "../../../src/data/store/directory-store.ts";
import { formatPasswordHashRule } from "../../../src/runtimes/shared/node-config/auth-config.ts";
import { generateIdentity, identityToRecipient } from "../../support/recovery/age-keys.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { withBackupLine } from "../../support/recovery/backup-yaml.ts";

const NODES_YAML = `redis: { port: BASE, replicas: 0 }\n${ONE_SENTINEL_YAML}`;
const SECURITY_YAML = `security:
  auth: acl
  tls: on
  clientCertificates: required
  users: { worker: { passwordFile: worker-password, rules: "~* +@default" } }
`;
const WORKER_PASSWORD = "password-of-the-worker";
const SAVE_TIMEOUT = { timeoutMs: 60_000, intervalMs: 250 };

async function createCluster(yaml: string): Promise<LiveCluster> {
  const cluster = await LiveCluster.create(NODES_YAML + yaml, 10, "local", (dir) =>
    writeFileSync(join(dir, "worker-password"), WORKER_PASSWORD, { mode: 0o600 }),
  );
  onTestFinished(() => cluster.destroy());
  return cluster;
}

async function run({ dir }: LiveCluster, ...args: string[]): Promise<string> {
  const { code, out, err } = await runVedetteAsync(dir, ...args);
  expect(code, `${args.join(" ")}\n${out}${err}`).toBe(0);
  return out + err;
}

function readFiles(dir: string): Record<string, string> {
  return Object.fromEntries(readdirSync(dir).map((name) => [name, readFileSync(join(dir, name), "latin1")]));
}

/** Reads a key as an application does: through the Sentinel, with verified host names and a client certificate. */
async function readKey(
  cluster: LiveCluster,
  files: Record<string, string>,
  username: string,
  password: string,
) {
  const tls = { ca: files["ca.crt"], cert: files["client.crt"], key: files["client.key"] };
  const redis = new Redis({
    name: cluster.topology.name,
    sentinels: cluster.topology.sentinel.nodes.map(({ host, port }) => ({ host, port })),
    username,
    password,
    tls,
    sentinelUsername: username,
    sentinelPassword: password,
    sentinelTLS: tls,
    enableTLSForSentinelMode: true,
    sentinelRetryStrategy: () => null,
    retryStrategy: () => null,
  }).on("error", () => {});
  return redis.get("order").finally(() => redis.disconnect());
}

it("lets clients reach a replacement with their old credentials, after a loss during a rotation", async () => {
  const identity = await generateIdentity();
  const lost = await createCluster(
    `${SECURITY_YAML}backup: { recipients: [${await identityToRecipient(identity)}] }\n`,
  );
  const { name, stateDir, backup } = lost.topology;
  await run(lost, "up");
  await run(lost, "connect-master", "--", "SET", "order", "kept");
  const { id } = JSON.parse(await run(lost, "backup", "--json"));
  const oldPassword = readFileSync(join(stateDir, "secrets/app"), "utf8").trim();
  await run(lost, "rotate", "password", "--user", "app");
  const [secrets, tlsFiles] = [readFiles(join(stateDir, "secrets")), readFiles(join(stateDir, "tls"))];
  const newPassword = secrets["app"]?.trim() ?? "";
  const hasNewPassword = async () => {
    const saved = await loadSavedCredentials(
      new DirectoryBackupStore(backup.dir),
      name,
      [identity],
      Date.now(),
    );
    return saved.credentials.passwords.users["app"] === newPassword;
  };
  await waitFor("the supervisor saves the new password", hasNewPassword, SAVE_TIMEOUT);
  expect(await run(lost, "backup", "list")).not.toContain("credentials-");
  await lost.runtime.supervisor.stop(5_000);
  await lost.killAll();

  const replacement = await createCluster(`${SECURITY_YAML}bind: 127.0.0.2\n`);
  const store = join(replacement.dir, "lost-store");
  cpSync(backup.dir, store, { recursive: true });
  const stored = readFiles(store);
  const file = JSON.parse(
    Object.entries(stored).find(([each]) => each.startsWith("credentials-"))?.[1] ?? "",
  );
  const storedText = Object.values(stored).join() + atob(file.passwords) + atob(file.ca);
  for (const text of [...Object.values(secrets), WORKER_PASSWORD]) {
    expect(storedText).not.toContain(text.trim());
    expect(storedText).not.toContain(formatPasswordHashRule(text.trim()).slice(1));
  }
  expect(storedText).not.toContain("PRIVATE KEY");

  writeFileSync(join(replacement.dir, "identity"), identity);
  writeFileSync(join(replacement.dir, "wrong"), await generateIdentity());
  const up = (key: string) => ["up", "--credentials-from", name, "--store", store, "--identity", key];
  // The fixture has generated credentials.
  const generated = readFiles(join(replacement.topology.stateDir, "secrets"));
  expect(await runVedetteAsync(replacement.dir, ...up("identity"))).toMatchObject({
    code: 1,
    err: expect.stringMatching(
      /already has other passwords or another CA.*nothing was changed[^]*vedette clean/,
    ),
  });
  expect(readFiles(join(replacement.topology.stateDir, "secrets"))).toEqual(generated);
  await run(replacement, "clean", "--yes");
  rmSync(join(replacement.dir, "worker-password"));
  expect((await runVedetteAsync(replacement.dir, ...up("wrong"))).err).toContain("no age identity matches");
  expect(await run(replacement, ...up("identity"), "--dry-run")).toContain("would create");
  expect(existsSync(join(replacement.topology.stateDir, "secrets"))).toBe(false);

  expect(await run(replacement, ...up("identity"))).toMatch(
    /using the credentials of live.*\n.*fingerprint of the CA/,
  );
  await run(replacement, "restore", id, "--store", store, "--identity", "identity", "--yes");
  await run(replacement, "restore", "--commit", "--yes");
  expect(await readKey(replacement, tlsFiles, "app", newPassword)).toBe("kept");
  expect(await readKey(replacement, tlsFiles, "app", oldPassword)).toBe("kept");
  expect(await readKey(replacement, tlsFiles, "worker", WORKER_PASSWORD)).toBe("kept");

  await run(replacement, "rotate", "--commit", "--force");
  await run(replacement, ...up("identity"));
  await expect(readKey(replacement, tlsFiles, "app", oldPassword)).rejects.toThrow("WRONGPASS");
  expect(await readKey(replacement, tlsFiles, "app", newPassword)).toBe("kept");
  expect(readFiles(store)).toEqual(stored);
}, 240_000);

it("saves the credentials only with encrypted backups, and reports a failure until they are saved again", async () => {
  const cluster = await createCluster("security: { auth: password }\n");
  const { dir } = cluster.topology.backup;
  const findFile = () => readdirSync(dir).find((name) => name.startsWith("credentials-"));
  await run(cluster, "up");
  await run(cluster, "backup");
  expect(findFile()).toBeUndefined();

  const recipient = await identityToRecipient(await generateIdentity());
  const configFile = join(cluster.dir, "vedette.yaml");
  writeFileSync(
    configFile,
    withBackupLine(readFileSync(configFile, "utf8"), `backup: { recipients: [${recipient}] }`),
  );
  await run(cluster, "up");
  const file = join(
    dir,
    await waitFor("the supervisor saves them", async () => findFile() ?? null, SAVE_TIMEOUT),
  );

  rmSync(file);
  mkdirSync(file); // no write can replace it
  const isReported = async () =>
    (await runVedetteAsync(cluster.dir, "status", "--json")).out.includes("CREDENTIALS_NOT_SAVED");
  await waitFor("the finding", isReported, { ...SAVE_TIMEOUT, intervalMs: 3_000 });
  expect(await run(cluster, "backup")).toContain("the passwords and the CA were not saved");
  rmSync(file, { recursive: true });
  await run(cluster, "backup");
  expect(existsSync(file)).toBe(true);
  expect(await isReported()).toBe(false);
}, 180_000);
