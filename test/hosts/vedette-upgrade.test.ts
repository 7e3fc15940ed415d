import { expect, it, onTestFinished } from "vitest";
import { STATE_FORMAT_VERSION } from "../../src/state/state-format.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import { PreviousBuild } from "../support/servers/previous-build.ts";
import { restoreHosts, runScriptOnHost } from "../support/hosts/test-hosts.ts";
import { expectUpgradeWithoutOutage, UPGRADE_YAML } from "../support/servers/upgrade-trial.ts";
import { readHostsAccess } from "../workload/read-access.ts";

it("takes over running hosts from the last release without an outage, although one host is late", async () => {
  const build = new PreviousBuild();
  onTestFinished(() => build.remove());
  await build.install();
  const cluster = new HostsCluster();
  cluster.configure(UPGRADE_YAML);
  await restoreHosts();
  await cluster.run("clean", "--yes"); // fails if there is no cluster
  onTestFinished(() => cluster.destroy());
  const previous = (...args: string[]) => build.vedette(cluster.dir, ...args);
  await previous("up", "--yes");
  const lateHost = cluster.hosts[2]!;
  const readFormat = async (host: string) => {
    const marker = await runScriptOnHost(host, `cat ${cluster.topology.stateDir}/cluster.json`);
    return (JSON.parse(marker) as { schema: number }).schema;
  };
  const readVersions = () =>
    Promise.all(cluster.hosts.map(async (host) => (await cluster.vedetteOn(host, "--version")).trim()));
  const vedette = (...args: string[]) => cluster.vedette(...args);

  await expectUpgradeWithoutOutage(await readHostsAccess(cluster), vedette, async () => {
    const [oldFormat, [oldVersion]] = [await readFormat(lateHost), await readVersions()];
    const version = (await vedette("--version")).trim();
    await vedette("up", "--yes", "--exclude-host", lateHost);
    expect(await readVersions()).toEqual([version, version, oldVersion]);

    if (oldFormat < STATE_FORMAT_VERSION) {
      const refusal = await cluster.runOn(lateHost, "switchover", "--yes");
      expect(refusal.err).toContain("has an earlier Vedette");
      await expect(previous("up", "--yes")).rejects.toThrow(
        /refusing a downgrade|a later version of Vedette/,
      );
      expect(await readVersions()).toEqual([version, version, oldVersion]);
    }

    await vedette("up", "--yes");
    expect(await readVersions()).toEqual([version, version, version]);
    for (const host of cluster.hosts) expect(await readFormat(host)).toBe(STATE_FORMAT_VERSION);
  });
  await cluster.waitUntilHealthy();
}, 1_200_000);
