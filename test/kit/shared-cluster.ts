import { afterAll, beforeEach } from "vitest";
import { LiveCluster } from "./live-cluster.ts";

/** Something costly for all tests of a file or `describe`, made when the first of them begins. */
export function useSharedFixture<T>(
  create: () => Promise<T>,
  destroy: (fixture: T) => Promise<unknown>,
): () => T {
  let fixture: { value: T } | null = null;
  beforeEach(async () => {
    fixture ??= { value: await create() };
  });
  afterAll(async () => {
    if (fixture !== null) await destroy(fixture.value);
  });
  return () => {
    if (fixture === null) throw new Error("what tests share is there only while one of them runs");
    return fixture.value;
  };
}

/**
 * `use` gets a running cluster before each test, the same one, whole and with quick Sentinels again. Whoever was left dead is
 * started, and any node may be master by now.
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

export function useSharedCluster(create: () => Promise<LiveCluster>): () => LiveCluster {
  return useSharedFixture(create, (cluster) => cluster.destroy());
}
