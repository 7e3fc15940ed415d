import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import type { StatusJson } from "../../src/cluster/status/status-json.ts";
import { getHostUnitName } from "../../src/config/settings/host-settings.ts";
import { getHostConfigPath, getHostTargetName } from "../../src/render/systemd/host-layout.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import {
  CAN_INJECT_FAULTS,
  controlHost,
  HAS_HOSTS,
  HOST_NAMES,
  restoreHosts,
  runScriptOnHost,
} from "../support/hosts/test-hosts.ts";
import { unpackArchive } from "../support/unpack-archive.ts";
import { waitFor } from "../support/wait-timeout.ts";

describe.runIf(HAS_HOSTS)("diagnostics and drills", () => {
  const cluster = new HostsCluster();
  const [observer = "", , other = ""] = HOST_NAMES;
  const target = getHostTargetName(cluster.name);

  beforeAll(() => cluster.create());
  beforeEach(() => cluster.waitUntilHealthy());
  afterAll(() => cluster.destroy());

  async function getStatus(host = observer): Promise<StatusJson> {
    return JSON.parse((await cluster.runOn(host, "status", "--json")).out) as StatusJson;
  }

  async function stopUnit(component: string): Promise<void> {
    onTestFinished(async () => void (await runScriptOnHost(other, `systemctl start ${target}`)));
    await runScriptOnHost(other, `systemctl stop ${getHostUnitName(cluster.name, component)}`);
  }

  it("reports another host whose target is disabled", async () => {
    onTestFinished(async () => void (await runScriptOnHost(other, `systemctl enable ${target}`)));
    await runScriptOnHost(other, `systemctl disable ${target}`);
    const { findings } = JSON.parse((await cluster.run("doctor", "--json")).out) as StatusJson;
    expect(findings.filter(({ severity }) => severity !== "info")).toMatchObject([
      { code: "UNITS_DISABLED", message: `${target} is disabled on host ${other}` },
    ]);
  });

  it("shows an operation with the host that runs it", async () => {
    const drill = cluster.runOn(other, "drill", "slow-replica", "--yes");
    const findLine = async () =>
      /^drill slow-replica in progress .*/m.exec((await cluster.runOn(observer, "status")).out)?.[0] ?? null;
    const line = await waitFor("the status to show the drill", findLine, {
      timeoutMs: 60_000,
      intervalMs: 1_000,
      describeState: () => cluster.runOn(observer, "status"),
    });
    const { code, out, err } = await drill;
    expect(code, out + err).toBe(0);
    expect(line).toContain(`on host ${other})`);
  });

  it("advises systemctl start for a unit that was stopped", async () => {
    await stopUnit("sentinel");
    const action = `on host ${other}, run sudo systemctl start ${getHostUnitName(cluster.name, "sentinel")}`;
    expect((await getStatus()).findings).toContainEqual(
      expect.objectContaining({ code: "SENTINEL_DOWN", action }),
    );
  });

  it("distinguishes a stopped agent from a lost host", async () => {
    await stopUnit("agent");
    const { hosts, writes } = await getStatus();
    expect(hosts.map(({ state }) => state)).toEqual(["up", "up", "agent-down"]);
    expect(writes.ok).toBe(true);
  });

  it.runIf(CAN_INJECT_FAULTS)("reports a partition correctly on both sides", async () => {
    onTestFinished(() => restoreHosts());
    await controlHost("cut", other);
    // A busy host may miss the short timeout of `status` once.
    const listStates = async () => (await getStatus()).hosts.map(({ state }) => state);
    await expect.poll(listStates, { timeout: 30_000 }).toEqual(["up", "up", "unreachable"]);
    const inside = await getStatus(other);
    expect(inside.findings.map(({ code }) => code)).toEqual(["HOST_ISOLATED"]);
    expect(inside.writes.ok).toBeNull();
  });

  it("puts every host's files into the support bundle, without the agent key", async () => {
    const archive = join(cluster.dir, "bundle.tar.gz");
    await cluster.vedette("support-bundle", "--out", archive);
    const files = unpackArchive(archive, cluster.dir);
    const key = await runScriptOnHost(other, `cat ${getHostConfigPath(cluster.name, "agent.key")}`);
    for (const host of HOST_NAMES) expect([...files.keys()]).toContain(`hosts/${host}/host.json`);
    expect([...files].filter(([, text]) => text.includes(key)).map(([name]) => name)).toEqual([]);
  });

  it("passes every drill that applies", async () => {
    const report = await cluster.vedette("drill", "all", "--yes", "--json");
    const { scenarios } = JSON.parse(report) as {
      scenarios: { id: string; ok: boolean | null }[];
    };
    expect(scenarios.filter(({ ok }) => ok !== true).map(({ id }) => id)).toEqual([
      "unplugged",
      "disk-full",
      "memory-full",
      "overload",
      "restore",
    ]);
  });
});
