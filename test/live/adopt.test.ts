import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, it, onTestFinished } from "vitest";
import { pollUntil } from "../../src/clock.ts";
import { NO_CREDENTIALS } from "../../src/redis/access.ts";
import { connect } from "../../src/redis/client.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { evaluateFindings } from "../../src/cluster/findings.ts";
import { EXTERNAL_MASTER_RECORD } from "../../src/runtimes/notes.ts";
import { adoptOperation } from "../../src/operations/adopt/adopt.ts";
import { rollBackAdoption } from "../../src/operations/adopt/go-back.ts";
import { withLease } from "../../src/operations/context.ts";
import { retireOldSentinels } from "../../src/operations/adopt/old-sentinels.ts";
import { runVedetteInProcess, spawnVedette } from "../kit/cli.ts";
import { reserveTestPorts, LiveCluster, NO_AUTH_YAML, ONE_SENTINEL_YAML } from "../kit/live-cluster.ts";
import { isNonRoot, ForeignListener } from "../kit/neighbour.ts";
import { formatAddressList } from "../kit/old-deployment.ts";
import { StandaloneServer } from "../kit/old-server.ts";
import { tryNodeCommand } from "../kit/secured.ts";
import { itExtended } from "../kit/seldom.ts";
import { TrackingWriter } from "../kit/writer.ts";
import { waitFor } from "../kit/wait-timeout.ts";

let cluster: LiveCluster | null = null;
let external: StandaloneServer | null = null;

afterEach(async () => {
  await cluster?.destroy();
  await external?.stop();
  cluster = external = null;
});

/** The Sentinels learn the priority of a master that was replaced when they next poll it, and until then there is no way back. */
const waitUntilRollbackReady = (running: LiveCluster) =>
  running.waitFor("the Sentinels would not promote the old server", ({ sentinels }) =>
    sentinels.every(({ replicas }) =>
      replicas.some(({ port, priority }) => port === external?.port && priority === 0),
    ),
  );

type AdoptionCase = [how: string, security: string, password: string | null];

it.each<AdoptionCase>([
  ["without a password", NO_AUTH_YAML, null],
  ["with a password of its own", "security: { auth: acl }\n", "ancient"],
])("a server %s is taken over live, and back, and left", async (_, security, password) => {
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
    `${external.name} is the master, and all nodes copy it`,
  );
  await cluster.waitFor("the old server is master", ({ master }) => master?.port === external?.port);
  expect(await listRelevantFindings()).toMatchObject([
    { code: "ADOPTING", message: expect.stringContaining("the master is") },
  ]);
  const proxied = { host: "127.0.0.1", port };
  const application = running.ctx.getAccess("application");
  expect(await tryNodeCommand({ ...proxied, reach: proxied }, application, ["GET", "from"])).toBe("before");
  // After a night without power, too.
  await runCommand("down");
  await runCommand("up");
  await cluster.waitFor("the old server is master still", ({ master }) => master?.port === external?.port);
  await cluster.waitForConvergence();

  // Clients may come by the Sentinels before anything else changes.
  const writer = new TrackingWriter(cluster).start();
  await writer.waitForWrite();

  const peers = { sentinels: [], replicas: [] };
  const reopen = () => LiveCluster.open(dir).ctx;
  const rollbackRequest = { do: "back", server: null, login: NO_CREDENTIALS, peers, reopen } as const;
  const { plan: detachPlan } = await adoptOperation.propose(running.ctx, rollbackRequest, true);
  await runCommand("switchover");
  await writer.waitForWrite();
  expect(await writer.findLostWrites(true)).toEqual([]);
  expect(await cluster.call(await cluster.getMaster(), "GET", "from")).toBe("before");
  expect(await listRelevantFindings()).toMatchObject([
    { code: "ADOPTING", message: expect.stringContaining("the way back") },
  ]);

  await waitUntilRollbackReady(running);
  await expect(
    adoptOperation.run(running.ctx, rollbackRequest, detachPlan, new AbortController().signal),
  ).rejects.toThrow("it has become a replica meanwhile");
  await runCommand("adopt", "--back");
  await cluster.waitFor("the old server is master again", ({ master }) => master?.port === external?.port);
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

  // Cut short once that server has forgotten us, and a node is master.
  const report = (line: string) => {
    if (line.includes("redis-sentinel-3 started")) throw new Error("cut short");
  };
  const ctx = { ...running.ctx, report };
  await expect(
    withLease(ctx, "adopt", "change", (lease) => rollBackAdoption(ctx, lease, NO_CREDENTIALS)),
  ).rejects.toThrow("could not");
  await cluster.waitFor("a node is master", ({ master }) => master?.node === "redis-master");
  await runCommand("adopt", "--back");
  expect(await external.call("ROLE")).toEqual(["master", expect.anything(), []]);
  expect(await external.call("CONFIG", "GET", "replica-priority")).toEqual(["replica-priority", "100"]);
  running.disconnect();
  cluster = LiveCluster.open(dir); // the internal passwords were rotated
  expect(await cluster.waitForConvergence().then(({ master }) => master?.node)).toBe("redis-master");
  expect(await listRelevantFindings(cluster)).toEqual([]);
});

