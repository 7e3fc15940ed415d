import { expect, it } from "vitest";
import { bringClusterDown } from "../../src/features/lifecycle/down.ts";
import { reinitReplica } from "../../src/features/lifecycle/reinit.ts";
import { LiveCluster } from "../support/live-cluster.ts";
import { NODE_STOP_TIMEOUT_MS, SETTLE_TIMEOUT_MS } from "../../src/engine/common-steps.ts";

/** Delay for loading or saving one key, in µs. */
const KEY_DELAY_US = 2_000;
/**
 * Enough keys that a load, full resync or save takes longer than the timeouts for an operation that makes no
 * progress.
 */
const KEY_COUNT = Math.ceil((Math.max(SETTLE_TIMEOUT_MS, NODE_STOP_TIMEOUT_MS) * 1.2 * 1000) / KEY_DELAY_US);

it(
  "completes saves, loads and full resyncs that take longer than every timeout",
  { timeout: 0 },
  async () => {
    const slowConfig = `appendonly: no, save: "", key-load-delay: ${KEY_DELAY_US}, rdb-key-save-delay: ${KEY_DELAY_US}`;
    const cluster = await LiveCluster.createAndStart(
      `redis: { port: BASE, replicas: 1, config: { ${slowConfig} } }\n`,
      {
        supervisor: true,
      },
    );
    try {
      const fill = `for i = 1, ${KEY_COUNT} do redis.call('SET', i, i) end`;
      await cluster.call("redis-master", "EVAL", fill, "0");
      await bringClusterDown(cluster.ctx, false);
      await cluster.up({ supervisor: true });
      await reinitReplica(cluster.ctx, { node: "redis-slave-1", keepOldData: true });
      await cluster.waitForConvergence();
      for (const node of cluster.listDataNodeIds())
        expect(await cluster.call(node, "DBSIZE")).toBe(KEY_COUNT);
      expect(cluster.messages.join("\n")).toMatch(
        /redis-slave-1 is saving its data: \d+ kB[\s\S]*is loading its data: \d+ %/,
      );
    } finally {
      await cluster.destroy();
    }
  },
);
