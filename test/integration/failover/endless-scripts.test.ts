import { expect, it } from "vitest";
import { connect } from "../../../src/redis/connection.ts";
import { getConnectTarget, type RedisNode } from "../../../src/config/topology.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, SHORT_DOWN_AFTER_YAML } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

// A script occupies a full CPU until the node replies `BUSY`, which takes 5 s by default.
const SHORT_SCRIPT_LIMIT = "redis: { port: BASE, replicas: 2, config: { lua-time-limit: 1000 } }\n";

const getCluster = useSharedCluster(() =>
  LiveCluster.createAndStart(`${SHORT_SCRIPT_LIMIT}${SHORT_DOWN_AFTER_YAML}security: { auth: acl }\n`, {
    supervisor: true,
  }),
);

it("reports repeated endless scripts as an overload, and leaves the application's permissions unchanged", async () => {
  const cluster = getCluster();
  // The supervisor counts only the scripts that are killed after its first observation.
  await cluster.waitFor("the supervisor has observed the cluster", ({ availabilityHeartbeat }) =>
    Boolean(availabilityHeartbeat),
  );
  await cluster.waitForConvergence();
  const { nodes } = cluster.topology.redis;
  const evalAsApplication = async (node: RedisNode, script: string) => {
    const options = { ...getConnectTarget(node), ...cluster.ctx.getAccess("application"), timeoutMs: 60_000 };
    const app = await connect(options);
    return app.call("EVAL", script, 0).finally(() => app.close());
  };
  const readStatusJson = async () => (await runVedetteInProcess(cluster.dir, "status", "--json")).out;

  await Promise.allSettled(nodes.map((node) => evalAsApplication(node, "while true do end")));
  const isReported = async () => (await readStatusJson()).includes("APPLICATION_OVERLOAD");
  await waitFor("the status to report APPLICATION_OVERLOAD", isReported, {
    timeoutMs: 60_000,
    intervalMs: 500,
    describeState: () => cluster.collectLogs(),
  });
  await cluster.waitForConvergence();
  for (const node of nodes) expect(await evalAsApplication(node, "return 1")).toBe(1);
});
