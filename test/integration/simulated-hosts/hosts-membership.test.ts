import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { listAllNodes } from "../../../src/config/topology.ts";
import { queryNode } from "../../../src/engine/context.ts";
import { observeCluster } from "../../../src/engine/observe-cluster.ts";
import { getStatePaths } from "../../../src/state/state-paths.ts";
import { LoopbackHosts } from "../../support/hosts/loopback-hosts.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const A = { ssh: "a", address: "127.0.0.2" };
const B = { ssh: "b", address: "127.0.0.3" };
const C = { ssh: "c", address: "127.0.0.4" };
const D = { ssh: "d", address: "127.0.0.5" };

/** Starts the hosts a, b and c, with the master on a and one key. */
async function startCluster(): Promise<LoopbackHosts> {
  const hosts = await LoopbackHosts.create("durability: confirmed");
  onTestFinished(() => hosts.destroy());
  await runOk(hosts, "a", "up");
  await queryNode(hosts.openContext("a"), "redis-a", "SET", "key", "value");
  return hosts;
}

async function runOk(hosts: LoopbackHosts, name: string, ...args: string[]): Promise<string> {
  const { code, out, err } = await hosts.run(name, ...args, "--yes");
  expect(code, `${args.join(" ")}:\n${out}${err}`).toBe(0);
  return out + err;
}

/** Expects that each Sentinel knows exactly the configured nodes and quorum, and that each data node has the key. */
async function expectMembership(hosts: LoopbackHosts, quorum: number): Promise<void> {
  const ctx = hosts.openContext("a");
  const { sentinels } = await observeCluster(ctx);
  const configured = listAllNodes(ctx.topology).map(({ host, port }) => `${host}:${port}`);
  for (const sentinel of sentinels) {
    const known = [sentinel, sentinel.master!, ...sentinel.replicas, ...sentinel.peers];
    expect(known.map(({ host, port }) => `${host}:${port}`).toSorted()).toEqual(configured.toSorted());
    expect(sentinel.quorum).toBe(quorum);
  }
  for (const node of ctx.topology.redis.nodes) expect(await queryNode(ctx, node, "GET", "key")).toBe("value");
}

function readStateFile(hosts: LoopbackHosts, name: string, path: string): string {
  return readFileSync(join(hosts.getTopology(name).stateDir, path), "utf8");
}

it("follows added, removed, wiped and readdressed hosts without restarting the master", async () => {
  const hosts = await startCluster();
  const getMasterRunId = async () => (await observeCluster(hosts.openContext("a"))).nodes[0]?.runId;
  const [runId, password] = [await getMasterRunId(), readStateFile(hosts, "a", "secrets/operator")];

  // The new host is first in the list and runs the command, but it must not become the master.
  await hosts.setHosts([D, A, B, C]);
  await runOk(hosts, "d", "up");
  await expectMembership(hosts, 3);
  expect(readStateFile(hosts, "d", "secrets/operator")).toBe(password);
  const nodeDir = getStatePaths(hosts.getTopology("a")).redis("redis-a");
  expect(readFileSync(join(nodeDir, "start.env"), "utf8")).toMatch(/^MAJORITY='?3[^]*^MIN_REPLICAS='?2/m);

  await hosts.setHosts([A, B, C]);
  await runOk(hosts, "b", "up");
  await expectMembership(hosts, 2);

  await hosts.wipe("c");
  await hosts.boot("c");
  await runOk(hosts, "c", "up");
  await expectMembership(hosts, 2);

  await hosts.wipe("c");
  await hosts.setHosts([A, B, { ...C, address: "127.0.0.6" }]);
  await runOk(hosts, "a", "up");
  await expectMembership(hosts, 2);

  await hosts.setHosts([A, { ...B, witness: true }, { ...C, address: "127.0.0.6" }]);
  expect(await runOk(hosts, "a", "up")).toContain("redis-b stopped");
  await expectMembership(hosts, 2);

  expect(await getMasterRunId()).toEqual(runId);
  expect(await runOk(hosts, "b", "up")).toContain("no nodes needed to be started or changed");
}, 300_000);

it("runs or refuses each operation while a host is unreachable", async () => {
  const hosts = await startCluster();
  await hosts.kill("c");
  const expectRefusal = async (command: string, text: string) => {
    const { code, err } = await hosts.run("a", ...command.split(" "));
    expect({ command, code, err }).toEqual({ command, code: 1, err: expect.stringContaining(text) });
  };
  const possible = [
    "up",
    "switchover",
    "restart redis-b",
    "reinit redis-b",
    "stop redis-b",
    "resume",
    "down",
  ];
  // Run one at a time: `restart` briefly takes the lease, and a concurrent command would report that instead.
  for (const command of possible) await expectRefusal(`${command} --dry-run`, "add --exclude-host c");
  for (const command of ["restart", "upgrade", "sentinel reset", "pause --for 1m", "stop redis-c"])
    await expectRefusal(`${command} --exclude-host c --yes`, "host c is excluded");

  const toArgs = (command: string) => [...command.split(" "), "--exclude-host", "c"];
  for (const command of ["up", "reinit redis-b"]) await runOk(hosts, "a", ...toArgs(command));
  // The Sentinels learn at their next poll that the only replica is in sync again.
  const planSwitchover = () => hosts.run("a", ...toArgs("switchover --dry-run"));
  await waitFor("a possible switchover", async () => (await planSwitchover()).code === 0, {
    timeoutMs: 30_000,
    describeState: planSwitchover,
  });
  for (const command of ["switchover", "restart redis-a", "stop redis-a", "start redis-a", "down", "up"])
    await runOk(hosts, "a", ...toArgs(command));
  const ctx = hosts.openContext("a", ["c"]);
  expect(await queryNode(ctx, "redis-b", "GET", "key")).toBe("value");
  // durability: confirmed needs one of the two replicas. The master counts it once per second.
  const canWrite = () => queryNode(ctx, "redis-b", "SET", "other", "1").catch(() => null);
  await waitFor("the master to accept a write", canWrite, {
    timeoutMs: 15_000,
    describeState: () => queryNode(ctx, "redis-b", "INFO", "replication"),
  });

  await runOk(hosts, "a", "down", "--exclude-host", "c");
  for (const name of ["a", "b"]) await hosts.wipe(name);
  for (const name of ["a", "b"]) await hosts.boot(name);
  await expectRefusal("up --exclude-host c", "the newest may be only on host c; nothing was changed");
}, 300_000);
