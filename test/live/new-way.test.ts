import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { until } from "../../src/clock.ts";
import { up } from "../../src/operations/up.ts";
import { OPEN, type Access } from "../../src/redis/access.ts";
import { connect, type RedisConnection } from "../../src/redis/client.ts";
import type { ClusterNode } from "../../src/topology/model.ts";
import { PROXY } from "../../src/topology/proxy.ts";
import { vedetteInline, vedetteRunning } from "../kit/cli.ts";
import { freePorts, LiveCluster, OPEN_DOORS } from "../kit/live-cluster.ts";
import { answerTo, isLedOn, toldAt } from "../kit/secured.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";
import { Writer } from "../kit/writer.ts";

/** The steward leads clients on. */
const shared = sharedCluster(() => LiveCluster.started(OPEN_DOORS, { steward: true }));

const writers: Writer[] = [];
afterAll(() => Promise.all(writers.map((writer) => writer.stop())));

/** As the topology file has it by now. */
const cluster = () => LiveCluster.open(shared().dir);

function edit(change: (text: string) => string): void {
  const file = join(shared().dir, "vedette.yaml");
  writeFileSync(file, change(readFileSync(file, "utf8")));
}

async function otherPorts(): Promise<void> {
  const base = await freePorts(10);
  edit((text) => text.replaceAll(/port: \d+(\d)\b/g, (_, last) => `port: ${base + Number(last)}`));
}

async function typed(...args: string[]): Promise<string> {
  const { code, out, err } = await vedetteInline(shared().dir, ...args);
  expect(code, `${args.join(" ")}: ${err}`).toBe(0);
  return out + err;
}

/** @param whom the command `alone`, or `all`: its stand-in, too, as whoever ends their control group does */
async function killedAt(line: string, whom: "alone" | "all", ...args: string[]): Promise<void> {
  const killed = vedetteRunning(shared().dir, ...args);
  const ended = once(killed, "exit");
  killed.stderr?.on("data", (chunk: Buffer) => {
    if (!String(chunk).includes(line) || killed.killed) return;
    killed.kill("SIGSTOP");
    const children = readFileSync(`/proc/${killed.pid}/task/${killed.pid}/children`, "utf8").match(/\d+/g);
    if (whom === "all") for (const pid of children ?? []) process.kill(Number(pid), "SIGKILL");
    killed.kill("SIGKILL");
  });
  await ended;
  expect(killed.signalCode).toBe("SIGKILL");
}

it("takes other ports without a client that notices, and leads on from the old ones until it is told to end that", async () => {
  const before = shared();
  const epoch = (await before.settled()).epoch;
  const [master] = before.topology.redis.nodes;
  const [sentinel] = before.topology.sentinel.nodes;
  const writer = new Writer(before).start();
  writers.push(writer);
  await writer.wroteAgain();
  const watching = vedetteRunning(shared().dir, "status", "--watch", "0.5");
  onTestFinished(() => void watching.kill());
  let shown = "";
  watching.stdout?.on("data", (chunk: Buffer) => (shown = String(chunk)));
  expect(await until(async () => shown.includes("writes OK"), { deadlineMs: 20_000 })).toBe(true);
  await otherPorts();
  // Clients can be told before anything changes.
  expect(await typed("connect-info")).toContain(`:${cluster().topology.sentinel.nodes[0].port}`);
  expect(await typed("up")).toContain("clients may still come in the old way as well");
  const now = cluster();
  expect(now.topology.redis.nodes[0].port).not.toBe(master.port);
  expect((await now.settled()).epoch).toBe(epoch);
  await writer.wroteAgain();
  expect(writer.failed).toBe(0);
  shown = "";
  const isRight = async () => /writes OK[^]*quorum ok/.test(shown);
  expect(await until(isRight, { deadlineMs: 20_000 }), shown).toBe(true);
  expect(shown).not.toMatch(/ELSEWHERE|NOT_APPLIED/);

  await isLedOn(master);
  await isLedOn(sentinel);
  expect(await toldAt(sentinel, now.topology.name)).toMatchObject({ port: now.topology.redis.nodes[0].port });
  const left = await connect({ ...OPEN, host: master.host, port: master.port, deadlineMs: 3_000 });
  await now.eventually("it is told", ({ oldWay }) => oldWay?.clients[0] === "127.0.0.1 at redis-master");
  expect(await typed("status")).toMatch(/OLD_WAY_OPEN[^]*at the old addresses[^]*127.0.0.1 at redis-master/);
  left.close();
  await typed("up", "--finish");
  const isShut = async () => (await answerTo(master, OPEN)).startsWith("refused");
  expect(await until(isShut, { deadlineMs: 20_000, everyMs: 100 })).toBe(true);
  await writer.stop();
  expect(await writer.lost(true, now)).toEqual([]);
});

it("goes on where it was killed, back to the ports of before, too, and refuses to leave nodes in two places", async () => {
  const file = join(shared().dir, "vedette.yaml");
  await cluster().settled();
  const before = readFileSync(file, "utf8");
  await otherPorts();
  const wanted = readFileSync(file, "utf8");
  await killedAt("redis-master listens", "all", "up");
  writeFileSync(file, before);
  const undone = await vedetteInline(shared().dir, "up");
  expect(undone).toMatchObject({ code: 2, err: expect.stringMatching(/others not[^]*nothing was touched/) });
  expect(undone.err).toContain(`redis-master 127.0.0.1:${/redis: \{ port: (\d+)/.exec(wanted)?.[1]}`);
  expect((await vedetteInline(shared().dir, "status")).out).toContain("vedette up goes on with it");
  writeFileSync(file, wanted);
  await typed("up");
  await cluster().settled();
  // While the steward still leads on from there.
  await isLedOn(cluster().topology.redis.nodes[0]);
  writeFileSync(file, before);
  await typed("up");
  await cluster().settled();
  await typed("up", "--finish");
});

