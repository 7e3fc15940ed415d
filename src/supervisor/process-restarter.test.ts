import { NO_SECRETS } from "../runtimes/interface/credentials.ts";
import { beforeEach, describe, expect, it } from "vitest";
import { createClusterBuilder } from "../../test/support/fixtures/cluster-builder.ts";
import { createFakeLease } from "../../test/support/fakes/fake-lease.ts";
import type { Clock } from "../base/clock.ts";
import type { NodeProcess, Snapshot } from "../cluster/snapshot.ts";
import { createContext, type Context } from "../engine/context.ts";
import { ProcessRestarter } from "./process-restarter.ts";
import { createMemoryStore } from "../../test/support/fakes/memory-store.ts";
import { createFakeRuntime } from "../../test/support/fakes/fake-runtime.ts";
import { parseExitError } from "../cluster/advice/failure-cause.ts";

let now: number;
let table: Map<string, NodeProcess>;
let events: string[];
let restarter: ProcessRestarter;
let operation: string | null;
/** True if the current operation is only waiting. */
let isWaiting: boolean;
let heldLeases: number;
/** Runs when a node is started, and updates the process table. */
let onStart: (node: string) => void;
/** The exit reason in the log of the node that exited. */
let exitReason: string | null;
/** Simulates what another process does just before the restarter gets the lease. */
let beforeLease: () => void;

const { topology } = createClusterBuilder().master("redis-master").replica("redis-slave-1").sentinels(1);

beforeEach(() => {
  now = 100_000;
  events = [];
  operation = null;
  isWaiting = false;
  heldLeases = 0;
  exitReason = null;
  beforeLease = () => {};
  table = new Map(topology.redis.nodes.map(({ id }, index) => [id, createProcess(id, 10 + index)]));
  onStart = (node) => table.set(node, createProcess(node, now));
  const clock: Clock = { now: () => now, monotonic: () => now, sleep: async () => {} };
  const runtime = createFakeRuntime({
    nodes: { inspect: async () => [...table.values()] },
    store: createMemoryStore({
      getOperation: async () =>
        operation === null
          ? null
          : { name: operation, kind: "change", pid: 1, since: 1, token: 1, isWaiting },
    }),
    stateDirectory: {
      acquireLease: async (name, kind) => {
        if (operation !== null && !(kind === "repair" && isWaiting))
          throw new Error(`${operation} is in progress`);
        heldLeases += 1;
        beforeLease();
        return createFakeLease(1, () => (heldLeases -= 1));
      },
    },
    control: {
      start: async (node) => {
        events.push(`start ${node}`);
        onStart(node);
        return { pid: 1, alreadyRunning: false };
      },
    },
  });
  const ctx: Context = { ...createContext(topology, runtime, NO_SECRETS), clock };
  restarter = new ProcessRestarter(
    ctx,
    {
      onDown: (node, { cause }) => events.push(`down ${node}: ${cause}`),
      onUp: (node, pid) => events.push(`up ${node} ${pid}`),
      onCrashLoop: (node, reason, { nextRetryAt, isFirstReport }) => {
        const when = nextRetryAt === null ? "runs" : `again after ${nextRetryAt - now} ms`;
        if (isFirstReport || nextRetryAt !== null)
          events.push(`${isFirstReport ? "fails" : "still fails"} ${node}: ${reason}; ${when}`);
        // Simulate the supervisor storing the restart state.
        table.set(node, {
          ...(table.get(node) ?? createProcess(node, null)),
          crashLoop: { reason, nextRetryAt: nextRetryAt },
        });
      },
      onRecovered: (node) => {
        events.push(`holds ${node}`);
        table.set(node, { ...(table.get(node) ?? createProcess(node, null)), crashLoop: null });
      },
      onStartFailed: (node, reason) => events.push(`failed ${node}: ${reason}`),
    },
    {
      describeExit: (node) => (node === "redis-master" ? "killed by SIGKILL" : null),
      readExitReason: async () => (exitReason === null ? null : parseExitError(exitReason)),
    },
  );
});

function createProcess(node: string, pid: number | null, overrides: Partial<NodeProcess> = {}): NodeProcess {
  const state = pid === null ? "stopped" : "running";
  return {
    node,
    state,
    pid,
    startedAt: null,
    reason: null,
    shouldRun: true,
    isInBackoff: false,
    ...overrides,
  };
}

