import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { promisify } from "node:util";
import { afterEach, expect, it, onTestFinished } from "vitest";
import { pollUntil } from "../../../src/base/clock.ts";
import { FENCE_CLIENT_NAME } from "../../../src/config/settings/fence-timing.ts";
import type { NodeId } from "../../../src/config/topology.ts";
import { waitForCompleteAof } from "../../../src/engine/actions/persist-before-stop.ts";
import { buildNodeRunnerEnv } from "../../../src/render/node-start-env.ts";
import { requireBinary } from "../../../src/runtimes/control-plane/processes/binaries.ts";
import type { LiveCluster } from "../../support/live-cluster.ts";
import { useHealthySharedCluster } from "../../support/shared-cluster.ts";
import { watchSentinels } from "../../support/clusters/watch-sentinels.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { waitFor } from "../../support/wait-timeout.ts";

/**
 * Tests `assets/node-runner.sh`, the script that Kubernetes runs in each pod, against local processes. Nodes start
 * from the same files in both runtimes.
 */

let cluster: LiveCluster;
useHealthySharedCluster(
  { supervisor: false, yaml: "security: { auth: acl }\n" },
  (created) => (cluster = created),
);

// The next test must not see the marker files that the script has left behind.
afterEach(async () => {
  for (const node of cluster.listDataNodeIds()) {
    await cluster.runtime.holds.release(node);
    for (const marker of ["leaving", "stopped", "ready"])
      await rm(`${cluster.runtime.paths.redis(node)}/${marker}`, { force: true });
  }
});

/** Changes down-after on all Sentinels until the test ends. */
async function setDownAfterDuringTest(downAfterMs: number): Promise<void> {
  const set = async (ms: number) => {
    for (const id of cluster.listSentinelIds())
      await cluster.call(id, "SENTINEL", "SET", cluster.topology.name, "down-after-milliseconds", String(ms));
  };
  await set(downAfterMs);
  onTestFinished(() => set(cluster.topology.sentinel.downAfterMs));
}

/** Suspends nodes until the returned function is called or the test ends. */
async function hangNodes(...nodes: NodeId[]): Promise<() => Promise<void>> {
  const resume = async () => {
    await Promise.all(nodes.map((node) => cluster.runtime.control.injectFault(node, "continue")));
  };
  onTestFinished(resume);
  await Promise.all(nodes.map((node) => cluster.runtime.control.injectFault(node, "hang")));
  return resume;
}

/** Runs a `node-runner.sh` subcommand for a node. Rejects if the script fails. */
const runPodScript = (
  node: NodeId,
  subcommand: "started" | "ready" | "switchover" | "pre-stop" | "hold",
  ...args: string[]
) =>
  promisify(execFile)("sh", [
    "assets/node-runner.sh",
    cluster.runtime.paths.redis(node),
    subcommand,
    ...args,
  ]);

it("switches over before the master shuts down, without losing acknowledged writes", async () => {
  const from = await cluster.getMaster();
  const writer = new TrackingWriter(cluster).start();
  await writer.waitForWrite();
  await runPodScript(from, "switchover");
  await cluster.runtime.control.stop(from, "graceful", 20_000); // as Kubernetes does after the preStop hook
  await writer.waitForWrite();
  await writer.stop();
  expect(await cluster.getMaster()).not.toBe(from);
  expect(await writer.findLostWrites(true)).toEqual([]);
});

const getRole = (node: NodeId) =>
  cluster.call(node, "ROLE").then(
    (reply) => String(reply).split(",")[0],
    () => null,
  );

it("accepts no write on the old master once a replica is promoted, without a supervisor", async () => {
  const from = await cluster.getMaster();
  const replicas = cluster.listDataNodeIds().filter((node) => node !== from);
  const switchover = runPodScript(from, "switchover");
  const isPromoted = async () => (await Promise.all(replicas.map(getRole))).includes("master");
  await waitFor("a replica to be promoted", isPromoted, {
    timeoutMs: 30_000,
    intervalMs: 1,
    describeState: () => Promise.all(replicas.map(getRole)),
  });
  // The write waits in the pause until the demotion closes its connection, or fails with READONLY afterward.
  expect(await cluster.call(from, "SET", "late", "write").catch(String)).not.toBe("OK");
  await switchover;
  expect(await getRole(from)).toBe("slave");
});

