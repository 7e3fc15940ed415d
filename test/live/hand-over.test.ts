import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import type { NodeId } from "../../src/topology/model.ts";
import type { LiveCluster } from "../kit/live-cluster.ts";
import { sharedWhole } from "../kit/shared-cluster.ts";
import { watchSentinels } from "../kit/watch-sentinels.ts";
import { Writer } from "../kit/writer.ts";

/** The script that Kubernetes runs in a pod, with nodes that are plain processes: all of them are started from the same files. */

let cluster: LiveCluster;
sharedWhole({ steward: false, yaml: "security: { auth: acl }\n" }, (made) => (cluster = made));

/** Fails as the script does. */
const ask = (node: NodeId, what: "started" | "ready" | "hand-over" | "hold", ...more: string[]) =>
  promisify(execFile)("sh", ["assets/pod.sh", cluster.runtime.paths.redis(node), what, ...more]);

it("moves the master before its node ends, and nothing that was acknowledged is lost", async () => {
  const from = await cluster.master();
  const writer = new Writer(cluster).start();
  await writer.wroteAgain();
  await ask(from, "hand-over");
  await cluster.runtime.stop(from, "graceful", 20_000); // as Kubernetes does next
  await writer.wroteAgain();
  await writer.stop();
  expect(await cluster.master()).not.toBe(from);
  expect(await writer.lost(true)).toEqual([]);
});

/** Hands over, and waits until all follow: what the Sentinels told meanwhile, and how many replicas the pod has pointed. */
async function handOver(env: Record<string, string> = {}): Promise<{ told: string[]; pointed: number }> {
  const from = await cluster.master();
  const others = cluster.redis().filter((node) => node !== from);
  await Promise.all(others.map((node) => cluster.call(node, "CONFIG", "RESETSTAT")));
  const told: string[] = [];
  const stop = await watchSentinels(cluster.ctx, ({ event }) => told.push(event.channel));
  const script = ["assets/pod.sh", cluster.runtime.paths.redis(from), "hand-over"];
  await promisify(execFile)("sh", script, { env: { ...process.env, ...env } });
  await cluster.settled();
  stop();
  const counts = await Promise.all(others.map((node) => cluster.call(node, "INFO", "commandstats")));
  // Sentinel says SLAVEOF.
  return { told, pointed: counts.filter((text) => String(text).includes("cmdstat_replicaof")).length };
}

it("tells the other Sentinels and replicas before the leader does, without a steward", async () => {
  // Now and then the leader's own poll comes right after the promotion.
  const wasFirst = async () => {
    const { told, pointed } = await handOver();
    expect(told.filter((channel) => channel === "+try-failover")).toHaveLength(1);
    expect(told.filter((channel) => channel.startsWith("+sentinel"))).toEqual([]); // the hello is the leader's, to its id and address
    const first = told.find((channel) => ["+config-update-from", "+promoted-slave"].includes(channel));
    return first === "+config-update-from" && pointed === cluster.redis().length - 2;
  };
  expect(await until(wasFirst, { deadlineMs: 60_000 })).toBe(true);
});

it("leaves that to the leader with spreadDecision: off", async () => {
  const { told, pointed } = await handOver({ SPREAD_DECISION: "off" });
  expect(told).toContain("+promoted-slave");
  expect(pointed).toBe(0);
});

it("leaves it to the leader, too, beside a replica that is none of ours", async () => {
  const master = await cluster.master();
  const stranger = cluster.redis().find((node) => node !== master) ?? "";
  const file = `${cluster.runtime.paths.redis(master)}/start.env`;
  const facts = readFileSync(file, "utf8");
  writeFileSync(file, facts.replace(new RegExp(`${stranger} \\S+ \\d+\n`), ""));
  await cluster.call(stranger, "CONFIG", "SET", "replica-priority", "0");
  await cluster.eventually("all Sentinels know that it is not to be master", ({ sentinels }) =>
    sentinels.every((each) => each.up && each.replicas.some(({ priority }) => priority === 0)),
  );
  await cluster.call(master, "CONFIG", "RESETSTAT");
  await ask(master, "hand-over");
  writeFileSync(file, facts);
  await cluster.call(stranger, "CONFIG", "SET", "replica-priority", "100");
  // To spread begins with one more.
  expect(String(await cluster.call(master, "INFO", "commandstats"))).toContain("cmdstat_replicaof:calls=1,");
});

it("asks another Sentinel when the last one says nothing", async () => {
  const [from, last] = [await cluster.master(), cluster.sentinels().at(-1) ?? ""];
  await cluster.runtime.fault(last, "hang");
  await ask(from, "hand-over");
  expect(String(await cluster.call(from, "ROLE"))).toMatch(/^slave/);
  await cluster.runtime.fault(last, "continue");
});

it("waits for a replica that lacks writes before it asks for the failover", async () => {
  const from = await cluster.master();
  const slow = cluster.redis().find((node) => node !== from) ?? "";
  await cluster.runtime.fault(slow, "hang");
  await cluster.call(from, "SET", "last", "write");
  const handing = ask(from, "hand-over");
  const moved = async () => String(await cluster.call(from, "ROLE")).startsWith("slave");
  expect(await until(moved, { deadlineMs: 1_500 })).toBeNull();
  await cluster.runtime.fault(slow, "continue");
  await handing;
  expect(await moved()).toBe(true);
});

