import { beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { FRAMEWORK_RECIPES } from "../../../src/features/connect/recipes/framework-recipes.ts";
import {
  buildClientConnectionConfig,
  getInitialClientAddresses,
} from "../../../src/features/connect/snippets/client-config.ts";
import { readClientEnv } from "../../support/client-examples/failover-trial.ts";
import { FRAMEWORK_DRIVERS, type FrameworkDriver } from "../../support/client-examples/framework-drivers.ts";
import { installFrameworks, startFrameworkProcess } from "../../support/client-examples/framework-trial.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

// The hook downloads packages.
vi.setConfig({ hookTimeout: 600_000 });

beforeAll(installFrameworks);

const getCluster = useSharedCluster(() =>
  LiveCluster.createAndStart(
    "security: on\nredis: { port: BASE, replicas: 1 }\nsentinel: { port: SENTINELS, count: 1, downAfter: 60s }\n",
  ),
);
const getReplica = () => getCluster().topology.redis.nodes[1]!;
const callReplica = (...args: [string, ...string[]]) => getCluster().call(getReplica().id, ...args);

function startApplication(driver: FrameworkDriver, masterName?: string) {
  const { topology } = getCluster();
  const config = buildClientConnectionConfig(topology, getInitialClientAddresses(topology));
  const { render } = FRAMEWORK_RECIPES.find(({ name }) => name === driver.name)!;
  const recipe = render({ ...config, name: masterName ?? config.name });
  const application = startFrameworkProcess(driver, recipe, driver.worker, readClientEnv(topology));
  onTestFinished(() => application.stop());
  return application;
}

describe.each(FRAMEWORK_DRIVERS.filter(({ stores }) => stores === "sessions"))(
  "the $name recipe with ACL users and TLS",
  (driver) => {
    it("finds every new session while the replica has none of them", async () => {
      // A paused replica answers reads, but does not apply the master's writes.
      await callReplica("CLIENT", "PAUSE", "600000", "WRITE");
      onTestFinished(async () => void (await callReplica("CLIENT", "UNPAUSE")));
      const keyCount = await callReplica("DBSIZE");
      const application = startApplication(driver);
      const { acknowledged, errors } = application;

      await waitFor("100 sessions", async () => acknowledged.length >= 100 || errors.length > 0, {
        timeoutMs: 60_000,
        describeState: () => application.formatStderr(),
      });

      expect(errors).toEqual([]);
      expect(await callReplica("DBSIZE")).toBe(keyCount);
    });

    it("does not use a replica that a Sentinel reports as master", async () => {
      const cluster = getCluster();
      const name = `stale-${driver.name}`;
      const callSentinel = (...args: string[]) => cluster.call("redis-sentinel-1", "SENTINEL", ...args);
      await callSentinel("MONITOR", name, getReplica().host, String(getReplica().port), "2");
      onTestFinished(async () => void (await callSentinel("REMOVE", name)));
      const password = cluster.ctx.getAccess("sentinel").password ?? "";
      await callSentinel("SET", name, "auth-user", "sentinel", "auth-pass", password);
      await callReplica("CONFIG", "RESETSTAT");
      const application = startApplication(driver, name);

      const readStats = async () => String(await callReplica("INFO", "all"));
      let ownConnections = 0;
      const countConnections = async () =>
        Number(/total_connections_received:(\d+)/.exec(await readStats())?.[1]) - ++ownConnections;
      await waitFor("the application to connect 5 times", async () => (await countConnections()) >= 5, {
        timeoutMs: 60_000,
        intervalMs: 500,
        describeState: () => application.formatStderr(),
      });

      expect(await readStats()).not.toMatch(/cmdstat_(get|exists):|errorstat_READONLY/);
    });
  },
);
