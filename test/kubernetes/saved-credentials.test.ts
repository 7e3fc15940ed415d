import { mkdirSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { generateIdentity, identityToRecipient } from "../support/recovery/age-keys.ts";
import { KubernetesCluster, retryUntilResolved } from "../support/kubernetes/kubernetes-cluster.ts";

it("gives a replacement in another namespace the lost cluster's passwords and CA", async () => {
  const cluster = new KubernetesCluster();
  onTestFinished(() => cluster.destroy());
  const [identityFile, store] = [join(cluster.dir, "identity"), join(cluster.dir, "store")];
  const identity = await generateIdentity();
  writeFileSync(identityFile, identity);
  const backup = `{ recipients: [${await identityToRecipient(identity)}], pointInTime: true }`;
  const yaml = `redis: { replicas: 1 }\nsecurity: { auth: acl, tls: on }\nbackup: ${backup}\n`;
  const readSecrets = () =>
    Promise.all([
      cluster.getField("secret/cache-users", ".data"),
      cluster.getField("secret/cache-tls", ".data.ca\\.crt"),
    ]);
  const runInPod = (...args: string[]) => cluster.kubectl("exec", "cache-supervisor-0", "--", ...args);
  await cluster.create(yaml);
  await cluster.vedette("up", "--yes");
  await cluster.vedette("connect-master", "--", "SET", "order", "1");
  await cluster.vedette("backup");
  const [{ target }] = JSON.parse(await cluster.vedette("backup", "list", "--json")).backups;
  await retryUntilResolved(async () => {
    const test = await cluster.vedette("test-restore", "--identity", identityFile, "--json");
    expect(JSON.parse(test)).toMatchObject({ result: "passed", source: "archive", keys: { db0: 1 } });
  }, 60_000);
  // A directory on the workstation takes the place of a bucket.
  const file = await runInPod("find", target, "-name", "credentials-*.json");
  mkdirSync(store);
  writeFileSync(join(store, basename(file)), await runInPod("cat", file));
  const before = await readSecrets();

  await cluster.reset();
  await cluster.create(yaml);
  await cluster.vedette(
    "up",
    "--yes",
    "--credentials-from",
    "cache",
    "--identity",
    identityFile,
    "--store",
    store,
  );
  expect(await readSecrets()).toEqual(before);
  await cluster.waitUntilHealthy();
});
