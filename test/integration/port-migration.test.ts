import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { pollUntil } from "../../src/base/clock.ts";
import { bringClusterUp } from "../../src/features/lifecycle/up.ts";
import { NO_CREDENTIALS, type ConnectionCredentials } from "../../src/redis/access.ts";
import { connect, type RedisConnection } from "../../src/redis/connection.ts";
import type { ClusterNode } from "../../src/config/topology.ts";
import { PROXY_ID } from "../../src/config/settings/proxy-settings.ts";
import { runVedetteInProcess, spawnVedette } from "../support/cli.ts";
import { reserveTestPorts, LiveCluster, NO_AUTH_YAML } from "../support/live-cluster.ts";
import { tryNodeCommand, waitForPortForwarding, queryMasterAddress } from "../support/access-probes.ts";
import { useSharedCluster } from "../support/shared-cluster.ts";
import { TrackingWriter } from "../support/tracking-writer.ts";

/** The supervisor is enabled because it forwards connections from the previous ports. */
const shared = useSharedCluster(() => LiveCluster.createAndStart(NO_AUTH_YAML, { supervisor: true }));

const writers: TrackingWriter[] = [];
afterAll(() => Promise.all(writers.map((writer) => writer.stop())));

/** Reopens the cluster with the current contents of `vedette.yaml`. */
const openCurrentCluster = () => LiveCluster.open(shared().dir);

function editConfigFile(change: (text: string) => string): void {
  const file = join(shared().dir, "vedette.yaml");
  writeFileSync(file, change(readFileSync(file, "utf8")));
}

async function configureNewPorts(): Promise<void> {
  const base = await reserveTestPorts(10);
  editConfigFile((text) => text.replaceAll(/port: \d+(\d)\b/g, (_, last) => `port: ${base + Number(last)}`));
}

async function runOk(...args: string[]): Promise<string> {
  const { code, out, err } = await runVedetteInProcess(shared().dir, ...args);
  expect(code, `${args.join(" ")}: ${err}`).toBe(0);
  return out + err;
}

/**
 * Runs a CLI command and kills it as soon as it prints `line` to stderr.
 * @param scope `alone` kills only the command; `all` also kills its recovery process, as killing the cgroup
 *   would
 */
async function runAndKillAt(line: string, scope: "alone" | "all", ...args: string[]): Promise<void> {
  const child = spawnVedette(shared().dir, ...args);
  const exited = once(child, "exit");
  child.stderr?.on("data", (chunk: Buffer) => {
    if (!String(chunk).includes(line) || child.killed) return;
    child.kill("SIGSTOP");
    const children = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "utf8").match(/\d+/g);
    if (scope === "all") for (const pid of children ?? []) process.kill(Number(pid), "SIGKILL");
    child.kill("SIGKILL");
  });
  await exited;
  expect(child.signalCode).toBe("SIGKILL");
}

it("changes ports without client errors and forwards the old ports until up --commit", async () => {
  const before = shared();
  const epoch = (await before.waitForConvergence()).epoch;
  const [master] = before.topology.redis.nodes;
  const [sentinel] = before.topology.sentinel.nodes;
  const writer = new TrackingWriter(before).start();
  writers.push(writer);
  await writer.waitForWrite();
  const watchProcess = spawnVedette(shared().dir, "status", "--watch", "0.5");
  onTestFinished(() => void watchProcess.kill());
  let watchOutput = "";
  watchProcess.stdout?.on("data", (chunk: Buffer) => (watchOutput = String(chunk)));
  expect(await pollUntil(async () => watchOutput.includes("writes OK"), { timeoutMs: 20_000 })).toBe(true);
  await configureNewPorts();
  // `connect-info` shows the new ports before the change is applied.
  expect(await runOk("connect-info")).toContain(`:${openCurrentCluster().topology.sentinel.nodes[0].port}`);
  expect(await runOk("up")).toContain("clients can still connect with the previous access settings");
  const migrated = openCurrentCluster();
  expect(migrated.topology.redis.nodes[0].port).not.toBe(master.port);
  expect((await migrated.waitForConvergence()).epoch).toBe(epoch);
  await writer.waitForWrite();
  expect(writer.failureCount).toBe(0);
  watchOutput = "";
  const isWatchHealthy = async () => /writes OK[^]*quorum ok/.test(watchOutput);
  expect(await pollUntil(isWatchHealthy, { timeoutMs: 20_000 }), watchOutput).toBe(true);
  expect(watchOutput).not.toMatch(/ADDRESS_MISMATCH|CONFIG_NOT_APPLIED/);

  await waitForPortForwarding(master);
  await waitForPortForwarding(sentinel);
  expect(await queryMasterAddress(sentinel, migrated.topology.name)).toMatchObject({
    port: migrated.topology.redis.nodes[0].port,
  });
  const legacyClient = await connect({
    ...NO_CREDENTIALS,
    host: master.host,
    port: master.port,
    timeoutMs: 3_000,
  });
  await migrated.waitFor(
    "the legacy client is reported",
    ({ legacyAccess }) => legacyAccess?.clients[0] === "127.0.0.1 on redis-master",
  );
  expect(await runOk("status")).toMatch(
    /LEGACY_ACCESS_OPEN[^]*to\s+the\s+previous\s+addresses[^]*127.0.0.1\s+on\s+redis-master[^]*up\s+--commit/,
  );
  legacyClient.close();
  await runOk("up", "--commit");
  const isOldPortClosed = async () => (await tryNodeCommand(master, NO_CREDENTIALS)).startsWith("refused");
  expect(await pollUntil(isOldPortClosed, { timeoutMs: 20_000, intervalMs: 100 })).toBe(true);
  await writer.stop();
  expect(await writer.findLostWrites(true, migrated)).toEqual([]);
});

