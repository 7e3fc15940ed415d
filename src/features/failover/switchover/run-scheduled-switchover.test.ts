import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { createFakeLease } from "../../../../test/support/fakes/fake-lease.ts";
import { createFakeRuntime } from "../../../../test/support/fakes/fake-runtime.ts";
import { createMemoryStore } from "../../../../test/support/fakes/memory-store.ts";
import {
  createScheduleFixture,
  SCHEDULED_TIME,
} from "../../../../test/support/fixtures/switchover-schedule.ts";
import type { SwitchoverSchedule } from "../../../cluster/status/maintenance-status.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { SWITCHOVER_GRACE_MS } from "../../../cluster/failover/switchover-schedule.ts";
import { createContext } from "../../../engine/context.ts";
import { NO_SECRETS } from "../../../runtimes/interface/credentials.ts";
import { INCIDENTS_RECORD } from "../../../state/incident-record.ts";
import { SWITCHOVER_SCHEDULE_RECORD } from "../../../state/state-records.ts";
import type { SwitchoverPlan } from "./plan-switchover.ts";
import { runSwitchoverIfDue, ScheduledSwitchoverLauncher } from "./run-scheduled-switchover.ts";
import { cancelSchedule } from "./schedule-record.ts";
import type { SwitchoverRequest, SwitchoverResult } from "./switchover.ts";

const { topology, snapshot: healthy } = buildDefaultCluster();
const { pause } = buildDefaultCluster().paused().snapshot;
const { operation } = buildDefaultCluster().operation("switchover", "move-master").snapshot;

const doNothing = async (): Promise<unknown> => null;

/** Creates a cluster with a stored schedule. `state.lateMs` is its clock, relative to the scheduled time. */
function setUp(overrides: Partial<SwitchoverSchedule> = {}) {
  const state = { lateMs: 0, holdsLease: false, commandError: null as string | null };
  const records = new Map<string, unknown>([
    [SWITCHOVER_SCHEDULE_RECORD.name, createScheduleFixture(overrides)],
  ]);
  const store = createMemoryStore(
    { getOperation: async () => (state.holdsLease ? operation : null) },
    records,
  );
  const acquireLease = async () => {
    state.holdsLease = true;
    return createFakeLease(1, () => void (state.holdsLease = false));
  };
  const now = () => SCHEDULED_TIME + state.lateMs;
  const ctx = {
    ...createContext(
      topology,
      createFakeRuntime({ store, stateDirectory: { getUnmigratedFormat: () => null, acquireLease } }),
      NO_SECRETS,
    ),
    clock: { now, monotonic: now, sleep: async () => {} },
  };
  const read = () => store.read(SWITCHOVER_SCHEDULE_RECORD);
  const commands: string[] = [];
  const launcher = new ScheduledSwitchoverLauncher(ctx, "/nowhere", async (_topology, _log, ...command) => {
    commands.push(command.join(" "));
    return state.commandError;
  });
  const supervise = async (lateMs: number, observed: Partial<Snapshot> = {}) => {
    state.lateMs = lateMs;
    await launcher.run({ ...healthy, observedAt: now(), switchoverSchedule: await read(), ...observed });
  };
  const requests: SwitchoverRequest[] = [];
  const runIfDue = ({ whilePreparing = doNothing, whileSwitching = doNothing } = {}) =>
    runSwitchoverIfDue(ctx, new AbortController().signal, {
      prepare: async () => (await whilePreparing()) as SwitchoverPlan,
      switchOver: async (_ctx, request) => {
        requests.push(request);
        return (await whileSwitching()) as SwitchoverResult;
      },
    });
  const listEvents = async () => (await store.readHistory()).map(({ kind, cause }) => `${kind}: ${cause}`);
  const cancel = () => cancelSchedule(ctx, "vedette switchover");
  return { state, store, read, commands, supervise, requests, runIfDue, listEvents, cancel };
}