function simulateExit(node: string, overrides: Partial<NodeProcess> = {}): void {
  table.set(node, createProcess(node, null, overrides));
}

async function runPass(
  options: { act?: boolean; snapshot?: Snapshot | null; after?: number } = {},
): Promise<string[]> {
  now += options.after ?? 200;
  events = [];
  await restarter.runPass([...table.values()], options.snapshot ?? null, options.act ?? true);
  return events;
}

describe("ProcessRestarter", () => {
  it("reports nothing for processes that are already running", async () => {
    expect(await runPass()).toEqual([]);
    expect(await runPass()).toEqual([]);
  });

  it("restarts an exited process immediately and reports how it exited", async () => {
    await runPass();
    simulateExit("redis-slave-1");
    expect(await runPass()).toEqual([
      "down redis-slave-1: the process no longer exists",
      "start redis-slave-1",
    ]);
    expect(await runPass()).toEqual([`up redis-slave-1 ${now - 200}`]);
    simulateExit("redis-master");
    expect(await runPass()).toContain("down redis-master: killed by SIGKILL");
    expect(heldLeases).toBe(0);
  });

  it("restarts no node during an active operation, but does while the operation only waits", async () => {
    await runPass();
    simulateExit("redis-slave-1");
    operation = "reinit redis-slave-2";
    expect(await runPass()).not.toContain("start redis-slave-1");
    isWaiting = true;
    expect(await runPass()).toContain("start redis-slave-1");
    expect(heldLeases).toBe(0);
  });

  it("starts a node that was already down without reporting an exit", async () => {
    simulateExit("redis-slave-1");
    expect(await runPass()).toEqual(["start redis-slave-1"]);
  });

  it("does not restart a node that was stopped on request", async () => {
    await runPass();
    simulateExit("redis-slave-1", { shouldRun: false });
    expect(await runPass()).toEqual(["down redis-slave-1: stopped on request"]);
    expect(await runPass()).toEqual([]);
  });

  it("only observes while it may not act, and restarts the node afterward", async () => {
    await runPass();
    simulateExit("redis-slave-1");
    expect(await runPass({ act: false })).toEqual(["down redis-slave-1: the process no longer exists"]);
    expect(await runPass()).toEqual(["start redis-slave-1"]);
  });

  it("gives the Sentinels their full time for a master that exited during a pause", async () => {
    const snapshot = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(1).snapshot;
    const { downAfterMs, failoverTimeoutMs } = topology.sentinel;
    await runPass({ snapshot });
    simulateExit("redis-master");
    for (let i = 0; i < 20; i++) {
      now += downAfterMs + failoverTimeoutMs;
      expect(await runPass({ snapshot, act: false })).not.toContain("start redis-master");
    }
    now += downAfterMs;
    expect(await runPass({ snapshot })).toEqual([]);
    now += downAfterMs + 2 * failoverTimeoutMs;
    expect(await runPass({ snapshot })).toContain("start redis-master");
  });

  it("neither restarts nor counts attempts while an operation is in progress", async () => {
    await runPass();
    simulateExit("redis-slave-1");
    operation = "down";
    for (let i = 0; i < 10; i++)
      expect((await runPass()).filter((each) => !each.startsWith("down"))).toEqual([]);
    operation = null;
    expect(await runPass()).toEqual(["start redis-slave-1"]);
  });

  it("does not start a node that was stopped on request while waiting for the lease", async () => {
    await runPass();
    const staleStatus = createProcess("redis-slave-1", null);
    simulateExit("redis-slave-1", { shouldRun: false });
    events = [];
    await restarter.runPass([staleStatus], null, true);
    expect(events).not.toContain("start redis-slave-1");
    expect(heldLeases).toBe(0);
  });

  it("delays the master's restart while the Sentinels can promote a replica", async () => {
    const { snapshot } = createClusterBuilder().down("redis-master").replica("redis-slave-1").sentinels(1);
    const withMaster = { ...snapshot, master: { host: "127.0.0.1", port: 6379, node: "redis-master" } };
    await runPass({ snapshot: withMaster });
    simulateExit("redis-master");
    expect(await runPass({ snapshot: withMaster })).toEqual(["down redis-master: killed by SIGKILL"]);
    expect(await runPass({ snapshot: withMaster, after: 24_000 })).toEqual([]);
    // down-after (5 s) + 2 x failover-timeout (10 s) have passed
    expect(await runPass({ snapshot: withMaster, after: 2_000 })).toEqual(["start redis-master"]);
  });

  it("restarts the master immediately if no replica can be promoted", async () => {
    const { snapshot } = createClusterBuilder()
      .down("redis-master")
      .replica("redis-slave-1", { priority: 0 })
      .sentinels(1);
    const withMaster = { ...snapshot, master: { host: "127.0.0.1", port: 6379, node: "redis-master" } };
    await runPass({ snapshot: withMaster });
    simulateExit("redis-master");
    expect(await runPass({ snapshot: withMaster })).toContain("start redis-master");
  });

  it("reports a crash loop once, retries with backoff, and recovers the node an hour later", async () => {
    await runPass();
    onStart = () => {}; // the process exits before it is observed, as on a full disk
    simulateExit("redis-slave-1");
    const all: string[] = [];
    for (let i = 0; i < 10_000; i++) all.push(...(await runPass({ after: 400 })));
    expect(all.filter((each) => each.startsWith("fails"))).toEqual([
      "fails redis-slave-1: it exited 6 times within 60 s; again after 10000 ms",
    ]);
    const pauses = all.flatMap((each) => /still fails .* again after (\d+) ms/.exec(each)?.[1] ?? []);
    expect(pauses.slice(0, 7).map(Number)).toEqual([20, 40, 80, 160, 300, 300, 300].map((s) => s * 1_000));
    onStart = (node) => table.set(node, createProcess(node, 77));
    const later: string[] = [];
    for (let i = 0; i < 1_000; i++) later.push(...(await runPass({ after: 400 })));
    expect(later).toEqual(["start redis-slave-1", "up redis-slave-1 77", "holds redis-slave-1"]);
    simulateExit("redis-slave-1");
    expect(await runPass()).toContain("start redis-slave-1");
  });

  it("clears a crash loop only after the node has been up, and not loading, for the whole window", async () => {
    const loading = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { state: "loading" })
      .sentinels(1);
    table.set(
      "redis-slave-1",
      createProcess("redis-slave-1", 77, { crashLoop: { reason: "x", nextRetryAt: null } }),
    );
    for (let i = 0; i < 10; i++)
      expect(await runPass({ after: 30_000, snapshot: loading.snapshot })).toEqual([]);
    expect(await runPass()).toEqual([]);
    expect(await runPass({ after: 59_000 })).toEqual([]);
    expect(await runPass({ after: 1_000 })).toEqual(["holds redis-slave-1"]);
  });

  it("immediately reports a node that cannot load its data, unless it was started in the meantime", async () => {
    await runPass();
    exitReason = "Bad file format reading the append only file";
    simulateExit("redis-slave-1");
    beforeLease = () => table.set("redis-slave-1", createProcess("redis-slave-1", 99));
    expect(await runPass()).toEqual([
      "down redis-slave-1: the process no longer exists: Bad file format reading the append only file",
    ]);
    beforeLease = () => {};
    simulateExit("redis-slave-1");
    expect(await runPass()).toContainEqual(
      expect.stringMatching(/^fails redis-slave-1: Bad file .* after 299800 ms$/),
    );
    expect(heldLeases).toBe(0);
  });

  it("resets a crash loop after a manual start, even if the node exits again before the next pass", async () => {
    const failing = { reason: "x", nextRetryAt: now + 60_000 };
    simulateExit("redis-slave-1", { crashLoop: failing });
    expect(await runPass()).toEqual([expect.stringContaining("still fails")]);
    simulateExit("redis-slave-1"); // `vedette start` cleared the restart state, and the server exited before this pass
    expect(await runPass()).toContain("start redis-slave-1");
  });

  it("reports a failed start and retries later", async () => {
    await runPass();
    onStart = () => {
      throw new Error("no disk");
    };
    simulateExit("redis-slave-1");
    expect(await runPass()).toContain("failed redis-slave-1: no disk");
    expect(heldLeases).toBe(0);
    expect(await runPass()).toEqual([]); // still within the backoff delay
    expect(await runPass({ after: 600 })).toEqual(["start redis-slave-1", "failed redis-slave-1: no disk"]);
  });
});
