import { describe, expect, it, onTestFinished } from "vitest";
import { HostsCluster, readProvisionedState } from "../support/hosts/hosts-cluster.ts";
import { HAS_HOSTS, HOST_NAMES, runScriptOnHost } from "../support/hosts/test-hosts.ts";

const [FIRST = "", SECOND = "", THIRD = ""] = HOST_NAMES;
const INSTALL = "DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends";
/** The guide's file leaves monitoring at its defaults. */
const GUIDE_YAML = "engine: valkey\nmonitoring: {}";

async function isValkeyOffered(): Promise<boolean> {
  return /Candidate: \d/.test(await runScriptOnHost(FIRST, "LC_ALL=C apt-cache policy valkey-server"));
}

describe.runIf(HAS_HOSTS)("engine: valkey", () => {
  it("changes no host if the distribution offers no Valkey", async ({ skip }) => {
    skip(await isValkeyOffered(), "the distribution offers Valkey");
    const cluster = new HostsCluster("shop");
    cluster.configure(GUIDE_YAML);
    const before = await readProvisionedState();
    const { code, err } = await cluster.run("up");
    expect([code, err]).toEqual([1, expect.stringMatching(/apt offers no Valkey.*\n.*use Debian 13/)]);
    expect(await readProvisionedState()).toEqual(before);
  });

  it("follows the hosts guide with the distribution's Valkey", { timeout: 900_000 }, async ({ skip }) => {
    skip(!(await isValkeyOffered()), "requires TEST_HOSTS_RELEASE=trixie");
    const cluster = new HostsCluster("shop");
    onTestFinished(async () => {
      cluster.configure(GUIDE_YAML);
      await cluster.destroy();
      // The other tests would use an installed Valkey instead of installing Redis.
      for (const host of HOST_NAMES) await runScriptOnHost(host, "dpkg --purge valkey-server valkey-tools");
    }, 180_000);
    // One host already runs the package's own service, and another one has Redis.
    await runScriptOnHost(
      SECOND,
      `systemctl unmask valkey-server; systemctl mask --now redis-server; ${INSTALL} valkey-server && systemctl start valkey-server`,
    );
    await runScriptOnHost(THIRD, `${INSTALL} redis-server`);

    cluster.configure(GUIDE_YAML);
    expect(await cluster.vedette("up", "--dry-run")).toContain("install the package valkey-server");
    await cluster.vedette("up");
    await cluster.waitUntilHealthy();
    for (const host of HOST_NAMES) {
      expect(await cluster.vedette("connect", cluster.getNode(host), "--", "INFO", "server")).toContain(
        "valkey_version:",
      );
      expect(await runScriptOnHost(host, "systemctl show -p LoadState --value valkey-server")).toBe("masked");
    }
    await cluster.vedette("connect-master", "--", "SET", "greeting", "hello");
    expect(await cluster.vedette("status")).toContain("(this host)");
    // The exit code depends on the kernel settings of the test machine.
    expect(JSON.parse((await cluster.run("doctor", "--json")).out)).toHaveProperty("findings");
    await cluster.vedette("backup");
    expect(await cluster.vedette("upgrade", "--yes")).toContain("already run the installed version: Valkey");

    const before = await readProvisionedState();
    cluster.configure("monitoring: {}");
    const { code, err } = await cluster.run("up", "--yes");
    expect([code, err]).toEqual([1, expect.stringContaining("engine cannot change from valkey to redis")]);
    expect(await readProvisionedState()).toEqual(before);

    const file = "/etc/vedette/shop/vedette.yaml";
    await runScriptOnHost(THIRD, `mv ${file} ${file}.kept; touch ${file}`);
    const damaged = await cluster.run("up", "--yes");
    await runScriptOnHost(THIRD, `mv ${file}.kept ${file}`);
    expect([damaged.code, damaged.err]).toEqual([1, expect.stringContaining(`${file} is damaged`)]);

    cluster.configure(GUIDE_YAML);
    await cluster.vedette("switchover", "--yes");
    await cluster.waitUntilHealthy();
    expect(await cluster.vedette("connect-master", "--", "GET", "greeting")).toBe("hello");
  });
});
