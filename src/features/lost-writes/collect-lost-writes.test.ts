import { expect, it, onTestFinished } from "vitest";
import { FakeRedis } from "../../../test/support/fake-redis.ts";
import { parseTestTopology } from "../../../test/support/topology-text.ts";
import type { Context } from "../../engine/context.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import type { DivergencePoint } from "../../state/lost-writes-store.ts";
import { diagnoseMasterReplacement } from "./collect-lost-writes.ts";

/** When the old master was last observed before the failover (Unix ms). */
const OBSERVED_AT = 100_100;
const NOW = 105_000;

/** Returns the diagnosed cause for an old master whose current process started at `startedAt` (Unix ms). */
async function diagnoseCause(startedAt: number): Promise<string> {
  const uptime = Math.floor(NOW / 1000) - Math.floor(startedAt / 1000);
  const server = await FakeRedis.start((command) =>
    command === "INFO" ? `# Server\r\nuptime_in_seconds:${uptime}\r\n` : [],
  );
  onTestFinished(() => server.stop());
  const { topology } = parseTestTopology("");
  const node = { ...topology.redis.nodes[0], connectAddress: server.address };
  const ctx = { topology, access: NO_CREDENTIALS, clock: { now: () => NOW } } as Context;
  const divergence = { at: OBSERVED_AT + 500, aofPosition: { observedAt: OBSERVED_AT } } as DivergencePoint;
  return (await diagnoseMasterReplacement(ctx, node, divergence)).cause;
}

it.each([800, 3_000])(
  "reports an exit if the master restarted %i ms after it was last observed",
  async (ms) => {
    expect(await diagnoseCause(OBSERVED_AT + ms)).toBe("the master's process exited");
  },
);

it("reports a stall if the master has not restarted", async () => {
  expect(await diagnoseCause(OBSERVED_AT - 2_000)).toBe("the master stopped responding to the Sentinels");
});
