import { describe, expect, it } from "vitest";
import {
  decideRestart,
  getRestartBackoffMs,
  getCrashLoopDelayMs,
  type RestartPolicyInput,
} from "./restart-policy.ts";
import { parseExitError } from "../cluster/advice/failure-cause.ts";

function createInput(overrides: Partial<RestartPolicyInput> = {}): RestartPolicyInput {
  return {
    now: 100_000,
    exitedAt: 100_000,
    exitReason: null,
    restarts: [],
    crashLoopRetries: null,
    limit: { restarts: 5, windowMs: 60_000 },
    isMaster: false,
    replaceable: true,
    failoverWaitMs: 25_000,
    ...overrides,
  };
}

/** Returns the delay between exit and restart in ms, and the crash-loop reason. */
function decide(overrides: Partial<RestartPolicyInput> = {}) {
  const input = createInput(overrides);
  const { at, crashLoopReason } = decideRestart(input);
  return { after: at - input.exitedAt, failing: crashLoopReason };
}

const FREQUENT_RESTARTS = { restarts: [50_000, 60_000, 70_000, 80_000, 90_000] };
const CORRUPT_AOF = "Bad file format reading the append only file appendonly.aof.2.incr.aof";

describe("decideRestart", () => {
  it("restarts a replica or Sentinel immediately the first time, then with increasing delays", () => {
    expect(decide()).toEqual({ after: 0, failing: null });
    expect([0, 1, 2, 3, 4, 9].map(getRestartBackoffMs)).toEqual([0, 500, 1000, 2000, 4000, 30_000]);
    expect(decide({ restarts: [90_000, 95_000] })).toEqual({ after: 1_000, failing: null });
  });

  it("reports a crash loop only if too many exits fall within the window, and still retries", () => {
    expect(decide(FREQUENT_RESTARTS)).toEqual({ after: 10_000, failing: "it exited 6 times within 60 s" });
    expect(decide({ restarts: [30_000, ...FREQUENT_RESTARTS.restarts.slice(1)] }).failing).toBeNull();
    const exitReason = parseExitError("bind: Address already in use");
    expect(decide({ ...FREQUENT_RESTARTS, exitReason }).failing).toBe(
      `it exited 6 times within 60 s: ${exitReason.message}`,
    );
  });

  it("retries a crash-looping node indefinitely with increasing delays", () => {
    expect([0, 1, 2, 5, 500].map(getCrashLoopDelayMs)).toEqual([10_000, 20_000, 40_000, 300_000, 300_000]);
    expect(decide({ restarts: [], crashLoopRetries: 3 })).toEqual({
      after: 80_000,
      failing: "it has exited 9 times",
    });
    expect(decide({ restarts: [], crashLoopRetries: 5_000 }).after).toBe(300_000);
  });

  it.each([CORRUPT_AOF, "Can't handle RDB format version 12"])(
    "immediately reports a node that cannot load its data, even a replaceable master: %s",
    (message) => {
      const exitReason = parseExitError(message);
      expect(decide({ exitReason })).toEqual({ after: 300_000, failing: message });
      expect(decide({ exitReason, isMaster: true })).toEqual({ after: 300_000, failing: message });
    },
  );

  it("delays a master's restart for the failover only if another node can replace it", () => {
    expect(decide({ isMaster: true }).after).toBe(25_000);
    expect(decide({ isMaster: true, ...FREQUENT_RESTARTS }).after).toBe(25_000);
    expect(decide({ isMaster: true, replaceable: false }).after).toBe(0);
  });
});
