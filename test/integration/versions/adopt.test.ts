import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, it, onTestFinished } from "vitest";
import { NO_CREDENTIALS } from "../../../src/redis/access.ts";
import { connect } from "../../../src/redis/connection.ts";
import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import { EXTERNAL_MASTER_RECORD } from "../../../src/state/adoption-records.ts";
import { adoptOperation } from "../../../src/features/adopt/adopt.ts";
import { rollBackAdoption } from "../../../src/features/adopt/adoption-rollback.ts";
import { withLease } from "../../../src/engine/context.ts";
import { retireOldSentinels } from "../../../src/features/adopt/old-sentinels.ts";
import { runVedetteInProcess, spawnVedette } from "../../support/cli.ts";
import {
  reserveTestPorts,
  LiveCluster,
  NO_AUTH_YAML,
  ONE_SENTINEL_YAML,
} from "../../support/live-cluster.ts";
import { isNonRoot, ForeignListener } from "../../support/faults/foreign-listener.ts";
import { formatAddressList } from "../../support/servers/external-deployment.ts";
import { StandaloneServer } from "../../support/servers/standalone-server.ts";
import { tryNodeCommand } from "../../support/attacks/access-probes.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let cluster: LiveCluster | null = null;
let external: StandaloneServer | null = null;

afterEach(async () => {
  await cluster?.destroy();
  await external?.stop();
  cluster = external = null;
});

/**
 * Waits until every Sentinel lists the external server as a replica with priority 0. Sentinels learn a
 * demoted master's priority at their next poll, and a rollback is refused until then.
 */
const waitUntilRollbackReady = (running: LiveCluster) =>
  running.waitFor("the Sentinels would not promote the old server", ({ sentinels }) =>
    sentinels.every(({ replicas }) =>
      replicas.some(({ port, priority }) => port === external?.port && priority === 0),
    ),
  );

async function expectAdoptionAndRollback(security: string, password: string | null): Promise<void> {
  external = await StandaloneServer.start(password);
  const port = await reserveTestPorts(2);
  const proxy = `proxy: { writePort: ${port}, readPort: ${port + 1} }\n`;
  const running = (cluster = await LiveCluster.createAndStart(proxy + security, { supervisor: true }));
  const { dir } = running;
  await running.waitForConvergence();
  await external.call("SET", "from", "before");
  const runCommand = async (...args: string[]) => {
    const previousAuth = process.env["REDISCLI_AUTH"];
    process.env["REDISCLI_AUTH"] = password ?? "";
    const result = await runVedetteInProcess(dir, ...args, "--yes");
    process.env["REDISCLI_AUTH"] = previousAuth ?? "";
    expect(result, result.err).toMatchObject({ code: 0 });
    return result.out;
  };
  const listRelevantFindings = async (current = running) =>
    evaluateFindings(current.topology, await current.observe()).filter(
      ({ severity, code }) => severity !== "info" || code === "ADOPTING",
    );

  expect(await runCommand("adopt", external.name)).toContain(
    `${external.name} is the master and all nodes replicate from it`,
  );
  await cluster.waitFor("the external server is the master", ({ master }) => master?.port === external?.port);
  expect(await listRelevantFindings()).toMatchObject([
    { code: "ADOPTING", message: expect.stringContaining("the master is the adopted server") },
  ]);
  const proxied = { host: "127.0.0.1", port };
  const application = running.ctx.getAccess("application");
  expect(await tryNodeCommand({ ...proxied, connectAddress: proxied }, application, ["GET", "from"])).toBe(
    "before",
  );
  // The adoption must survive a full shutdown.
  await runCommand("down");
  await runCommand("up");
  await cluster.waitFor(
    "the external server is still the master",
    ({ master }) => master?.port === external?.port,
  );
  await cluster.waitForConvergence();

  // Clients can switch to the new Sentinels before the master moves.
  const writer = new TrackingWriter(cluster).start();
  await writer.waitForWrite();

  const peers = { sentinels: [], replicas: [] };
  const reopen = () => LiveCluster.open(dir).ctx;
  const rollbackRequest = { do: "rollback", server: null, login: NO_CREDENTIALS, peers, reopen } as const;
  const { plan: detachPlan } = await adoptOperation.propose(running.ctx, rollbackRequest, true);
  await runCommand("switchover");
  await writer.waitForWrite();
  expect(await writer.findLostWrites(true)).toEqual([]);
  expect(await cluster.call(await cluster.getMaster(), "GET", "from")).toBe("before");
  expect(await listRelevantFindings()).toMatchObject([
    { code: "ADOPTING", message: expect.stringContaining("a rollback is still possible") },
  ]);

  await waitUntilRollbackReady(running);
  await expect(
    adoptOperation.run(running.ctx, rollbackRequest, detachPlan, new AbortController().signal),
  ).rejects.toThrow("the server became a replica after the plan was confirmed");
  await runCommand("adopt", "--rollback");
  await cluster.waitFor(
    "the external server is the master again",
    ({ master }) => master?.port === external?.port,
  );
  await writer.waitForWrite();
  await writer.stop();
  expect(writer.acknowledged.length).toBeGreaterThan(0);
  const connection = await external.connect();
  const existingCount = await connection.call(
    "EXISTS",
    ...writer.acknowledged.map((number) => `w:${number}`),
  );
  connection.close();
  expect(existingCount).toBe(writer.acknowledged.length);

  // Interrupts the rollback after the external server is detached and a managed node has become the master.
  const report = (line: string) => {
    if (line.includes("redis-sentinel-3 started")) throw new Error("interrupted");
  };
  const ctx = { ...running.ctx, report };
  await expect(
    withLease(ctx, "adopt", "change", (lease) => rollBackAdoption(ctx, lease, NO_CREDENTIALS)),
  ).rejects.toThrow("could not");
  await cluster.waitFor("a managed node is the master", ({ master }) => master?.node === "redis-master");
  await runCommand("adopt", "--rollback");
  expect(await external.call("ROLE")).toEqual(["master", expect.anything(), []]);
  expect(await external.call("CONFIG", "GET", "replica-priority")).toEqual(["replica-priority", "100"]);
  running.disconnect();
  cluster = LiveCluster.open(dir); // the internal passwords were rotated
  expect(await cluster.waitForConvergence().then(({ master }) => master?.node)).toBe("redis-master");
  expect(await listRelevantFindings(cluster)).toEqual([]);
}

