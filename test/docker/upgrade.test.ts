import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { readText } from "../../src/state/state-files.ts";
import { getStatePaths } from "../../src/state/state-paths.ts";
import { runVedetteInProcess } from "../support/cli.ts";
import { importRedisImage } from "../support/docker/docker-image.ts";
import { startDockerCluster, setUpDockerEngine, SMALL_CLUSTER_YAML } from "../support/docker/docker-setup.ts";
import { installFakeNextVersion } from "../support/servers/fake-next-version.ts";
import { useSharedCluster } from "../support/shared-cluster.ts";
import { TrackingWriter } from "../support/load/tracking-writer.ts";

describe("upgrade in Docker", () => {
  const dockerEnv = setUpDockerEngine();
  const getCluster = useSharedCluster(() => startDockerCluster(SMALL_CLUSTER_YAML));

  it("upgrades the image node by node and rolls it back without losing writes", async () => {
    const cluster = getCluster();
    const [{ PATH }, binDir] = [process.env, join(cluster.dir, "next")];
    const nextVersion = installFakeNextVersion(binDir);
    process.env["PATH"] = `${binDir}:${PATH}`;
    await importRedisImage(dockerEnv.engine(), `redis:${nextVersion}`).finally(
      () => (process.env["PATH"] = PATH),
    );
    const listVersions = async () => (await cluster.waitForConvergence()).nodes.map(({ version }) => version);
    const before = await listVersions();
    const writer = new TrackingWriter(cluster).start();
    try {
      await writer.waitForWrite();
      const result = await runVedetteInProcess(cluster.dir, "upgrade", "--target", nextVersion, "--yes");
      expect([result.code, await listVersions()], result.err).toEqual([0, [nextVersion, nextVersion]]);
      expect(readText(getStatePaths(cluster.topology).serverImage)).toBe(`redis:${nextVersion}`);
      const rollback = await runVedetteInProcess(cluster.dir, "upgrade", "--rollback", "--yes");
      expect([rollback.code, await listVersions()], rollback.err).toEqual([0, before]);
      await writer.waitForWrite();
    } finally {
      await writer.stop();
    }
    expect(await writer.findLostWrites(true)).toEqual([]);
  });

  it("rolls back to the previous image after its tag was pulled again", async () => {
    const cluster = getCluster();
    const [{ PATH }, binDir] = [process.env, join(cluster.dir, "moving")];
    installFakeNextVersion(binDir);
    const listVersions = async () => (await cluster.waitForConvergence()).nodes.map(({ version }) => version);
    const before = await listVersions();
    const runUpgrade = async (...args: string[]) => {
      const result = await runVedetteInProcess(cluster.dir, "upgrade", ...args, "--yes");
      expect(result.code, result.err).toBe(0);
    };
    process.env["PATH"] = `${binDir}:${PATH}`;
    await importRedisImage(dockerEnv.engine(), "redis:moving").finally(() => (process.env["PATH"] = PATH));
    await runUpgrade("--target", "redis:moving");
    const newer = await listVersions();
    await importRedisImage(dockerEnv.engine(), "redis:moving");
    await runUpgrade();
    expect(await listVersions()).toEqual(before);
    await runUpgrade("--rollback");
    expect(await listVersions()).toEqual(newer);
  });
});
