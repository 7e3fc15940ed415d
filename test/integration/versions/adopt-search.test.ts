import { expect, it, onTestFinished } from "vitest";
import { runVedetteInProcess } from "../../support/cli.ts";
import { listCopies, MASTER, runOrFail } from "../../support/faults/host-crash.ts";
import { LiveCluster, NO_AUTH_YAML } from "../../support/live-cluster.ts";
import { StandaloneServer } from "../../support/servers/standalone-server.ts";
import { waitFor } from "../../support/wait-timeout.ts";

/** From Debian's redis-redisearch. */
const SEARCH_MODULE = "/usr/lib/redis/modules/redisearch.so";

it("opens no incident for an adoption into a cluster that was flushed after a trial of the search module", async () => {
  const external = await StandaloneServer.start(null, ["--loadmodule", SEARCH_MODULE]);
  onTestFinished(() => external.stop());
  const cluster = await LiveCluster.createAndStart(
    `redis: { port: BASE, replicas: 1, config: { loadmodule: ${SEARCH_MODULE} } }\n${NO_AUTH_YAML}`,
    { supervisor: true },
  );
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  await cluster.call(MASTER, "FT.CREATE", "trial", "SCHEMA", "title", "TEXT");
  await cluster.call(MASTER, "FLUSHALL");
  await external.call("FT.CREATE", "books", "SCHEMA", "title", "TEXT");

  await runOrFail(cluster, "adopt", external.name, "--yes");
  await runOrFail(cluster, "switchover", "--yes");
  // Until then, the copy belongs to the switchover.
  const isChecked = async () =>
    (await runVedetteInProcess(cluster.dir, "lost-writes")).out.includes("none lost");
  await waitFor("the check of the switchover", isChecked, { timeoutMs: 90_000, intervalMs: 1_000 });
  await runOrFail(cluster, "lost-writes");
  expect(await listCopies(cluster)).toContainEqual(expect.objectContaining({ node: MASTER, isEmpty: false }));
  expect((await cluster.observe()).incidents ?? []).toEqual([]);
});
