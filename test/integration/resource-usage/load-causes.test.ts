import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { systemClock } from "../../../src/base/clock.ts";
import { checkMasterActivity } from "../../../src/cluster/checks/activity-checks.ts";
import { createSnapshotWithTopology } from "../../../src/cluster/cluster-view.ts";
import {
  findLoadCulprit,
  getLikelyClients,
  listLoadItems,
  type LoadItem,
} from "../../../src/cluster/resources/load-causes.ts";
import type { ActivityReport } from "../../../src/cluster/resources/node-activity-report.ts";
import { getConnectTarget } from "../../../src/config/topology.ts";
import { requireNode } from "../../../src/engine/context.ts";
import { ActivitySampler } from "../../../src/features/resource-usage/activity/sample-activity.ts";
import { ActivityMeter } from "../../../src/features/resource-usage/activity/activity-meter.ts";
import { buildDefaultCluster, FIXTURE_NOW } from "../../support/fixtures/cluster-builder.ts";
import { REDIS_8, VALKEY_9 } from "../../support/servers/current-servers.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { LoadClients } from "../../support/load/main-thread-loads.ts";
import { LOAD_SCENARIOS, subscribeToPatterns } from "../../support/load/main-thread-scenarios.ts";
import { StandaloneServer } from "../../support/servers/standalone-server.ts";

const getName = (item: LoadItem) => ("cause" in item ? item.cause.kind : item.command.name);

async function measure(server: StandaloneServer): Promise<ActivityReport> {
  const redis = await server.connect();
  onTestFinished(() => redis.close());
  const meter = new ActivityMeter("redis-master", systemClock);
  return meter.addClients(redis, (await meter.measure(redis, 1_500))!);
}

/** Returns the finding as if the master were saturated, which a load cannot achieve on a machine with other work. */
function toFinding(report: ActivityReport) {
  const { topology, snapshot } = buildDefaultCluster();
  const masterActivity = { conditions: ["busy" as const], report: { ...report, time: FIXTURE_NOW } };
  return checkMasterActivity(createSnapshotWithTopology(topology, { ...snapshot, masterActivity }))!;
}

describe.for([
  { name: "the installed Redis", binary: "redis-server" },
  { name: REDIS_8.name, binary: join(REDIS_8.binDir, "redis-server") },
  { name: VALKEY_9.name, binary: join(VALKEY_9.binDir, "valkey-server") },
])("$name", ({ binary }) => {
  const version = /v=(\S+)/.exec(execFileSync(binary, ["--version"], { encoding: "utf8" }))![1]!;
  const scenarios = LOAD_SCENARIOS.filter(({ except }) => except?.test(version) !== true);

  it.for(scenarios)("explains $title", { timeout: 90_000 }, async ({ start, culprit, client }) => {
    const server = await StandaloneServer.start(null, [], binary);
    onTestFinished(() => server.stop());
    const clients = new LoadClients({ host: "127.0.0.1", port: server.port });
    onTestFinished(() => clients.stop());
    await start(clients);

    const report = await measure(server);
    const { message, action } = toFinding(report);
    const item = findLoadCulprit(report);
    if (culprit === null)
      expect([item, action], message).toEqual([null, expect.stringContaining("no cure is known")]);
    else expect(String(item && getName(item)), message).toMatch(culprit);
    const named = item === null ? [] : getLikelyClients(item).map(({ name }) => name);
    expect(named, message).toEqual(client === null ? [] : [client]);
    if (client === null || item === null) return;
    expect(message).toContain(`${client} (user default`);

    // Every cure for a client includes stopping it. The other clients keep running.
    clients.stop(client.replace("*", ""));
    const left = listLoadItems(await measure(server)).find((each) => getName(each) === getName(item));
    expect(left?.share ?? 0).toBeLessThan(item.share / 2);
  });
});

it("explains TLS handshakes and notifications to the operator's ACL user", { timeout: 120_000 }, async () => {
  const yaml = "redis: { port: BASE, replicas: 1, config: { notify-keyspace-events: KEA } }\nsecurity: on\n";
  const cluster = await LiveCluster.createAndStart(yaml);
  onTestFinished(() => cluster.destroy());
  const target = getConnectTarget(requireNode(cluster.topology, "redis-master"));
  const clients = new LoadClients({ ...target, ...cluster.ctx.getAccess("application") });
  onTestFinished(() => clients.stop());
  const explain = async () =>
    toFinding(await new ActivitySampler(cluster.ctx).sample("redis-master")).message;

  for (let count = 0; count < 8; count++) clients.churn("cron", ["GET", "key"]);
  // A sample may see the connections only during their handshakes.
  expect(await explain()).toMatch(
    /^[^;]*; about \d+% is spent on accepting [\d.]+ new connections\/s, for (?:cron|an unnamed client) .* from 127\.0\.0\.1/,
  );
  clients.stop("cron");
  // A user with a list of channels may subscribe only to those very patterns.
  const subscribers = new LoadClients({ ...target, ...cluster.ctx.getAccess("operator") });
  onTestFinished(() => subscribers.stop());
  await subscribeToPatterns(subscribers);
  await clients.repeat("api", [["SET", "key", 1]]);
  expect(await explain()).toMatch(
    /^[^;]*; about \d+% is spent on matching each keyspace notification .* for gateway/,
  );
});
