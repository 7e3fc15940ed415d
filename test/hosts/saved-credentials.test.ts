import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { getBackupDir } from "../../src/config/topology.ts";
import { generateIdentity, identityToRecipient } from "../support/recovery/age-keys.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import { HAS_HOSTS, runScriptOnHost } from "../support/hosts/test-hosts.ts";

it.runIf(HAS_HOSTS)("gives every host of a replacement the lost cluster's passwords and CA", async () => {
  const cluster = new HostsCluster();
  const identity = await generateIdentity();
  const workerFile = join(cluster.dir, "worker-password");
  writeFileSync(workerFile, "password-of-the-worker\n", { mode: 0o600 });
  const security = {
    users: { worker: { passwordFile: workerFile, rules: "~* +@default" } },
    auth: "acl",
    tls: "on",
  };
  await cluster.create(
    JSON.stringify({ security, backup: { recipients: [await identityToRecipient(identity)] } }),
  );
  const { hosts, topology, firstHost } = cluster;
  onTestFinished(async () => {
    await cluster.destroy();
    await Promise.all(hosts.map((host) => runScriptOnHost(host, `rm -rf ${getBackupDir(topology)}`)));
  });
  const readSecrets = (host: string) =>
    runScriptOnHost(host, `cd ${topology.stateDir} && sha256sum secrets/app* secrets/sentinel tls/ca.*`);
  await cluster.vedette("backup");
  await cluster.vedette("rotate", "password", "--user", "app");
  await cluster.vedette("backup");
  const before = await readSecrets(firstHost);
  // A directory on the workstation takes the place of a bucket.
  const store = join(cluster.dir, "store");
  const file = await runScriptOnHost(
    firstHost,
    `ls -t ${getBackupDir(topology)}/credentials-*.json | head -1`,
  );
  mkdirSync(store);
  writeFileSync(join(store, basename(file)), await runScriptOnHost(firstHost, `cat ${file}`));
  writeFileSync(join(cluster.dir, "identity"), identity);
  const up = ["up", "--yes", "--credentials-from", cluster.name, "--identity", "identity", "--store", store];

  expect((await cluster.run(...up)).err).toContain("selects that cluster itself");
  const original = readFileSync(cluster.file, "utf8");
  cluster.configure(JSON.stringify({ security }));
  expect((await cluster.run("clean", "--yes")).err).toContain("vedette.yaml lacks: backup encryption");
  writeFileSync(cluster.file, original);
  await cluster.vedette("clean", "--yes");
  rmSync(workerFile);
  expect((await cluster.run(...up)).err).toContain("previous password is valid");
  for (const host of hosts) expect(await readSecrets(host)).toBe(before);
  await cluster.vedette(...up);
  const listTransfers = `find ${topology.stateDir} -path '*/transfers/secrets/*'`;
  for (const host of hosts) expect(await runScriptOnHost(host, listTransfers)).toBe("");

  await cluster.vedette("rotate", "--commit", "--force");
  await cluster.waitUntilHealthy();
  await cluster.vedette("rotate", "password");
  expect((await cluster.run(...up)).err).toContain("already has other passwords");
});
