import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { getHostUnitName } from "../../src/config/settings/host-settings.ts";
import { cutPower, partition } from "../support/hosts/host-faults.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import {
  CAN_INJECT_FAULTS,
  HOST_NAMES,
  restoreHosts,
  runScriptOnHost,
  spawnOnHost,
} from "../support/hosts/test-hosts.ts";
import { waitFor } from "../support/wait-timeout.ts";
import { FORMAT_VARIABLE } from "../../src/features/hosts/deployed-build.ts";
import { STATE_FORMAT_VERSION } from "../../src/state/state-format.ts";

// The lease and the cluster state between real agents. src/runtimes/hosts/lease-schedules.test.ts covers the orders of events.

const WAIT = { timeoutMs: 60_000, intervalMs: 500 };

describe.runIf(CAN_INJECT_FAULTS)("coordination between hosts", () => {
  const [a = "", b = "", c = ""] = HOST_NAMES;
  let cluster: HostsCluster;

  beforeAll(() => (cluster = new HostsCluster()).create());
  afterAll(() => cluster.destroy());
  beforeEach(async () => {
    await restoreHosts();
    await cluster.waitUntilHealthy();
  });

  /** Holds the lease on a host until the test finishes. Resolves once it has the lease, with the holder's output. */
  async function holdLease(host: string) {
    const holder = spawnOnHost(host, [
      "env",
      `${FORMAT_VARIABLE}=${STATE_FORMAT_VERSION}`,
      `/usr/local/bin/vedette-${cluster.name}`,
      "hold-lease",
    ]);
    const output = { text: "" };
    for (const stream of [holder.stdout, holder.stderr]) stream.on("data", (chunk) => (output.text += chunk));
    holder.stdin.on("error", () => {});
    const heartbeat = setInterval(() => holder.stdin.write("\n"), 1_000);
    onTestFinished(() => {
      clearInterval(heartbeat);
      holder.stdin.end();
    });
    await waitFor("the lease is held", async () => output.text.includes("locked"), WAIT);
    return output;
  }

  it("refuses an operation whose connections to the other hosts lead back to its own", async () => {
    const { agentPort, hosts } = cluster.topology;
    const resolve = (name: string) => `$(getent ahostsv4 ${name} | awk '{ print $1; exit }')`;
    const [own, ...others] = hosts.map(({ name }) => resolve(name));
    onTestFinished(async () => void (await runScriptOnHost(a, "nft delete table ip relay")));
    await runScriptOnHost(
      a,
      `nft add table ip relay
       nft 'add chain ip relay output { type nat hook output priority -100; }'
       nft "add rule ip relay output ip daddr { ${others.join(", ")} } tcp dport ${agentPort} dnat to ${own}"`,
    );
    const { code, err } = await cluster.runOn(a, "stop", cluster.getNode(a), "--yes");
    expect(code).toBe(1);
    expect(err).toMatch(new RegExp(`host ${b} is unreachable \\(the agent at \\S+ belongs to host "${a}"`));
    expect((await cluster.runOn(b, "health")).code).toBe(0);
  });

  it("keeps the lease while every agent restarts", async () => {
    const output = await holdLease(a);
    const unit = getHostUnitName(cluster.name, "agent");
    await Promise.all(
      HOST_NAMES.map((host) => runScriptOnHost(host, `systemctl kill --signal KILL ${unit}`)),
    );
    await waitFor(
      "the agents reply",
      async () => !(await cluster.runOn(c, "status")).out.includes("AGENT_DOWN"),
      WAIT,
    );
    const { code, err } = await cluster.runOn(c, "resume", "--exclude-host", a);
    expect(code).toBe(1);
    expect(err).toContain(`on host ${a}) is in progress`);
    expect(output.text.trim()).toBe("locked");
  });

  it("stops an operation that loses a host, and updates that host with the next one", async () => {
    const masterHost = await cluster.getMasterHost();
    const [lost = "", other = ""] = HOST_NAMES.filter((host) => host !== masterHost);
    await cluster.vedetteOn(masterHost, "pause", "--for", "30m", "--yes");
    const output = await holdLease(masterHost);
    await partition([lost], async () => {
      await waitFor(
        "the holder stops",
        async () => output.text.includes(`host ${lost} has not confirmed its lock`),
        WAIT,
      );
      await cluster.vedetteOn(other, "resume", "--exclude-host", lost);
    });
    await cutPower([other]);
    const hasPause = async (host: string) =>
      (await runScriptOnHost(host, `ls ${cluster.topology.stateDir}/run`)).includes("pause.json");
    expect(await Promise.all([lost, other].map(hasPause))).toEqual([true, false]);
    await waitFor(
      "status names the outdated host",
      async () => (await cluster.runOn(masterHost, "status")).out.includes("HOST_OUTDATED"),
      WAIT,
    );
    await cluster.vedette("up", "--yes");
    expect(await Promise.all(HOST_NAMES.map(hasPause))).toEqual([false, false, false]);
  });
});