/** As a node does that answers too late once. */
async function failsOnItsWay(): Promise<void> {
  const { ctx } = cluster();
  const said: string[] = [];
  const report = (line: string) => {
    said.push(line);
    if (line.includes("redis-master listens")) throw new Error("too late");
  };
  await expect(up({ ...ctx, report }, { force: null, steward: true })).rejects.toThrow("could not");
  expect(said.at(-1)).toMatch(/goes on from here by itself.*stand-in\.log/);
}

it.each([
  ["is killed", () => killedAt("stopped for a moment", "alone", "up")],
  ["fails", failsOnItsWay],
])(
  "gets its Sentinels and its steward back though it %s while they rest, and nobody types anything",
  async (_, ends) => {
    const before = cluster();
    await before.settled();
    await otherPorts();
    await ends();
    const now = cluster();
    await now.eventually("it is done", ({ steward, operation }) => steward.running && operation === null);
    await now.settled();
    await isLedOn(before.topology.sentinel.nodes[0]);
    await typed("up", "--finish");
  },
);

it("takes users and TLS in the same way: who comes as before is let in, and led to where he is understood", async () => {
  const proxy = { host: "127.0.0.1", port: await freePorts(2) };
  const atProxy = (access: Access) => answerTo({ ...proxy, reach: proxy }, access, ["GET", "stays"]);
  edit((text) => `${text}\nproxy: { writePort: ${proxy.port}, readPort: ${proxy.port + 1} }\n`);
  await typed("up");
  const before = cluster();
  onTestFinished(async () => void (await before.runtime.stop(PROXY, "kill", 10_000)));
  await before.settled();
  const [master] = before.topology.redis.nodes;
  const [sentinel] = before.topology.sentinel.nodes;
  const stays: RedisConnection = await connect({
    ...OPEN,
    host: master.host,
    port: master.port,
    deadlineMs: 3_000,
  });
  edit((text) => text.replace("auth: off", "auth: acl, tls: on"));
  const refused = await vedetteInline(shared().dir, "up");
  expect(refused).toMatchObject({
    code: 2,
    err: expect.stringMatching(/would find TLS at the same ports; nothing was touched[^]*--finish/),
  });
  await otherPorts();
  await typed("up");
  const now = cluster();
  await now.settled();
  expect(await stays.call("SET", "stays", "1")).toBe("OK");
  stays.close();
  await isLedOn(sentinel);
  const told = await toldAt(sentinel, now.topology.name);
  expect(told).toEqual({ host: master.host, port: master.port });
  await isLedOn(master);
  expect(await answerTo(master, OPEN, ["GET", "stays"])).toBe("1");
  const [newMaster] = now.topology.redis.nodes;
  expect(await answerTo(newMaster, now.ctx.accessOf("application"), ["GET", "stays"])).toBe("1");
  expect([await atProxy(OPEN), await atProxy(now.ctx.accessOf("application"))]).toEqual(["1", "1"]);
  await now.eventually("its clients keep the old way open", ({ oldWay }) =>
    /the proxy/.test(String(oldWay?.clients)),
  );

  // A node that ends in between lets them in as well.
  await now.kill("redis-slave-1");
  await now.settled();
  const slave = now.topology.redis.nodes[1] as ClusterNode;
  const withoutName = { ...OPEN, tls: now.ctx.access.tls };
  expect(await answerTo(slave, withoutName)).toBe("PONG");

  // Ended together with another change, and killed: nobody is forgotten in a node that had let him in, nor in one that was stopped.
  await typed("switchover", "--yes");
  await typed("stop", "redis-master", "--yes");
  await otherPorts();
  await killedAt("redis-slave-1 listens", "alone", "up", "--finish");
  await typed("up");
  const last = cluster();
  await last.settled();
  for (const node of last.topology.redis.nodes) expect(await answerTo(node, withoutName)).toMatch(/NOAUTH/);
  expect((await last.look()).oldWay).toBeNull();
  const application = last.ctx.accessOf("application");
  expect(await atProxy(application)).toBe("1");
  expect(await atProxy({ ...application, tls: null })).toMatch(/^refused/);

  edit((text) => text.replace("auth: acl, tls: on", "auth: off"));
  await otherPorts();
  await typed("up");
  const open = cluster();
  await open.settled();
  for (const node of open.topology.redis.nodes) expect(await answerTo(node, OPEN)).toBe("PONG");
  const [oldSentinel] = last.topology.sentinel.nodes;
  await isLedOn(oldSentinel, application);
  const door = await toldAt(oldSentinel, open.topology.name, application);
  expect(await answerTo({ ...door, reach: door }, application, ["GET", "stays"])).toBe("1");
  expect(await answerTo({ ...door, reach: door }, OPEN)).toMatch(/^refused/);
  expect([await atProxy(OPEN), await atProxy(application)]).toEqual(["1", "1"]);
  expect(await typed("status")).toContain("may still come in with TLS");
  await typed("up", "--finish");
  expect([await atProxy(OPEN), await atProxy(application)]).toEqual(["1", expect.stringMatching(/^refused/)]);
});

it("stays down where somebody was quicker than the stand-in", async () => {
  await typed("down");
  await typed("up", "--stand-in");
  expect((await cluster().runtime.inspect()).filter(({ pid }) => pid !== null)).toEqual([]);
});
