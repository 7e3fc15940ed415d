import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { getHostUnitName } from "../../src/config/settings/host-settings.ts";
import { resolvePackageFile } from "../../src/runtimes/control-plane/package-files.ts";
import { probeListen } from "../../src/runtimes/control-plane/processes/port-probes.ts";
import { expectConsolePagesToWork } from "../support/pages/console-tour.ts";
import { getWriterTarget, HostWriters } from "../support/hosts/host-writers.ts";
import { HostsCluster } from "../support/hosts/hosts-cluster.ts";
import { reserveTestPorts } from "../support/live-cluster.ts";
import {
  CAN_INJECT_FAULTS,
  controlHost,
  restoreHosts,
  runOnHost,
  runScriptOnHost,
} from "../support/hosts/test-hosts.ts";

const VIRTUAL_IP = process.env["TEST_HOSTS_VIRTUAL_IP"];
const POLL = { timeout: 120_000, interval: 1_000 };

describe.runIf(CAN_INJECT_FAULTS)("auxiliary services", () => {
  const cluster = new HostsCluster();
  const proxy = VIRTUAL_IP === undefined ? "off" : `{ virtualIp: ${VIRTUAL_IP} }`;

  beforeAll(() => cluster.create(`monitoring: { prometheus: on }\nproxy: ${proxy}`));
  afterAll(() => cluster.destroy());

  const restoreCluster = () => restoreHosts().then(() => cluster.waitUntilHealthy());

  /** Requests a URL from a host, and returns the status code and the body. */
  async function requestFrom(host: string, url: string, tokenFile = ""): Promise<string> {
    const script = `const [url, file] = process.argv.slice(1);
      const headers = file ? { authorization: "Bearer " + fs.readFileSync(file, "utf8").trim() } : {};
      const target = new URL(url); // the certificate has the host's address
      dns.promises.lookup(target.hostname, 4).then(({ address }) => fetch(Object.assign(target, { hostname: address }), { headers })).then(async (response) => console.log(response.status, await response.text()))`;
    const runNode = `NODE_EXTRA_CA_CERTS=${cluster.topology.stateDir}/tls/ca.crt exec "$(find /opt/vedette -maxdepth 2 -name node | head -n 1)" -e "$@"`;
    return (await runOnHost(host, "sh", "-c", runNode, "sh", script, url, tokenFile)).out;
  }

  it("prints commands that download the password and the CA certificate", async () => {
    const { auth, tls } = JSON.parse(await cluster.vedette("connect-info", "--json")) as Record<
      "auth" | "tls",
      { command: string }
    >;
    const runShell = (command: string) =>
      execFileSync("sh", ["-c", command], { cwd: cluster.dir, encoding: "utf8" });
    const password = await runScriptOnHost(cluster.firstHost, `cat ${cluster.topology.stateDir}/secrets/app`);
    expect(runShell(auth.command).trim()).toBe(password);
    runShell(tls.command);
    expect(readFileSync(join(cluster.dir, "test-ca.crt"), "utf8")).toContain("BEGIN CERTIFICATE");
  });

  it("serves each host's metrics to another host only over TLS with the shared token", async () => {
    const [client = "", server = ""] = cluster.hosts;
    const url = `https://${server}:9120/metrics/${cluster.getNode(server)}`;
    expect(await requestFrom(client, url)).toMatch(/^401 /);
    const tokenFile = `${cluster.topology.stateDir}/secrets/metrics-token`;
    expect(await requestFrom(client, url, tokenFile)).toMatch(/^200 .*^redis_up 1$/ms);
  });

  it("forwards the console until it is interrupted", async () => {
    const port = await reserveTestPorts(1);
    const args = [resolvePackageFile("dist/vedette.js"), "console", "--port", String(port)];
    const child = spawn(process.execPath, args, { cwd: cluster.dir, stdio: "ignore" });
    onTestFinished(() => void child.kill());
    const getStatus = async () => (await fetch(`http://127.0.0.1:${port}/login`)).status;
    await expect.poll(getStatus, POLL).toBe(200);
    child.kill("SIGINT");
    expect(await once(child, "exit")).toEqual([0, null]);
    expect(await probeListen({ host: "127.0.0.1", port })).toBeNull();
    expect(await runScriptOnHost(cluster.firstHost, `ss -Hltn sport = :${port}`)).toBe("");
  });

  it("shows every page of the console in a browser", async () => {
    await cluster.vedette("backup");
    await expectConsolePagesToWork(cluster.dir);
  });

  it("alerts about the loss of the master's host, and not about failing writes", async () => {
    const lost = await cluster.getMasterHost();
    const survivor = cluster.hosts.find((host) => host !== lost) ?? "";
    onTestFinished(restoreCluster);
    await controlHost("stop", lost);
    const listAlerts = async () => (await cluster.runOn(survivor, "alerts")).out;
    await expect.poll(listAlerts, POLL).toContain(`host ${lost} of test is not responding`);
    expect(await listAlerts()).not.toMatch(/RedisWritesFailing|RedisNoMaster/);
    const reply = await requestFrom(
      survivor,
      "http://127.0.0.1:9092/api/v1/query?query=count(vedette_master)",
    );
    expect(reply).toMatch(/"value":\[[\d.]+,"1"\]/);
  });

  describe.runIf(VIRTUAL_IP !== undefined)("the virtual IP", () => {
    async function listHolders(): Promise<string[]> {
      const replies = await Promise.all(
        cluster.hosts.map((host) => runOnHost(host, "ip", "-o", "address", "show", "to", VIRTUAL_IP!)),
      );
      return cluster.hosts.filter((_, index) => replies[index]?.out.includes(VIRTUAL_IP!));
    }

    /** Returns the only host that has the address, after moving the master onto that host or away from it. */
    async function getHolder(shouldRunMaster: boolean): Promise<string> {
      await expect.poll(listHolders, POLL).toHaveLength(1);
      const [holder = ""] = await listHolders();
      if (((await cluster.getMasterHost()) === holder) !== shouldRunMaster)
        await cluster.vedette(
          "switchover",
          "--yes",
          ...(shouldRunMaster ? ["--to", cluster.getNode(holder)] : []),
        );
      return holder;
    }

    /** Expects that clients of the virtual IP write again after a fault on one host, and lose no confirmed write. */
    async function expectWritesToSurvive(host: string, injectFault: () => Promise<unknown>): Promise<void> {
      const target = { ...getWriterTarget(cluster), sentinels: [], proxy: `${VIRTUAL_IP}:6400` };
      const writers = new HostWriters(
        target,
        cluster.hosts.filter((each) => each !== host),
      );
      onTestFinished(() => writers.stop());
      onTestFinished(restoreCluster);
      await writers.waitForWrites();
      await injectFault();
      const faultAt = Date.now();
      await writers.waitForWrites(({ confirmed, at }) => confirmed && at > faultAt);
      await restoreCluster();
      expect((await writers.stopAndVerify(cluster)).confirmedLost).toEqual([]);
    }

    it.each([
      ["a replica", false],
      ["the master", true],
    ])("survives a power cut of its host, which runs %s, and does not move back", async (_, runsMaster) => {
      const holder = await getHolder(runsMaster);
      await expectWritesToSurvive(holder, () => controlHost("stop", holder));
      expect(await listHolders()).toEqual([expect.not.stringMatching(`^${holder}$`)]);
    });

    it("survives a power cut of the master's host, which does not have it", async () => {
      await getHolder(false);
      const host = await cluster.getMasterHost();
      await expectWritesToSurvive(host, () => controlHost("stop", host));
    });

    it("leaves a host whose proxy is stopped", async () => {
      const holder = await getHolder(false);
      const unit = getHostUnitName(cluster.name, "proxy");
      await expectWritesToSurvive(holder, async () => {
        await runScriptOnHost(holder, `systemctl stop ${unit}`);
        await expect.poll(listHolders, POLL).toEqual([expect.not.stringMatching(`^${holder}$`)]);
        await runScriptOnHost(holder, `systemctl start ${unit}`);
      });
    });

    it("is probed by status, which reports an outage while no host has it", async () => {
      const getStatus = (...args: string[]) => cluster.vedette("status", ...args).catch(String);
      const controlKeepalived = (verb: string) =>
        Promise.all(
          cluster.hosts.map((host) =>
            runScriptOnHost(host, `systemctl ${verb} vedette-keepalived@${cluster.name}`),
          ),
        );
      onTestFinished(async () => void (await controlKeepalived("start")));
      await expect.poll(() => getStatus("--json"), POLL).toMatch(/"virtual-ip",[^}]*"ok": ?true/);
      await controlKeepalived("stop");
      await expect.poll(() => getStatus(), POLL).toContain("NO WRITES through the virtual IP");
    });

    it("leaves a host that is cut off", async () => {
      const holder = await getHolder(false);
      await expectWritesToSurvive(holder, async () => {
        await controlHost("cut", holder);
        await expect.poll(listHolders, POLL).toEqual([expect.not.stringMatching(`^${holder}$`)]);
      });
    });
  });
});
