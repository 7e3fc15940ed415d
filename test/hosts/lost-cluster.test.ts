import { expect, it, onTestFinished } from "vitest";
import { getBackupDir } from "../../src/config/topology.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import { ARCHIVE_SETTINGS, prepareLostCluster, recoverAfterStart } from "../support/recovery/lost-cluster.ts";
import { HAS_HOSTS, runScriptOnHost } from "../support/hosts/test-hosts.ts";

it.runIf(HAS_HOSTS)("restores a lost cluster's archive into a new cluster", async () => {
  const cluster = new HostsCluster();
  const run = (...args: string[]) => cluster.vedette(...args);
  const yaml = JSON.stringify({ backup: ARCHIVE_SETTINGS });
  await cluster.create(yaml);
  onTestFinished(async () => {
    const { hosts, topology } = cluster;
    await cluster.destroy();
    await Promise.all(hosts.map((host) => runScriptOnHost(host, `rm -rf ${getBackupDir(topology)}`)));
  });
  await prepareLostCluster(run);
  // This deletes the cluster but not its backups, which take the place of a bucket.
  await cluster.create(yaml);
  expect(await run("connect-master", "--", "DBSIZE")).toBe("0");
  await recoverAfterStart(run);
});
