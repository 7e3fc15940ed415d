import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, it, onTestFinished } from "vitest";
import { until } from "../../src/clock.ts";
import { OPEN } from "../../src/redis/access.ts";
import { connect } from "../../src/redis/client.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { findings } from "../../src/cluster/findings.ts";
import { GUEST } from "../../src/runtimes/notes.ts";
import { adoptVerb } from "../../src/operations/adopt/adopt.ts";
import { goBack } from "../../src/operations/adopt/go-back.ts";
import { underLease } from "../../src/operations/context.ts";
import { dismissSentinels } from "../../src/operations/adopt/old-sentinels.ts";
import { vedetteInline, vedetteRunning } from "../kit/cli.ts";
import { freePorts, LiveCluster, OPEN_DOORS, ONE_SENTINEL } from "../kit/live-cluster.ts";
import { isAlone, Neighbour } from "../kit/neighbour.ts";
import { listAddresses } from "../kit/old-deployment.ts";
import { OldServer } from "../kit/old-server.ts";
import { answerTo } from "../kit/secured.ts";
import { seldom } from "../kit/seldom.ts";
import { Writer } from "../kit/writer.ts";
import { waitFor } from "../kit/wait-timeout.ts";

let cluster: LiveCluster | null = null;
let old: OldServer | null = null;

afterEach(async () => {
  await cluster?.destroy();
  await old?.stop();
  cluster = old = null;
});

/** The Sentinels learn the priority of a master that was replaced when they next poll it, and until then there is no way back. */
const knownAsWayBack = (running: LiveCluster) =>
  running.eventually("the Sentinels would not promote the old server", ({ sentinels }) =>
    sentinels.every(({ replicas }) =>
      replicas.some(({ port, priority }) => port === old?.port && priority === 0),
    ),
  );

type Case = [how: string, security: string, password: string | null];

it.each<Case>([
  ["without a password", OPEN_DOORS, null],
  ["with a password of its own", "security: { auth: acl }\n", "ancient"],
])("a server %s is taken over live, and back, and left", async (_, security, password) => {
  old = await OldServer.start(password);
  const port = await freePorts(2);
  const proxy = `proxy: { writePort: ${port}, readPort: ${port + 1} }\n`;
  const running = (cluster = await LiveCluster.started(proxy + security, { steward: true }));
  const { dir } = running;
  await running.settled();
  await old.call("SET", "from", "before");
  const type = async (...args: string[]) => {
    const before = process.env["REDISCLI_AUTH"];
    process.env["REDISCLI_AUTH"] = password ?? "";
    const done = await vedetteInline(dir, ...args, "--yes");
    process.env["REDISCLI_AUTH"] = before ?? "";
    expect(done, done.err).toMatchObject({ code: 0 });
    return done.out;
  };
  const told = async (current = running) =>
    findings(current.topology, await current.look()).filter(
      ({ severity, code }) => severity !== "info" || code === "ADOPTING",
    );

  expect(await type("adopt", old.name)).toContain(`${old.name} is the master, and all nodes copy it`);
  await cluster.eventually("the old server is master", ({ master }) => master?.port === old?.port);
  expect(await told()).toMatchObject([
    { code: "ADOPTING", message: expect.stringContaining("the master is") },
  ]);
  const proxied = { host: "127.0.0.1", port };
  const application = running.ctx.accessOf("application");
  expect(await answerTo({ ...proxied, reach: proxied }, application, ["GET", "from"])).toBe("before");
  // After a night without power, too.
  await type("down");
  await type("up");
  await cluster.eventually("the old server is master still", ({ master }) => master?.port === old?.port);
  await cluster.settled();

  // Clients may come by the Sentinels before anything else changes.
  const writer = new Writer(cluster).start();
  await writer.wroteAgain();

  const peers = { sentinels: [], replicas: [] };
  const reopen = () => LiveCluster.open(dir).ctx;
  const back = { do: "back", server: null, login: OPEN, peers, reopen } as const;
  const { plan: toLeave } = await adoptVerb.propose(running.ctx, back, true);
  await type("switchover");
  await writer.wroteAgain();
  expect(await writer.lost(true)).toEqual([]);
  expect(await cluster.call(await cluster.master(), "GET", "from")).toBe("before");
  expect(await told()).toMatchObject([
    { code: "ADOPTING", message: expect.stringContaining("the way back") },
  ]);

  await knownAsWayBack(running);
  await expect(adoptVerb.run(running.ctx, back, toLeave, new AbortController().signal)).rejects.toThrow(
    "it has become a replica meanwhile",
  );
  await type("adopt", "--back");
  await cluster.eventually("the old server is master again", ({ master }) => master?.port === old?.port);
  await writer.wroteAgain();
  await writer.stop();
  expect(writer.acknowledged.length).toBeGreaterThan(0);
  const there = await old.connect();
  const kept = await there.call("EXISTS", ...writer.acknowledged.map((number) => `w:${number}`));
  there.close();
  expect(kept).toBe(writer.acknowledged.length);

  // Cut short once that server has forgotten us, and a node is master.
  const report = (line: string) => {
    if (line.includes("redis-sentinel-3 started")) throw new Error("cut short");
  };
  const ctx = { ...running.ctx, report };
  await expect(underLease(ctx, "adopt", "change", (lease) => goBack(ctx, lease, OPEN))).rejects.toThrow(
    "could not",
  );
  await cluster.eventually("a node is master", ({ master }) => master?.node === "redis-master");
  await type("adopt", "--back");
  expect(await old.call("ROLE")).toEqual(["master", expect.anything(), []]);
  expect(await old.call("CONFIG", "GET", "replica-priority")).toEqual(["replica-priority", "100"]);
  running.disconnect();
  cluster = LiveCluster.open(dir); // the internal passwords were rotated
  expect(await cluster.settled().then(({ master }) => master?.node)).toBe("redis-master");
  expect(await told(cluster)).toEqual([]);
});