it("adopts a running server with its own password, rolls back, and detaches from it", () =>
  expectAdoptionAndRollback("security: { auth: acl }\n", "ancient"));
it("adopts a running server without a password, rolls back, and detaches from it", () =>
  expectAdoptionAndRollback(NO_AUTH_YAML, null));

it("adopts a server with its own Sentinels and passwords, redirects their clients, and restores them on rollback", async () => {
  const password = "ancient";
  external = await StandaloneServer.start(password);
  const running = (cluster = await LiveCluster.createAndStart("security: { auth: acl }\n", {
    supervisor: true,
  }));
  await running.waitForConvergence();
  const { name } = running.topology;
  const externalSentinels = await external.startSentinels(name);
  const query = async (address: { host: string; port: number }, ...command: [string, ...string[]]) => {
    const connection = await connect({ ...NO_CREDENTIALS, password, ...address, timeoutMs: 3_000 });
    return connection.call(...command).finally(() => connection.close());
  };
  const listReportedMasterPorts = () =>
    Promise.all(
      externalSentinels.map(async (address) =>
        Number(((await query(address, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)) as string[])[1]),
      ),
    );
  const runCommand = async (...args: string[]) => {
    if (args[1] === external?.name) process.env["REDISCLI_AUTH"] = password; // later commands use the stored password
    const result = await runVedetteInProcess(running.dir, ...args, "--yes");
    delete process.env["REDISCLI_AUTH"];
    expect(result, result.err).toMatchObject({ code: 0 });
  };
  await runCommand("adopt", external.name, "--sentinels", formatAddressList(externalSentinels));
  expect(await listReportedMasterPorts()).toEqual([external.port, external.port]);
  // The Sentinels must be able to authenticate to each other, or they cannot form a majority for a failover.
  for (const address of externalSentinels)
    expect(
      await tryNodeCommand({ ...address, connectAddress: address }, running.ctx.getAccess("sentinel")),
    ).toBe("PONG");
  await runCommand("switchover");
  const { master } = await running.waitForConvergence();
  const reportsNewMaster = async () =>
    (await listReportedMasterPorts()).every((port) => port === master?.port);
  await waitFor("all Sentinels to report the new master", reportsNewMaster, {
    timeoutMs: 20_000,
    intervalMs: 100,
    describeState: listReportedMasterPorts,
  });
  const listProblems = (snapshot: Snapshot) =>
    evaluateFindings(running.topology, snapshot).filter(
      ({ severity, code }) => severity !== "info" && code !== "ADOPTING",
    );
  await running.waitFor("no other warning or error remains", (now) => listProblems(now).length === 0);

  await waitUntilRollbackReady(running);
  await runCommand("adopt", "--rollback");
  await runCommand("adopt", "--rollback");
  const reportsExternalMaster = async () =>
    (await listReportedMasterPorts()).every((port) => port === external?.port);
  await waitFor("all Sentinels to report the external master", reportsExternalMaster, {
    timeoutMs: 20_000,
    intervalMs: 100,
    describeState: listReportedMasterPorts,
  });
  for (const address of externalSentinels) {
    const others = (await query(address, "SENTINEL", "SENTINELS", name)) as unknown[];
    expect(others).toHaveLength(externalSentinels.length - 1);
    expect(await query(address, "SENTINEL", "CKQUORUM", name)).toMatch(/^OK 2 usable/);
    expect(await query(address, "ACL", "USERS")).toEqual(["default"]);
  }
  expect(await external.call("CONFIG", "GET", "masterauth")).toEqual(["masterauth", password]);

  const recordedSentinels = externalSentinels.map((address) => ({ ...address, users: [], shared: [] }));
  const stopMonitoring = (login = password) =>
    retireOldSentinels(running.ctx, { sentinels: recordedSentinels }, { ...NO_CREDENTIALS, password: login });
  expect(await stopMonitoring("wrong")).toEqual(
    externalSentinels.map(() => expect.stringContaining("may still monitor")),
  );
  expect(await stopMonitoring()).toEqual([]);
  for (const address of externalSentinels)
    await expect(query(address, "SENTINEL", "MASTER", name)).rejects.toThrow("No such");
  expect(await stopMonitoring()).toEqual([]);
  await external.stop();
  expect(await stopMonitoring()).toEqual([]);
});

