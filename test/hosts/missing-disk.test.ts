import { describe, expect, it, onTestFinished } from "vitest";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import { HAS_HOSTS, HOST_NAMES, runScriptOnHost } from "../support/hosts/test-hosts.ts";

// Renaming the parent of a directory while the units are stopped has the same effect as a boot without its disk.

const TARGET = "vedette@test.target";
const POLL = { timeout: 90_000, interval: 2_000 };

async function createCluster(yaml = ""): Promise<HostsCluster> {
  const cluster = new HostsCluster();
  onTestFinished(() => cluster.destroy(), 180_000);
  await cluster.create(yaml);
  await cluster.waitUntilHealthy();
  await cluster.vedette("connect-master", "--", "SET", "kept", "yes");
  return cluster;
}

const runOnAllHosts = (script: string) =>
  Promise.all(HOST_NAMES.map((host) => runScriptOnHost(host, script)));

describe.runIf(HAS_HOSTS)("a missing disk", { timeout: 600_000 }, () => {
  it("is named by status while its node waits, and the node starts when it is back", async () => {
    const cluster = await createCluster("redis: { dataDir: /srv/disk/redis }");
    const master = await cluster.getMasterHost();
    const host = HOST_NAMES.findLast((each) => each !== master) ?? "";
    const startWithout = `systemctl stop 'vedette*' && mv /srv/disk /srv/away && systemctl start ${TARGET}`;
    await runScriptOnHost(host, startWithout);

    await expect
      .poll(async () => (await cluster.run("status")).out, POLL)
      .toMatch(/\/srv\/disk\/redis\S* is missing or empty/);

    await runScriptOnHost(
      host,
      `systemctl stop 'vedette*' && mv -T /srv/away /srv/disk && systemctl start ${TARGET}`,
    );
    await cluster.waitUntilHealthy();
  });

  it("refuses a new cluster while no host has its state, and keeps the data", async () => {
    const cluster = await createCluster();
    await cluster.vedette("down");
    await runOnAllHosts("systemctl stop 'vedette*' && mv /var/lib/vedette /var/lib/away");
    const { code, err } = await cluster.run("up", "--yes");
    await runOnAllHosts("rm -rf /var/lib/vedette && mv /var/lib/away /var/lib/vedette");
    expect([code, err]).toEqual([1, expect.stringContaining("/var/lib/vedette/test is missing")]);

    await cluster.vedette("up", "--yes");
    expect(await cluster.vedette("connect-master", "--", "GET", "kept")).toBe("yes");

    // The configuration is on the missing disk too, so only the backups show that the cluster exists.
    await cluster.vedette("backup");
    await cluster.vedette("down");
    await runOnAllHosts(
      "systemctl stop 'vedette*' && mv /var/lib/vedette /var/lib/away && mv /etc/vedette /etc/away",
    );
    const refusal = await cluster.run("up", "--yes");
    await runOnAllHosts("mv -T /var/lib/away /var/lib/vedette && mv -T /etc/away /etc/vedette");
    expect([refusal.code, refusal.err]).toEqual([1, expect.stringContaining("has backups of test-")]);

    // The advice for disks that are gone.
    await runOnAllHosts("systemctl stop 'vedette*' && rm -rf /var/lib/vedette");
    await cluster.vedette("clean", "--yes");
    await cluster.vedette("up", "--yes");
  });
});
