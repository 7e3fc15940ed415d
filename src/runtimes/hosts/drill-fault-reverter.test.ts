import { describe, expect, it } from "vitest";
import type { AgentApi } from "./agent-api.ts";
import { DrillFaultReverter } from "./drill-fault-reverter.ts";

function setUp() {
  const calls: string[] = [];
  const record =
    (name: string) =>
    async (...args: unknown[]) =>
      void calls.push([name, ...args.slice(0, 2)].join(" "));
  const parts = {
    control: { injectFault: record("inject"), stop: record("stop"), start: record("start") },
    supervisor: { kill: record("kill supervisor"), start: record("start supervisor") },
  } as unknown as AgentApi;
  const drill = { isRunning: true };
  const reverter = new DrillFaultReverter(parts, () => drill.isRunning);
  const listReverts = async () => {
    calls.length = 0;
    await reverter.revertAbandoned(() => {});
    return [...calls];
  };
  return { ...reverter.createTrackedParts(), drill, listReverts };
}

describe("DrillFaultReverter", () => {
  it("reverts each remaining fault once, and only after the drill has lost its lock", async () => {
    const { control, supervisor, drill, listReverts } = setUp();
    await control.injectFault("redis-a", "hang");
    await control.markPartitioned?.("redis-a", true);
    await supervisor.kill();
    expect(await listReverts()).toEqual([]);
    drill.isRunning = false;
    expect(await listReverts()).toEqual([
      "inject redis-a continue",
      "stop redis-a graceful",
      "start redis-a",
      "start supervisor",
    ]);
    expect(await listReverts()).toEqual([]);
  });

  it("does nothing when the drill has reverted its faults", async () => {
    const { control, supervisor, drill, listReverts } = setUp();
    await control.injectFault("redis-a", "hang");
    await control.injectFault("redis-a", "continue");
    await control.markPartitioned?.("redis-a", true);
    await control.markPartitioned?.("redis-a", false);
    await supervisor.kill();
    await supervisor.start();
    drill.isRunning = false;
    expect(await listReverts()).toEqual([]);
  });

  it("keeps a fault that was injected outside a drill", async () => {
    const { control, drill, listReverts } = setUp();
    drill.isRunning = false;
    await control.injectFault("redis-a", "hang");
    expect(await listReverts()).toEqual([]);
  });
});