it("resumes a killed port migration, refuses to revert it halfway, and can return to the old ports afterward", async () => {
  const file = join(shared().dir, "vedette.yaml");
  await openCurrentCluster().waitForConvergence();
  const originalConfig = readFileSync(file, "utf8");
  await configureNewPorts();
  const newConfig = readFileSync(file, "utf8");
  await runAndKillAt("redis-master is listening", "all", "up");
  writeFileSync(file, originalConfig);
  const reverted = await runVedetteInProcess(shared().dir, "up");
  expect(reverted).toMatchObject({
    code: 2,
    err: expect.stringMatching(/only some nodes have applied[^]*nothing was changed/),
  });
  expect(reverted.err).toContain(`redis-master 127.0.0.1:${/redis: \{ port: (\d+)/.exec(newConfig)?.[1]}`);
  expect((await runVedetteInProcess(shared().dir, "status")).out).toContain(
    "run `vedette up` to finish applying the change",
  );
  writeFileSync(file, newConfig);
  await runOk("up");
  await openCurrentCluster().waitForConvergence();
  // Return to the original ports while the supervisor is still forwarding them.
  await waitForPortForwarding(openCurrentCluster().topology.redis.nodes[0]);
  writeFileSync(file, originalConfig);
  await runOk("up");
  await openCurrentCluster().waitForConvergence();
  await runOk("up", "--commit");
});

/** Runs `up` and makes it fail halfway through the migration, as a single node timeout would. */
async function runFailingUp(): Promise<void> {
  const { ctx } = openCurrentCluster();
  const messages: string[] = [];
  const report = (line: string) => {
    messages.push(line);
    if (line.includes("redis-master is listening")) throw new Error("injected failure");
  };
  await expect(bringClusterUp({ ...ctx, report }, { force: null, supervisor: true })).rejects.toThrow(
    "could not",
  );
  expect(messages.at(-1)).toMatch(/will resume from here automatically.*watchdog\.log/);
}

it.each([
  ["is killed", () => runAndKillAt("stopped temporarily", "alone", "up")],
  ["fails", runFailingUp],
])(
  "restarts the Sentinels and the supervisor automatically if up %s while they are stopped",
  async (_, interruptUp) => {
    const before = openCurrentCluster();
    await before.waitForConvergence();
    await configureNewPorts();
    await interruptUp();
    const migrated = openCurrentCluster();
    await migrated.waitFor(
      "the migration is complete",
      ({ supervisor, operation }) => supervisor.running && operation === null,
    );
    await migrated.waitForConvergence();
    await waitForPortForwarding(before.topology.sentinel.nodes[0]);
    await runOk("up", "--commit");
  },
);