it("one that Sentinels watch is taken over with them, each with passwords of its own: who asks them is led on, and they are left as they were", async () => {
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
    if (args[1] === external?.name) process.env["REDISCLI_AUTH"] = password; // it is known from then on
    const result = await runVedetteInProcess(running.dir, ...args, "--yes");
    delete process.env["REDISCLI_AUTH"];
    expect(result, result.err).toMatchObject({ code: 0 });
  };
  await runCommand("adopt", external.name, "--sentinels", formatAddressList(externalSentinels));
  expect(await listReportedMasterPorts()).toEqual([external.port, external.port]);
  // Those that could not ask one another would have no majority for a failover.
  for (const address of externalSentinels)
    expect(await tryNodeCommand({ ...address, reach: address }, running.ctx.getAccess("sentinel"))).toBe(
      "PONG",
    );
  await runCommand("switchover");
  const { master } = await running.waitForConvergence();
  const reportsNewMaster = async () =>
    (await listReportedMasterPorts()).every((port) => port === master?.port);
  expect(await pollUntil(reportsNewMaster, { timeoutMs: 20_000, intervalMs: 100 })).toBe(true);
  const listProblems = (snapshot: Snapshot) =>
    evaluateFindings(running.topology, snapshot).filter(
      ({ severity, code }) => severity !== "info" && code !== "ADOPTING",
    );
  await running.waitFor("nothing else is told", (now) => listProblems(now).length === 0);

  await waitUntilRollbackReady(running);
  await runCommand("adopt", "--back");
  await runCommand("adopt", "--back");
  const reportsExternalMaster = async () =>
    (await listReportedMasterPorts()).every((port) => port === external?.port);
  expect(await pollUntil(reportsExternalMaster, { timeoutMs: 20_000, intervalMs: 100 })).toBe(true);
  for (const address of externalSentinels) {
    const others = (await query(address, "SENTINEL", "SENTINELS", name)) as unknown[];
    expect(others).toHaveLength(externalSentinels.length - 1);
    expect(await query(address, "SENTINEL", "CKQUORUM", name)).toMatch(/^OK 2 usable/);
    expect(await query(address, "ACL", "USERS")).toEqual(["default"]);
  }
  expect(await external.call("CONFIG", "GET", "masterauth")).toEqual(["masterauth", password]);

  const messages: string[] = [];
  const ctx = { ...running.ctx, report: (line: string) => void messages.push(line) };
  const recordedSentinels = externalSentinels.map((address) => ({ ...address, users: [], shared: [] }));
  const stopMonitoring = () =>
    retireOldSentinels(ctx, { sentinels: recordedSentinels }, { username: null, password });
  await stopMonitoring();
  for (const address of externalSentinels)
    await expect(query(address, "SENTINEL", "MASTER", name)).rejects.toThrow("No such");
  await stopMonitoring();
  expect(messages).toEqual([]);
  await external.stop();
  await stopMonitoring();
  expect(messages).toEqual(externalSentinels.map(() => expect.stringContaining("may still watch")));
});

