import { afterAll, beforeEach } from "vitest";
import { CONSOLE_ID } from "../../src/config/settings/console-settings.ts";
import { inspectAuxServices } from "../../src/runtimes/interface/aux-service-host.ts";
import { LiveCluster, NO_AUTH_YAML, reserveTestPorts } from "./live-cluster.ts";

/**
 * Registers an expensive fixture that all tests of a file or `describe` share. It is created before the first
 * test and destroyed after the last.
 * @returns a getter for the fixture, which throws if called before the first test starts
 */
export function useSharedFixture<T>(
  create: () => Promise<T>,
  destroy: (fixture: T) => Promise<unknown>,
): () => T {
  let fixture: { value: T } | null = null;
  beforeEach(async () => {
    fixture ??= { value: await create() };
  });
  afterAll(async () => {
    const previous = fixture;
    fixture = null;
    if (previous !== null) await destroy(previous.value);
  });
  return () => {
    if (fixture === null) throw new Error("the shared fixture is available only while a test is running");
    return fixture.value;
  };
}

/**
 * Shares one running cluster between tests and passes it to `onCluster` before each test. Also restarts
 * stopped nodes, reapplies the short Sentinel periods, and waits until the cluster is healthy. Any node may
 * be the master when a test starts.
 */
export function useHealthySharedCluster(
  options: { supervisor: boolean; yaml?: string },
  onCluster: (cluster: LiveCluster) => void,
): void {
  const cluster = useSharedCluster(() => LiveCluster.createAndStart(options.yaml, options));
  beforeEach(async () => {
    onCluster(cluster());
    await cluster().start(...cluster().listSentinelIds(), ...cluster().listDataNodeIds());
    await cluster().speedUpSentinels();
    await cluster().waitForConvergence();
  });
}

/**
 * Registers a cluster that all tests of a file or `describe` share, and returns a getter for it. Its state is
 * not reset between tests.
 */
export function useSharedCluster(create: () => Promise<LiveCluster>): () => LiveCluster {
  return useSharedFixture(create, (cluster) => cluster.destroy());
}

/** Registers a shared cluster with a supervisor and a console whose pages can be read without a login. */
export function useSharedConsole() {
  const getCluster = useSharedCluster(async () =>
    LiveCluster.createAndStart(`${NO_AUTH_YAML}console: { port: ${await reserveTestPorts(1)} }\n`, {
      supervisor: true,
    }),
  );
  return {
    getCluster,
    getConsoleUrl: () => `http://127.0.0.1:${getCluster().topology.console?.port}`,
    inspectConsole: async () =>
      (await inspectAuxServices(getCluster().runtime.auxServices)).find(({ node }) => node === CONSOLE_ID),
  };
}
