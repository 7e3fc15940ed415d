import { readFileSync } from "node:fs";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import { CAN_INJECT_FAULTS, controlHost, HOST_NAMES, runScriptOnHost } from "../support/hosts/test-hosts.ts";

/** Returns the arguments of each command in the runbook's code blocks, for a surviving host. */
function readRunbookCommands(survivor: string): string[][] {
  const runbook = readFileSync("docs/runbooks/replace-a-host.md", "utf8");
  const section = runbook.split("### Two of three hosts are lost")[1]?.split("\n#")[0] ?? "";
  return [...section.matchAll(/^ +vedette (.*)$/gm)].map(([, args = ""]) =>
    args.replace("db1", survivor).split(" "),
  );
}

describe.runIf(CAN_INJECT_FAULTS)("the runbook for two of three hosts that are lost for good", () => {
  let cluster: HostsCluster;
  beforeEach(() => (cluster = new HostsCluster()).create("profile: store"));
  afterEach(() => cluster.destroy());

  it.each(["a replica", "the master"])("keeps the data and the passwords if %s survives", async (role) => {
    await cluster.vedette("connect-master", "--", "SET", "key", "kept");
    const masterHost = await cluster.getMasterHost();
    const survivor = HOST_NAMES.findLast((host) => (host === masterHost) === (role === "the master"))!;
    const lost = HOST_NAMES.filter((host) => host !== survivor);
    await expect
      .poll(() => cluster.vedette("connect", cluster.getNode(survivor), "--", "GET", "key"), {
        timeout: 30_000,
      })
      .toBe("kept");
    const readPassword = (host: string) =>
      runScriptOnHost(host, `cat ${cluster.topology.stateDir}/secrets/app`);
    const password = await readPassword(survivor);
    await Promise.all(lost.map((host) => controlHost("stop", host)));

    const [backup = [], up = [], ...others] = readRunbookCommands(survivor);
    expect([backup, others]).toEqual([["backup"], []]);
    await cluster.vedette(...backup);
    for (const host of lost) await controlHost("wipe", host);
    // A rebuilt Sentinel knows no replica. If it is asked, `up` succeeds only if the survivor's wins an election.
    const { code, err } = await cluster.run(...up, "--yes");
    expect(code, err).toBe(0);
    expect(err).not.toContain("NOGOODSLAVE");

    await cluster.waitUntilHealthy();
    expect(await cluster.getMasterHost()).toBe(survivor);
    for (const host of HOST_NAMES) {
      expect(await cluster.vedetteOn(host, "connect", cluster.getNode(host), "--", "GET", "key")).toBe(
        "kept",
      );
      expect(await readPassword(host)).toBe(password);
    }
    await cluster.vedette("backup");
  });
});