it("enables and disables ACL and TLS online, and directs legacy clients to ports with their previous settings", async () => {
  const proxy = { host: "127.0.0.1", port: await reserveTestPorts(2) };
  const queryProxy = (access: ConnectionCredentials) =>
    tryNodeCommand({ ...proxy, connectAddress: proxy }, access, ["GET", "stays"]);
  editConfigFile((text) => `${text}\nproxy: { writePort: ${proxy.port}, readPort: ${proxy.port + 1} }\n`);
  await runOk("up");
  const before = openCurrentCluster();
  onTestFinished(async () => void (await before.runtime.control.stop(PROXY_ID, "kill", 10_000)));
  await before.waitForConvergence();
  const [master] = before.topology.redis.nodes;
  const [sentinel] = before.topology.sentinel.nodes;
  const legacyClient: RedisConnection = await connect({
    ...NO_CREDENTIALS,
    host: master.host,
    port: master.port,
    timeoutMs: 3_000,
  });
  editConfigFile((text) => text.replace("auth: off", "auth: acl, tls: on"));
  const refused = await runVedetteInProcess(shared().dir, "up");
  expect(refused).toMatchObject({
    code: 2,
    err: expect.stringMatching(/their ports would require TLS; nothing was changed[^]*--commit/),
  });
  await configureNewPorts();
  await runOk("up");
  const secured = openCurrentCluster();
  await secured.waitForConvergence();
  expect(await legacyClient.call("SET", "stays", "1")).toBe("OK");
  legacyClient.close();
  await waitForPortForwarding(sentinel);
  const reportedMaster = await queryMasterAddress(sentinel, secured.topology.name);
  expect(reportedMaster).toEqual({ host: master.host, port: master.port });
  await waitForPortForwarding(master);
  expect(await tryNodeCommand(master, NO_CREDENTIALS, ["GET", "stays"])).toBe("1");
  const [newMaster] = secured.topology.redis.nodes;
  expect(await tryNodeCommand(newMaster, secured.ctx.getAccess("application"), ["GET", "stays"])).toBe("1");
  expect([await queryProxy(NO_CREDENTIALS), await queryProxy(secured.ctx.getAccess("application"))]).toEqual([
    "1",
    "1",
  ]);
  await secured.waitFor("the proxy is reported as a legacy client", ({ legacyAccess }) =>
    /the proxy/.test(String(legacyAccess?.clients)),
  );

  // A node that restarts during the migration also accepts legacy clients.
  await secured.kill("redis-slave-1");
  await secured.waitForConvergence();
  const replica = secured.topology.redis.nodes[1] as ClusterNode;
  const anonymousAccess = { ...NO_CREDENTIALS, tls: secured.ctx.access.tls };
  expect(await tryNodeCommand(replica, anonymousAccess)).toBe("PONG");

  // Combine `--commit` with another port change and kill the command. Legacy access must still be disabled on
  // every node, including the stopped one.
  await runOk("switchover", "--yes");
  await runOk("stop", "redis-master", "--yes");
  await configureNewPorts();
  await runAndKillAt("redis-slave-1 is listening", "alone", "up", "--commit");
  await runOk("up");
  const last = openCurrentCluster();
  await last.waitForConvergence();
  for (const node of last.topology.redis.nodes)
    expect(await tryNodeCommand(node, anonymousAccess)).toMatch(/NOAUTH/);
  expect((await last.observe()).legacyAccess).toBeNull();
  const application = last.ctx.getAccess("application");
  expect(await queryProxy(application)).toBe("1");
  expect(await queryProxy({ ...application, tls: null })).toMatch(/^refused/);

  editConfigFile((text) => text.replace("auth: acl, tls: on", "auth: off"));
  await configureNewPorts();
  await runOk("up");
  const unsecured = openCurrentCluster();
  await unsecured.waitForConvergence();
  for (const node of unsecured.topology.redis.nodes)
    expect(await tryNodeCommand(node, NO_CREDENTIALS)).toBe("PONG");
  const [oldSentinel] = last.topology.sentinel.nodes;
  await waitForPortForwarding(oldSentinel, application);
  const forwarder = await queryMasterAddress(oldSentinel, unsecured.topology.name, application);
  expect(
    await tryNodeCommand({ ...forwarder, connectAddress: forwarder }, application, ["GET", "stays"]),
  ).toBe("1");
  expect(await tryNodeCommand({ ...forwarder, connectAddress: forwarder }, NO_CREDENTIALS)).toMatch(
    /^refused/,
  );
  expect([await queryProxy(NO_CREDENTIALS), await queryProxy(application)]).toEqual(["1", "1"]);
  expect(await runOk("status")).toMatch(/clients\s+can\s+still\s+connect\s+with\s+TLS/);
  await runOk("up", "--commit");
  expect([await queryProxy(NO_CREDENTIALS), await queryProxy(application)]).toEqual([
    "1",
    expect.stringMatching(/^refused/),
  ]);
});

it("does not start the cluster if down ran before the recovery process", async () => {
  await runOk("down");
  await runOk("up", "--recover");
  expect((await openCurrentCluster().runtime.nodes.inspect()).filter(({ pid }) => pid !== null)).toEqual([]);
});
