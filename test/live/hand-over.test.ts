import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { pollUntil } from "../../src/clock.ts";
import type { NodeId } from "../../src/topology/model.ts";
import type { LiveCluster } from "../kit/live-cluster.ts";
import { useHealthySharedCluster } from "../kit/shared-cluster.ts";
import { watchSentinels } from "../kit/watch-sentinels.ts";
import { TrackingWriter } from "../kit/writer.ts";

/** The script that Kubernetes runs in a pod, with nodes that are plain processes: all of them are started from the same files. */

let cluster: LiveCluster;
useHealthySharedCluster(
  { supervisor: false, yaml: "security: { auth: acl }\n" },
  (created) => (cluster = created),
);

/** Fails as the script does. */
const runPodScript = (
  node: NodeId,
  subcommand: "started" | "ready" | "hand-over" | "hold",
  ...args: string[]
) => promisify(execFile)("sh", ["assets/pod.sh", cluster.runtime.paths.redis(node), subcommand, ...args]);

it("moves the master before its node ends, and nothing that was acknowledged is lost", async () => {
  const from = await cluster.getMaster();
  const writer = new TrackingWriter(cluster).start();
  await writer.waitForWrite();
  await runPodScript(from, "hand-over");
  await cluster.runtime.stop(from, "graceful", 20_000); // as Kubernetes does next
  await writer.waitForWrite();
  await writer.stop();
  expect(await cluster.getMaster()).not.toBe(from);
  expect(await writer.findLostWrites(true)).toEqual([]);
});

/** Hands over, and waits until all follow: what the Sentinels told meanwhile, and how many replicas the pod has pointed. */
async function runShutdownSwitchover(
  env: Record<string, string> = {},
): Promise<{ told: string[]; pointed: number }> {
  const from = await cluster.getMaster();
  const others = cluster.listDataNodeIds().filter((node) => node !== from);
  await Promise.all(others.map((node) => cluster.call(node, "CONFIG", "RESETSTAT")));
  const events: string[] = [];
  const stop = await watchSentinels(cluster.ctx, ({ event }) => events.push(event.channel));
  const script = ["assets/pod.sh", cluster.runtime.paths.redis(from), "hand-over"];
  await promisify(execFile)("sh", script, { env: { ...process.env, ...env } });
  await cluster.waitForConvergence();
  stop();
  const counts = await Promise.all(others.map((node) => cluster.call(node, "INFO", "commandstats")));
  // Sentinel says SLAVEOF.
  return {
    told: events,
    pointed: counts.filter((text) => String(text).includes("cmdstat_replicaof")).length,
  };
}

it("tells the other Sentinels and replicas before the leader does, without a steward", async () => {
  // Now and then the leader's own poll comes right after the promotion.
  const isScriptFirst = async () => {
    const { told, pointed } = await runShutdownSwitchover();
    expect(told.filter((channel) => channel === "+try-failover")).toHaveLength(1);
    expect(told.filter((channel) => channel.startsWith("+sentinel"))).toEqual([]); // the hello is the leader's, to its id and address
    const first = told.find((channel) => ["+config-update-from", "+promoted-slave"].includes(channel));
    return first === "+config-update-from" && pointed === cluster.listDataNodeIds().length - 2;
  };
  expect(await pollUntil(isScriptFirst, { timeoutMs: 60_000 })).toBe(true);
});

it("leaves that to the leader with spreadDecision: off", async () => {
  const { told, pointed } = await runShutdownSwitchover({ SPREAD_DECISION: "off" });
  expect(told).toContain("+promoted-slave");
  expect(pointed).toBe(0);
});

