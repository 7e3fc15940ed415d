import { expect, it, onTestFinished } from "vitest";
import { measureWritesOnHosts } from "../support/host-writers.ts";
import { HostsCluster } from "../support/hosts-cluster.ts";
import { PreviousBuild } from "../support/previous-build.ts";
import { restoreHosts, runScriptOnHost } from "../support/test-hosts.ts";

it("takes over running hosts from the previous build without restarting a server", async ({ annotate }) => {
  const build = new PreviousBuild();
  onTestFinished(() => build.remove());
  await build.install();
  const cluster = new HostsCluster();
  cluster.configure();
  await restoreHosts();
  await cluster.run("clean", "--yes"); // fails if there is no cluster
  onTestFinished(() => cluster.destroy());
  await build.vedette(cluster.dir, "up", "--yes");
  const listPids = async (program: string) => {
    const lines = await Promise.all(cluster.hosts.map((host) => runScriptOnHost(host, `pidof ${program}`)));
    return lines.flatMap((line, index) => line.split(" ").map((pid) => `${cluster.hosts[index]}:${pid}`));
  };
  const readLaunchers = () =>
    Promise.all(
      cluster.hosts.map((host) => runScriptOnHost(host, `cat /usr/local/bin/vedette-${cluster.name}`)),
    );
  const [serverPids, launchers] = [await listPids("redis-server"), await readLaunchers()];

  build.replaceWithCurrentBuild();
  const upgrade = await measureWritesOnHosts(cluster, async (writers) => {
    await build.vedette(cluster.dir, "up", "--yes");
    expect(new Set(writers.writes.map(({ master }) => master)).size).toBe(1);
  });
  await annotate(`longest write gap: ${upgrade.longestGapMs} ms`);
  expect(upgrade.lost).toEqual([]);
  expect(await listPids("redis-server")).toEqual(serverPids);
  for (const launcher of await readLaunchers()) expect(launchers).not.toContain(launcher);

  // The new start script must accept the records that the old one has left.
  const restart = await measureWritesOnHosts(cluster, () => cluster.vedette("restart", "--yes"));
  await annotate(`longest write gap of a restart, which includes a switchover: ${restart.longestGapMs} ms`);
  expect(restart.lost).toEqual([]);
});