it("takes turns with a switchover: no two failovers are asked for at once", async () => {
  const from = await cluster.master();
  const line = `${Math.ceil(Date.now() / 1000) + 60} the master is being switched over`;
  await rm(`${cluster.runtime.paths.redis(from)}/leaving`, { force: true }); // as a new pod does
  await ask(from, "hold", line);
  const handing = ask(from, "hand-over");
  const moved = async () => String(await cluster.call(from, "ROLE")).startsWith("slave");
  expect(await until(moved, { deadlineMs: 1_500 })).toBeNull();
  await cluster.runtime.releaseHold(from);
  await handing;
  expect(await moved()).toBe(true);
  await expect(ask(from, "hold", line)).rejects.toThrow("hands the master over by itself");
});

it("leaves a replica alone that is to end", async () => {
  const master = await cluster.master();
  const replica = cluster.redis().find((node) => node !== master) ?? "";
  await ask(replica, "hand-over");
  expect(await cluster.master()).toBe(master);
});

it("calls a replica ready when it has its master's data, and not before", async () => {
  const master = await cluster.master();
  const replica = cluster.redis().find((node) => node !== master) ?? "";
  await ask(replica, "ready");
  // A master that nobody can copy from.
  await cluster.call(replica, "REPLICAOF", "127.0.0.1", "1");
  await ask(replica, "started");
  await expect(ask(replica, "ready")).rejects.toThrow("pod.sh");
});

it("outlives a node that was stopped, and ends with one that has died", async () => {
  const master = await cluster.master();
  const node = cluster.redis().find((each) => each !== master) ?? "";
  const dir = cluster.runtime.paths.redis(node);
  await cluster.runtime.stop(node, "graceful", 20_000);
  writeFileSync(`${dir}/cut-off`, ""); // left by a server that ended while it was
  const log = openSync(`${dir}/pod.log`, "w");
  const pod = spawn("sh", ["assets/pod.sh", dir, "serve"], { stdio: ["ignore", log, log] });
  const ended = once(pod, "exit");
  const isReady = () => existsSync(`${dir}/ready`);
  const isReadyWithin = () => until(async () => isReady(), { deadlineMs: 30_000, everyMs: 100 });
  expect(await isReadyWithin()).toBe(true);
  expect(readFileSync(`${dir}/pod.log`, "utf8")).not.toContain("within reach again"); // that would lift the new one's fence
  const { stdout } = await promisify(execFile)("sh", ["assets/pod.sh", dir, "end", "TERM", "20"]);
  expect(stdout).toBe("gone\n");
  await ask(node, "started"); // or Kubernetes would end the pod
  expect(await until(async () => !isReady(), { deadlineMs: 30_000, everyMs: 100 })).toBe(true);
  expect(pod.exitCode).toBeNull();
  await rm(`${dir}/stopped`);
  expect(await isReadyWithin()).toBe(true);
  await cluster.runtime.fault(node, "kill");
  expect(await ended).toEqual([137, null]);
});

it.each(["vedette stop", "Kubernetes"])(
  "ends a node for %s that refuses at first, while it writes its first append-only file",
  async (by) => {
    await cluster.call(await cluster.master(), "FLUSHALL"); // each key takes its time below
    await cluster.write("slow", "1");
    const master = await cluster.master();
    const node = cluster.redis().find((each) => each !== master) ?? "";
    const dir = cluster.runtime.paths.redis(node);
    await cluster.runtime.stop(node, "graceful", 20_000);
    await rm(`${dir}/stopped`, { force: true });
    const pod = spawn("sh", ["assets/pod.sh", dir, "serve"], { stdio: "ignore" });
    const ended = once(pod, "exit");
    await cluster.settled();
    await cluster.call(
      node,
      "CONFIG",
      "SET",
      "appendonly",
      "no",
      "save",
      "",
      "rdb-key-save-delay",
      "1500000",
    );
    await cluster.call(node, "CONFIG", "SET", "appendonly", "yes");
    if (by === "vedette stop") {
      const { stdout } = await promisify(execFile)("sh", ["assets/pod.sh", dir, "end", "TERM", "20"]);
      expect(stdout).toBe("gone\n");
    }
    pod.kill("SIGTERM");
    expect(await ended).toEqual([0, null]);
  },
);

it("has a master that is cut off refuse writes, and take them again when it still is master", async () => {
  const master = await cluster.master();
  const others = [...cluster.redis().filter((node) => node !== master), ...cluster.sentinels().slice(1)];
  const writes = async () =>
    (await cluster.call(master, "SET", "k", "v").catch(String)) === "OK" ? "taken" : "refused";
  await ask(master, "ready");
  expect(await writes()).toBe("taken");
  await Promise.all(others.map((node) => cluster.runtime.fault(node, "hang")));
  const refuses = async () => ask(master, "ready").then(async () => (await writes()) === "refused");
  expect(await until(refuses, { deadlineMs: 30_000, everyMs: 200 })).toBe(true);
  const aside = `${cluster.runtime.paths.redis(master)}/data/held/cut-off`;
  expect(existsSync(`${aside}/appendonly.aof.manifest`)).toBe(true); // should it have been replaced
  await Promise.all(others.map((node) => cluster.runtime.fault(node, "continue")));
  const takes = async () => ask(master, "ready").then(async () => (await writes()) === "taken");
  expect(await until(takes, { deadlineMs: 30_000, everyMs: 200 })).toBe(true);
  const isReleased = async () => ask(master, "ready").then(() => !existsSync(aside));
  expect(await until(isReleased, { deadlineMs: 30_000, everyMs: 200 })).toBe(true);
});