it("leaves it to the leader, too, beside a replica that is none of ours", async () => {
  const master = await cluster.getMaster();
  const foreignReplica = cluster.listDataNodeIds().find((node) => node !== master) ?? "";
  const file = `${cluster.runtime.paths.redis(master)}/start.env`;
  const originalEnv = readFileSync(file, "utf8");
  writeFileSync(file, originalEnv.replace(new RegExp(`${foreignReplica} \\S+ \\d+\n`), ""));
  await cluster.call(foreignReplica, "CONFIG", "SET", "replica-priority", "0");
  await cluster.waitFor("all Sentinels know that it is not to be master", ({ sentinels }) =>
    sentinels.every((each) => each.up && each.replicas.some(({ priority }) => priority === 0)),
  );
  await cluster.call(master, "CONFIG", "RESETSTAT");
  await runPodScript(master, "hand-over");
  writeFileSync(file, originalEnv);
  await cluster.call(foreignReplica, "CONFIG", "SET", "replica-priority", "100");
  // To spread begins with one more.
  expect(String(await cluster.call(master, "INFO", "commandstats"))).toContain("cmdstat_replicaof:calls=1,");
});

it("asks another Sentinel when the last one says nothing", async () => {
  const [from, last] = [await cluster.getMaster(), cluster.listSentinelIds().at(-1) ?? ""];
  await cluster.runtime.injectFault(last, "hang");
  await runPodScript(from, "hand-over");
  expect(String(await cluster.call(from, "ROLE"))).toMatch(/^slave/);
  await cluster.runtime.injectFault(last, "continue");
});

it("waits for a replica that lacks writes before it asks for the failover", async () => {
  const from = await cluster.getMaster();
  const slow = cluster.listDataNodeIds().find((node) => node !== from) ?? "";
  await cluster.runtime.injectFault(slow, "hang");
  await cluster.call(from, "SET", "last", "write");
  const switchover = runPodScript(from, "hand-over");
  const isDemoted = async () => String(await cluster.call(from, "ROLE")).startsWith("slave");
  expect(await pollUntil(isDemoted, { timeoutMs: 1_500 })).toBeNull();
  await cluster.runtime.injectFault(slow, "continue");
  await switchover;
  expect(await isDemoted()).toBe(true);
});

it("takes turns with a switchover: no two failovers are asked for at once", async () => {
  const from = await cluster.getMaster();
  const hold = `${Math.ceil(Date.now() / 1000) + 60} the master is being switched over`;
  await rm(`${cluster.runtime.paths.redis(from)}/leaving`, { force: true }); // as a new pod does
  await runPodScript(from, "hold", hold);
  const switchover = runPodScript(from, "hand-over");
  const isDemoted = async () => String(await cluster.call(from, "ROLE")).startsWith("slave");
  expect(await pollUntil(isDemoted, { timeoutMs: 1_500 })).toBeNull();
  await cluster.runtime.releaseHold(from);
  await switchover;
  expect(await isDemoted()).toBe(true);
  await expect(runPodScript(from, "hold", hold)).rejects.toThrow("hands the master over by itself");
});

it("leaves a replica alone that is to end", async () => {
  const master = await cluster.getMaster();
  const replica = cluster.listDataNodeIds().find((node) => node !== master) ?? "";
  await runPodScript(replica, "hand-over");
  expect(await cluster.getMaster()).toBe(master);
});

it("calls a replica ready when it has its master's data, and not before", async () => {
  const master = await cluster.getMaster();
  const replica = cluster.listDataNodeIds().find((node) => node !== master) ?? "";
  await runPodScript(replica, "ready");
  // A master that nobody can copy from.
  await cluster.call(replica, "REPLICAOF", "127.0.0.1", "1");
  await runPodScript(replica, "started");
  await expect(runPodScript(replica, "ready")).rejects.toThrow("pod.sh");
});

