import { readFileSync, writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { up } from "../../src/operations/up.ts";
import { OPEN } from "../../src/redis/access.ts";
import { allNodes } from "../../src/topology/model.ts";
import { vedetteInline } from "../kit/cli.ts";
import { freePorts, LiveCluster, ONE_SENTINEL, OPEN_DOORS } from "../kit/live-cluster.ts";
import { answerTo } from "../kit/secured.ts";
import { seldom } from "../kit/seldom.ts";

const NETWORK_ADDRESS = Object.values(networkInterfaces())
  .flat()
  .find((each) => each?.family === "IPv4" && !each.internal)?.address;
const NETWORK_BIND = `bind: ${NETWORK_ADDRESS}\n`;
const ACL = "security: { auth: acl }\n";

/** Starts a small cluster with a supervisor and one key, and destroys it after the test. */
async function startCluster(yaml: string) {
  const small = `redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL}`;
  const first = await LiveCluster.started(small + yaml, { steward: true });
  const reopen = () => LiveCluster.open(first.dir);
  onTestFinished(() => reopen().destroy());
  await first.write("kept", "1");
  const file = join(first.dir, "vedette.yaml");
  const edit = (from: string, to: string) =>
    writeFileSync(file, readFileSync(file, "utf8").replace(from, to));
  const changePorts = async () => {
    const base = await freePorts(10);
    const text = readFileSync(file, "utf8");
    writeFileSync(
      file,
      text.replaceAll(/port: \d+(\d)\b/g, (_, last) => `port: ${base + Number(last)}`),
    );
  };
  const run = async (exitCode: number, ...args: string[]) => {
    const { code, out, err } = await vedetteInline(first.dir, ...args);
    expect(code, `${args.join(" ")}: ${out}${err}`).toBe(exitCode);
    return exitCode === 2 ? err : out;
  };
  return { first, reopen, edit, changePorts, run };
}

async function listPids(cluster: LiveCluster) {
  const nodes = await cluster.runtime.inspect();
  return [...nodes, await cluster.runtime.steward()].map(({ pid }) => pid);
}

async function expectServing(cluster: LiveCluster): Promise<void> {
  await cluster.settled();
  expect(await cluster.call(await cluster.master(), "GET", "kept")).toBe("1");
}

/** Returns the results of the authentication and encryption checks of `doctor --production`. */
async function checkSecurity({ dir }: LiveCluster) {
  const { out } = await vedetteInline(dir, "doctor", "--production", "--json");
  const { items } = JSON.parse(out) as { items: { item: string; result: string }[] };
  return ["authentication", "encryption"].map((name) => items.find(({ item }) => item === name)?.result);
}

describe.skipIf(NETWORK_ADDRESS === undefined)("a change of bind", () => {
  seldom(
    "to loopback without authentication is refused, and a full restart closes the network ports",
    async () => {
      const { first, reopen, edit, changePorts, run } = await startCluster(NETWORK_BIND + ACL);
      const pids = await listPids(first);
      edit(NETWORK_BIND + ACL, OPEN_DOORS);
      await changePorts();
      expect(await run(2, "up")).toMatch(
        /cannot change while[^]*nothing was touched[^]*restart --all-at-once/,
      );
      expect(await run(0, "status")).toMatch(/NOT_APPLIED[^]*--all-at-once/);
      expect(await listPids(first)).toEqual(pids);
      expect(await answerTo(first.topology.redis.nodes[0], OPEN)).toMatch(/NOAUTH/);

      await run(0, "restart", "--all-at-once", "--yes");
      await expectServing(reopen());
      for (const node of allNodes(first.topology))
        expect(await answerTo(node, OPEN)).toMatch(/ECONNREFUSED|connection refused/);
    },
  );

  seldom("together with security: on is refused, and a full restart applies both", async () => {
    const { first, reopen, edit, changePorts, run } = await startCluster(OPEN_DOORS);
    const pids = await listPids(first);
    edit(OPEN_DOORS, `${NETWORK_BIND}security: on\n`);
    await changePorts();
    expect(await run(2, "up")).toMatch(/nothing was touched[^]*two steps[^]*restart --all-at-once/);
    await run(2, "up", "--finish");
    expect(await listPids(first)).toEqual(pids);
    await first.write("after", "1");

    await run(0, "restart", "--all-at-once", "--yes");
    await expectServing(reopen());
    expect(await checkSecurity(reopen())).toEqual(["pass", "pass"]);
  });

  seldom("is refused until the passwordless legacy user is disabled, even with a restart", async () => {
    const { reopen, edit, changePorts, run } = await startCluster(OPEN_DOORS);
    edit(OPEN_DOORS, "security: on\n");
    await changePorts();
    await run(0, "up");
    edit("security: on\n", `${NETWORK_BIND}security: on\n`);
    expect(await run(2, "restart", "--all-at-once", "--yes")).toContain("vedette up --finish");
    expect(await run(2, "up")).toContain("vedette up --finish");
    await run(0, "down");
    await run(2, "up");
    await run(2, "start", "redis-master");

    edit(NETWORK_BIND, "");
    await run(0, "up", "--finish");
    edit("security: on\n", `${NETWORK_BIND}security: on\n`);
    await run(0, "restart", "--all-at-once", "--yes");
    await expectServing(reopen());
    expect(await checkSecurity(reopen())).toEqual(["pass", "pass"]);
  });
});

it("an interrupted up --finish fails health and the security checks until the supervisor completes it", async () => {
  const port = await freePorts(1);
  const { first, reopen, edit, changePorts, run } = await startCluster(
    `proxy: { writePort: ${port}, readPort: off }\n${OPEN_DOORS}`,
  );
  edit(OPEN_DOORS, "security: on\n");
  await changePorts();
  expect(await checkSecurity(first)).toEqual(["fail", "fail"]);
  await run(0, "up");
  const cluster = reopen();
  expect(await checkSecurity(cluster)).toEqual(["fail", "fail"]);

  await cluster.runtime.stopSteward(10_000);
  // Interrupts the command after the decision is recorded and before any node is changed.
  const { store } = cluster.runtime;
  const write = store.write.bind(store);
  store.write = async (note, value, options) => {
    await write(note, value, options);
    if (note.name === "old-way") throw new Error("interrupted");
  };
  await expect(up(cluster.ctx, { force: null, steward: false, finish: true })).rejects.toThrow("could not");
  const anonymous = { ...OPEN, tls: cluster.ctx.access.tls };
  expect(await answerTo(cluster.topology.redis.nodes[0], anonymous)).toBe("PONG");
  expect(await run(1, "health")).toContain("OLD_WAY_OPEN");
  expect(await checkSecurity(cluster)).toEqual(["fail", "fail"]);

  await cluster.runtime.startSteward();
  await cluster.eventually("legacy access is disabled", ({ oldWay }) => oldWay === null);
  for (const node of allNodes(cluster.topology)) expect(await answerTo(node, anonymous)).toMatch(/NOAUTH/);
  expect(await checkSecurity(cluster)).toEqual(["pass", "pass"]);
  await run(0, "health", "--wait", "20s");
});
