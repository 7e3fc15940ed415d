import { readFileSync, writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { bringClusterUp } from "../../src/features/lifecycle/up.ts";
import { NO_CREDENTIALS } from "../../src/redis/access.ts";
import { listAllNodes } from "../../src/config/topology.ts";
import { runVedetteInProcess } from "../support/cli.ts";
import { reserveTestPorts, LiveCluster, ONE_SENTINEL_YAML, NO_AUTH_YAML } from "../support/live-cluster.ts";
import { tryNodeCommand } from "../support/access-probes.ts";
import { itExtended } from "../support/extended-tests.ts";

const NETWORK_ADDRESS = Object.values(networkInterfaces())
  .flat()
  .find((each) => each?.family === "IPv4" && !each.internal)?.address;
const NETWORK_BIND = `bind: ${NETWORK_ADDRESS}\n`;
const ACL = "security: { auth: acl }\n";

/** Starts a small cluster with a supervisor and one key, and destroys it after the test. */
async function startCluster(yaml: string) {
  const small = `redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL_YAML}`;
  const first = await LiveCluster.createAndStart(small + yaml, { supervisor: true });
  const reopen = () => LiveCluster.open(first.dir);
  onTestFinished(() => reopen().destroy());
  await first.writeReplicated("kept", "1");
  const configFile = join(first.dir, "vedette.yaml");
  const editConfig = (from: string, to: string) =>
    writeFileSync(configFile, readFileSync(configFile, "utf8").replace(from, to));
  const changePorts = async () => {
    const base = await reserveTestPorts(10);
    const text = readFileSync(configFile, "utf8");
    writeFileSync(
      configFile,
      text.replaceAll(/port: \d+(\d)\b/g, (_, last) => `port: ${base + Number(last)}`),
    );
  };
  const runCommand = async (exitCode: number, ...args: string[]) => {
    const { code, out, err } = await runVedetteInProcess(first.dir, ...args);
    expect(code, `${args.join(" ")}: ${out}${err}`).toBe(exitCode);
    return exitCode === 2 ? err : out;
  };
  return { first, reopen, edit: editConfig, changePorts, run: runCommand };
}

async function listPids(cluster: LiveCluster) {
  const nodes = await cluster.runtime.nodes.inspect();
  return [...nodes, await cluster.runtime.supervisor.getStatus()].map(({ pid }) => pid);
}

async function expectServing(cluster: LiveCluster): Promise<void> {
  await cluster.waitForConvergence();
  expect(await cluster.call(await cluster.getMaster(), "GET", "kept")).toBe("1");
}

/** Returns the results of the authentication and encryption checks of `doctor --production`. */
async function checkSecurity({ dir }: LiveCluster) {
  const { out } = await runVedetteInProcess(dir, "doctor", "--production", "--json");
  const { items } = JSON.parse(out) as { items: { item: string; result: string }[] };
  return ["authentication", "encryption"].map((name) => items.find(({ item }) => item === name)?.result);
}

describe.skipIf(NETWORK_ADDRESS === undefined)("changing the bind address", () => {
  itExtended(
    "refuses a live change to loopback without authentication, and closes the network ports after a full restart",
    async () => {
      const { first, reopen, edit, changePorts, run } = await startCluster(NETWORK_BIND + ACL);
      const pids = await listPids(first);
      edit(NETWORK_BIND + ACL, NO_AUTH_YAML);
      await changePorts();
      expect(await run(2, "up")).toMatch(
        /cannot be changed while[^]*nothing was changed[^]*restart --all-at-once/,
      );
      expect(await run(0, "status")).toMatch(/CONFIG_NOT_APPLIED[^]*--all-at-once/);
      expect(await listPids(first)).toEqual(pids);
      expect(await tryNodeCommand(first.topology.redis.nodes[0], NO_CREDENTIALS)).toMatch(/NOAUTH/);

      await run(0, "restart", "--all-at-once", "--yes");
      await expectServing(reopen());
      for (const node of listAllNodes(first.topology))
        expect(await tryNodeCommand(node, NO_CREDENTIALS)).toMatch(/ECONNREFUSED|connection refused/);
    },
  );

  itExtended(
    "refuses a live change combined with security: on, and applies both after a full restart",
    async () => {
      const { first, reopen, edit, changePorts, run } = await startCluster(NO_AUTH_YAML);
      const pids = await listPids(first);
      edit(NO_AUTH_YAML, `${NETWORK_BIND}security: on\n`);
      await changePorts();
      expect(await run(2, "up")).toMatch(/nothing was changed[^]*two steps[^]*restart --all-at-once/);
      await run(2, "up", "--commit");
      expect(await listPids(first)).toEqual(pids);
      await first.writeReplicated("after", "1");

      await run(0, "restart", "--all-at-once", "--yes");
      await expectServing(reopen());
      expect(await checkSecurity(reopen())).toEqual(["pass", "pass"]);
    },
  );

  itExtended(
    "refuses the change, even with a restart, until the passwordless legacy user is disabled",
    async () => {
      const { reopen, edit, changePorts, run } = await startCluster(NO_AUTH_YAML);
      edit(NO_AUTH_YAML, "security: on\n");
      await changePorts();
      await run(0, "up");
      edit("security: on\n", `${NETWORK_BIND}security: on\n`);
      expect(await run(2, "restart", "--all-at-once", "--yes")).toContain("vedette up --commit");
      expect(await run(2, "up")).toContain("vedette up --commit");
      await run(0, "down");
      await run(2, "up");
      await run(2, "start", "redis-master");

      edit(NETWORK_BIND, "");
      await run(0, "up", "--commit");
      edit("security: on\n", `${NETWORK_BIND}security: on\n`);
      await run(0, "restart", "--all-at-once", "--yes");
      await expectServing(reopen());
      expect(await checkSecurity(reopen())).toEqual(["pass", "pass"]);
    },
  );
});

it("fails health and the security checks after an interrupted up --commit, until the supervisor completes it", async () => {
  const port = await reserveTestPorts(1);
  const { first, reopen, edit, changePorts, run } = await startCluster(
    `proxy: { writePort: ${port}, readPort: off }\n${NO_AUTH_YAML}`,
  );
  edit(NO_AUTH_YAML, "security: on\n");
  await changePorts();
  expect(await checkSecurity(first)).toEqual(["fail", "fail"]);
  await run(0, "up");
  const cluster = reopen();
  expect(await checkSecurity(cluster)).toEqual(["fail", "fail"]);

  await cluster.runtime.supervisor.stop(10_000);
  // Interrupts the command after the decision is recorded and before any node is changed.
  const { store } = cluster.runtime;
  const write = store.write.bind(store);
  store.write = async (record, value, options) => {
    await write(record, value, options);
    if (record.name === "legacy-access") throw new Error("interrupted");
  };
  await expect(bringClusterUp(cluster.ctx, { force: null, supervisor: false, commit: true })).rejects.toThrow(
    "could not",
  );
  const anonymous = { ...NO_CREDENTIALS, tls: cluster.ctx.access.tls };
  expect(await tryNodeCommand(cluster.topology.redis.nodes[0], anonymous)).toBe("PONG");
  expect(await run(1, "health")).toContain("LEGACY_ACCESS_OPEN");
  expect(await checkSecurity(cluster)).toEqual(["fail", "fail"]);

  await cluster.runtime.supervisor.start();
  await cluster.waitFor("legacy access is disabled", ({ legacyAccess }) => legacyAccess === null);
  for (const node of listAllNodes(cluster.topology))
    expect(await tryNodeCommand(node, anonymous)).toMatch(/NOAUTH/);
  expect(await checkSecurity(cluster)).toEqual(["pass", "pass"]);
  await run(0, "health", "--wait", "20s");
});