it("one that Sentinels watch is taken over with them, each with passwords of its own: who asks them is led on, and they are left as they were", async () => {
  const password = "ancient";
  old = await OldServer.start(password);
  const running = (cluster = await LiveCluster.started("security: { auth: acl }\n", { steward: true }));
  await running.settled();
  const { name } = running.topology;
  const watching = await old.watch(name);
  const ask = async (at: { host: string; port: number }, ...words: [string, ...string[]]) => {
    const asked = await connect({ ...OPEN, password, ...at, deadlineMs: 3_000 });
    return asked.call(...words).finally(() => asked.close());
  };
  const told = () =>
    Promise.all(
      watching.map(async (at) =>
        Number(((await ask(at, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)) as string[])[1]),
      ),
    );
  const type = async (...args: string[]) => {
    if (args[1] === old?.name) process.env["REDISCLI_AUTH"] = password; // it is known from then on
    const done = await vedetteInline(running.dir, ...args, "--yes");
    delete process.env["REDISCLI_AUTH"];
    expect(done, done.err).toMatchObject({ code: 0 });
  };
  await type("adopt", old.name, "--sentinels", listAddresses(watching));
  expect(await told()).toEqual([old.port, old.port]);
  // Those that could not ask one another would have no majority for a failover.
  for (const at of watching)
    expect(await answerTo({ ...at, reach: at }, running.ctx.accessOf("sentinel"))).toBe("PONG");
  await type("switchover");
  const { master } = await running.settled();
  const led = async () => (await told()).every((port) => port === master?.port);
  expect(await until(led, { deadlineMs: 20_000, everyMs: 100 })).toBe(true);
  const worse = (now: Snapshot) =>
    findings(running.topology, now).filter(
      ({ severity, code }) => severity !== "info" && code !== "ADOPTING",
    );
  await running.eventually("nothing else is told", (now) => worse(now).length === 0);

  await knownAsWayBack(running);
  await type("adopt", "--back");
  await type("adopt", "--back");
  const back = async () => (await told()).every((port) => port === old?.port);
  expect(await until(back, { deadlineMs: 20_000, everyMs: 100 })).toBe(true);
  for (const at of watching) {
    const others = (await ask(at, "SENTINEL", "SENTINELS", name)) as unknown[];
    expect(others).toHaveLength(watching.length - 1);
    expect(await ask(at, "SENTINEL", "CKQUORUM", name)).toMatch(/^OK 2 usable/);
    expect(await ask(at, "ACL", "USERS")).toEqual(["default"]);
  }
  expect(await old.call("CONFIG", "GET", "masterauth")).toEqual(["masterauth", password]);

  const said: string[] = [];
  const ctx = { ...running.ctx, report: (line: string) => void said.push(line) };
  const noted = watching.map((at) => ({ ...at, users: [], shared: [] }));
  const forget = () => dismissSentinels(ctx, { sentinels: noted }, { username: null, password });
  await forget();
  for (const at of watching) await expect(ask(at, "SENTINEL", "MASTER", name)).rejects.toThrow("No such");
  await forget();
  expect(said).toEqual([]);
  await old.stop();
  await forget();
  expect(said).toEqual(watching.map(() => expect.stringContaining("may still watch")));
});

