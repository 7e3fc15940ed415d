import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { pollUntil } from "../../src/base/clock.ts";
import { connectNode } from "../../src/engine/context.ts";
import { DEMOTION_CLIENT_NAME } from "../../src/features/failover/promotion/pending-demotion.ts";
import { setUpDockerEngine, startDockerCluster } from "../support/docker/docker-setup.ts";
import { waitFor } from "../support/wait-timeout.ts";
import { watchSentinels } from "../support/clusters/watch-sentinels.ts";
import { MEDIUM_DOWN_AFTER_YAML } from "../support/live-cluster.ts";

const dockerEnv = setUpDockerEngine();

it("confirms no write on a stalled master that resumes while its successor is being promoted", async () => {
  const cluster = await startDockerCluster(
    `${MEDIUM_DOWN_AFTER_YAML}durability: confirmed\nfailover: { propagate: off }\n`,
  );
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  const [master] = cluster.topology.redis.nodes;
  const isConnected = async () =>
    String(await cluster.call(master.id, "CLIENT", "LIST")).includes(DEMOTION_CLIENT_NAME);
  await waitFor("the supervisor's connection", isConnected, { timeoutMs: 30_000 });
  const client = await connectNode(cluster.ctx, master, 60_000);
  onTestFinished(() => client.close());
  // The test sends the signals itself, because a Docker command takes longer than the promotion.
  const container = `${cluster.topology.name}-${master.id}`;
  const processes = await dockerEnv.engine().docker("top", container, "-o", "pid,comm");
  const pid = Number(/^(\d+) +\S+-server$/m.exec(processes)?.[1]);
  let isSelected = false;
  onTestFinished(
    await watchSentinels(
      cluster.ctx,
      ({ event }) => void (isSelected ||= event.channel === "+selected-slave"),
    ),
  );

  process.kill(pid, "SIGSTOP");
  const outcome = client
    .callPipelined([
      ["SET", "late", "1"],
      ["WAIT", 1, 0],
    ])
    .catch((error: unknown) => error);
  try {
    await waitFor("+selected-slave", async () => isSelected, { timeoutMs: 60_000, intervalMs: 10 });
    const log = join(cluster.runtime.paths.logs, "supervisor.log");
    const isPaused = async () => readFileSync(log, "utf8").includes("pausing its writes");
    // allow-poll: the Sentinel must resume soon, even if the supervisor has not logged the pause yet
    await pollUntil(isPaused, { timeoutMs: 500, intervalMs: 10 });
  } finally {
    process.kill(pid, "SIGCONT");
  }
  expect(await outcome).toMatchObject({ kind: "closed" });
  expect((await cluster.waitForConvergence()).master?.node).not.toBe(master.id);
});
