import { NO_SECRETS } from "../runtimes/secrets.ts";
import { beforeEach, describe, expect, it } from "vitest";
import { createClusterBuilder } from "../../test/kit/cluster.ts";
import { createFakeLease } from "../../test/kit/lease.ts";
import type { Clock } from "../clock.ts";
import type { NodeProcess, Snapshot } from "../cluster/snapshot.ts";
import { createContext, type Context } from "../operations/context.ts";
import type { Runtime } from "../runtimes/runtime.ts";
import { ProcessRestarter } from "./supervisor.ts";
import { createMemoryStore } from "../../test/kit/memory-store.ts";

let now: number;
let table: Map<string, NodeProcess>;
let events: string[];
let restarter: ProcessRestarter;
let operation: string | null;
/** The operation only waits. */
let isWaiting: boolean;
let heldLeases: number;
/** The hook that runs when a node is started; the table then holds the result. */
let onStart: (node: string) => void;
/** The words in the ended node's log. */
let exitReason: string | null;
/** The actions of others just before we have the lease. */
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
  const runtime: Partial<Runtime> = {
    inspect: async () => [...table.values()],
    store: createMemoryStore({
      getOperation: async () =>
        operation === null
          ? null
          : { name: operation, kind: "change", pid: 1, since: 1, token: 1, waits: isWaiting },
    }),
    acquireLease: async (name, kind) => {
      if (operation !== null && !(kind === "repair" && isWaiting)) throw new Error(`${operation} is at work`);
      heldLeases += 1;
      beforeLease();
      return createFakeLease(1, () => (heldLeases -= 1));
    },
    start: async (node) => {
      events.push(`start ${node}`);
      onStart(node);
      return { pid: 1, already: false };
    },
  };
  const ctx: Context = { ...createContext(topology, runtime as Runtime, NO_SECRETS), clock };
  restarter = new ProcessRestarter(
    ctx,
    {
      onDown: (node, cause) => events.push(`down ${node}: ${cause}`),
      onUp: (node, pid) => events.push(`up ${node} ${pid}`),
      onCrashLoop: (node, reason, { nextTryAt, isFirstReport }) => {
        const when = nextTryAt === null ? "runs" : `again after ${nextTryAt - now} ms`;
        if (isFirstReport || nextTryAt !== null)
          events.push(`${isFirstReport ? "fails" : "still fails"} ${node}: ${reason}; ${when}`);
        // The steward writes it down.
        table.set(node, {
          ...(table.get(node) ?? createProcess(node, null)),
          failing: { why: reason, nextTryAt },
        });
      },
      onRecovered: (node) => {
        events.push(`holds ${node}`);
        table.set(node, { ...(table.get(node) ?? createProcess(node, null)), failing: null });
      },
      onStartFailed: (node, reason) => events.push(`failed ${node}: ${reason}`),
    },
    {
      describeExit: (node) => (node === "redis-master" ? "ended by SIGKILL" : null),
      readExitReason: async () => exitReason,
    },
  );
});