it("an adoption that was killed goes on with the same command, and ends with the old server", async () => {
  old = await OldServer.start();
  const running = (cluster = await LiveCluster.started(OPEN_DOORS, { steward: true }));
  await running.settled();
  await old.call("SET", "from", "before");
  const { dir, runtime } = running;
  const first = vedetteRunning(dir, "adopt", old.name, "--yes");
  const ended = once(first, "exit");
  // It has told the old server, and the Sentinels are about to name that.
  const begun = async () =>
    (await runtime.inspect()).some(({ node, pid }) => node === "redis-sentinel-3" && pid === null);
  await waitFor("adopt to stop a Sentinel", begun, { deadlineMs: 60_000, everyMs: 2 }).finally(() =>
    first.kill("SIGKILL"),
  );
  await ended;
  const type = (...args: string[]) => vedetteInline(dir, ...args, "--yes");
  const again = await type("adopt", old.name);
  expect(again, again.err).toMatchObject({ code: 0 });
  expect((await type("switchover")).code).toBe(0);
  expect(await running.call(await running.master(), "GET", "from")).toBe("before");

  const refused = await type("adopt", "--finish");
  expect(refused).toMatchObject({ code: 1, err: expect.stringContaining("it runs; nothing was touched") });
});

it("a server that lets nobody set anything is left as it was", async () => {
  old = await OldServer.start(null, ["--rename-command", "CONFIG", "hidden"]);
  const running = (cluster = await LiveCluster.started(`${ONE_SENTINEL}security: { auth: acl }\n`));
  await running.settled();
  const refused = await vedetteInline(running.dir, "adopt", old.name, "--yes");
  expect(refused).toMatchObject({ code: 1, err: expect.stringContaining("CONFIG") });
  expect(await old.call("ACL", "USERS")).toEqual(["default"]);
  expect(await running.runtime.store.read(GUEST)).toBeNull();
  expect(await running.master()).toBe("redis-master");
});

it("an old server that has died as master and comes back is no way back", async () => {
  old = await OldServer.start();
  const running = (cluster = await LiveCluster.started(OPEN_DOORS, { steward: true }));
  await running.settled();
  const type = (...args: string[]) => vedetteInline(running.dir, ...args, "--yes");
  expect((await type("adopt", old.name)).code).toBe(0);
  const again = await type("adopt", old.name);
  expect(again).toMatchObject({
    code: 1,
    err: expect.stringContaining("is the master, and all nodes copy it"),
  });
  // Else the Sentinels would soon have it copy its successor, for which all that it has taken since goes.
  await old.call("ACL", "SETUSER", "default", "-slaveof", "-replicaof");
  await old.pause(async () => {
    await running.eventually("a node takes over", ({ master }) => (master?.node ?? null) !== null);
  });
  const refused = await type("adopt", "--back");
  expect(refused).toMatchObject({ code: 1, err: expect.stringContaining("nothing was touched") });
});