it("outlives a node that was stopped, and ends with one that has died", async () => {
  const master = await cluster.getMaster();
  const node = cluster.listDataNodeIds().find((each) => each !== master) ?? "";
  const dir = cluster.runtime.paths.redis(node);
  await cluster.runtime.stop(node, "graceful", 20_000);
  writeFileSync(`${dir}/cut-off`, ""); // left by a server that ended while it was
  const log = openSync(`${dir}/pod.log`, "w");
  const pod = spawn("sh", ["assets/pod.sh", dir, "serve"], { stdio: ["ignore", log, log] });
  const exited = once(pod, "exit");
  const isReady = () => existsSync(`${dir}/ready`);
  const waitUntilReady = () => pollUntil(async () => isReady(), { timeoutMs: 30_000, intervalMs: 100 });
  expect(await waitUntilReady()).toBe(true);
  expect(readFileSync(`${dir}/pod.log`, "utf8")).not.toContain("within reach again"); // that would lift the new one's fence
  const { stdout } = await promisify(execFile)("sh", ["assets/pod.sh", dir, "end", "TERM", "20"]);
  expect(stdout).toBe("gone\n");
  await runPodScript(node, "started"); // or Kubernetes would end the pod
  expect(await pollUntil(async () => !isReady(), { timeoutMs: 30_000, intervalMs: 100 })).toBe(true);
  expect(pod.exitCode).toBeNull();
  await rm(`${dir}/stopped`);
  expect(await waitUntilReady()).toBe(true);
  await cluster.runtime.injectFault(node, "kill");
  expect(await exited).toEqual([137, null]);
});

it.each(["vedette stop", "Kubernetes"])(
  "ends a node for %s that refuses at first, while it writes its first append-only file",
  async (initiator) => {
    await cluster.call(await cluster.getMaster(), "FLUSHALL"); // each key takes its time below
    await cluster.writeReplicated("slow", "1");
    const master = await cluster.getMaster();
    const node = cluster.listDataNodeIds().find((each) => each !== master) ?? "";
    const dir = cluster.runtime.paths.redis(node);
    await cluster.runtime.stop(node, "graceful", 20_000);
    await rm(`${dir}/stopped`, { force: true });
    const pod = spawn("sh", ["assets/pod.sh", dir, "serve"], { stdio: "ignore" });
    const exited = once(pod, "exit");
    await cluster.waitForConvergence();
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
    if (initiator === "vedette stop") {
      const { stdout } = await promisify(execFile)("sh", ["assets/pod.sh", dir, "end", "TERM", "20"]);
      expect(stdout).toBe("gone\n");
    }
    pod.kill("SIGTERM");
    expect(await exited).toEqual([0, null]);
  },
);

it("has a master that is cut off refuse writes, and take them again when it still is master", async () => {
  const master = await cluster.getMaster();
  const others = [
    ...cluster.listDataNodeIds().filter((node) => node !== master),
    ...cluster.listSentinelIds().slice(1),
  ];
  const tryWrite = async () =>
    (await cluster.call(master, "SET", "k", "v").catch(String)) === "OK" ? "taken" : "refused";
  await runPodScript(master, "ready");
  expect(await tryWrite()).toBe("taken");
  await Promise.all(others.map((node) => cluster.runtime.injectFault(node, "hang")));
  const isRefusingWrites = async () =>
    runPodScript(master, "ready").then(async () => (await tryWrite()) === "refused");
  expect(await pollUntil(isRefusingWrites, { timeoutMs: 30_000, intervalMs: 200 })).toBe(true);
  const heldAofDir = `${cluster.runtime.paths.redis(master)}/data/held/cut-off`;
  expect(existsSync(`${heldAofDir}/appendonly.aof.manifest`)).toBe(true); // should it have been replaced
  await Promise.all(others.map((node) => cluster.runtime.injectFault(node, "continue")));
  const isAcceptingWrites = async () =>
    runPodScript(master, "ready").then(async () => (await tryWrite()) === "taken");
  expect(await pollUntil(isAcceptingWrites, { timeoutMs: 30_000, intervalMs: 200 })).toBe(true);
  const isReleased = async () => runPodScript(master, "ready").then(() => !existsSync(heldAofDir));
  expect(await pollUntil(isReleased, { timeoutMs: 30_000, intervalMs: 200 })).toBe(true);
});