it("resumes a killed adoption with the same command, and refuses to finish while the external server runs", async () => {
  external = await StandaloneServer.start();
  const running = (cluster = await LiveCluster.createAndStart(NO_AUTH_YAML, { supervisor: true }));
  await running.waitForConvergence();
  await external.call("SET", "from", "before");
  const { dir, runtime } = running;
  const firstAttempt = spawnVedette(dir, "adopt", external.name, "--yes");
  const exited = once(firstAttempt, "exit");
  // Kills `adopt` after it has configured the external server and before the Sentinels report that server as
  // master.
  const isSentinelStopped = async () =>
    (await runtime.nodes.inspect()).some(({ node, pid }) => node === "redis-sentinel-3" && pid === null);
  await waitFor("adopt to stop a Sentinel", isSentinelStopped, { timeoutMs: 60_000, intervalMs: 2 }).finally(
    () => firstAttempt.kill("SIGKILL"),
  );
  await exited;
  const runCommand = (...args: string[]) => runVedetteInProcess(dir, ...args, "--yes");
  const retry = await runCommand("adopt", external.name);
  expect(retry, retry.err).toMatchObject({ code: 0 });
  expect((await runCommand("switchover")).code).toBe(0);
  expect(await running.call(await running.getMaster(), "GET", "from")).toBe("before");

  const refusal = await runCommand("adopt", "--commit");
  expect(refusal).toMatchObject({
    code: 1,
    err: expect.stringContaining("the old server is still running; nothing was changed"),
  });
});

it("leaves the external server unchanged if its CONFIG command is unavailable", async () => {
  external = await StandaloneServer.start(null, ["--rename-command", "CONFIG", "hidden"]);
  const running = (cluster = await LiveCluster.createAndStart(
    `${ONE_SENTINEL_YAML}security: { auth: acl }\n`,
  ));
  await running.waitForConvergence();
  const refusal = await runVedetteInProcess(running.dir, "adopt", external.name, "--yes");
  expect(refusal).toMatchObject({ code: 1, err: expect.stringContaining("CONFIG") });
  expect(await external.call("ACL", "USERS")).toEqual(["default"]);
  expect(await running.runtime.store.read(EXTERNAL_MASTER_RECORD)).toBeNull();
  expect(await running.getMaster()).toBe("redis-master");
});

it("refuses to roll back to an external master that was failed over and has returned", async () => {
  external = await StandaloneServer.start();
  const running = (cluster = await LiveCluster.createAndStart(NO_AUTH_YAML, { supervisor: true }));
  await running.waitForConvergence();
  const runCommand = (...args: string[]) => runVedetteInProcess(running.dir, ...args, "--yes");
  expect((await runCommand("adopt", external.name)).code).toBe(0);
  const retry = await runCommand("adopt", external.name);
  expect(retry).toMatchObject({
    code: 1,
    err: expect.stringContaining("is already the master, and all nodes replicate from it"),
  });
  // Prevents the Sentinels from making it a replica of the new master, which would discard the writes that
  // only it has.
  await external.call("ACL", "SETUSER", "default", "-slaveof", "-replicaof");
  await external.freezeDuring(async () => {
    await running.waitFor("a managed node is promoted", ({ master }) => (master?.node ?? null) !== null);
  });
  const refusal = await runCommand("adopt", "--rollback");
  expect(refusal).toMatchObject({ code: 1, err: expect.stringContaining("nothing was changed") });
});