it.skipIf(isAlone)(
  "another user, who has the old server's port once it has ended, is told no password there",
  async () => {
    old = await OldServer.start("ancient");
    const running = (cluster = await LiveCluster.started("security: { auth: acl }\n"));
    await running.settled();
    process.env["REDISCLI_AUTH"] = "ancient";
    const adopted = await vedetteInline(running.dir, "adopt", old.name, "--yes");
    delete process.env["REDISCLI_AUTH"];
    expect(adopted, adopted.err).toMatchObject({ code: 0 });
    expect((await vedetteInline(running.dir, "switchover", "--yes")).code).toBe(0);
    await old.stop();
    const neighbour = await Neighbour.at(old.port);
    try {
      for (const way of ["--back", "--finish"])
        expect((await vedetteInline(running.dir, "adopt", way, "--yes")).code).toBe(1);
    } finally {
      await neighbour.stop();
    }
    expect(neighbour.heard().join()).not.toContain(running.ctx.access.password);
  },
);

// Sentinels forget one after the other, with half a minute between two.
seldom("an old server that was stopped is forgotten by all, and by the Sentinels that it had", async () => {
  old = await OldServer.start();
  const running = (cluster = await LiveCluster.started(OPEN_DOORS, { steward: true }));
  await running.settled();
  const watching = await old.watch(running.topology.name);
  for (const args of [["adopt", old.name, "--sentinels", listAddresses(watching)], ["switchover"]])
    expect((await vedetteInline(running.dir, ...args, "--yes")).code).toBe(0);
  await old.end();
  const done = await vedetteInline(running.dir, "adopt", "--finish", "--yes");
  expect(done, done.err).toMatchObject({ code: 0, out: `${old.name} is forgotten\n` });
  const { sentinels } = await running.settled();
  expect(sentinels.flatMap(({ replicas }) => replicas.filter(({ port }) => port === old?.port))).toEqual([]);
  expect(await running.runtime.store.read(GUEST)).toBeNull();
  for (const at of watching) {
    const sentinel = await connect({ ...OPEN, ...at, deadlineMs: 3_000 });
    expect(await sentinel.call("SENTINEL", "MASTERS").finally(() => sentinel.close())).toEqual([]);
  }
});

seldom(
  "a cluster of ours moves into another one while its clients write, and is needed no more",
  async () => {
    const from = await LiveCluster.started(OPEN_DOORS, { steward: true });
    onTestFinished(() => from.destroy());
    const sameName = (dir: string) => {
      const file = join(dir, "vedette.yaml");
      writeFileSync(file, readFileSync(file, "utf8").replace(/^name: .*/, `name: ${from.topology.name}`));
    };
    const to = (cluster = await LiveCluster.create(OPEN_DOORS, 10, "local", sameName));
    await to.up({ steward: true });
    const type = async (dir: string, ...args: string[]) => {
      const done = await vedetteInline(dir, ...args, "--yes");
      expect(done.code, done.err).toBe(0);
    };
    const [{ host, port }] = from.topology.redis.nodes;
    const writer = new Writer(from).start(); // it knows the old Sentinels alone
    try {
      await writer.wroteAgain();
      // As docs/runbooks/replace-a-machine.md has it.
      const sentinels = listAddresses(from.topology.sentinel.nodes);
      const replicas = listAddresses(from.topology.redis.nodes.slice(1));
      await type(to.dir, "adopt", `${host}:${port}`, "--sentinels", sentinels, "--replicas", replicas);
      for (const replica of from.redis().slice(1)) await type(from.dir, "stop", replica);
      await type(to.dir, "switchover");
      await writer.wroteAgain();
    } finally {
      await writer.stop();
    }
    await type(from.dir, "down");
    await to.eventually("three of six are no majority", ({ sentinels }) =>
      sentinels.every(({ quorumOk }) => quorumOk === false),
    );
    await type(to.dir, "adopt", "--finish");
    await to.settled();
    expect(await writer.lost(true, to)).toEqual([]);
  },
);