describe("the supervisor", () => {
  it("starts the command at the scheduled time, and not before", async () => {
    const { supervise, commands } = setUp();
    await supervise(-1);
    expect(commands).toEqual([]);
    await supervise(0);
    expect(commands).toEqual(["switchover --if-due"]);
  });

  it("records a refusal by the command, and retries after 5 s", async () => {
    const { state, supervise, commands, read } = setUp();
    state.commandError = "the disk is full";
    await supervise(0);
    await supervise(4_999);
    expect([commands.length, await read()]).toMatchObject([
      1,
      { state: "pending", error: "the disk is full" },
    ]);
    await supervise(5_000);
    expect(commands).toHaveLength(2);
  });

  it("starts the command if a pause ends within the grace period", async () => {
    const { supervise, commands } = setUp();
    await supervise(0, { pause });
    expect(commands).toEqual([]);
    await supervise(SWITCHOVER_GRACE_MS);
    expect(commands).toHaveLength(1);
  });

  it("drops the schedule once, with the reason, if a pause outlasts the grace period", async () => {
    const { supervise, commands, listEvents } = setUp();
    await supervise(0, { pause });
    await supervise(SWITCHOVER_GRACE_MS + 1);
    await supervise(SWITCHOVER_GRACE_MS + 10_000);
    expect(commands).toEqual([]);
    expect(await listEvents()).toEqual([expect.stringMatching(/^switchover-dropped: .*within 2m.*paused/)]);
  });

  it.each<[string, number, Partial<Snapshot>]>([
    ["no supervisor was active or the clock jumped", SWITCHOVER_GRACE_MS + 1, {}],
    [
      "from redis-master to redis-slave-1",
      -60_000,
      { master: { node: "redis-slave-1", host: "h", port: 1 } },
    ],
    ["now 99", 0, { epoch: 99 }],
  ])("drops the schedule with the reason %j", async (reason, lateMs, observed) => {
    const { supervise, commands, read } = setUp();
    await supervise(lateMs, observed);
    expect(commands).toEqual([]);
    expect(await read()).toMatchObject({ state: "dropped", error: expect.stringContaining(reason) });
  });

  it("records an incident if a restore raises the config epoch and keeps the master", async () => {
    const { supervise, store } = setUp();
    await supervise(-60_000, { epoch: 99 });
    expect(await store.read(INCIDENTS_RECORD)).toMatchObject([
      { kind: "missed-switchover", message: expect.stringContaining("was dropped") },
    ]);
  });

  it("neither starts nor drops the switchover while the master is unknown", async () => {
    const { supervise, commands, read } = setUp();
    await supervise(0, { master: null, epoch: null });
    expect([commands, (await read())?.state]).toEqual([[], "pending"]);
  });

  it.each<Partial<SwitchoverSchedule>>([{ state: "running" }, { id: "second" }])(
    "does not drop the schedule %j because of an outdated copy",
    async (current) => {
      const { supervise, read, listEvents } = setUp(current);
      await supervise(0, { epoch: 99, switchoverSchedule: createScheduleFixture() });
      expect([await read(), await listEvents()]).toEqual([createScheduleFixture(current), []]);
    },
  );

  it("marks a running switchover as failed only once the lease is free, and never repeats it", async () => {
    const { state, supervise, commands, read, runIfDue, requests } = setUp({ state: "running" });
    state.holdsLease = true;
    await supervise(1_000);
    expect((await read())?.state).toBe("running");
    state.holdsLease = false;
    await runIfDue();
    await supervise(2_000);
    await supervise(10_000);
    expect([(await read())?.state, commands, requests]).toEqual(["failed", [], []]);
  });
});

describe("the command that the supervisor starts", () => {
  it("switches over once, from the scheduled master only, and deletes the schedule", async () => {
    const { runIfDue, requests, read } = setUp();
    await runIfDue();
    await runIfDue();
    const by = "vedette switchover --at for ann";
    expect(requests).toEqual([
      {
        to: "redis-slave-2",
        reason: "new kernel",
        expect: { master: "redis-master", epoch: healthy.epoch },
        by,
      },
    ]);
    expect(await read()).toBeNull();
  });

  it.each([-1, SWITCHOVER_GRACE_MS + 1])(
    "does not start if its checks end %i ms after the time",
    async (lateMs) => {
      const { state, runIfDue, requests, read } = setUp();
      await runIfDue({ whilePreparing: async () => (state.lateMs = lateMs) });
      expect([requests, (await read())?.state]).toEqual([[], "pending"]);
    },
  );

  it("leaves the schedule pending if the switchover is refused", async () => {
    const { runIfDue, requests, read } = setUp();
    await expect(runIfDue({ whilePreparing: () => Promise.reject(new Error("no quorum")) })).rejects.toThrow(
      "no quorum",
    );
    expect([requests, (await read())?.state]).toEqual([[], "pending"]);
  });

  it("records a failure, and does not repeat the switchover", async () => {
    const { runIfDue, requests, listEvents } = setUp();
    await expect(
      runIfDue({ whileSwitching: () => Promise.reject(new Error("rolled back")) }),
    ).rejects.toThrow("rolled back");
    await runIfDue();
    expect(requests).toHaveLength(1);
    expect(await listEvents()).toEqual([
      expect.stringMatching(/^switchover-failed: .* failed: rolled back$/),
    ]);
  });
});

describe("canceling", () => {
  it("prevents a switchover that is about to start", async () => {
    const { runIfDue, requests, cancel, read, listEvents } = setUp();
    await runIfDue({ whilePreparing: cancel });
    expect([requests, await read()]).toEqual([[], null]);
    expect(await listEvents()).toEqual([expect.stringMatching(/^switchover-canceled: /)]);
  });

  it("is refused once the switchover has started", async () => {
    const { runIfDue, requests, cancel } = setUp();
    await runIfDue({ whileSwitching: () => expect(cancel()).rejects.toThrow("it has already started") });
    expect(requests).toHaveLength(1);
  });

  it("clears a switchover whose process has died, and is idempotent", async () => {
    const { cancel, listEvents } = setUp({ state: "running" });
    expect([(await cancel())?.state, await cancel()]).toEqual(["failed", null]);
    expect(await listEvents()).toEqual([expect.stringMatching(/^switchover-failed: /)]);
  });
});