/**
 * Runs the switchover on shutdown and waits for the cluster to settle.
 * @returns the Sentinel events that were published, and the number of replicas that the script reconfigured
 */
async function runShutdownSwitchover(
  env: Record<string, string> = {},
): Promise<{ events: string[]; reconfiguredCount: number }> {
  const from = await cluster.getMaster();
  const others = cluster.listDataNodeIds().filter((node) => node !== from);
  await Promise.all(others.map((node) => cluster.call(node, "CONFIG", "RESETSTAT")));
  const events: string[] = [];
  const stop = await watchSentinels(cluster.ctx, ({ event }) => events.push(event.channel));
  const script = ["assets/node-runner.sh", cluster.runtime.paths.redis(from), "switchover"];
  await promisify(execFile)("sh", script, { env: { ...process.env, ...env } });
  await cluster.waitForConvergence();
  stop();
  const counts = await Promise.all(others.map((node) => cluster.call(node, "INFO", "commandstats")));
  // Sentinel sends `SLAVEOF`, so only the script's commands count as `REPLICAOF`.
  return {
    events,
    reconfiguredCount: counts.filter((text) => String(text).includes("cmdstat_replicaof")).length,
  };
}

it("propagates the promotion to the other Sentinels and replicas before the leader does, without a supervisor", async () => {
  // Retry, because the leader occasionally polls right after the promotion and announces it first.
  const isScriptFirst = async () => {
    const { events, reconfiguredCount } = await runShutdownSwitchover();
    expect(events.filter((channel) => channel === "+try-failover")).toHaveLength(1);
    // the hello carries the leader's ID and address
    expect(events.filter((channel) => channel.startsWith("+sentinel"))).toEqual([]);
    const first = events.find((channel) => ["+config-update-from", "+promoted-slave"].includes(channel));
    return first === "+config-update-from" && reconfiguredCount === cluster.listDataNodeIds().length - 2;
  };
  await waitFor("a switchover in which the script announces the new master first", isScriptFirst, {
    timeoutMs: 60_000,
  });
});

it("leaves propagation to the leader with failover.propagate: off", async () => {
  const { events, reconfiguredCount } = await runShutdownSwitchover({ FAILOVER_PROPAGATE: "off" });
  expect(events).toContain("+promoted-slave");
  expect(reconfiguredCount).toBe(0);
});

it("leaves propagation to the leader if an unmanaged replica is connected", async () => {
  const master = await cluster.getMaster();
  const foreignReplica = cluster.listDataNodeIds().find((node) => node !== master) ?? "";
  const file = `${cluster.runtime.paths.redis(master)}/start.env`;
  const originalEnv = readFileSync(file, "utf8");
  writeFileSync(file, originalEnv.replace(new RegExp(`${foreignReplica} \\S+ \\d+\n`), ""));
  await cluster.call(foreignReplica, "CONFIG", "SET", "replica-priority", "0");
  await cluster.waitFor("all Sentinels see the replica's priority of 0", ({ sentinels }) =>
    sentinels.every((each) => each.up && each.replicas.some(({ priority }) => priority === 0)),
  );
  await cluster.call(master, "CONFIG", "RESETSTAT");
  await runPodScript(master, "switchover");
  writeFileSync(file, originalEnv);
  // Retry, because the leader closes the replica's connections when it reconfigures it.
  const restorePriority = () => cluster.call(foreignReplica, "CONFIG", "SET", "replica-priority", "100");
  await expect.poll(restorePriority, { timeout: 20_000 }).toBe("OK");
  // Propagation would start with a second `REPLICAOF` call.
  expect(String(await cluster.call(master, "INFO", "commandstats"))).toContain("cmdstat_replicaof:calls=1,");
});

it("uses another Sentinel if the last one is unresponsive", async () => {
  const [from, last] = [await cluster.getMaster(), cluster.listSentinelIds().at(-1) ?? ""];
  await hangNodes(last);
  await runPodScript(from, "switchover");
  expect(String(await cluster.call(from, "ROLE"))).toMatch(/^slave/);
});