it.skipIf(isNonRoot)(
  "sends no password to another user who takes the port of the stopped external server",
  async () => {
    external = await StandaloneServer.start("ancient");
    const running = (cluster = await LiveCluster.createAndStart("security: { auth: acl }\n"));
    await running.waitForConvergence();
    process.env["REDISCLI_AUTH"] = "ancient";
    const adopted = await runVedetteInProcess(running.dir, "adopt", external.name, "--yes");
    delete process.env["REDISCLI_AUTH"];
    expect(adopted, adopted.err).toMatchObject({ code: 0 });
    expect((await runVedetteInProcess(running.dir, "switchover", "--yes")).code).toBe(0);
    await external.stop();
    const foreignListener = await ForeignListener.listen(external.port);
    try {
      for (const flag of ["--rollback", "--commit"])
        expect((await runVedetteInProcess(running.dir, "adopt", flag, "--yes")).code).toBe(1);
    } finally {
      await foreignListener.stop();
    }
    expect(foreignListener.getReceivedText().join()).not.toContain(running.ctx.access.password);
  },
);

// Slow: the Sentinels are reset one at a time, 30 s apart.
it("removes a stopped external server from both the managed and the external Sentinels on --commit", async () => {
  external = await StandaloneServer.start();
  const running = (cluster = await LiveCluster.createAndStart(NO_AUTH_YAML, { supervisor: true }));
  await running.waitForConvergence();
  const externalSentinels = await external.startSentinels(running.topology.name);
  for (const args of [
    ["adopt", external.name, "--sentinels", formatAddressList(externalSentinels)],
    ["switchover"],
  ])
    expect((await runVedetteInProcess(running.dir, ...args, "--yes")).code).toBe(0);
  await external.killServer();
  const result = await runVedetteInProcess(running.dir, "adopt", "--commit", "--yes");
  expect(result, result.err).toMatchObject({
    code: 0,
    out: `the adoption is committed; ${external.name} was removed from the cluster\n`,
  });
  const { sentinels } = await running.waitForConvergence();
  expect(sentinels.flatMap(({ replicas }) => replicas.filter(({ port }) => port === external?.port))).toEqual(
    [],
  );
  expect(await running.runtime.store.read(EXTERNAL_MASTER_RECORD)).toBeNull();
  for (const address of externalSentinels) {
    const sentinel = await connect({ ...NO_CREDENTIALS, ...address, timeoutMs: 3_000 });
    expect(await sentinel.call("SENTINEL", "MASTERS").finally(() => sentinel.close())).toEqual([]);
  }
});

it("migrates a managed cluster into another one while clients write, without losing writes", async () => {
  const source = await LiveCluster.createAndStart(NO_AUTH_YAML, { supervisor: true });
  onTestFinished(() => source.destroy());
  const useSourceName = (dir: string) => {
    const file = join(dir, "vedette.yaml");
    writeFileSync(file, readFileSync(file, "utf8").replace(/^name: .*/, `name: ${source.topology.name}`));
  };
  const target = (cluster = await LiveCluster.create(NO_AUTH_YAML, 10, "local", useSourceName));
  await target.up({ supervisor: true });
  const runCommand = async (dir: string, ...args: string[]) => {
    const result = await runVedetteInProcess(dir, ...args, "--yes");
    expect(result.code, result.err).toBe(0);
  };
  const [{ host, port }] = source.topology.redis.nodes;
  const writer = new TrackingWriter(source).start(); // knows only the source Sentinels
  try {
    await writer.waitForWrite();
    // Follows the procedure in `docs/runbooks/replace-a-host.md`.
    const sentinels = formatAddressList(source.topology.sentinel.nodes);
    const replicas = formatAddressList(source.topology.redis.nodes.slice(1));
    await runCommand(
      target.dir,
      "adopt",
      `${host}:${port}`,
      "--sentinels",
      sentinels,
      "--replicas",
      replicas,
    );
    for (const replica of source.listDataNodeIds().slice(1)) await runCommand(source.dir, "stop", replica);
    await runCommand(target.dir, "switchover");
    await writer.waitForWrite();
  } finally {
    await writer.stop();
  }
  await runCommand(source.dir, "down");
  await target.waitFor("three of six Sentinels are not a majority", ({ sentinels }) =>
    sentinels.every(({ quorumOk }) => quorumOk === false),
  );
  await runCommand(target.dir, "adopt", "--commit");
  await target.waitForConvergence();
  expect(await writer.findLostWrites(true, target)).toEqual([]);
});