function createProcess(node: string, pid: number | null, overrides: Partial<NodeProcess> = {}): NodeProcess {
  const state = pid === null ? "stopped" : "running";
  return { node, state, pid, startedAt: null, reason: null, wanted: true, gaveUp: false, ...overrides };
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

describe("the supervisor", () => {
  it("says nothing of what it finds running", async () => {
    expect(await runPass()).toEqual([]);
    expect(await runPass()).toEqual([]);
  });

  it("brings back at once what ended, and says how it ended", async () => {
    await runPass();
    simulateExit("redis-slave-1");
    expect(await runPass()).toEqual(["down redis-slave-1: its process is gone", "start redis-slave-1"]);
    expect(await runPass()).toEqual([`up redis-slave-1 ${now - 200}`]);
    simulateExit("redis-master");
    expect(await runPass()).toContain("down redis-master: ended by SIGKILL");
    expect(heldLeases).toBe(0);
  });

  it("leaves a node to the operation that acts, and brings it back beside one that only waits", async () => {
    await runPass();
    simulateExit("redis-slave-1");
    operation = "reinit redis-slave-2";
    expect(await runPass()).not.toContain("start redis-slave-1");
    isWaiting = true;
    expect(await runPass()).toContain("start redis-slave-1");
    expect(heldLeases).toBe(0);
  });

  it("starts what was down before it came, without a word of an end it has not seen", async () => {
    simulateExit("redis-slave-1");
    expect(await runPass()).toEqual(["start redis-slave-1"]);
  });

  it("leaves alone what shall be down", async () => {
    await runPass();
    simulateExit("redis-slave-1", { wanted: false });
    expect(await runPass()).toEqual(["down redis-slave-1: stopped on request"]);
    expect(await runPass()).toEqual([]);
  });

  it("only looks when it may not act, and acts on what it saw later", async () => {
    await runPass();
    simulateExit("redis-slave-1");
    expect(await runPass({ act: false })).toEqual(["down redis-slave-1: its process is gone"]);
    expect(await runPass()).toEqual(["start redis-slave-1"]);
  });

  it("lets the Sentinels decide first about a master that ended while it was held", async () => {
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

  it("does nothing while an operation is at work, and counts no attempt", async () => {
    await runPass();
    simulateExit("redis-slave-1");
    operation = "down";
    for (let i = 0; i < 10; i++)
      expect((await runPass()).filter((each) => !each.startsWith("down"))).toEqual([]);
    operation = null;
    expect(await runPass()).toEqual(["start redis-slave-1"]);
  });

  it("does not start what was stopped on request while it waited for the lease", async () => {
    await runPass();
    const staleStatus = createProcess("redis-slave-1", null);
    simulateExit("redis-slave-1", { wanted: false });
    events = [];
    await restarter.runPass([staleStatus], null, true);
    expect(events).not.toContain("start redis-slave-1");
    expect(heldLeases).toBe(0);
  });

  it("leaves the named master to the Sentinels while a replica could be promoted", async () => {
    const { snapshot } = createClusterBuilder().down("redis-master").replica("redis-slave-1").sentinels(1);
    const withMaster = { ...snapshot, master: { host: "127.0.0.1", port: 6379, node: "redis-master" } };
    await runPass({ snapshot: withMaster });
    simulateExit("redis-master");
    expect(await runPass({ snapshot: withMaster })).toEqual(["down redis-master: ended by SIGKILL"]);
    expect(await runPass({ snapshot: withMaster, after: 24_000 })).toEqual([]);
    expect(await runPass({ snapshot: withMaster, after: 2_000 })).toEqual(["start redis-master"]); // 5 s + 2 x 10 s are over
  });

  it("brings the master back at once when nobody could be promoted", async () => {
    const { snapshot } = createClusterBuilder()
      .down("redis-master")
      .replica("redis-slave-1", { priority: 0 })
      .sentinels(1);
    const withMaster = { ...snapshot, master: { host: "127.0.0.1", port: 6379, node: "redis-master" } };
    await runPass({ snapshot: withMaster });
    simulateExit("redis-master");
    expect(await runPass({ snapshot: withMaster })).toContain("start redis-master");
  });

  it("tells, once, of what keeps ending, tries it less and less often, and brings it back an hour later", async () => {
    await runPass();
    onStart = () => {}; // it ends before anybody sees it: the disk is full
    simulateExit("redis-slave-1");
    const all: string[] = [];
    for (let i = 0; i < 10_000; i++) all.push(...(await runPass({ after: 400 })));
    expect(all.filter((each) => each.startsWith("fails"))).toEqual([
      "fails redis-slave-1: it ended 6 times within 60 s; again after 10000 ms",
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

  it("does not take for well what reads its data, or ends again before the window is over", async () => {
    const loading = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1", { state: "loading" })
      .sentinels(1);
    table.set(
      "redis-slave-1",
      createProcess("redis-slave-1", 77, { failing: { why: "x", nextTryAt: null } }),
    );
    for (let i = 0; i < 10; i++)
      expect(await runPass({ after: 30_000, snapshot: loading.snapshot })).toEqual([]);
    expect(await runPass()).toEqual([]);
    expect(await runPass({ after: 59_000 })).toEqual([]);
    expect(await runPass({ after: 1_000 })).toEqual(["holds redis-slave-1"]);
  });

  it("tells at once of what cannot read its data, but not of what somebody has started since it looked", async () => {
    await runPass();
    exitReason = "Bad file format reading the append only file";
    simulateExit("redis-slave-1");
    beforeLease = () => table.set("redis-slave-1", createProcess("redis-slave-1", 99));
    expect(await runPass()).toEqual([
      "down redis-slave-1: its process is gone: Bad file format reading the append only file",
    ]);
    beforeLease = () => {};
    simulateExit("redis-slave-1");
    expect(await runPass()).toContainEqual(
      expect.stringMatching(/^fails redis-slave-1: Bad file .* after 299800 ms$/),
    );
    expect(heldLeases).toBe(0);
  });

  it("begins anew when somebody starts what kept ending, even if it has ended again before the next pass", async () => {
    const failing = { why: "x", nextTryAt: now + 60_000 };
    simulateExit("redis-slave-1", { failing });
    expect(await runPass()).toEqual([expect.stringContaining("still fails")]);
    simulateExit("redis-slave-1"); // `vedette start` forgets the note; the server ended within the pass
    expect(await runPass()).toContain("start redis-slave-1");
  });

  it("tells of a start that failed and tries again later", async () => {
    await runPass();
    onStart = () => {
      throw new Error("no disk");
    };
    simulateExit("redis-slave-1");
    expect(await runPass()).toContain("failed redis-slave-1: no disk");
    expect(heldLeases).toBe(0);
    expect(await runPass()).toEqual([]); // the pause has begun
    expect(await runPass({ after: 600 })).toEqual(["start redis-slave-1", "failed redis-slave-1: no disk"]);
  });
});