it("does not select a terminating Sentinel to lead the failover", async () => {
  const [staying, terminating = ""] = cluster.listSentinelIds().slice(-2);
  // A Sentinel's start.env has these settings only in a pod.
  const podEnv = {
    PORT: String(cluster.topology.sentinel.nodes.at(-1)?.port),
    REDIS_CLI: requireBinary("redis-cli", process.env),
    CLI_USER: "operator",
  };
  const hook = ["assets/node-runner.sh", cluster.runtime.paths.sentinel(terminating), "pre-stop"];
  await promisify(execFile)("sh", hook, { env: { ...process.env, ...podEnv } });
  const leaders: NodeId[] = [];
  const stop = await watchSentinels(cluster.ctx, ({ sentinel, event }) => {
    if (event.channel === "+try-failover") leaders.push(sentinel);
  });
  onTestFinished(stop);
  await runPodScript(await cluster.getMaster(), "switchover");
  await cluster.waitForConvergence();
  await cluster.call(terminating, "CLIENT", "KILL", "TYPE", "normal"); // removes the mark for the next test
  expect(leaders).toEqual([staying]);
});

it("waits for a lagging replica before it requests the failover", async () => {
  const from = await cluster.getMaster();
  const slow = cluster.listDataNodeIds().find((node) => node !== from) ?? "";
  const resume = await hangNodes(slow);
  await cluster.call(from, "SET", "last", "write");
  const switchover = runPodScript(from, "switchover");
  const isDemoted = async () => String(await cluster.call(from, "ROLE")).startsWith("slave");
  expect(await pollUntil(isDemoted, { timeoutMs: 1_500 })).toBeNull();
  await resume();
  await switchover;
  expect(await isDemoted()).toBe(true);
});

it("switches over although a replica still lags", async () => {
  const from = await cluster.getMaster();
  // Otherwise the Sentinels replace the paused master while the hook waits for the replica.
  await setDownAfterDuringTest(60_000);
  const slow = cluster.listDataNodeIds().find((node) => node !== from) ?? "";
  await cluster.call(slow, "CONFIG", "SET", "replica-priority", "200");
  await cluster.waitFor("the Sentinels prefer the other replica", ({ sentinels }) =>
    sentinels.every(({ replicas }) => replicas.some(({ priority }) => priority === 200)),
  );
  const resume = await hangNodes(slow);
  await cluster.call(from, "SET", "last", "write");
  await runPodScript(from, "switchover");
  await resume();
  // The replica disconnects its clients when it reads the new master's address.
  await expect
    .poll(() => cluster.call(slow, "CONFIG", "SET", "replica-priority", "100"), { timeout: 20_000 })
    .toBe("OK");
  expect(await getRole(from)).toBe("slave");
});

it("waits for a running switchover, so that two failovers are never requested at once", async () => {
  const from = await cluster.getMaster();
  const hold = `${Math.ceil(Date.now() / 1000) + 60} a switchover is in progress`;
  await runPodScript(from, "hold", hold);
  const switchover = runPodScript(from, "switchover");
  const isDemoted = async () => String(await cluster.call(from, "ROLE")).startsWith("slave");
  expect(await pollUntil(isDemoted, { timeoutMs: 1_500 })).toBeNull();
  await cluster.runtime.holds.release(from);
  await switchover;
  expect(await isDemoted()).toBe(true);
  await expect(runPodScript(from, "hold", hold)).rejects.toThrow("has already started its own switchover");
});

it("does not switch over when a replica shuts down", async () => {
  const master = await cluster.getMaster();
  const replica = cluster.listDataNodeIds().find((node) => node !== master) ?? "";
  await runPodScript(replica, "switchover");
  expect(await cluster.getMaster()).toBe(master);
});

it("hands over only to a replica that is not terminating, and serves until there is one", async () => {
  const master = await cluster.getMaster();
  const replicas = cluster.listDataNodeIds().filter((node) => node !== master);
  const restorePriority = (node: NodeId) => cluster.call(node, "CONFIG", "SET", "replica-priority", "100");
  onTestFinished(async () => void (await Promise.all(cluster.listDataNodeIds().map(restorePriority))));
  await Promise.all(replicas.map((node) => runPodScript(node, "pre-stop")));
  const hook = runPodScript(master, "pre-stop");
  const hasExited = async () => hook.child.exitCode !== null;
  expect(await pollUntil(hasExited, { timeoutMs: 3_000 })).toBeNull();
  expect(await cluster.call(master, "SET", "while", "waiting")).toBe("OK");
  const [replacement = ""] = replicas;
  await restorePriority(replacement);
  await hook;
  expect(await getRole(replacement)).toBe("master");
  expect(await cluster.call(replacement, "GET", "while")).toBe("waiting");
});