it("an adoption that was killed goes on with the same command, and ends with the old server", async () => {
  external = await StandaloneServer.start();
  const running = (cluster = await LiveCluster.createAndStart(NO_AUTH_YAML, { supervisor: true }));
  await running.waitForConvergence();
  await external.call("SET", "from", "before");
  const { dir, runtime } = running;
  const firstAttempt = spawnVedette(dir, "adopt", external.name, "--yes");
  const exited = once(firstAttempt, "exit");
  // It has told the old server, and the Sentinels are about to name that.
  const isSentinelStopped = async () =>
    (await runtime.inspect()).some(({ node, pid }) => node === "redis-sentinel-3" && pid === null);
  await waitFor("adopt to stop a Sentinel", isSentinelStopped, { timeoutMs: 60_000, intervalMs: 2 }).finally(
    () => firstAttempt.kill("SIGKILL"),
  );
  await exited;
  const runCommand = (...args: string[]) => runVedetteInProcess(dir, ...args, "--yes");
  const retry = await runCommand("adopt", external.name);
  expect(retry, retry.err).toMatchObject({ code: 0 });
  expect((await runCommand("switchover")).code).toBe(0);
  expect(await running.call(await running.getMaster(), "GET", "from")).toBe("before");

  const refusal = await runCommand("adopt", "--finish");
  expect(refusal).toMatchObject({ code: 1, err: expect.stringContaining("it runs; nothing was touched") });
});

it("a server that lets nobody set anything is left as it was", async () => {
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

it("an old server that has died as master and comes back is no way back", async () => {
  external = await StandaloneServer.start();
  const running = (cluster = await LiveCluster.createAndStart(NO_AUTH_YAML, { supervisor: true }));
  await running.waitForConvergence();
  const runCommand = (...args: string[]) => runVedetteInProcess(running.dir, ...args, "--yes");
  expect((await runCommand("adopt", external.name)).code).toBe(0);
  const retry = await runCommand("adopt", external.name);
  expect(retry).toMatchObject({
    code: 1,
    err: expect.stringContaining("is the master, and all nodes copy it"),
  });
  // Else the Sentinels would soon have it copy its successor, for which all that it has taken since goes.
  await external.call("ACL", "SETUSER", "default", "-slaveof", "-replicaof");
  await external.freezeDuring(async () => {
    await running.waitFor("a node takes over", ({ master }) => (master?.node ?? null) !== null);
  });
  const refusal = await runCommand("adopt", "--back");
  expect(refusal).toMatchObject({ code: 1, err: expect.stringContaining("nothing was touched") });
});

it.skipIf(isNonRoot)(
  "another user, who has the old server's port once it has ended, is told no password there",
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
      for (const flag of ["--back", "--finish"])
        expect((await runVedetteInProcess(running.dir, "adopt", flag, "--yes")).code).toBe(1);
    } finally {
      await foreignListener.stop();
    }
    expect(foreignListener.getReceivedText().join()).not.toContain(running.ctx.access.password);
  },
);

// Sentinels forget one after the other, with half a minute between two.
itExtended(
  "an old server that was stopped is forgotten by all, and by the Sentinels that it had",
  async () => {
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
    const result = await runVedetteInProcess(running.dir, "adopt", "--finish", "--yes");
    expect(result, result.err).toMatchObject({ code: 0, out: `${external.name} is forgotten\n` });
    const { sentinels } = await running.waitForConvergence();
    expect(
      sentinels.flatMap(({ replicas }) => replicas.filter(({ port }) => port === external?.port)),
    ).toEqual([]);
    expect(await running.runtime.store.read(EXTERNAL_MASTER_RECORD)).toBeNull();
    for (const address of externalSentinels) {
      const sentinel = await connect({ ...NO_CREDENTIALS, ...address, timeoutMs: 3_000 });
      expect(await sentinel.call("SENTINEL", "MASTERS").finally(() => sentinel.close())).toEqual([]);
    }
  },
);

itExtended(
  "a cluster of ours moves into another one while its clients write, and is needed no more",
  async () => {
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
    const writer = new TrackingWriter(source).start(); // it knows the old Sentinels alone
    try {
      await writer.waitForWrite();
      // As docs/runbooks/replace-a-machine.md has it.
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
    await target.waitFor("three of six are no majority", ({ sentinels }) =>
      sentinels.every(({ quorumOk }) => quorumOk === false),
    );
    await runCommand(target.dir, "adopt", "--finish");
    await target.waitForConvergence();
    expect(await writer.findLostWrites(true, target)).toEqual([]);
  },
);
