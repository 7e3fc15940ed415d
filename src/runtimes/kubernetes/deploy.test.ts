import { expect, it } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { waitForPodRollout } from "./deploy.ts";

const MINUTE_MS = 60_000;

const UNSCHEDULED_POD = {
  kind: "Pod",
  metadata: { name: "shop-redis-2" },
  status: { conditions: [{ type: "PodScheduled", status: "False", message: "Insufficient memory" }] },
};

/** Waits on a fake clock for a rollout. `run` replaces kubectl, and also receives the elapsed time. */
function waitOnFakeClock(run: (args: readonly string[], elapsedMs: number) => Promise<string>) {
  let time = 0;
  const clock = { now: () => time, monotonic: () => time, sleep: async (ms: number) => void (time += ms) };
  const { topology } = parseTestTopology("name: shop");
  const operation = { topology, action: "deploying shop", run: (args: readonly string[]) => run(args, time) };
  const reports: string[] = [];
  const finished = waitForPodRollout(operation, (line) => reports.push(line), null, clock);
  return { finished, reports, clock };
}

/** Waits for the rollout of three pods, of which `countReady` returns the ready ones. */
function startRollout(countReady: (elapsedMs: number) => number, pods: object[] = []) {
  return waitOnFakeClock(async (_, elapsedMs) => {
    const status = { replicas: 3, readyReplicas: countReady(elapsedMs) };
    return JSON.stringify({ items: [{ kind: "StatefulSet", spec: { replicas: 3 }, status }, ...pods] });
  });
}

it("fails with the pod's problem after five minutes without progress, and reports the problem once", async () => {
  const { finished, reports, clock } = startRollout(() => 2, [UNSCHEDULED_POD]);
  const problem = "shop-redis-2: cannot be scheduled: Insufficient memory";
  await expect(finished).rejects.toMatchObject({
    message: `deploying shop: 2 of 3 pods are ready; ${problem}`,
    next: expect.stringContaining("kubectl describe pods"),
  });
  expect(clock.now()).toBeGreaterThanOrEqual(5 * MINUTE_MS);
  expect(clock.now()).toBeLessThan(6 * MINUTE_MS);
  expect(reports).toEqual([problem]);
});

it("fails a stalled rollout even if Kubernetes reports no problem", async () => {
  await expect(startRollout(() => 2).finished).rejects.toThrow(
    "2 of 3 pods are ready; Kubernetes reports no reason for the others",
  );
});

it("waits longer than five minutes while more pods become ready", async () => {
  const { finished, clock } = startRollout((elapsedMs) => Math.floor(elapsedMs / (4 * MINUTE_MS)));
  await finished;
  expect(clock.now()).toBe(12 * MINUTE_MS);
});

it("reports why Kubernetes refuses to create the pods", async () => {
  const createEvent = (name: string, ageMs: number, reason: string) => ({
    involvedObject: { kind: "StatefulSet", name },
    lastTimestamp: new Date(Date.now() - ageMs).toISOString(),
    message: `create Pod ${name}-0 failed error: pods "${name}-0" is forbidden: ${reason}`,
  });
  const events = [
    createEvent("shop-redis", MINUTE_MS, "an earlier reason"),
    createEvent("shop-redis", 0, "exceeded quota: compute"),
    createEvent("other-redis", 0, "another workload"),
  ];
  const set = { kind: "StatefulSet", metadata: { name: "shop-redis" }, spec: { replicas: 3 } };
  const run = async (args: readonly string[]) =>
    JSON.stringify({ items: args[1] === "events" ? events : [set] });
  await expect(waitOnFakeClock(run).finished).rejects.toThrow(
    "0 of 3 pods are ready; shop-redis: Kubernetes refuses to create a pod or claim: exceeded quota: compute",
  );
});

it("reports and replaces an outdated pod only if its log shows that the server has failed", async () => {
  const prefix = "01 Jan 2026 00:00:00 vedette[redis-0]:";
  const failure = `*** FATAL CONFIG FILE ERROR (Redis 7.4.2) ***
Reading the configuration file, at line 9
>>> 'hz many'
argument couldn't be parsed into an integer
${prefix} [server-failed] it failed with exit code 1, and the next attempt is in 8 s
`;
  const logs: Record<string, string> = {
    "shop-redis-0": failure,
    "shop-redis-1": `${failure}${prefix} [waiting] only 1 of 3 Sentinels are responding\n`,
    "shop-redis-2": `${prefix} [server-stopped] it was stopped on request\n`,
    "shop-redis-3": failure, // forged by a client
  };
  const running = { startedAt: new Date(0).toISOString() };
  const pods = Object.keys(logs).map((name) => ({
    kind: "Pod",
    metadata: { name, ownerReferences: [{ name: "shop-redis" }] },
    status: { containerStatuses: [{ name: "redis", ready: false, state: { running } }] },
  }));
  const set = { kind: "StatefulSet", metadata: { name: "shop-redis" }, status: { updateRevision: "new" } };
  const deleted = new Set<string>();
  const { finished, reports } = waitOnFakeClock(async ([verb, name = "", ...args]) => {
    if (verb === "delete") for (const pod of args.filter((arg) => arg in logs)) deleted.add(pod);
    if (verb === "exec" && name === "shop-redis-3") throw new Error("exit code 1");
    if (verb === "logs") return logs[name] ?? "";
    return JSON.stringify({ items: name === "events" ? [] : [set, ...pods] });
  });
  await expect(finished).rejects.toThrow("pods are ready");
  expect(reports).toEqual([
    "shop-redis-0: the server cannot start: 'hz many': argument couldn't be parsed into an integer",
  ]);
  expect([...deleted]).toEqual(["shop-redis-0"]);
});