it("reports a replica as ready only once it has rewritten its AOF after a start from the RDB", async () => {
  const master = await cluster.getMaster();
  const replica = cluster.topology.redis.nodes.find(({ id }) => id !== master)!;
  await waitForCompleteAof(cluster.ctx, replica.id, new AbortController().signal);
  const marker = `${cluster.runtime.paths.redis(replica.id)}/rdb-start`;
  await expect.poll(() => existsSync(marker), { timeout: 10_000 }).toBe(false);
  writeFileSync(marker, "dump.rdb\n");
  onTestFinished(() => rm(marker));
  await cluster.call(replica.id, "CONFIG", "SET", "appendonly", "no");
  const readAofState = () => readFileSync(`${replica.dataDir}/vedette-aof-state`, "utf8");
  await expect.poll(readAofState, { timeout: 20_000 }).toMatch(/^outdated/);
  await expect(runPodScript(replica.id, "ready")).rejects.toThrow("node-runner.sh");
  await cluster.call(replica.id, "CONFIG", "SET", "appendonly", "yes");
  await waitForCompleteAof(cluster.ctx, replica.id, new AbortController().signal);
  await runPodScript(replica.id, "ready");
});

it("reports a replica as ready only when it is in sync with its master", async () => {
  const master = await cluster.getMaster();
  const replica = cluster.listDataNodeIds().find((node) => node !== master) ?? "";
  await runPodScript(replica, "ready");
  // The Sentinels reconfigure a replica that has followed the wrong master for `failover-timeout`.
  const setFailoverTimeout = async (ms: number) => {
    for (const id of cluster.listSentinelIds())
      await cluster.call(id, "SENTINEL", "SET", cluster.topology.name, "failover-timeout", String(ms));
  };
  await setFailoverTimeout(600_000);
  onTestFinished(() => setFailoverTimeout(cluster.topology.sentinel.failoverTimeoutMs));
  // Point the replica at an unreachable master.
  await cluster.call(replica, "REPLICAOF", "127.0.0.1", "1");
  await runPodScript(replica, "started");
  await expect(runPodScript(replica, "ready")).rejects.toThrow("node-runner.sh");
});

it("keeps running when the node is stopped intentionally, and exits when the node crashes", async () => {
  const master = await cluster.getMaster();
  const node = cluster.listDataNodeIds().find((each) => each !== master) ?? "";
  const dir = cluster.runtime.paths.redis(node);
  await cluster.runtime.control.stop(node, "graceful", 20_000);
  const log = openSync(`${dir}/pod.log`, "w");
  const pod = spawn("sh", ["assets/node-runner.sh", dir, "serve"], { stdio: ["ignore", log, log] });
  const exited = once(pod, "exit");
  const isReady = () =>
    runPodScript(node, "ready").then(
      () => true,
      () => false,
    );
  const waitUntilReady = () =>
    waitFor(`${node} to be ready`, isReady, {
      timeoutMs: 30_000,
      intervalMs: 100,
      describeState: () => cluster.collectLogs(),
    });
  await waitUntilReady();
  const { stdout } = await promisify(execFile)("sh", ["assets/node-runner.sh", dir, "stop", "TERM", "20"]);
  expect(stdout).toBe("exited\n");
  await runPodScript(node, "started"); // must pass, or Kubernetes would kill the pod
  await waitFor(`${node} to stop being ready`, async () => !(await isReady()), {
    timeoutMs: 30_000,
    intervalMs: 100,
  });
  expect(pod.exitCode).toBeNull();
  await rm(`${dir}/stopped`);
  await waitUntilReady();
  await cluster.runtime.control.injectFault(node, "kill");
  expect(await exited).toEqual([137, null]);
});

it("keeps a pod's container alive while its server fails, and starts the server after a repair", async () => {
  const master = await cluster.getMaster();
  const node = cluster.listDataNodeIds().find((each) => each !== master) ?? "";
  const dir = cluster.runtime.paths.redis(node);
  await cluster.runtime.control.stop(node, "graceful", 20_000);
  const conf = readFileSync(`${dir}/redis.conf.rendered`, "utf8");
  writeFileSync(`${dir}/redis.conf.rendered`, `${conf}hz many\n`);
  const log = openSync(`${dir}/pod.log`, "w");
  const env = { ...process.env, IN_POD: "yes" };
  const pod = spawn("sh", ["assets/node-runner.sh", dir, "serve"], { env, stdio: ["ignore", log, log] });
  const exited = once(pod, "exit");
  onTestFinished(() => void pod.kill());
  const hasBackedOff = async () => readFileSync(`${dir}/pod.log`, "utf8").includes("next attempt is in 4 s");
  await waitFor("a restart delay of 4 s", hasBackedOff, {
    timeoutMs: 30_000,
    intervalMs: 50,
    describeState: () => readFileSync(`${dir}/pod.log`, "utf8"),
  });
  await runPodScript(node, "started"); // must pass, or Kubernetes would kill the container
  writeFileSync(`${dir}/redis.conf.rendered`, conf);
  await waitFor("the pod's ready file", async () => existsSync(`${dir}/ready`), {
    timeoutMs: 30_000,
    describeState: () => readFileSync(`${dir}/pod.log`, "utf8"),
  });
  await cluster.runtime.control.injectFault(node, "kill");
  expect(await exited).toEqual([137, null]);
});

it.each(["vedette stop", "Kubernetes"])(
  "stops a node for %s, although it refuses to shut down while writing its first AOF",
  async (initiator) => {
    await cluster.call(await cluster.getMaster(), "FLUSHALL"); // each key slows down the AOF rewrite below
    await cluster.writeReplicated("slow", "1");
    const master = await cluster.getMaster();
    const node = cluster.listDataNodeIds().find((each) => each !== master) ?? "";
    const dir = cluster.runtime.paths.redis(node);
    await cluster.runtime.control.stop(node, "graceful", 20_000);
    const pod = spawn("sh", ["assets/node-runner.sh", dir, "serve"], { stdio: "ignore" });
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
      const { stdout } = await promisify(execFile)("sh", [
        "assets/node-runner.sh",
        dir,
        "stop",
        "TERM",
        "20",
      ]);
      expect(stdout).toBe("exited\n");
    }
    pod.kill("SIGTERM");
    expect(await exited).toEqual([0, null]);
  },
);

/** Runs the isolation fence of a node until the test ends, and waits until it probes all Sentinels. */
async function startGuard(node: NodeId): Promise<void> {
  const [pid = ""] = readFileSync(cluster.runtime.paths.pid(node), "utf8").split(" ");
  const guard = spawn("sh", ["assets/node-runner.sh", cluster.runtime.paths.redis(node), "guard", pid], {
    env: { ...process.env, ...buildNodeRunnerEnv(cluster.ctx.topology) },
    detached: true,
    stdio: "ignore",
  });
  onTestFinished(() => void process.kill(-guard.pid!, "SIGKILL"));
  for (const sentinel of cluster.listSentinelIds())
    await expect
      .poll(() => cluster.call(sentinel, "CLIENT", "LIST"), { timeout: 30_000 })
      .toMatch(new RegExp(`name=${FENCE_CLIENT_NAME} .*cmd=sentinel`));
}

it("fences an isolated master, and lifts the fence if it is still the master afterward", async () => {
  const master = await cluster.getMaster();
  const tryWrite = () => cluster.call(master, "SET", "k", "v").catch(String);
  const wait = { timeout: 30_000, interval: 200 };
  // The guard derives its timing from the lowest down-after that a Sentinel reports.
  const downAfterMs = 5_000;
  await setDownAfterDuringTest(downAfterMs);
  await startGuard(master);
  const resumeSentinels = await hangNodes(...cluster.listSentinelIds().slice(1));
  const isRefused = async () => (await tryWrite()) !== "OK";
  expect(
    await pollUntil(isRefused, { timeoutMs: downAfterMs }),
    "a fence while the replicas reply",
  ).toBeNull();
  const resumeReplicas = await hangNodes(...cluster.listDataNodeIds().filter((node) => node !== master));
  await expect.poll(tryWrite, wait).toContain("NOREPLICAS");
  await Promise.all([resumeSentinels(), resumeReplicas()]);
  await expect.poll(tryWrite, wait).toBe("OK");
});
